package objects

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/xml"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/valyala/fasthttp"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/node"
)

// Config is what a Store needs to know. The zero value of every field but Dir
// is documented beside it.
type Config struct {
	Dir       string           // this node's blobs; made if absent
	Bucket    string           // "" is "photos"
	Region    string           // signed into URLs; "" is "auto", which is accepted anyway, as is "us-east-1"
	PublicURL string           // http(s)://host[:port] clients use; "" serves whatever Host they send
	Reserve   int64            // bytes of disk that uploads leave free; 0 is 256 MiB
	MaxBytes  int64            // bytes that all blobs of this node may take; 0: what the disk has
	Transfer  time.Duration    // to receive a body whose sender has a right to send it; 0 is 15 min
	Pace      Pace             // how fast this node looks after its blobs
	Log       *slog.Logger     // nil discards
	Outside   *Outside         // where jobs' pictures are instead; nil: here
	Now       func() time.Time // the wall clock of signatures; nil is time.Now

	walked func() // after each look at all records and files; tests wait for it
}

func (c Config) withDefaults() (Config, error) {
	if c.Dir == "" {
		return c, fmt.Errorf("objects: Config.Dir is empty")
	}
	c.Bucket = cmp.Or(c.Bucket, "photos")
	c.Region = cmp.Or(c.Region, defaultRegion)
	c.Reserve = cmp.Or(c.Reserve, 256<<20)
	c.Transfer = cmp.Or(c.Transfer, 15*time.Minute)
	c.Pace = c.Pace.withDefaults()
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.PublicURL != "" {
		if _, err := parseBase(c.PublicURL); err != nil {
			return c, err
		}
	}
	return c, CheckBucket(c.Bucket)
}

// Store is one node's share of the object store.
type Store struct {
	cfg      Config
	node     *node.Node
	disk     *Disk
	peers    *peers
	tender   *tender
	ring     keyring
	verifier *Verifier
	metrics  *metrics
}

// New opens the store of a node that is started and offers its blobs to the
// other members.
func New(n *node.Node, cfg Config) (*Store, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(cfg.Dir)
	if err != nil {
		return nil, fmt.Errorf("objects: %w", err)
	}
	disk, err := OpenDisk(dir, cfg.Reserve)
	if err != nil {
		return nil, err
	}
	s := &Store{cfg: cfg, node: n, disk: disk, metrics: newMetrics(n.Metrics())}
	s.peers = &peers{others: s.others, call: n.Call}
	s.verifier = &Verifier{Region: cfg.Region, Keys: s.key, Aliases: s.hosts, Now: cfg.Now}
	if cfg.PublicURL != "" {
		s.verifier.Host = func(host string) bool { return slices.Contains(s.hosts(), plainHost(host)) }
	}
	disk.most = cfg.MaxBytes
	s.tender = newTender(s)
	n.Handle(blobPath, blobServer{disk})
	n.Handle("GET "+statusPath, http.HandlerFunc(s.serveStatus))
	n.Handle("POST "+scrubPath, http.HandlerFunc(s.serveScrub))
	n.Handle("POST "+suspectPath, http.HandlerFunc(s.serveSuspect))
	n.Handle("POST "+passPath, s.takePassed())
	s.metrics.watch(n.Metrics(), s)
	s.tender.start()
	return s, nil
}

// Outside is where the pictures of jobs are; nil when they are here.
func (s *Store) Outside() *Outside { return s.cfg.Outside }

// Bucket is the only bucket there is.
func (s *Store) Bucket() string { return s.cfg.Bucket }

// Region is what clients sign with, besides "us-east-1".
func (s *Store) Region() string { return s.cfg.Region }

// Signer signs, as of now, for the store's bucket and clients who reach it at base.
func (s *Store) Signer(base string) (*Signer, error) {
	return s.SignerAt(base, s.cfg.Now())
}

