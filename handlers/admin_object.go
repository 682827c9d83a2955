package handlers

import (
	"bufio"
	"context"
	"encoding/hex"
	"errors"
	"io"
	"log/slog"
	"net"
	"strconv"
	"time"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/internal/backup"
	"github.com/akfldk1028/stoker/internal/objects"
)

const exampleDisks = `{"replicas": 0, "nodes": [{"id": "n1", "blobs": 120, "bytes": 254000000, "unreferenced": 2, "missing": 0,
	"rotten": 0, "lost": 0, "lost_keys": [], "disk_free": 80000000000, "limit": 0, "room": 79000000000,
	"walked": "2025-01-02T03:00:00Z", "scrub": {"began": "2025-01-01T03:00:00Z", "ended": "2025-01-01T05:00:00Z",
	"read": 254000000, "bad": 0}}]}`

var objectRoutes = []route{
	on("GET", "/admin/objects", adminRead, 200, (*Server).adminObjects, &spec{
		id: "adminObjects", summary: "How the objects' files are on each node",
		about:  "Every node is asked; one that does not answer has an error. Nothing is waited for longer than 3 s.",
		answer: exampleDisks,
	}),
	on("POST", "/admin/objects/scrub", adminOperate, 200, (*Server).adminScrubObjects, &spec{
		id: "adminScrubObjects", summary: "Have every node read all its files again now", keyed: true,
		about: "What is damaged is set aside and pulled from another node. The answer does not wait for the end; GET " +
			"/admin/objects shows how far it is.",
		answer: exampleDisks,
	}),
}

// objectsView is how the blobs are, node by node. client.Disks is the same, with zero times where this has none.
type objectsView struct {
	Replicas int                  `json:"replicas"` // nodes that hold each object in the end; 0: all, three at most
	Nodes    []objects.DiskStatus `json:"nodes"`
}

// adminObjects asks every node how its blobs are; one that does not answer says so
// in its line.
func (s *Server) adminObjects(c *call, _ nothing) (objectsView, error) {
	return objectsView{c.local().Replicas(), s.cfg.Objects.Disks(c)}, nil
}

// adminScrubObjects has every node read all its blobs now.
func (s *Server) adminScrubObjects(c *call, _ nothing) (objectsView, error) {
	return objectsView{c.local().Replicas(), s.cfg.Objects.Scrub(c)}, nil
}

var backupRoutes = []route{
	on("GET", "/admin/backup", admin, 200, (*Server).adminBackup, &spec{
		id: "adminBackup", summary: "Stream a backup of the state, and of the pictures", noted: true,
		about: "A tar: manifest.json, state.snapshot, blobs.sha256, the blobs unless they are only referenced, and end.json, " +
			"without which it was cut. It is of one index and has seen all that was acknowledged before the request. `stoker " +
			"backup` checks it while it comes.",
		returns: "The archive",
		media:   "application/x-tar",
	}),
	onView("GET", "/admin/backups", adminRead, 200, (*Server).adminBackups, &spec{
		id: "adminBackups", summary: "Backups that the schedule made, and how the cluster's epochs began",
		returns: "Newest first",
		answer: `{"schedule": "every 6h", "last_success_age_s": 5220.4, "backups": [{"id": "bk_48213_1",
			"at": "2025-01-02T03:04:05.678Z", "took_s": 12.5, "node": "n2", "place": "s3://backups/stoker",
			"file": "stoker-20250102T030405Z.tar", "epoch": 1, "index": 48210, "bytes": 2147483648,
			"sha256": "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08", "blobs": 912, "missing_blobs": 0,
			"error": ""}], "epochs": []}`,
	}),
}

// headerBackupBytes says about how long a backup will be, for whoever watches.
const headerBackupBytes = "X-Stoker-Backup-Bytes"

type backupOf struct {
	Blobs string `query:"blobs" doc:"include (unless it is said) or reference: whether pictures are in it, or only their names and hashes"`
}

