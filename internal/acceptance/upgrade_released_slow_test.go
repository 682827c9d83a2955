//go:build slow

package acceptance

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
)

// activity is one of the things that go on in a cluster, again and again. None of its steps may fail: its client tries again where
// a node is gone, and that must do.
type activity struct {
	name string
	step func(ctx context.Context, round int) error

	rounds atomic.Int64
	failed chan error // holds why it has ended
}

func (a *activity) run(ctx context.Context) {
	for round := 0; ctx.Err() == nil; round++ {
		if err := a.step(context.WithoutCancel(ctx), round); err != nil {
			a.failed <- fmt.Errorf("%s, round %d: %w", a.name, round, err)
			return
		}
		a.rounds.Add(1)
	}
}

// goOn waits until each activity has done some more rounds from beginning to end.
func goOn(t *testing.T, all []*activity, rounds int64) {
	t.Helper()
	for _, a := range all {
		goal := a.rounds.Load() + rounds
		eventually(t, a.name+" go on", func() bool {
			select {
			case err := <-a.failed:
				t.Fatal(err)
			default:
			}
			return a.rounds.Load() >= goal
		})
	}
}

// orders take jobs from the first request to their pictures, which a worker makes.
func (c *cluster) orders(t *testing.T) *activity {
	u := c.user(t)
	c.plan(t, u, "pro")
	grant := func(ctx context.Context) error {
		return c.any.Operator().GrantCredits(ctx, u.id, 2, "for the next job")
	}
	return &activity{name: "orders", failed: make(chan error, 1), step: func(ctx context.Context, round int) error {
		if err := grant(ctx); err != nil {
			return err
		}
		ticket, err := u.any.CreateJob(ctx, "interior", 2)
		if err != nil {
			return err
		}
		for _, to := range ticket.PresignedURLs {
			if err := u.any.Upload(ctx, to.URL, bytes.NewReader(pictureOf(ticket.JobID, to.Idx))); err != nil {
				return err
			}
		}
		if err := u.any.ConfirmUpload(ctx, ticket.JobID); err != nil {
			return err
		}
		if err := u.any.Execute(ctx, ticket.JobID, wall); err != nil {
			return err
		}
		for e, err := range u.any.Events(ctx, ticket.JobID, "") {
			if err != nil {
				return err
			}
			if e.Status().Terminal() {
				break
			}
		}
		j, err := u.any.Job(ctx, ticket.JobID)
		if err != nil || j.Status != client.Done || len(j.DownloadURLs) != 2 {
			return fmt.Errorf("job %s ended as %+v, %w", ticket.JobID, j, err)
		}
		var made bytes.Buffer
		if _, err := u.any.Download(ctx, j.DownloadURLs[1].OutputURL, &made); err != nil || !bytes.Equal(made.Bytes(), pictureOf(ticket.JobID, 1)) {
			return fmt.Errorf("a result of %s has %d bytes, %w", ticket.JobID, made.Len(), err)
		}
		return nil
	}}
}

// refusals ask for what is refused: the sentence names what was sent, and is part of what the nodes keep.
func (c *cluster) refusals(t *testing.T) *activity {
	u := c.user(t)
	return &activity{name: "refusals", failed: make(chan error, 1), step: func(ctx context.Context, round int) error {
		_, preset := u.any.CreateJob(ctx, "🫩 \u0378 \x7f", 1)
		_, many := u.any.CreateJob(ctx, "interior", 1000)
		_, rule := u.any.CreateRule(ctx, client.NewRule{Name: "🫩", PresetID: "🫩"})
		job := u.any.Cancel(ctx, fmt.Sprintf("j_none_%d", round))
		for _, err := range []error{preset, many, rule, job} {
			if refused := (*client.Error)(nil); !errors.As(err, &refused) || refused.Status >= 500 {
				return fmt.Errorf("what is to be refused was answered %w", err)
			}
		}
		return nil
	}}
}

// imports bring users over.
func (c *cluster) imports(*testing.T) *activity {
	return &activity{name: "imports", failed: make(chan error, 1), step: func(ctx context.Context, round int) error {
		at := time.Date(2024, 3, 10, 10, 0, 0, 0, time.UTC)
		id := fmt.Sprintf("moved-%d", round)
		users, jobs, err := c.any.Operator().Import(ctx, client.Import{
			Users: []client.OldUser{{ID: id, Plan: "pro", Credits: 9, CreatedAt: at, Events: []client.OldEvent{
				{ID: "p" + id, Type: "purchase", Amount: 10, CreatedAt: at}, {ID: "d" + id, Type: "debit", Amount: -1, Ref: "j-" + id, CreatedAt: at},
			}}},
			Jobs: []client.OldJob{{
				ID: "j-" + id, User: id, Status: client.Done, Preset: "interior", Price: 1, CreatedAt: at, FinishedAt: at, Items: []client.OldItem{{Status: client.Done}},
			}},
		})
		if err != nil || len(users) != 1 || len(jobs) != 1 || users[0].Result == "refused" || jobs[0].Result == "refused" {
			return fmt.Errorf("%+v %+v %w", users, jobs, err)
		}
		return nil
	}}
}

