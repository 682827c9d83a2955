package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"github.com/akfldk1028/stoker/internal/lab/drive"
	"github.com/akfldk1028/stoker/internal/lab/peers"
	"github.com/akfldk1028/stoker/internal/lab/rig"
)

const postgresName = "postgres"

// postgres is the job service of package peers. It has Stoker's routes, so Stoker's client drives it.
type postgres struct {
	scenario string
	rig      rig.Rig // only its client
}

func (p *postgres) start(ctx context.Context, r *rig.Rig, sys *system, s *Speed) error {
	programs, err := findPostgres(p.scenario)
	if err != nil {
		return err
	}
	if err := s.startPeer(ctx, r, sys, peerKind{program: postgresName, variant: programs, ordered: true}); err != nil {
		return err
	}
	sys.drive = func(ctx context.Context, clients int) (SpeedRun, error) {
		do, err := p.prepare(clients, s.stocked)
		if err != nil {
			return SpeedRun{}, fmt.Errorf("preparing: %w", err)
		}
		run, err := s.loop(ctx, rig.WithDescendants(sys.pids()), clients, s.stocked, do)
		run.PeakMB = 0 // a node is many processes that share memory
		return run, err
	}
	secret, err := os.ReadFile(r.File(filepath.Join(postgresName, "secret")))
	p.rig.Wire, p.rig.Where.WorkerToken = rig.NewWire(sys.hosts...), string(secret)
	return err
}

// findPostgres returns the folder of PostgreSQL's server programs, or why a scenario cannot be measured against it.
func findPostgres(scenario string) (string, error) {
	switch {
	case scenario != "create" && scenario != "read" && scenario != "grants":
		return "", errors.New("--against postgres supports only create, read and grants, without --cancel, --one-user or --consistency")
	case runtime.GOOS != "linux":
		return "", errors.New("--against postgres needs Linux")
	}
	return peers.FindPostgres()
}

// prepare makes users and jobs as the scenario does for Stoker, and returns what each client does.
func (p *postgres) prepare(clients, items int) (drive.Do, error) {
	r := &p.rig
	var users struct{ Tokens []string }
	if err := r.Wire.Call(0, "POST", "/bench/users", r.Where.WorkerToken, fmt.Appendf(nil, `{"users":%d}`, max(crowd, clients)), &users); err != nil {
		return nil, err
	}
	token := func(i int) string { return users.Tokens[i%len(users.Tokens)] }
	switch p.scenario {
	case "create":
		turns := make([]int, clients)
		return func(_ context.Context, client int) error {
			turns[client]++
			_, err := r.Wire.Exchange(client, "POST", "/jobs", token(client+turns[client]*clients), threePictures)
			return err
		}, nil
	case "read":
		asks := make([]rig.Request, clients)
		for i := range asks {
			job, err := r.Create(i, &rig.User{Token: token(i)}, threePictures)
			if err != nil {
				return nil, err
			}
			asks[i] = rig.Request{Method: "GET", Path: "/jobs/" + job, Token: token(i)}
		}
		return asking(r, asks), nil
	}
	for i := 0; i*jobSize < items; i++ {
		if _, err := r.Create(i, &rig.User{Token: token(i)}, rig.Order(jobSize)); err != nil {
			return nil, err
		}
	}
	_, err := r.Wire.Exchange(0, "POST", "/bench/queue", r.Where.WorkerToken, nil)
	polls := rig.Polls(clients)
	return func(_ context.Context, client int) error { return r.Work(client, polls[client]) }, err
}
