package bench

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/internal/cli/local"
	"github.com/akfldk1028/stoker/internal/lab/drive"
	"github.com/akfldk1028/stoker/internal/lab/peers"
	"github.com/akfldk1028/stoker/internal/lab/report"
	"github.com/akfldk1028/stoker/internal/lab/rig"
)

// Objects is `stoker bench objects`: pictures through the object store and through another S3 server, in one run.
type Objects struct {
	Against     string        `default:"versitygw" enum:"versitygw,none" help:"S3 server to compare with: versitygw or none."`
	Peer        string        `type:"existingfile" metavar:"FILE" help:"Binary of that server (default: installed once with go install into the user's cache directory)."`
	MB          int           `name:"mb" default:"5" help:"Size of an image in MB."`
	Connections int           `default:"64" help:"Number of concurrent connections."`
	Pictures    int           `default:"256" help:"Images per round."`
	Rounds      int           `default:"2" help:"Number of rounds. Each round measures both servers in turn."`
	Nodes       int           `default:"1" help:"Number of nodes. With more than one, an upload is stored on two nodes before it is acknowledged."`
	Binary      string        `type:"existingfile" metavar:"FILE" help:"Binary that the nodes run (default: this one)."`
	JSON        bool          `name:"json" help:"Print the output as JSON."`
	Limit       time.Duration `default:"15m" help:"Time limit for the whole run."`
}

// Help says what is measured.
func (*Objects) Help() string {
	return `Starts a cluster and another S3 server on loopback and on the same disk. Each round uploads and then downloads
the same images on both, with the same client and the same number of connections. Prints throughput, latency,
peak resident memory, and the ratio between the two servers. Exits with status 1 if a request is rejected or a
downloaded byte differs from the upload.

versitygw stores objects as files and does not sync them. Stoker syncs the file, its directory and the Raft log
before it acknowledges a PUT.

  stoker bench objects
  stoker bench objects --nodes 3 --pictures 128 --json
  stoker bench objects --against none --mb 1`
}

// ObjectsFigures is what Objects prints with --json.
type ObjectsFigures struct {
	MB          int            `json:"mb"`
	Connections int            `json:"connections"`
	Pictures    int            `json:"pictures"`
	Nodes       int            `json:"nodes"`
	Servers     []ServerFigure `json:"servers"`
	PutRatio    float64        `json:"put_ratio"` // the cluster's MB/s ÷ the other's; 0: there is no other
	GetRatio    float64        `json:"get_ratio"`
}

// ServerFigure is one server, all rounds together.
type ServerFigure struct {
	Name   string             `json:"name"`
	Put    Transfer           `json:"put"`
	Get    Transfer           `json:"get"`
	PeakMB map[string]float64 `json:"peak_mb"` // resident memory of each process; empty where the system does not tell

	bucket    string
	clients   []*minio.Client // one for each process
	processes map[string]*local.Process
}

// Transfer is what went one way.
type Transfer struct {
	MBs float64 `json:"mb_per_s"`
	P50 float64 `json:"p50_ms"`
	P99 float64 `json:"p99_ms"`
	all drive.Run
}

// Run measures and prints.
func (c *Objects) Run(ctx context.Context, out io.Writer) error {
	if c.MB < 1 || c.Connections < 1 || c.Pictures < 1 || c.Rounds < 1 || c.Nodes < 1 {
		return errors.New("bench objects: all counts and sizes must be at least 1")
	}
	return report.Measure(ctx, out, "objects", c.JSON, c.Limit, c.measure)
}

