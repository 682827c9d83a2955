package rig

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/internal/local"
	"github.com/akfldk1028/stoker/internal/setup"
)

// Plan says which cluster to found.
type Plan struct {
	Nodes    int
	Binary   string                                     // of the nodes; empty: this one
	LogStore string                                     // as stoker.toml has it; empty: what a new node gets
	Dir      string                                     // where the cluster is kept, or is to be; empty: in a temporary folder
	Founded  func(dir string, nodes []setup.Node) error // may change the nodes' files before anybody reads them; nil: they stay
}

// Rig is a cluster, and its clients.
type Rig struct {
	Dir     string         // the cluster's, and of files that belong to a run
	Cluster *local.Cluster // nil: it ran before, and is somebody else's
	Where   client.Cluster // as operator.toml says
	API     *client.Client
	Nodes   []*client.Client // each speaks to one node alone
	Wire    *Wire

	plan     string  // of the users that are made
	kept     bool    // the folder is the caller's and stays
	pulled   float64 // copies of pictures that the nodes had pulled when AwaitCopies last looked
	logSyncs float64
}

// goodbye is how long nodes may take to stop before they are killed.
const goodbye = 12 * time.Second

// Found makes a cluster, none of whose nodes runs yet, or opens the one that is kept in its folder.
func Found(p Plan) (r *Rig, err error) {
	r = &Rig{Dir: p.Dir, kept: p.Dir != "", logSyncs: 1}
	if p.LogStore == "boltdb" {
		r.logSyncs = 2
	}
	if !r.kept {
		if r.Dir, err = os.MkdirTemp("", "stoker-bench-"); err != nil {
			return nil, err
		}
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, r.Close())
		}
	}()
	if _, err := os.Stat(r.File("operator.toml")); errors.Is(err, fs.ErrNotExist) {
		if err := p.found(r.Dir); err != nil {
			return nil, err
		}
	}
	if r.Cluster, err = local.Open(r.Dir, p.Binary); err != nil {
		return nil, err
	}
	if r.Where, err = client.LoadOperator(r.File("operator.toml")); err != nil {
		return nil, err
	}
	if r.API, err = client.New(r.Where); err != nil {
		return nil, err
	}
	var hosts []string
	for _, n := range r.Cluster.Nodes {
		one := r.Where
		one.Endpoints = []string{"http://" + n.HTTP}
		c, err := client.New(one)
		if err != nil {
			return nil, err
		}
		r.Nodes, hosts = append(r.Nodes, c), append(hosts, n.HTTP)
	}
	r.Wire = NewWire(hosts...)
	return r, nil
}

// found makes the cluster's folders, configuration and keys.
func (p Plan) found(dir string) error {
	nodes, err := local.Anywhere(p.Nodes)
	if err != nil {
		return err
	}
	for i := range nodes {
		nodes[i].LogStore = p.LogStore
	}
	if _, err = setup.Found(setup.Plan{Nodes: nodes, Out: dir}); err != nil || p.Founded == nil {
		return err
	}
	return p.Founded(dir, nodes)
}

// Start founds a cluster, or opens one that is kept, and starts it.
func Start(ctx context.Context, p Plan) (*Rig, error) {
	r, err := Found(p)
	if err != nil {
		return nil, err
	}
	if err := r.Cluster.Start(ctx); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// Join finds the nodes of a cluster that runs by its operator.toml. Users that are made get a plan that it has.
func Join(operator, plan string) (*Rig, error) {
	r := &Rig{plan: plan}
	var err error
	if r.Where, err = client.LoadOperator(operator); err != nil {
		return nil, err
	}
	if r.API, err = client.New(r.Where); err != nil {
		return nil, err
	}
	var hosts []string
	for _, e := range r.Where.Endpoints {
		u, err := url.Parse(e)
		if err != nil || u.Scheme != "http" {
			return nil, fmt.Errorf("--operator: %s is no http:// endpoint: the benchmark's client speaks no TLS", e)
		}
		hosts = append(hosts, u.Host)
	}
	r.Wire = NewWire(hosts...)
	r.Dir, err = os.MkdirTemp("", "stoker-bench-")
	return r, err
}

// Close stops the nodes, if they are ours, and removes the folder, unless that is to stay.
func (r *Rig) Close() error {
	if r.Cluster != nil {
		ctx, cancel := context.WithTimeoutCause(context.Background(), goodbye, errors.New("it took too long"))
		defer cancel()
		r.Cluster.Stop(ctx) // killed if it does not stop: what was acknowledged is in the log
	}
	if r.kept {
		return nil
	}
	return os.RemoveAll(r.Dir)
}

// File is a path in the rig's folder.
func (r *Rig) File(name string) string { return filepath.Join(r.Dir, name) }

// Processes are the nodes' process ids, if they are ours.
func (r *Rig) Processes() []int {
	if r.Cluster == nil {
		return nil
	}
	return r.Cluster.Processes()
}

// Status is what is needed of /admin/status.
type Status struct {
	Node    string `json:"node"`
	Leader  string `json:"leader"`
	Index   uint64 `json:"index"`
	LastLog uint64 `json:"last_log"`
	Hash    string `json:"hash"`
	HashAt  uint64 `json:"hash_at"`
	Queue   struct {
		Ready   map[string]int `json:"ready"`
		Waiters int            `json:"waiters"`
	} `json:"queue"`
}

// StatusOf asks a node.
func StatusOf(ctx context.Context, node *client.Client) (s Status, err error) {
	text, err := node.Operator().Status(ctx)
	if err != nil {
		return s, err
	}
	if err := json.Unmarshal(text, &s); err != nil {
		return s, fmt.Errorf("/admin/status: %w", err)
	}
	return s, nil
}

// Leader asks nodes until one of them leads, and gives its place and what it says. A place without a client is left out.
func Leader(ctx context.Context, places int, node func(place int) *client.Client) (int, Status, error) {
	for {
		for place := range places {
			c := node(place)
			if c == nil {
				continue
			}
			asking, cancel := context.WithTimeout(ctx, 2*time.Second)
			s, err := StatusOf(asking, c)
			cancel()
			if err == nil && s.Leader == s.Node && s.Node != "" {
				return place, s, nil
			}
		}
		if err := Pause(ctx, 50*time.Millisecond); err != nil {
			return 0, Status{}, fmt.Errorf("no node leads: %w", err)
		}
	}
}

// Leader is the place of the node that leads, and what it says.
func (r *Rig) Leader(ctx context.Context) (int, Status, error) {
	return Leader(ctx, len(r.Nodes), func(place int) *client.Client { return r.Nodes[place] })
}

// Pause waits, unless ctx ends.
func Pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
