package store

import (
	"errors"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fxamacker/cbor/v2"
)

// Store is an open state. Its locks are taken in the order restore, commit, write, mu.
type Store struct {
	dir     string
	options Options

	commit sync.Mutex // held over a bbolt commit, and while the file is changed
	write  sync.Mutex // held by the one Update there may be, and over a freeze

	restore sync.Mutex // held by the one Restore or Compact there may be; before commit
	closing bool       // guarded by write
	buffer  *buffer    // guarded by write

	views   atomic.Int64
	trusted atomic.Bool // all rows of the file were read, or made, since the machine was started; written with commit held

	// mu guards what follows and is held for moments only.
	mu        sync.Mutex
	settled   *sync.Cond // of mu: durable, now.frozen, putOffs or err has changed
	now       layers     // what the next reader gets; holds a reference of now.base
	file      *file      // holds a reference
	applied   uint64     // updates that wrote something
	freezing  uint64     // applied, when now.frozen was frozen
	durable   uint64     // applied, as of the last commit
	awaited   uint64     // applied, at the last call of Flush
	putOffs   uint64     // flushes that Options.Guard put off
	putOff    error      // what it said last
	err       error      // why nothing more can be done: ErrClosed or the flusher's
	flushed   flushStats
	missed    *missed // by a compaction that runs; nil: none does
	restoring int     // Restores that wait for the restore lock

	kick  chan struct{} // flush now
	dirty chan struct{} // the first row came into an empty overlay
	stop  chan struct{}
	done  chan struct{}
}

// Open opens the state in dir and makes both if they do not exist. It returns an
// error that is ErrTorn if the file cannot be trusted, having read all of it:
// about a second for 600 MB that are in the page cache. A file that was closed in
// order and has not been written to since is not read, nor is one that is known
// to be whole although its process was killed (Vouch).
func Open(dir string, o Options) (*Store, error) {
	o, err := o.validate()
	if err != nil {
		return nil, err
	}
	if err := MakeDir(dir); err != nil {
		return nil, err
	}
	defer faultsPanic()()
	path := filepath.Join(dir, stateName)
	orderly, err := takeOrderly(dir)
	if err != nil {
		return nil, err
	}
	vouched, err := takeVouched(dir)
	if err != nil {
		return nil, err
	}
	if !orderly && !vouched {
		if err := CheckBoltFile(path); err != nil {
			return nil, err
		}
		o.tellUnknown(path)
	}
	s := &Store{
		dir:     dir,
		options: o,
		buffer:  newBuffer(),
		kick:    make(chan struct{}, 1),
		dirty:   make(chan struct{}, 1),
		stop:    make(chan struct{}),
		done:    make(chan struct{}),
	}
	s.settled = sync.NewCond(&s.mu)
	if s.file, err = openFile(path, false, s.closeFailed); err != nil {
		return nil, err
	}
	if err := s.begin(); err != nil {
		s.file.release()
		return nil, err
	}
	s.trusted.Store(orderly || !vouched)
	s.mustSpeak()
	go s.flusher()
	return s, nil
}

// begin makes what is in the file the current generation.
func (s *Store) begin() error {
	// Only with the lock on the state is an unfinished file nobody's.
	if err := removeStale(filepath.Join(s.dir, pendingName)); err != nil {
		return err
	}
	if err := SyncDir(s.dir); err != nil {
		return err
	}
	if err := reindex(s.file.db, s.options.Logger); err != nil {
		return err
	}
	b, err := newBase(s.file)
	if err != nil {
		return err
	}
	s.now = layers{live: newOverlay(), base: b}
	return nil
}

// View opens a view of everything that was applied. It panics with ErrClosed
// after Close.
func (s *Store) View() *View {
	v, err := s.view()
	if err != nil {
		panic(err)
	}
	return v
}

func (s *Store) view() (*View, error) {
	l, err := s.acquire()
	if err != nil {
		return nil, err
	}
	s.views.Add(1)
	return &View{store: s, layers: l}, nil
}

// acquire returns the current layers with a reference of their base.
func (s *Store) acquire() (layers, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.now.base == nil {
		return layers{}, ErrClosed
	}
	s.now.base.retain()
	return s.now, nil
}

