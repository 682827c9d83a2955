package bench

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/valyala/fasthttp"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/internal/lab/drive"
	"github.com/akfldk1028/stoker/internal/lab/rig"
)

// scenario is what clients do to a cluster.
type scenario struct {
	name string
	// bare is what the server that does nothing is asked instead.
	bare bareCall
	// prepare readies the cluster for so many clients and gives what each of them does, and how often that can be done in
	// all; 0 is any number of times.
	prepare func(ctx context.Context, r *rig.Rig, clients int) (do drive.Do, times int, err error)
}

var (
	// threePictures is what a phone sends.
	threePictures = rig.Order(3)

	bareCreate = bareCall{"POST", threePictures, 1500}
	bareRead   = bareCall{"GET", nil, 2400} // about the size of a job of three pictures
)

// speedHelp is what the commands' help has in common.
func speedHelp(what, name, peers string) string {
	return what + `

The nodes and the compared systems run as processes on loopback and sync to disk. They are measured in turn.
Each ratio compares two measurements from the same round, because the host's load varies between runs.

  ` + peers + `

` + fmt.Sprintf(`  stoker bench %[1]s
  stoker bench %[1]s --clients 64 --rounds 5 --for 10s --json
  stoker bench %[1]s --rate 500 --clients 256       # open loop: latency counts from the scheduled start`, name)
}

// Create is `stoker bench create`: POST /jobs, which is a token's check, a debit, a job, a ledger row and three presigned
// URLs.
type Create struct {
	Speed
	Cancel  bool `help:"Cancel each job with the next call, so that every second operation is a refund."`
	OneUser bool `help:"Like --cancel, but all clients share one user, so every debit and refund updates the same row."`
}

// Help says what is measured.
func (*Create) Help() string {
	return speedHelp(`Clients create jobs of three items, each client through its own node. A request verifies a token, debits credits,
replicates the job with its items, a ledger entry and a history row, and signs three upload URLs.`, "create",
		"etcd: a transaction that debits a counter with compare-and-swap, and puts a record\n"+
			"  postgres: the same request to a server on PostgreSQL, as one statement that is synced on a majority")
}

// Run measures and prints.
func (c *Create) Run(ctx context.Context, out io.Writer) error {
	return c.run(ctx, out, creating(c.OneUser, c.Cancel))
}

// crowd is how many users there are at least, so that none of them comes to have as many open jobs as a plan may allow.
const crowd = 64

// creating makes jobs. With cancel or one user each is canceled by the next call.
func creating(oneUser, cancel bool) scenario {
	name := "create"
	if oneUser {
		name, cancel = "create and cancel, one user", true
	} else if cancel {
		name = "create and cancel"
	}
	return scenario{name, bareCreate, func(ctx context.Context, r *rig.Rig, clients int) (drive.Do, int, error) {
		n := max(crowd, clients)
		if oneUser {
			n = 1
		}
		people, err := r.People(ctx, n)
		if err != nil {
			return nil, 0, err
		}
		open, turns := make([]string, clients), make([]int, clients) // each client's own
		return func(_ context.Context, client int) (err error) {
			by := people[(client+turns[client]*clients)%n]
			if job := open[client]; job != "" {
				open[client] = ""
				turns[client]++
				_, err = r.Wire.Exchange(client, "POST", "/jobs/"+job+"/cancel", by.Token, nil)
				return err
			}
			if cancel {
				open[client], err = r.Create(client, by, threePictures)
				return err
			}
			turns[client]++
			_, err = r.Wire.Exchange(client, "POST", "/jobs", by.Token, threePictures)
			return err
		}, 0, nil
	}}
}

// Stocked are the flags of the benchmarks that use work up.
type Stocked struct {
	Items int `default:"10000" help:"Items to queue before each measurement. A measurement ends early if it uses them all."`
}

// jobSize is how many items the jobs have that are used up.
const jobSize = 50