// SignerAt is Signer as of another time. Its URLs are good on every node.
func (s *Store) SignerAt(base string, at time.Time) (*Signer, error) {
	v, err := s.node.Read(context.Background(), node.Stale)
	if err != nil {
		return nil, fmt.Errorf("objects: presign: %w", err)
	}
	defer v.Close()
	keys := v.Secrets(fsm.UseObject)
	if len(keys) == 0 {
		return nil, fmt.Errorf("objects: presign: %w: the cluster has no object key yet", node.ErrUnavailable)
	}
	newest := slices.MaxFunc(keys, func(a, b fsm.Secret) int { return cmp.Compare(a.CreatedAt, b.CreatedAt) })
	secret, err := s.node.Unseal(fsm.UseObject, newest.Sealed)
	if err != nil {
		return nil, fmt.Errorf("objects: presign: %w", err)
	}
	p := Presigner{AccessKey: newest.ID, Secret: string(secret), Region: s.cfg.Region, ring: &s.ring}
	return p.signer(base, s.cfg.Bucket, at)
}

// keyWait is how long a request waits to learn whether the cluster knows its
// key, where this node does not.
const keyWait = 3 * time.Second

// key finds an access key in a recent state, since one is checked with
// every request. What this node has not heard of it asks the cluster about:
// a key holds everywhere from the moment it was made, and strangers who make up
// keys share one round to the leader. The error says that this node does not
// know, and could not ask: it may have its state yet to catch up with.
//
// A node that has missed something for want of room goes by what it knows: it passes uploads on to a member that checks the key
// itself, and reads nothing that is behind.
func (s *Store) key(accessKey string) (k Key, ok bool, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), keyWait)
	defer cancel()
	if missed := s.node.MissedSome(); missed {
		soon, cancel := context.WithTimeout(ctx, keyWait/10)
		defer cancel()
		if k, ok, err = s.keyAt(soon, node.Recent, accessKey); err != nil {
			k, ok, err = s.keyAt(ctx, node.Stale, accessKey)
		}
	} else {
		k, ok, err = s.keyAt(ctx, node.Recent, accessKey)
	}
	if ok || err != nil {
		return k, ok, err
	}
	return s.keyAt(ctx, node.Linearizable, accessKey)
}

func (s *Store) keyAt(ctx context.Context, c node.Consistency, accessKey string) (k Key, ok bool, err error) {
	v, err := s.node.Read(ctx, c)
	if err != nil {
		return Key{}, false, err
	}
	defer v.Close()
	unseal := func(k fsm.Secret, purpose string, scope Scope) (Key, bool, error) {
		plain, err := s.node.Unseal(purpose, k.Sealed)
		if err != nil {
			s.cfg.Log.Error("an access key cannot be used", "access_key", k.ID, "err", err)
			return Key{}, false, nil
		}
		return Key{string(plain), scope}, true, nil
	}
	if k, ok := v.AccessKey(accessKey); ok {
		if k.Key.Expired(s.cfg.Now()) {
			return Key{}, false, nil
		}
		return unseal(k, node.KeyPurpose(k.ID), Scope{Read: k.Key.Reads(), Write: k.Key.Writes(), Prefix: k.Key.Prefix, name: k.Key.Name})
	}
	if k, ok := v.SecretOf(fsm.UseObject, accessKey); ok {
		return unseal(k, fsm.UseObject, Scope{Read: true, Write: true, ours: true})
	}
	// A worker's token is both parts of a key: only its hash is known here, so that it has to come along.
	if t, ok := v.Token(sha256.Sum256([]byte(accessKey))); ok && t.Kind == fsm.WorkerToken && !t.Expired(s.cfg.Now()) {
		return Key{Secret: accessKey, Scope: Scope{Read: true, Write: true, worker: t.Holder()}}, true, nil
	}
	if s.isCallback(v, accessKey) {
		return Key{Secret: accessKey, Scope: Scope{Read: true, Write: true, worker: fsm.SecretHolder(fsm.CallbackSecret)}}, true, nil
	}
	return Key{}, false, nil
}