// Update runs fn on a transaction and makes all its writes visible at once, or,
// if fn returns an error or panics, none. One Update runs at a time. It returns
// the error of fn as it is, or ErrClosed, or what made a flush fail.
//
// The writes are in memory: they survive a crash after the next flush, or by
// being applied again from the log. fn may open views, which do not show what it
// wrote, but must not call Update, Flush, Snapshot, Restore or Close.
func (s *Store) Update(fn func(*Tx) error) error {
	if err := s.backpressure(); err != nil {
		return err
	}
	s.write.Lock()
	defer s.write.Unlock()
	if s.closing {
		return ErrClosed
	}
	if err := s.failed(); err != nil {
		return err
	}
	l, err := s.acquire()
	if err != nil {
		return err
	}
	defer l.base.release()
	s.buffer.begin(l.base)
	l.live, l.writing = l.live.copy(), true
	tx := &Tx{layers: l, buffer: s.buffer, watch: s.options.Watch}
	defer func() { tx.done = true }()
	if err := fn(tx); err != nil {
		return err
	}
	if tx.wrote {
		tx.store(nil)
		tx.storeTotals()
		s.publish(tx.live)
	}
	s.buffer.keep(l.base)
	return nil
}

// publish shows the writes of a transaction. The flusher may have finished since
// it began, so only the top layer is the transaction's to say.
func (s *Store) publish(live *overlay) {
	s.mu.Lock()
	first := s.now.live.rows == 0
	s.now.live = live
	s.applied++
	s.mu.Unlock()
	if first {
		signal(s.dirty)
	}
	if live.bytes >= s.options.FlushBytes {
		signal(s.kick)
	}
}

// failed returns why the store can do nothing more, if so.
func (s *Store) failed() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// Close flushes, if Options.Guard lets it, and closes; an Update that comes later gets ErrClosed. Open views
// and snapshots stay readable, and the file stays locked until the last of them
// is closed. Closing again does nothing.
func (s *Store) Close() error {
	s.write.Lock()
	s.closing = true
	s.buffer.reset() // it points into the file
	s.write.Unlock()
	err := s.Flush()
	b, f := s.retire()
	if b == nil {
		return nil
	}
	close(s.stop)
	<-s.done
	f.orderly.Store(err == nil)
	b.release()
	f.release()
	return err
}

// retire takes the current generation away from the store; nil if Close had it.
func (s *Store) retire() (*base, *file) {
	s.commit.Lock() // a commit that runs settles first
	defer s.commit.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	b, f := s.now.base, s.file
	s.now, s.file, s.err = layers{}, nil, ErrClosed
	s.settled.Broadcast()
	return b, f
}

func (s *Store) closeFailed(err error) {
	s.options.Logger.Error("state file not closed cleanly", "err", err)
}

// Options of Open. The zero value is good for production.
type Options struct {
	// Logger gets a line for each flush that took over a second, for a build of
	// indexes and for a file that did not close. Nil: nothing is logged.
	Logger *slog.Logger

	// FlushBytes of unflushed rows start a flush. Update waits when twice as
	// much has gathered behind a flush that is still running. Zero: 4 MiB.
	FlushBytes int

	// FlushEvery after its first write an unflushed row is flushed at the
	// latest. Zero: 1 s. Negative: only FlushBytes and Flush start a flush.
	FlushEvery time.Duration

	// Guard is asked before each flush, which may take about so many bytes more of
	// the disk. An error puts the flush off: the rows stay in memory, Flush returns
	// the error, and the next try is FlushEvery later. Nil: every flush may begin.
	Guard func(bytes int64) error

	// Writing is told that about so many bytes of rows go to the disk from here on; done is called when they are synced, or
	// when that failed. What a flush does before, such as to wait for an update, is not the disk's part. Nil: nobody is told.
	Writing func(bytes int) (done func())

	// Watch is told of each row that an update writes, as it writes it: what it was (nil: none) and is (nil: deleted). It is
	// for checkers that hold each step against what must hold. Keep the bytes, change nothing. Nil: nobody is told.
	Watch func(table string, k Key, was, is []byte)

	// Fatal is told, once, that bbolt failed in the background. The store then
	// refuses every Update, Flush, Snapshot and Restore with the same error;
	// the process should end, since what is on disk no longer follows the log.
	// Nil: panic.
	Fatal func(error)
}

func unwatched(int) (done func()) { return func() {} }

