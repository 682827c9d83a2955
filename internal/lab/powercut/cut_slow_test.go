//go:build slow

package powercut

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/internal/cli/local"
	"github.com/akfldk1028/stoker/internal/cli/setup"
	"github.com/akfldk1028/stoker/internal/lab/proof"
)

// cut plays the trace again and looks at an image at each sync that was chosen. Images are made one after the other, as the dice say, and
// nodes are started on several of them at a time: most of what a start takes is waiting.
func (r *run) cut(ctx context.Context, root *node) error {
	disk := &replay{base: r.config, root: root, at: map[int]int64{}}
	r.blobs = &shelf{dir: filepath.Join(r.dir, "blobs")}
	if err := os.MkdirAll(r.blobs.dir, 0o700); err != nil {
		return err
	}
	free := make(chan *visitor, r.Jobs)
	for i := range r.Jobs {
		v, err := newVisitor(r.trip.where, fmt.Sprintf("127.0.1.%d", i+1))
		if err != nil {
			return err
		}
		free <- v
	}
	chosen := r.chosen()
	r.began = time.Now()
	under, ctx := errgroup.WithContext(ctx)
	nth := 0
	for _, e := range moments(r.trace) {
		if e.sync && disk.file(e.call) != nil {
			if chosen[nth] {
				p := point{nth: nth, e: e, fate: fates[r.cuts%len(fates)]}
				r.cuts++
				r.fates[p.fate.name]++
				select {
				case p.visitor = <-free:
				case <-ctx.Done():
					return under.Wait()
				}
				if err := r.paint(root, &p); err != nil {
					return errors.Join(err, under.Wait())
				}
				under.Go(func() error {
					defer func() { free <- p.visitor }()
					return r.judge(ctx, p, len(chosen))
				})
			}
			nth++
		}
		if err := disk.play(e); err != nil {
			return errors.Join(err, under.Wait())
		}
	}
	return errors.Join(under.Wait(), r.blobs.check())
}

// chosen are numbers of syncs, one from each of as many equal stretches.
func (r *run) chosen() map[int]bool {
	out := map[int]bool{}
	n := r.disk.Syncs
	points := r.Points
	if points == 0 || points > n {
		points = n
	}
	for i := range points {
		from, to := i*n/points, (i+1)*n/points
		out[from+r.dice.IntN(to-from)] = true
	}
	return out
}

// point is the end of a sync, before it holds, at which the power goes.
type point struct {
	nth     int // of the trace
	e       effect
	fate    fate
	visitor *visitor // of the node that is started on the image
	dir     string   // of the image
}

// paint makes the image.
func (r *run) paint(root *node, p *point) error {
	p.dir = filepath.Join(r.dir, "image-"+p.visitor.host)
	if err := os.RemoveAll(p.dir); err != nil {
		return err
	}
	home := filepath.Join(p.dir, theNode)
	if err := root.image(home, p.fate, r.dice, r.blobs); err != nil {
		return err
	}
	config := filepath.Join(home, "stoker.toml")
	text, err := os.ReadFile(config)
	if err != nil {
		return err
	}
	return os.WriteFile(config, bytes.ReplaceAll(text, []byte(loopback), []byte(p.visitor.host)), 0o600)
}

// judge looks at an image and books what came of it.
func (r *run) judge(ctx context.Context, p point, of int) error {
	one := finding{}
	wrong, err := r.examine(ctx, p, &one)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.finding.add(one)
	r.looked = append(r.looked, looked{point: p, back: one.back, wrong: wrong})
	if wrong != "" {
		kept := filepath.Join(r.dir, fmt.Sprintf("wrong-%d", p.nth))
		wrong = fmt.Sprintf("%s, %d responses received: %s; image in %s", r.about(p), r.told(p.e.at), wrong, kept)
		r.wrong = append(r.wrong, wrong)
		fmt.Fprintf(r.out, "WRONG   %s\n", wrong)
		if err := os.Rename(p.dir, kept); err != nil {
			return err
		}
		if len(r.wrong) >= 10 {
			return errors.New("stopped after ten failed disk images")
		}
	}
	if time.Since(r.said) > 5*time.Second {
		r.said = time.Now()
		left := time.Duration(float64(time.Since(r.began)) / float64(len(r.looked)) * float64(of-len(r.looked)))
		fmt.Fprintf(r.out, "cut     %5d of %d; %d failed, median restart %s, %s remaining\n",
			len(r.looked), of, len(r.wrong), middle(r.backs()).Round(time.Millisecond), left.Round(time.Second))
	}
	return nil
}