func (c *Objects) measure(ctx context.Context) (f *ObjectsFigures, err error) {
	if err := rig.NeedFiles(4*c.Connections + 1024); err != nil {
		return nil, err
	}
	r, err := rig.Start(ctx, rig.Plan{Nodes: c.Nodes, Binary: c.Binary})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	ours, err := bucket(ctx, r)
	if err != nil {
		return nil, err
	}
	f = &ObjectsFigures{MB: c.MB, Connections: c.Connections, Pictures: c.Pictures * c.Rounds, Nodes: c.Nodes, Servers: []ServerFigure{ours}}
	if c.Against != "none" {
		sys := &system{name: c.Against}
		defer sys.stop()
		peer, err := startVersitygw(ctx, r, sys, c.Peer)
		if err != nil {
			return nil, err
		}
		f.Servers = append(f.Servers, peer)
	}
	load := newTransferLoad(c.MB<<20, c.Connections, c.Pictures)
	for round := range c.Rounds {
		for _, method := range []string{http.MethodPut, http.MethodGet} {
			for i, s := range f.Servers {
				if err := load.run(ctx, &f.Servers[i], method, round); err != nil {
					return nil, fmt.Errorf("%s: %s: %w", s.Name, method, err)
				}
			}
		}
	}
	if len(f.Servers) > 1 {
		f.PutRatio = f.Servers[0].Put.MBs / f.Servers[1].Put.MBs
		f.GetRatio = f.Servers[0].Get.MBs / f.Servers[1].Get.MBs
	}
	return f, nil
}

// Print is the table.
func (f *ObjectsFigures) Print(out io.Writer) {
	t := report.NewTable(out, fmt.Sprintf("%d images of %d MB over %d connections", f.Pictures, f.MB, f.Connections),
		"server", "PUT MB/s", "p50 ms", "p99", "GET MB/s", "p50 ms", "p99", "peak memory MB")
	one := func(v float64) string { return fmt.Sprintf("%.1f", v) }
	for _, s := range f.Servers {
		t.AppendRow([]any{s.Name, one(s.Put.MBs), one(s.Put.P50), one(s.Put.P99), one(s.Get.MBs), one(s.Get.P50), one(s.Get.P99), peaksText(s.PeakMB)})
	}
	if f.PutRatio > 0 {
		t.AppendFooter([]any{"ratio", fmt.Sprintf("%.2f", f.PutRatio), "", "", fmt.Sprintf("%.2f", f.GetRatio)})
	}
	t.Render()
}

// transferLoad sends and fetches pictures over as many connections as it has workers. Requests go by presigned URLs: what is
// measured is the servers, and the client does as little as it can.
type transferLoad struct {
	picture  []byte
	workers  int
	pictures int
	http     *http.Client
}

func newTransferLoad(size, workers, pictures int) *transferLoad {
	l := &transferLoad{picture: make([]byte, size), workers: workers, pictures: pictures}
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte("picture"))).Read(l.picture)
	copy(l.picture, "\xff\xd8\xff\xe0")
	l.http = &http.Client{Transport: &http.Transport{
		MaxConnsPerHost: workers, MaxIdleConnsPerHost: workers, ReadBufferSize: 256 << 10, WriteBufferSize: 256 << 10,
	}}
	return l
}

// run moves all pictures of a round one way, and adds what it took to the server's figures.
func (l *transferLoad) run(ctx context.Context, s *ServerFigure, method string, round int) error {
	defer l.http.CloseIdleConnections()
	var next atomic.Int64
	run, err := drive.Drive(ctx, l.workers, 0, drive.Span{For: drive.Forever, Ops: l.pictures}, func(ctx context.Context, _ int) error {
		i := int(next.Add(1)) - 1
		return l.one(ctx, s, method, i, fmt.Sprintf("bench/%d/%d", round, i))
	})
	if err != nil {
		return err
	}
	t := &s.Put
	if method == http.MethodGet {
		t = &s.Get
	}
	t.all.Add(run)
	row := t.all.Row()
	t.MBs, t.P50, t.P99 = row.PerSecond*float64(len(l.picture))/(1<<20), row.P50, row.P99
	for name, p := range s.processes {
		if peak := rig.Memory(rig.Peak, p.Pid()); peak > 0 {
			s.PeakMB[name] = peak
		}
	}
	return nil
}

