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

Nodes are processes on loopback that sync their disk, as are the servers that are measured beside them, in turn, in the same run.
Ratios are of two runs of the same round; a machine's load changes more from one run to another than most code does.

  ` + peers + `

` + fmt.Sprintf(`  stoker bench %[1]s
  stoker bench %[1]s --clients 64 --rounds 5 --for 10s --json
  stoker bench %[1]s --rate 500 --clients 256       # open loop: times count from when each was due`, name)
}

// Create is `stoker bench create`: POST /jobs, which is a token's check, a debit, a job, a ledger row and three presigned
// URLs.
type Create struct {
	Speed
	Cancel  bool `help:"Each job is canceled by the next call, so that every other operation is a refund."`
	OneUser bool `help:"Likewise, and all clients are one user: every debit and refund is of the same row."`
}

// Help says what is measured.
func (*Create) Help() string {
	return speedHelp(`Has clients create jobs of three pictures, each through its own node: a token is checked, credits are debited, a job, its items,
a ledger row and a history row are made, on every node's disk, and three upload URLs are signed.`, "create", "etcd: a transaction that debits a counter if it is what was read, and puts a record\n"+
		"  postgres: the same request to a server over PostgreSQL, one statement, synced on a majority")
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
	Items int `default:"10000" help:"Items that are queued before each measurement; one that uses all of them up ends early (${default})."`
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
	return speedHelp(`Has clients report items as done, one a call, each through its own node, under no lease: an item becomes final, leaves the
queue, and the last of a job settles it.`, "callback", "etcd: a transaction that debits a counter if it is what was read, and puts a record")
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
	Next bool `help:"Each report carries the next poll: one call an item. The other servers still get two."`
}

// Help says what is measured.
func (*Grants) Help() string {
	return speedHelp(`Has workers take one item at a time and report it as done, each through its own node: two calls, a lease and a result.`, "grants",
		"nats: a JetStream work queue with three replicas, fetch one and acknowledge it, with sync_interval always\n"+
			"  postgres: the same calls to a server over PostgreSQL, with SKIP LOCKED, each synced on a majority")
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
	return speedHelp(`Has clients create a job of one picture, upload it, confirm, execute, take work as a worker does (their own or another's),
report it as done and read the job: seven calls, each through the client's own node. What is counted is whole lives.`, "lifecycle",
		"bare: one call of a fasthttp server, not seven")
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
	Consistency string `default:"linearizable" enum:"linearizable,stale,index" help:"linearizable: as everybody reads; stale: the node's own state; index: X-Stoker-Index of an earlier answer (${default})."`
}

// Help says what is measured.
func (*Read) Help() string {
	return speedHelp(`Has clients read a job of three pictures, each through its own node. A linearizable read has the leader prove that it leads;
many that come together share one proof.`, "read", "bare: a fasthttp server that answers as many bytes from memory\n"+
		"  postgres: the same request to a server over PostgreSQL, one statement on the primary")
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
	Reads int `default:"10" help:"Reads of a job to each job that is created (${default})."`
}

// Help says what is measured.
func (*Mixed) Help() string {
	return speedHelp(`Has clients create a job and then read it many times, each through its own node.`, "mixed",
		"bare: a fasthttp server that answers as many bytes from memory")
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