func (o Options) validate() (Options, error) {
	if o.FlushBytes < 0 {
		return o, errors.New("store: Options.FlushBytes must not be negative (zero selects the default)")
	}
	if o.FlushBytes == 0 {
		o.FlushBytes = 4 << 20
	}
	if o.FlushEvery == 0 {
		o.FlushEvery = time.Second
	}
	if o.Guard == nil {
		o.Guard = func(int64) error { return nil }
	}
	if o.Writing == nil {
		o.Writing = unwatched
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Fatal == nil {
		o.Fatal = func(err error) { panic(err) }
	}
	return o, nil
}

// Tx is one batch's writes. It reads what it wrote. It is used by one goroutine
// and only inside the function that Update calls.
type Tx struct {
	layers
	buffer *buffer
	wrote  bool

	changed Digest // of the rows written, since TakeDigest
	watch   func(table string, k Key, was, is []byte)
	done    bool
}

func (tx *Tx) version() uint64 { return 0 }

func (tx *Tx) read(s *space) *layers {
	tx.check()
	if s == nil || s.table == nil { // an index has no rows in the buffer
		tx.store(s)
	}
	if s == nil || s.aggregate {
		tx.storeTotals()
	}
	return &tx.layers
}

// set writes one row into the overlay; nil deletes it.
func (tx *Tx) set(s *space, k Key, val []byte) {
	tx.check()
	if val == nil && tx.live.tree(s).has(k) && tx.of(s).beneath(k) == nil {
		tx.live.remove(s, k)
	} else {
		tx.live.set(s, k, val)
	}
	tx.wrote = true
}

func (tx *Tx) check() {
	if tx.done {
		panic("store: Tx used after its Update returned")
	}
}

// View is the state as it was when it was opened: frozen, consistent, and
// untouched by updates, flushes, Restore and Close. Opening one takes a lock for
// a moment and copies three pointers. Any number of goroutines may read it.
//
// An open View keeps the pages it can see from being reused, so the file grows
// while it lives; it delays nobody.
type View struct {
	layers
	store  *Store
	closed atomic.Bool
}

// Close ends the view; closing it again does nothing. Nothing may be reading
// from it any more: what it reads is unmapped with it.
func (v *View) Close() {
	if v.closed.Swap(true) {
		return
	}
	v.store.views.Add(-1)
	v.base.release()
}

func (v *View) read(*space) *layers {
	if v.closed.Load() {
		panic("store: View used after Close")
	}
	return &v.layers
}

func (v *View) get(s *space, k Key) []byte { return v.read(s).of(s).find(k) }

func (v *View) version() uint64 { return v.read(nil).live.id }

// Stats is a glance at a store.
type Stats struct {
	Applied   uint64        // updates since Open that wrote something
	Durable   uint64        // how many of these are in the file
	Unflushed int           // bytes in memory that are not in the file
	Views     int           // open views and snapshots
	FileBytes int64         // size of the file; only Restore and Compact make it smaller
	FreeBytes int64         // of them in gaps, which the next rows fill
	Flushes   uint64        // since Open
	FlushRows uint64        // rows that they wrote
	FlushSize uint64        // bytes of them
	LastFlush time.Duration // how long the last one took, without its pauses
	FlushTime time.Duration // all of them together
}

// Stats returns the figures of this moment.
func (s *Store) Stats() Stats {
	var size int64
	if info, err := os.Stat(filepath.Join(s.dir, stateName)); err == nil {
		size = info.Size()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var free int64
	if s.file != nil {
		free = int64(s.file.db.Stats().FreeAlloc)
	}
	st := Stats{
		Applied:   s.applied,
		Durable:   s.durable,
		Views:     int(s.views.Load()),
		FileBytes: size,
		FreeBytes: free,
		Flushes:   s.flushed.count,
		FlushRows: s.flushed.rows,
		FlushSize: s.flushed.bytes,
		LastFlush: s.flushed.last,
		FlushTime: s.flushed.all,
	}
	for _, o := range [...]*overlay{s.now.live, s.now.frozen} {
		if o != nil {
			st.Unflushed += o.bytes
		}
	}
	return st
}

// encoding is RFC 8949 section 4.2.1, core deterministic encoding: equal values
// give equal bytes on every node, map keys sorted, shortest form of numbers.
var encoding = func() cbor.EncMode {
	m, err := cbor.CoreDetEncOptions().EncMode()
	if err != nil {
		panic(err)
	}
	return m
}()

// decoding takes back whatever encoding gives out. The library's own defaults
// are narrower than its encoder: a string that is not UTF-8, or a list of more
// than 131072, could be written and never read again. Unknown fields are
// ignored, so that a node can read the records of a newer one.
var decoding = func() cbor.DecMode {
	m, err := cbor.DecOptions{
		UTF8:             cbor.UTF8DecodeInvalid,
		MaxArrayElements: math.MaxInt32,
		MaxMapPairs:      math.MaxInt32,
		MaxNestedLevels:  256,
	}.DecMode()
	if err != nil {
		panic(err)
	}
	return m
}()