// one moves one picture; each goes to the next node.
func (l *transferLoad) one(ctx context.Context, s *ServerFigure, method string, i int, key string) error {
	url, err := s.clients[i%len(s.clients)].Presign(ctx, method, s.bucket, key, time.Hour, nil)
	if err != nil {
		return err
	}
	var body io.Reader
	if method == http.MethodPut {
		body = bytes.NewReader(l.picture)
	}
	req, err := http.NewRequestWithContext(ctx, method, url.String(), body)
	if err != nil {
		return err
	}
	res, err := l.http.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(res.Body, 1<<10))
		return fmt.Errorf("%s: %s", res.Status, text)
	}
	if method == http.MethodGet {
		return l.same(res.Body)
	}
	_, err = io.Copy(io.Discard, res.Body)
	return err
}

// scratch is what a worker reads into.
var scratch = sync.Pool{New: func() any { return new([256 << 10]byte) }}

// same compares what comes with the picture.
func (l *transferLoad) same(r io.Reader) error {
	buf := scratch.Get().(*[256 << 10]byte)
	defer scratch.Put(buf)
	at := 0
	for {
		n, err := r.Read(buf[:])
		if at+n > len(l.picture) || !bytes.Equal(buf[:n], l.picture[at:at+n]) {
			return fmt.Errorf("downloaded data differs from the upload between bytes %d and %d", at, at+n)
		}
		at += n
		switch {
		case err == io.EOF && at == len(l.picture):
			return nil
		case err == io.EOF:
			return fmt.Errorf("received %d of %d bytes", at, len(l.picture))
		case err != nil:
			return err
		}
	}
}

// versitygw is the other S3 server: one process, objects as files, Apache-2.0.
const versitygw = "github.com/versity/versitygw/cmd/versitygw@v1.8.0"

func newServer(name, bucket string) ServerFigure {
	return ServerFigure{Name: name, bucket: bucket, PeakMB: map[string]float64{}, processes: map[string]*local.Process{}}
}

// add adds a process of the server.
func (s *ServerFigure) add(name string, p *local.Process, host, access, secret string) error {
	c, err := minio.New(host, &minio.Options{Creds: credentials.NewStaticV4(access, secret, ""), Region: "us-east-1", BucketLookup: minio.BucketLookupPath})
	s.clients, s.processes[name] = append(s.clients, c), p
	return err
}

// bucket opens the cluster's own bucket to S3 clients.
func bucket(ctx context.Context, r *rig.Rig) (ServerFigure, error) {
	secret, made, at, err := r.API.Operator().CreateKey(ctx, client.NewKey{Name: "bench", Access: "read-write"})
	s := newServer("stoker", at.Bucket)
	for _, n := range r.Cluster.Nodes {
		err = cmp.Or(err, s.add(n.ID, n.Process(), n.HTTP, made.AccessKey, secret))
	}
	return s, err
}

// startVersitygw runs it with its files in the rig's folder. Without a program it installs one.
func startVersitygw(ctx context.Context, r *rig.Rig, sys *system, program string) (s ServerFigure, err error) {
	if program == "" {
		if program, err = peers.Install(ctx, strings.Replace(path.Base(versitygw), "@", "-", 1), sys.name, nil, versitygw); err != nil {
			return s, fmt.Errorf("%w, or specify its binary with --peer", err)
		}
	}
	if err := os.MkdirAll(r.File(sys.name), 0o700); err != nil {
		return s, err
	}
	if err := sys.serve(ctx, r, program, func(host string) []string {
		return []string{"--access", "bench", "--secret", "benchbench", "--port", host, "--keep-alive", "--quiet", "posix", r.File(sys.name)}
	}); err != nil {
		return s, err
	}
	s = newServer(sys.name, "photos")
	if err := s.add(sys.name, sys.servers[0], sys.hosts[0], "bench", "benchbench"); err != nil {
		return s, err
	}
	return s, s.clients[0].MakeBucket(ctx, s.bucket, minio.MakeBucketOptions{})
}

func peaksText(peaks map[string]float64) string {
	var list []string
	for _, name := range slices.Sorted(maps.Keys(peaks)) {
		list = append(list, fmt.Sprintf("%.0f", peaks[name]))
	}
	return strings.Join(list, " ")
}
