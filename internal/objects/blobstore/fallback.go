package blobstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/internal/objects/s3err"
)

// Fallback opens a copy of a blob outside the cluster, in a backup. The error wraps
// [fs.ErrNotExist] if there is none.
type Fallback func(ctx context.Context, b Blob) (io.ReadCloser, error)

// SetFallback sets where the store gets a blob that no member can supply.
func (s *Store) SetFallback(open Fallback) { s.fallback.Store(&open) }

// fetchOrRecover opens a range of one piece of a record that is not on this node. It reads from
// another member if it can, and otherwise copies the piece from the fallback first.
func (s *Store) fetchOrRecover(record, piece fsm.Object, off, n int64) (io.ReadCloser, error) {
	b := BlobOf(piece)
	remote, fetchErr := s.fetch(record, piece, off, n, s.peers.holders(piece))
	if fetchErr == nil {
		return remote, nil
	}
	// The copy is useful even if the reader gives up, and the fallback has its own timeouts.
	if err := s.copyFromFallback(context.Background(), piece); err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			s.cfg.Log.Warn("cannot fetch a blob from the backup", "key", piece.Key, "err", err)
		}
		return nil, fetchErr
	}
	f, _, err := s.disk.Open(b)
	if err != nil {
		return nil, errors.Join(fetchErr, err)
	}
	if _, err := f.Seek(off, io.SeekStart); err != nil {
		return nil, errors.Join(fetchErr, err, f.Close())
	}
	return &section{io.LimitedReader{R: f, N: n}, f}, nil
}

// fetchOrRecover copies one piece of a record to this node, from a member or from the fallback.
func (t *tender) fetchOrRecover(ctx context.Context, record, piece fsm.Object) error {
	fetchErr := t.fetch(ctx, record, piece, BlobOf(piece))
	if fetchErr == nil || ctx.Err() != nil || s3err.Is(fetchErr, s3err.StorageFull) {
		return fetchErr
	}
	err := t.store.copyFromFallback(ctx, piece)
	if errors.Is(err, fs.ErrNotExist) {
		return fetchErr
	}
	return err // not errNoCopy: a backup that is unreachable may still have the blob
}

// copyFromFallback stores a piece on this node if the fallback has the recorded bytes.
func (s *Store) copyFromFallback(ctx context.Context, piece fsm.Object) error {
	open := s.fallback.Load()
	if open == nil {
		return fs.ErrNotExist
	}
	b := BlobOf(piece)
	body, err := (*open)(ctx, b)
	if err != nil {
		return err
	}
	defer body.Close()
	draft, err := s.disk.Create(piece.Size, piece.Size)
	if err != nil {
		return err
	}
	defer draft.Close()
	if _, err := io.Copy(draft, body); err != nil {
		return err
	}
	if !bytes.Equal(draft.Sum(), piece.SHA256) {
		return fmt.Errorf("%w: %s in the backup", errDamaged, b)
	}
	if err := draft.Commit(b); err != nil && !errors.Is(err, errExists) {
		return err
	}
	return nil
}