// about says in words when the power went, and what became of what was not durable.
func (r *run) about(p point) string {
	return fmt.Sprintf("sync %d (%s of %s), %s reached the disk", p.nth, p.e.call.name, r.synced(p), p.fate.name)
}

// synced is the file whose sync it is, or the folder, below the node's own.
func (r *run) synced(p point) string { return strings.TrimPrefix(p.e.call.args[0].path, r.config+"/") }

// looked is an image that was looked at: the time until its node was back, 0 if it never was, and what was wrong.
type looked struct {
	point
	back  time.Duration
	wrong string
}

// backs are the times until nodes were back.
func (r *run) backs() (all []time.Duration) {
	for _, l := range r.looked {
		if l.back > 0 {
			all = append(all, l.back)
		}
	}
	return all
}

// finding is what was seen of images.
type finding struct {
	present  int           // images in which the request on its way was there
	absent   int           // … was not
	resent   int           // requests that were sent again after the start
	pictures int           // that were read and compared
	back     time.Duration // of one image: until its node had started
}

func (f *finding) add(o finding) {
	f.present, f.absent, f.resent, f.pictures = f.present+o.present, f.absent+o.absent, f.resent+o.resent, f.pictures+o.pictures
}

// told is how many answers had been received by then.
func (r *run) told(at int64) int {
	n := slices.IndexFunc(r.trip.steps, func(s *step) bool { return s.told > at })
	if n < 0 {
		return len(r.trip.steps)
	}
	return n
}

// examine starts a node on an image and compares. What is wrong is said in words.
func (r *run) examine(ctx context.Context, p point, f *finding) (wrong string, err error) {
	at, v := p.e.at, p.visitor
	cluster, err := local.Open(p.dir, r.Binary)
	if err != nil {
		return "", err
	}
	defer cluster.Kill()
	began := time.Now()
	if err := cluster.Start(ctx); err != nil {
		return fmt.Sprintf("the node does not start: %v", err), ctx.Err()
	}
	f.back = time.Since(began)
	defer v.leave()

	now, err := look(ctx, v.api)
	if err != nil {
		return "", err
	}
	told := r.told(at)
	must := r.trip.first
	if told > 0 {
		must = r.trip.steps[told-1].after
	}
	var open *step // on its way
	if told < len(r.trip.steps) && r.trip.steps[told].sent <= at {
		open = r.trip.steps[told]
	}
	switch {
	case open != nil && now == open.after && now != must:
		f.present++
	case now == must:
		if open != nil {
			f.absent++
		}
	default:
		wrong = fmt.Sprintf("its state does not match the state after %s (differences: %v)", r.name(told-1), now.differ(must))
		if open != nil {
			wrong += fmt.Sprintf(", or after %s (differences: %v)", r.name(told), now.differ(open.after))
		}
		return wrong, nil
	}
	if wrong, err = r.readable(ctx, v, told, f); wrong != "" || err != nil {
		return wrong, err
	}
	if open == nil && told > 0 {
		open = r.trip.steps[told-1]
	}
	return r.again(ctx, v, open, now, f)
}

func (r *run) name(i int) string {
	if i < 0 {
		return "its first start"
	}
	return fmt.Sprintf("request %d (%s)", i, r.trip.steps[i].about)
}

// readable reads the last pictures that were acknowledged.
func (r *run) readable(ctx context.Context, v *visitor, told int, f *finding) (wrong string, err error) {
	const look = 3
	for i, n := told-1, 0; i >= 0 && n < look; i-- {
		for _, k := range r.trip.steps[i].kept {
			n++
			req, err := http.NewRequestWithContext(ctx, http.MethodGet, k.url, nil)
			if err != nil {
				return "", err
			}
			res, err := v.http.Do(req)
			if err != nil {
				return "", err
			}
			data, err := io.ReadAll(res.Body)
			res.Body.Close()
			if err != nil || res.StatusCode != http.StatusOK || sha256.Sum256(data) != k.sum {
				return fmt.Sprintf("an image of %s is missing or changed: %d, %d bytes, %v", r.name(i), res.StatusCode, len(data), err), nil
			}
			f.pictures++
		}
	}
	return "", nil
}

// again sends the request that was on its way, or the last one that was answered, under its key: it must have one effect.
func (r *run) again(ctx context.Context, v *visitor, s *step, before view, f *finding) (wrong string, err error) {
	if s == nil || s.key == "" {
		return "", nil
	}
	f.resent++
	done := before == s.after
	for range 2 {
		data, status, err := v.send(ctx, s)
		if err != nil {
			return "", err
		}
		if status >= 300 {
			return fmt.Sprintf("the retry of %s returned %d %s", s.about, status, data), nil
		}
		now, err := look(ctx, v.api)
		if err != nil {
			return "", err
		}
		if done != (now == before) {
			return fmt.Sprintf("the retry of %s changed %v (already applied: %v)", s.about, now.differ(before), done), nil
		}
		before, done = now, true
	}
	return "", nil
}