// leastCallback is how long a callback secret must be to be an access key: it was made by people, and nobody counts guesses here.
const leastCallback = 16

// isCallback says whether a text is the secret that workers may show instead of a token.
func (s *Store) isCallback(v *fsm.View, text string) bool {
	secret, ok := v.Secret(fsm.CallbackSecret)
	if !ok || len(text) < leastCallback {
		return false
	}
	plain, err := s.node.Unseal(node.SecretPurpose(fsm.CallbackSecret), secret.Sealed)
	return err == nil && subtle.ConstantTimeCompare(plain, []byte(text)) == 1
}

// begun says whether this node has heard of the cluster's Genesis.
func (s *Store) begun() bool {
	v, err := s.node.Read(context.Background(), node.Stale)
	if err != nil {
		return false
	}
	defer v.Close()
	return v.Epoch() != 0
}

// encrypted says whether a client that dialled host came in over TLS, which
// ends at a proxy before this node.
func (s *Store) encrypted(host string) bool {
	u, err := parseBase(s.cfg.PublicURL)
	return err == nil && u.Scheme == "https" && u.Host == plainHost(host)
}

// hosts are the names of this cluster: what is configured, and what its members
// advertise.
func (s *Store) hosts() []string {
	var hosts []string
	if s.cfg.PublicURL != "" {
		if u, err := parseBase(s.cfg.PublicURL); err == nil {
			hosts = append(hosts, u.Host)
		}
	}
	for _, m := range s.node.Members() {
		if u, err := parseBase("http://" + m.HTTP); err == nil {
			hosts = append(hosts, u.Host)
		}
	}
	return hosts
}