// operations are what operators do meanwhile.
func (c *cluster) operations(t *testing.T) *activity {
	u := c.user(t)
	o := c.any.Operator()
	return &activity{name: "operations", failed: make(chan error, 1), step: func(ctx context.Context, round int) error {
		name := fmt.Sprintf("token-%d", round)
		v, err := o.Settings(ctx)
		if err != nil {
			return err
		}
		s := v.Settings
		s.Limits.PictureTypes = [][]string{nil, {"image/png", "image/jpeg"}}[round%2]
		_, dry := o.CheckSettings(ctx, s, 0)
		_, deployed := o.Deploy(ctx, s, client.Deployment{Message: name})
		_, paused := o.Pause(ctx, "seller")
		_, resumed := o.Resume(ctx, "seller")
		_, _, token := o.CreateToken(ctx, client.NewToken{Name: name, Kind: client.OperatorToken, Scope: "read"})
		_, status := o.Status(ctx)
		_, log := o.Audit(ctx, client.AuditQuery{})
		return errors.Join(dry, deployed, paused, resumed, token, status, log,
			o.SetPlan(ctx, u.id, []string{"free", "pro"}[round%2]), o.GrantCredits(ctx, u.id, 1, "🫩"), o.RevokeToken(ctx, name))
	}}
}

// works has a worker make every picture into itself, until ctx ends.
func (c *cluster) works(ctx context.Context) error {
	w := client.Worker{
		Cluster: c.operator, ID: "upgraded", Slots: 2, Wait: 2 * time.Second, Grace: 5 * time.Second, Log: slog.New(slog.DiscardHandler),
		Handle: func(ctx context.Context, item *client.Item) (client.Result, error) {
			var picture bytes.Buffer
			if err := item.Download(ctx, &picture); err != nil {
				return client.Result{}, err
			}
			return client.Result{}, item.UploadOutput(ctx, bytes.NewReader(picture.Bytes()))
		},
	}
	return w.Run(ctx)
}

var logStore = regexp.MustCompile(`(?m)^log_store = "\w+"`)

// logsIn says where the nodes' logs are from their next start on.
func (f *fleet) logsIn(t *testing.T, store string) {
	t.Helper()
	for node := range f.Nodes {
		path := filepath.Join(f.folder(node), "stoker.toml")
		text, err := os.ReadFile(path)
		if err == nil && !logStore.Match(text) {
			err = errors.New("it has no log_store")
		}
		if err == nil {
			err = os.WriteFile(path, logStore.ReplaceAll(text, fmt.Appendf(nil, "log_store = %q", store)), 0o600)
		}
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
	}
}

// handTo has a node lead.
func (f *fleet) handTo(t *testing.T, node int) {
	t.Helper()
	eventually(t, f.Nodes[node].ID+" leads", func() bool {
		_, _ = f.any.Operator().TransferLeadership(t.Context(), f.Nodes[node].ID) // refused: it is tried again
		return f.leader(t) == node
	})
}

// TestSlowUpgrade_Released takes a cluster with everything that goes on in one from the released version to this one, node by node,
// and to its feature level. Nobody who uses it is refused anything.
func TestSlowUpgrade_Released(t *testing.T) {
	old := builtFrom(t, thirdLevel)
	for what, store := range map[string]string{"LogInPages": "boltdb", "LogInSegments": "wal"} {
		t.Run(what, func(t *testing.T) { upgraded(t, old, store) })
	}
}

func upgraded(t *testing.T, old, store string) {
	f := fleetOf(t, old)
	f.logsIn(t, store)
	f.begin(t)
	hooks := newReceiver(t)
	f.tell(t, hooks)
	k := f.hire(t, 0)
	going := []*activity{f.orders(t), f.refusals(t), f.imports(t), f.operations(t)}
	working, stop := context.WithCancel(t.Context())
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()
	for _, a := range going {
		all.Go(func() { a.run(working) })
	}
	all.Go(func() { k.work(working) })
	making, rest := context.WithCancel(t.Context())
	var worker sync.WaitGroup
	worker.Go(func() {
		if err := f.works(making); err != nil && making.Err() == nil {
			t.Errorf("the worker: %v", err)
		}
	})
	defer worker.Wait()
	defer rest()
	stage := func() {
		t.Helper()
		goOn(t, going, 2)
		advance(t, []*teller{k}, 2)
	}
	stage()
	for node := range f.Nodes {
		f.change(t, node, binary)
		stage()
		f.handTo(t, node) // the new one, by old ones
		stage()
		if node < len(f.Nodes)-1 {
			f.handTo(t, len(f.Nodes)-1) // an old one, by new ones
			stage()
		}
	}
	f.awaitUpgraded(t)
	f.told(t, "", "upgrade", "finalize")
	for node := range f.Nodes {
		if now := f.level(t, node); now != fsm.Level {
			t.Errorf("finalized, %s is at level %d", f.Nodes[node].ID, now)
		}
	}
	stage()
	stop()
	all.Wait()
	k.audit(t)
	for _, job := range k.jobs {
		if !slices.Contains(k.kept, job) {
			eventually(t, "the webhook was told of "+job, func() bool { return len(hooks.of(job)) == 1 })
		}
	}
	f.agree(t)
	if text := f.told(t, "", "verify"); !strings.Contains(text, "All nodes have the same state.") {
		t.Errorf("verified:\n%s", text)
	}
	for node := range f.Nodes { // the log and the state are read again
		f.bounce(t, node)
	}
	f.agree(t)
}