// Callback is `stoker bench callback`: results of one item each, as the existing worker sends them.
type Callback struct {
	Speed
	Stocked
}

// Help says what is measured.
func (*Callback) Help() string {
	return speedHelp(`Clients report one item per call as done, without a lease, each client through its own node. The item leaves the
queue, and the last item of a job settles its credits.`, "callback",
		"etcd: a transaction that debits a counter with compare-and-swap, and puts a record")
}

// Run measures and prints.
func (c *Callback) Run(ctx context.Context, out io.Writer) error {
	c.stocked = c.Items
	return c.run(ctx, out, callingBack(c.Items))
}

func callingBack(items int) scenario {
	items = items / jobSize * jobSize
	return scenario{"callback", bareCall{"POST", []byte(`{"idx":1,"status":"done"}`), 200}, func(ctx context.Context, r *rig.Rig, clients int) (drive.Do, int, error) {
		people, err := r.People(ctx, min(clients, 64))
		if err != nil {
			return nil, 0, err
		}
		jobs, err := r.Stock(ctx, people, items, jobSize)
		if err != nil {
			return nil, 0, err
		}
		var next atomic.Int64
		return func(_ context.Context, client int) error {
			i := int(next.Add(1)) - 1
			body := fmt.Appendf(nil, `{"idx":%d,"status":"done"}`, i/len(jobs))
			_, err := r.Wire.Exchange(client, "POST", "/jobs/"+jobs[i%len(jobs)]+"/callback", r.Where.WorkerToken, body)
			return err
		}, items, nil
	}}
}

// Grants is `stoker bench grants`: work taken and reported.
type Grants struct {
	Speed
	Stocked
	Next bool `default:"true" help:"Request the next lease with each report, as the SDKs do. With --next=false an item needs two calls, as in the other systems."`
}

// Help says what is measured.
func (*Grants) Help() string {
	return speedHelp(`Workers lease one item at a time and report it as done, each worker through its own node. Each report requests the next lease.`, "grants",
		"nats: fetch and acknowledge on a JetStream work queue with three replicas and sync_interval always\n"+
			"  postgres: the same calls to a server on PostgreSQL, with SKIP LOCKED, each synced on a majority")
}

// Run measures and prints.
func (c *Grants) Run(ctx context.Context, out io.Writer) error {
	c.stocked = c.Items
	return c.run(ctx, out, granting(c.Items, c.Next))
}

func granting(items int, next bool) scenario {
	return scenario{"grants", bareCall{"POST", rig.Polls(1)[0], 1500}, func(ctx context.Context, r *rig.Rig, clients int) (drive.Do, int, error) {
		people, err := r.People(ctx, min(clients, 64))
		if err != nil {
			return nil, 0, err
		}
		stock := items
		if next {
			stock += clients + jobSize // each holds one more than it has reported
		}
		if _, err := r.Stock(ctx, people, stock, jobSize); err != nil {
			return nil, 0, err
		}
		polls, held := rig.Polls(clients), make([]*client.Work, clients)
		return func(_ context.Context, i int) (err error) {
			held[i], err = r.WorkOn(i, held[i], polls[i], next)
			return err
		}, items, nil
	}}
}

// Lifecycle is `stoker bench lifecycle`: a job from its beginning to its end.
type Lifecycle struct{ Speed }

// Help says what is measured.
func (*Lifecycle) Help() string {
	return speedHelp(`Each client creates a job of one item, uploads the image, confirms, executes, leases any queued item, reports it
as done, and reads the job. These seven calls go through the client's own node and count as one operation.`, "lifecycle",
		"bare: one call to a fasthttp server, not seven")
}

// Run measures and prints.
func (c *Lifecycle) Run(ctx context.Context, out io.Writer) error { return c.run(ctx, out, living()) }