func (s *Store) others() []string {
	var ids []string
	for _, m := range s.node.Members() {
		if m.ID != s.node.ID() {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// seats are the ids of all members.
func (s *Store) seats() []string { return append(s.others(), s.node.ID()) }

// holds says whether all files of a record are here. One of a wrong size is set
// aside: it never was this record's, or is no more.
func (s *Store) holds(o fsm.Object) bool {
	all := true
	for _, f := range o.Pieces() {
		b := BlobOf(f)
		if s.disk.Has(b, f.Size) {
			continue
		}
		all = false
		if s.disk.exists(b) && s.disk.SetAside(b) == nil {
			s.cfg.Log.Error("a blob's file has the wrong size and was set aside", "key", o.Key, "blob", string(b))
		}
	}
	return all
}

// read opens a linearizable view: a job that another node has just created
// must be known to the node that its pictures are sent to.
func (s *Store) read(ctx context.Context) (*fsm.View, error) {
	return s.node.Read(ctx, node.Linearizable)
}

// NewKey makes the access key that Genesis brings along. The secret is sealed
// with the cluster's seal key and known to nobody.
func NewKey(sealKey []byte) (fsm.Secret, error) {
	sealed, err := node.Seal(sealKey, fsm.UseObject, []byte(random(40)))
	if err != nil {
		return fsm.Secret{}, fmt.Errorf("objects: %w", err)
	}
	return fsm.Secret{ID: "STOKER" + strings.ToUpper(random(14)), Sealed: sealed}, nil
}

// random gives n lower-case base32 characters, 5 bits each; 52 at most.
func random(n int) string { return strings.ToLower((rand.Text() + rand.Text())[:n]) }

// owner is whom everything belongs to, for clients that ask.
type owner struct{ ID, DisplayName string }

var ours = owner{ID: "stoker", DisplayName: "stoker"}

// listBuckets names the one bucket. Its name is in every URL, so that any good
// signature may see it.
func (c *call) listBuckets() error {
	type bucket struct{ Name, CreationDate string }
	return c.answer("ListAllMyBucketsResult", struct {
		Owner   owner
		Buckets []bucket `xml:"Buckets>Bucket"`
	}{ours, []bucket{{c.store.cfg.Bucket, timestamp(0)}}})
}

func (c *call) headBucket() error {
	c.http.Response.Header.Set("x-amz-bucket-region", c.store.cfg.Region)
	return nil
}

// location is the region that clients sign for.
func (c *call) location() error {
	region := c.store.cfg.Region
	if region == "us-east-1" {
		region = "" // as S3 has it
	}
	return c.answer("LocationConstraint", struct {
		Region string `xml:",chardata"`
	}{region})
}

// createBucket is asked by clients that want to be sure that the bucket is there.
func (c *call) createBucket() error {
	if c.bucket != c.store.cfg.Bucket {
		return fail(TooManyBuckets, "a cluster has one bucket, and it is %q", c.store.cfg.Bucket)
	}
	if c.http.Request.Header.ContentLength() > 0 {
		var asked struct {
			XMLName xml.Name `xml:"CreateBucketConfiguration"`
			Region  string   `xml:"LocationConstraint"` // there is one region, whatever it is called
			Strange strange  `xml:",any"`
		}
		if err := c.document(maxDocument, &asked); err != nil {
			return err
		}
		if err := asked.Strange.refuse(); err != nil {
			return err
		}
	}
	c.http.Response.Header.Set(fasthttp.HeaderLocation, "/"+c.bucket)
	return nil
}

func (c *call) deleteBucket() error {
	return fail(BucketNotEmpty, "the cluster's only bucket stays; delete its objects instead")
}

// metaPrefix is what the headers with a client's own metadata begin with.
const metaPrefix = "x-amz-meta-"

// maxContentType bounds what the machine keeps of a client's own words; the
// machine bounds all of them together.
const maxContentType = 255

// description is the request as an upload without its bytes: who sends it, and what the client says of the object, to be kept with it.
func (c *call) description() (PutRequest, error) {
	h := &c.http.Request.Header
	w := PutRequest{Bucket: c.bucket, Key: c.key, ContentType: string(h.ContentType()), By: c.by(), KeyName: c.claim.Scope.name, RequestID: c.id}
	if len(w.ContentType) > maxContentType {
		return w, fail(InvalidArgument, "a content type has at most %d bytes", maxContentType)
	}
	keep := func(into *map[string]string, name, value string) {
		if *into == nil {
			*into = make(map[string]string)
		}
		(*into)[name] = value
	}
	for _, name := range fsm.KeptHeaders() {
		value := c.header(name)
		if name == fasthttp.HeaderContentEncoding {
			var err error
			if value, err = c.encoding(); err != nil {
				return w, err
			}
		}
		if value != "" {
			keep(&w.Headers, name, value)
		}
	}
	n := 0
	for name, value := range h.All() {
		own, ok := strings.CutPrefix(strings.ToLower(string(name)), metaPrefix)
		if !ok || own == "" {
			continue
		}
		if before, twice := w.Meta[own]; twice {
			value = []byte(before + "," + string(value))
		}
		if n += len(own) + len(value); n > 2<<10 {
			return w, fail(MetadataTooLarge, "metadata has at most 2,048 bytes, names included")
		}
		keep(&w.Meta, own, string(value))
	}
	return w, nil
}

// describe answers with an object's words, or with those that the request's
// signed parameters put in their place.
func (c *call) describe(o fsm.Object) error {
	h := &c.http.Response.Header
	h.SetContentType(cmp.Or(o.ContentType, "binary/octet-stream")) // S3's default
	for name, value := range o.Headers {
		h.Set(name, value)
	}
	for name, value := range o.Meta {
		h.SetCanonical([]byte(metaPrefix+name), []byte(value)) // in lower case: boto3 gives names as they come
	}
	for _, name := range overrideTakes {
		value := c.param(name)
		if value == "" {
			continue
		}
		if strings.ContainsFunc(value, unicode.IsControl) || len(value) > 1024 {
			return fail(InvalidArgument, "%s is no value of a header", name)
		}
		h.Set(strings.TrimPrefix(name, "response-"), value)
	}
	return nil
}

// metrics are what this node's share of the store has done.
type metrics struct {
	received, sent    prometheus.Counter // bytes
	lonely, elsewhere prometheus.Counter

	pulled, pulledBytes prometheus.Counter
	rotten, collected   prometheus.Counter
}

func newMetrics(r prometheus.Registerer) *metrics {
	made := promauto.With(r)
	counter := func(name, help string) prometheus.Counter {
		return made.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	return &metrics{
		received:  counter("stoker_object_received_bytes_total", "Bytes of uploads that were acknowledged."),
		sent:      counter("stoker_object_sent_bytes_total", "Bytes of objects that clients were answered with."),
		lonely:    counter("stoker_object_copy_failures_total", "Uploads that were refused since no other node took a copy."),
		elsewhere: counter("stoker_object_remote_reads_total", "Reads that were served from another node's copy."),

		pulled:      counter("stoker_blob_pulled_total", "Missing copies that this node got from another one."),
		pulledBytes: counter("stoker_blob_pulled_bytes_total", "Bytes of these."),
		rotten:      counter("stoker_blob_rotten_total", "Copies on this node's disk that were found damaged."),
		collected:   counter("stoker_blob_collected_total", "Files that no record referred to and that were removed."),
	}
}

// watch shows how this node's blobs are, each time it is asked.
func (m *metrics) watch(r prometheus.Registerer, s *Store) {
	made := promauto.With(r)
	gauge := func(name, help string, value func(DiskStatus) float64) {
		made.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return value(s.Status()) })
	}
	gauge("stoker_blobs", "Blobs on this node's disk, at the last look.", func(st DiskStatus) float64 { return float64(st.Blobs) })
	gauge("stoker_blob_bytes", "Bytes that they take.", func(st DiskStatus) float64 { return float64(st.Bytes) })
	gauge("stoker_blobs_missing", "Objects that this node should hold and is still pulling.", func(st DiskStatus) float64 { return float64(st.Missing) })
	gauge("stoker_blobs_rotten", "Damaged copies that were set aside and have no good one here yet.", func(st DiskStatus) float64 { return float64(st.Rotten) })
	gauge("stoker_blobs_lost", "Objects of which this node found no good copy anywhere.", func(st DiskStatus) float64 { return float64(st.Lost) })
	gauge("stoker_blobs_unreferenced", "Files that no record refers to and that will be removed.", func(st DiskStatus) float64 { return float64(st.Unreferenced) })
	gauge("stoker_blob_room_bytes", "Bytes that uploads may still take on this node.", func(st DiskStatus) float64 { return float64(st.Room) })
	gauge("stoker_blob_scrubbed_timestamp_seconds", "When this node last had read all its blobs again; 0: never.", func(st DiskStatus) float64 {
		return float64(max(0, st.Scrub.Ended.Unix()))
	})
}

// A store outside is asked for a sign of life when somebody wants to know and
// nobody asked lately.
const (
	pulseLife = 10 * time.Second
	pulseWait = 2 * time.Second
)

// pulse is what was last heard of a store outside.
type pulse struct {
	at  time.Time
	err error
}

// Trouble says why the store cannot be used; "" when it can. It takes two
// seconds at most.
func (o *Outside) Trouble(ctx context.Context) string {
	last := o.pulse.Load()
	if last == nil || time.Since(last.at) >= pulseLife {
		ctx, cancel := context.WithTimeout(ctx, pulseWait)
		defer cancel()
		there, err := o.core.BucketExists(ctx, o.bucket)
		if err == nil && !there {
			err = errors.New("there is no such bucket")
		}
		last = &pulse{time.Now(), err}
		o.pulse.Store(last)
	}
	if last.err == nil {
		return ""
	}
	return fmt.Sprintf("%s cannot be used: %s", o, reason(last.err))
}