// adminBackup streams a backup of this node's state, which has seen all that was
// acknowledged before. One that breaks off has no end: its reader sees that.
func (s *Server) adminBackup(c *call, in backupOf) (none sent, err error) {
	mode, err := backup.ParseBlobs(in.Blobs)
	if err != nil {
		return none, invalid("blobs", "must be include or reference")
	}
	// Reading the state once may take longer than a request may.
	ctx, cancel := context.WithTimeout(s.work, s.cfg.Transfer)
	pinned, err := backup.Pin(ctx, s.node, s.cfg.Objects, mode)
	cancel()
	if err != nil {
		return none, err
	}
	c.token = tokenText(pinned.Manifest.Epoch, pinned.Manifest.Index)
	h := &c.http.Response.Header
	c.streams("application/x-tar")
	h.Set("Content-Disposition", `attachment; filename="`+backup.FileName(pinned.Manifest.CreatedAt)+`"`)
	h.Set(headerBackupBytes, strconv.FormatInt(pinned.Size(), 10))
	c.http.SetBodyStream(&archiveBody{pinned: pinned, ctx: s.parked, conn: c.http.Conn(), log: s.log, request: c.id}, -1)
	return none, nil
}

// archiveBody writes an archive as the body of an answer: the request is over by then. A body that is read instead, or
// written by a function, goes through a pipe, and out in packets of 4 KiB, each of which wakes its reader.
type archiveBody struct {
	pinned  *backup.Pinned
	ctx     context.Context
	conn    net.Conn
	log     *slog.Logger
	request string
}

// SupportsBodyWriteTo has the archive written and not read.
func (*archiveBody) SupportsBodyWriteTo() bool { return true }

// Read is never called.
func (*archiveBody) Read([]byte) (int, error) { return 0, errors.ErrUnsupported }

// WriteTo gives the other side time anew for each piece. When it fails the connection is closed, and the reader has no end.
func (b *archiveBody) WriteTo(w io.Writer) (int64, error) {
	out := &pieces{conn: b.conn, w: w}
	whole := bufio.NewWriterSize(out, pieceBytes)
	err := b.pinned.Write(b.ctx, whole)
	if err == nil {
		err = whole.Flush()
	}
	if err != nil {
		b.log.Warn("a backup broke off", keyRequest, b.request, keyError, err)
	}
	return out.n, err
}

// pieceBytes go out together.
const pieceBytes = 64 << 10

// pieces is a connection's other side.
type pieces struct {
	conn net.Conn
	w    io.Writer
	n    int64
}

func (p *pieces) Write(b []byte) (int, error) {
	if err := p.conn.SetWriteDeadline(time.Now().Add(streamWrite)); err != nil {
		return 0, err
	}
	n, err := p.w.Write(b)
	p.n += int64(n)
	return n, err
}

// Close lets the state go, however the answer went.
func (b *archiveBody) Close() error {
	b.pinned.Close()
	return nil
}

// backupList is client.Backups, which keeps the epochs as JSON.
type backupList struct {
	Schedule string               `json:"schedule"`           // of the node that answers; empty: none
	AgeS     *float64             `json:"last_success_age_s"` // nil: there is none
	Backups  []client.BackupEntry `json:"backups"`            // newest first
	Epochs   []client.Epoch       `json:"epochs"`
}

// adminBackups lists what the schedule made and how epochs began.
func (s *Server) adminBackups(c *call, v *fsm.View, _ nothing) (out backupList, err error) {
	out.Schedule = s.cfg.BackupSchedule // of this node; "": none
	if last, ok := v.LastBackup(); ok {
		out.AgeS = new(max(0, time.Since(time.Unix(0, last.At)).Seconds()))
	}
	for _, b := range v.Backups() {
		out.Backups = append(out.Backups, client.BackupEntry{
			ID: b.ID(), At: stamp(b.At), TookS: time.Duration(b.Took).Seconds(), Node: b.Node, Place: b.Place, File: b.File,
			Epoch: b.Epoch, Index: b.State, Bytes: b.Bytes, SHA256: hex.EncodeToString(b.SHA256), Blobs: b.Blobs, Missing: b.Missing, Error: b.Error,
		})
	}
	for _, e := range v.Epochs() {
		out.Epochs = append(out.Epochs, client.Epoch{
			Epoch: e.Epoch, Why: string(e.Why), At: stamp(e.At), Index: e.Index, From: e.From, FromHash: hex.EncodeToString(e.Hash[:]),
		})
	}
	return out, nil
}