func middle(all []time.Duration) time.Duration {
	if len(all) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(all))
	return sorted[len(sorted)/2]
}

// run is one run of the command.
type run struct {
	proof.Powercut
	dir  string
	out  io.Writer
	dice *rand.Rand

	trip   *trip
	config string // folder of the node that was traced
	trace  []call
	disk   *replay // after the whole trace

	cuts   int
	copies int            // power cuts that the receiver of copies survived
	fates  map[string]int // images, by what became of pages
	blobs  *shelf
	took   time.Duration

	mu sync.Mutex // of what follows
	finding
	looked      []looked
	wrong       []string
	began, said time.Time // of the cuts, and of the last word about them
}

// theNode is the id of the one that is traced, at this address.
const (
	theNode  = "n1"
	loopback = "127.0.0.1"
)

func (r *run) all(ctx context.Context) error {
	if why := local.CannotInject(); why != "" {
		return errors.New(why)
	}
	began := time.Now()
	defer func() { r.took = time.Since(began) }()
	r.dice = rand.New(rand.NewPCG(r.Seed, 1))
	r.fates = map[string]int{}
	var err error
	if r.Binary == "" {
		r.Binary = filepath.Join(r.dir, "stoker")
		if text, err := exec.CommandContext(ctx, "go", "build", "-overlay", r.Overlay, "-o", r.Binary, "github.com/akfldk1028/stoker").CombinedOutput(); err != nil {
			return fmt.Errorf("go build (run this from the module root, or specify --binary): %w\n%s", err, text)
		}
	}
	if r.Binary, err = filepath.Abs(r.Binary); err != nil {
		return err
	}
	check, disk, err := r.drive(ctx)
	if err != nil {
		return err
	}
	if err := r.understand(check); err != nil {
		return err
	}
	if err := r.cut(ctx, disk); err != nil {
		return err
	}
	return r.cutCopies(ctx)
}

// drive founds a node, traces it on its trip, and kills it. It gives the folder as it was before, twice.
func (r *run) drive(ctx context.Context) (check, disk *node, err error) {
	nodes, err := quietPort()
	if err != nil {
		return nil, nil, err
	}
	nodes[0].LogStore = r.LogStore
	made, err := setup.Found(setup.Plan{Nodes: nodes, Out: filepath.Join(r.dir, "traced")})
	if err != nil {
		return nil, nil, err
	}
	if check, disk, err = r.prepare(made.Config(theNode), made.Operator); err != nil {
		return nil, nil, err
	}
	defer r.trip.leave()
	// The node stops in order and starts again in the middle, and is killed at the end.
	for _, leg := range []struct {
		begin func(context.Context) error
		until int
		end   func(*local.Process) error
	}{
		{r.trip.depart, r.Requests / 2, func(p *local.Process) error { return p.Stop(ctx) }},
		{r.trip.rest, r.Requests, func(p *local.Process) error { p.Kill(); return nil }},
	} {
		if err := r.leg(ctx, made.Config(theNode), func(p *local.Process) error {
			if err := leg.begin(ctx); err != nil {
				return err
			}
			if err := r.trip.travel(ctx, leg.until); err != nil {
				return err
			}
			return leg.end(p)
		}); err != nil {
			return nil, nil, err
		}
	}
	return check, disk, nil
}

// prepare sets up the trace of the node with this configuration file, and a trip to the cluster's
// first node. It returns the traced node's directory, twice.
func (r *run) prepare(config, operator string) (check, disk *node, err error) {
	r.config = filepath.Dir(config)
	if err := unlimited(config); err != nil {
		return nil, nil, err
	}
	if check, err = load(r.config); err != nil {
		return nil, nil, err
	}
	if disk, err = load(r.config); err != nil {
		return nil, nil, err
	}
	where, err := client.LoadOperator(operator)
	if err != nil {
		return nil, nil, err
	}
	where.Endpoints, where.Patience = where.Endpoints[:1], 30*time.Second
	first, err := newVisitor(where, loopback)
	if err != nil {
		return nil, nil, err
	}
	r.trip = &trip{visitor: first, where: where, base: where.Endpoints[0], dice: rand.New(rand.NewPCG(r.Seed, 2)), out: r.out}
	return check, disk, os.MkdirAll(filepath.Dir(r.prefix()), 0o700)
}

