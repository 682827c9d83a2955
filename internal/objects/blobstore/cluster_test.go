package blobstore

import (
	"context"
	"flag"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/internal/objects/nodetest"
	"github.com/akfldk1028/stoker/internal/objects/s3err"
	"github.com/akfldk1028/stoker/internal/wake"
	"github.com/akfldk1028/stoker/node"
)

// TestMain: no test has changed what the machine reads.
func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "8") // the tests wait for elections, not for cores; -parallel overrides it
	os.Exit(fsm.Intact(m.Run))
}

// member is one real node with its store.
type member struct {
	id    string
	node  *node.Node
	store *Store
	stop  func()
	news  chan struct{} // of its whole cluster: entries that were applied, walks that were done
}

// startCluster starts n nodes over TCP on this machine. Two of them come to hold
// each object, unless alter says otherwise.
func startCluster(t *testing.T, n int, alter func(*fsm.Settings)) []*member {
	t.Helper()
	return startPaced(t, n, Pace{}, alter)
}

// startPaced starts nodes that look after their blobs at another pace.
func startPaced(t *testing.T, n int, pace Pace, alter func(*fsm.Settings)) []*member {
	t.Helper()
	news := make(chan struct{}, 1)
	var members []*member
	for _, m := range nodetest.Start(t, n, alter) {
		cfg := Config{Dir: m.BlobDir, Reserve: 1, Pace: pace, walked: func() { wake.Signal(news) }}
		members = append(members, startStore(t, m, cfg, news))
	}
	return members
}

func startStore(t *testing.T, m *nodetest.Member, cfg Config, news chan struct{}) *member {
	t.Helper()
	s, err := New(m.Node, cfg)
	if err != nil {
		t.Fatal(err)
	}
	awaitFirstScrub(t, s)
	m.Node.Subscribe(func(fsm.Changes) { wake.Signal(news) })
	return &member{id: m.Node.ID(), node: m.Node, store: s, stop: m.Stop, news: news}
}

// awaitFirstScrub waits for the scrub that a new store starts in the background. If it ran late, it
// would move aside a copy that the test has corrupted for another reader to find.
func awaitFirstScrub(t *testing.T, s *Store) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for range wake.Every(ctx, time.Millisecond) {
		if !s.Status().Scrub.Ended.IsZero() {
			return
		}
	}
	t.Fatal("the first scrub did not finish")
}

// eventually waits for a condition, looking again whenever something has happened in the cluster; what says what is still
// wrong, "" nothing.
func (m *member) eventually(t *testing.T, what func() string) {
	t.Helper()
	limit := time.After(60 * time.Second)
	poll := time.NewTicker(50 * time.Millisecond)
	defer poll.Stop()
	for {
		wrong := what()
		if wrong == "" {
			return
		}
		select {
		case <-m.news:
		case <-poll.C: // changes on a disk are not announced
		case <-limit:
			t.Fatal(wrong)
		}
	}
}

// blobs lists the files that a member holds, drafts included.
func (m *member) blobs(t testing.TB) []string { return files(t, m.store.disk) }

func files(t testing.TB, d *Disk) []string { return nodetest.Files(t, d.dir) }

// apply has the cluster do a command that must succeed.
func apply[A any](t testing.TB, m *member, c fsm.Command[A]) A {
	t.Helper()
	r, err := node.Apply(t.Context(), m.node, c)
	if err != nil {
		t.Fatal(err)
	}
	return r.Answer
}

// newJob opens a job that waits for two uploads.
func newJob(t testing.TB, m *member, id string) fsm.Job {
	t.Helper()
	u := apply(t, m, fsm.SignIn{NewID: "u_" + id})
	return apply(t, m, fsm.CreateJob{User: u.User.ID, ID: "j_" + id, Preset: "interior", Items: 2})
}

const photo = "inputs/u_1/j_1/0.jpg"

func wantCode(t *testing.T, err error, codes ...s3err.Code) {
	t.Helper()
	var names []string
	for _, c := range codes {
		if strings.HasPrefix(errorText(err), string(c)+":") {
			return
		}
		names = append(names, string(c))
	}
	t.Errorf("got %s, want %s", errorText(err), strings.Join(names, " or "))
}

func errorText(err error) string {
	if err == nil {
		return "no error"
	}
	return err.Error()
}

// exists reports whether a blob has a file.
func (d *Disk) exists(b Blob) bool {
	exists, _ := d.inspect(b, 0)
	return exists
}