func living() scenario {
	return scenario{"lifecycle", bareCreate, func(ctx context.Context, r *rig.Rig, clients int) (drive.Do, int, error) {
		people, err := r.People(ctx, clients)
		if err != nil {
			return nil, 0, err
		}
		polls, onePicture := rig.Polls(clients), rig.Order(1)
		return func(_ context.Context, client int) error {
			job, err := r.Queue(client, people[client], onePicture)
			if err != nil {
				return err
			}
			if err := r.Work(client, polls[client]); err != nil {
				return err
			}
			_, err = r.Wire.Exchange(client, "GET", "/jobs/"+job, people[client].Token, nil)
			return err
		}, 0, nil
	}}
}

// Read is `stoker bench read`: GET /jobs/{id} on any node.
type Read struct {
	Speed
	Consistency string `default:"linearizable" enum:"linearizable,stale,index" help:"Read consistency: linearizable, stale (the node's local state), or index (at least the X-Stoker-Index of an earlier response)."`
}

// Help says what is measured.
func (*Read) Help() string {
	return speedHelp(`Clients read a job of three items, each client through its own node. A linearizable read requires the leader to
confirm its leadership. Concurrent reads share one confirmation.`, "read",
		"bare: a fasthttp server that returns a response of the same size from memory\n"+
			"  postgres: the same request to a server on PostgreSQL, as one statement on the primary")
}

// Run measures and prints.
func (c *Read) Run(ctx context.Context, out io.Writer) error {
	return c.run(ctx, out, reading(c.Consistency))
}

func reading(consistency string) scenario {
	name, query := "read "+consistency, ""
	switch consistency {
	case "linearizable":
		name = "read"
	case "stale":
		query = "?consistency=stale"
	}
	return scenario{name, bareRead, func(ctx context.Context, r *rig.Rig, clients int) (drive.Do, int, error) {
		people, err := r.People(ctx, clients)
		if err != nil {
			return nil, 0, err
		}
		asks := make([]rig.Request, clients)
		for i, p := range people {
			job, err := r.Create(i, p, threePictures)
			if err != nil {
				return nil, 0, err
			}
			asks[i] = rig.Request{Method: "GET", Path: "/jobs/" + job + query, Token: p.Token}
		}
		if consistency == "index" {
			var index string // of what was made last
			if err := r.Wire.Do(0, asks[0], func(res *fasthttp.Response) { index = string(res.Header.Peek(rig.StateIndex)) }); err != nil {
				return nil, 0, err
			}
			for i := range asks {
				asks[i].Index = index
			}
		}
		return asking(r, asks), 0, nil
	}}
}

// asking has each client repeat its request.
func asking(r *rig.Rig, asks []rig.Request) drive.Do {
	return func(_ context.Context, client int) error {
		return r.Wire.Do(client, asks[client], func(*fasthttp.Response) {})
	}
}

// Mixed is `stoker bench mixed`: reads and writes as an app has them.
type Mixed struct {
	Speed
	Reads int `default:"10" help:"Reads per created job."`
}

// Help says what is measured.
func (*Mixed) Help() string {
	return speedHelp(`Clients create a job and then read it repeatedly, each client through its own node.`, "mixed",
		"bare: a fasthttp server that returns a response of the same size from memory")
}

// Run measures and prints.
func (c *Mixed) Run(ctx context.Context, out io.Writer) error {
	return c.run(ctx, out, mixing(c.Reads))
}

func mixing(reads int) scenario {
	return scenario{"mixed", bareRead, func(ctx context.Context, r *rig.Rig, clients int) (drive.Do, int, error) {
		people, err := r.People(ctx, clients)
		if err != nil {
			return nil, 0, err
		}
		jobs, turns := make([]string, clients), make([]int, clients) // each client's own
		return func(_ context.Context, client int) (err error) {
			if turns[client] == 0 {
				jobs[client], err = r.Create(client, people[client], threePictures)
			} else {
				_, err = r.Wire.Exchange(client, "GET", "/jobs/"+jobs[client], people[client].Token, nil)
			}
			turns[client] = (turns[client] + 1) % (reads + 1)
			return err
		}, 0, nil
	}}
}