// quietPort is a place for the node at ports that the kernel gives nobody by itself: it is started hundreds of times, and between two
// of them another process could have the port.
func quietPort() (nodes []setup.Node, err error) {
	for range 20 {
		if nodes, err = local.InOrder(1, fmt.Sprintf(loopback+":%d", 20_000+rand.IntN(10_000))); err == nil {
			return nodes, nil
		}
	}
	return nil, err
}

// leg runs a traced node for a while.
func (r *run) leg(ctx context.Context, config string, during func(*local.Process) error) error {
	line := append(tracer(r.prefix()), r.Binary, "serve", "--config", config)
	// The tap makes the process end, for us, when strace has ended too: both hold the pipe.
	p, err := local.Launch(local.Command{Name: "the traced node", Path: line[0], Args: line[1:], Log: filepath.Join(r.dir, "traced.log"), Tap: io.Discard})
	if err != nil {
		return err
	}
	defer p.Kill()
	if err := during(p); err != nil {
		return errors.Join(err, p.Failure(), ctx.Err())
	}
	return nil
}

func (r *run) prefix() string { return filepath.Join(r.dir, "trace", "thread") }

// unlimited takes the limits off how much one address may ask.
func unlimited(config string) error {
	text, err := os.ReadFile(config)
	if err != nil {
		return err
	}
	limits := "requests_per_second = -1\nuser_requests_per_second = -1\nsignups_per_minute = -1 "
	return os.WriteFile(config, []byte(strings.Replace(string(text), "signups_per_minute = 60", limits, 1)), 0o600)
}

// understand reads the trace and holds it against the folder that the node left.
func (r *run) understand(root *node) (err error) {
	if r.trace, err = readTrace(r.prefix()); err != nil {
		return err
	}
	r.disk = &replay{base: r.config, root: root, at: map[int]int64{}}
	for _, e := range moments(r.trace) {
		if err := r.disk.play(e); err != nil {
			return fmt.Errorf("replay the trace: %w", err)
		}
	}
	whole := filepath.Join(r.dir, "whole")
	if err := root.image(whole, everything, r.dice, nil); err != nil {
		return err
	}
	if err := same(r.config, whole); err != nil {
		return fmt.Errorf("the trace does not reproduce the data directory: %w", err)
	}
	fmt.Fprintf(r.out, "traced  %d requests: %d calls, %d syncs, %d bytes written, and the trace reproduces the data directory\n",
		len(r.trip.steps), r.disk.Calls, r.disk.Syncs, r.disk.Bytes)
	return os.RemoveAll(whole)
}

// visitor talks to one of several nodes that all believe to be at the same address: links that were signed for that hold for each of
// them, and they are told apart by the address of the loopback network that is dialled.
type visitor struct {
	host string // that is dialled
	http *http.Client
	api  *client.Client
}

func newVisitor(where client.Cluster, host string) (*visitor, error) {
	dialer := &net.Dialer{Timeout: 10 * time.Second}
	transport := &http.Transport{DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
		_, port, err := net.SplitHostPort(addr)
		if err != nil {
			return nil, err
		}
		return dialer.DialContext(ctx, network, net.JoinHostPort(host, port))
	}}
	where.Transport = transport
	api, err := client.New(where)
	if err != nil {
		return nil, err
	}
	return &visitor{host, &http.Client{Transport: transport}, api}, nil
}

// leave closes the connections to a node that is gone.
func (v *visitor) leave() {
	v.http.CloseIdleConnections()
	v.api.Close()
}

// send sends a step and gives what is in the envelope; the answer's time is taken when all of it is there.
func (v *visitor) send(ctx context.Context, s *step) (json.RawMessage, int, error) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, s.method, s.url, bytes.NewReader(s.body))
	if err != nil {
		return nil, 0, err
	}
	req.Header.Set("Content-Type", "application/json")
	if s.picture {
		req.Header.Set("Content-Type", "image/jpeg")
	}
	if s.token != "" {
		req.Header.Set("Authorization", "Bearer "+s.token)
	}
	if s.key != "" {
		req.Header.Set("Idempotency-Key", s.key)
	}
	res, err := v.http.Do(req)
	if err != nil {
		return nil, 0, err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil || s.picture || len(text) == 0 {
		return nil, res.StatusCode, err
	}
	var envelope struct{ Data, Error json.RawMessage }
	if err := json.Unmarshal(text, &envelope); err != nil {
		return nil, res.StatusCode, err
	}
	if envelope.Error != nil && string(envelope.Error) != "null" {
		return envelope.Error, res.StatusCode, nil
	}
	return envelope.Data, res.StatusCode, nil
}
