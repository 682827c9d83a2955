package bench

import (
	"github.com/akfldk1028/stoker/internal/lab/campaign"
	"github.com/akfldk1028/stoker/internal/lab/floor"
	"github.com/akfldk1028/stoker/internal/lab/jobbench"
)

// Commands is `stoker bench`.
type Commands struct {
	Job       jobbench.Job       `cmd:"" help:"Measure whole jobs with their images, from the first upload to the last download."`
	Sustained jobbench.Sustained `cmd:"" help:"Check that copies keep up and memory stays flat while the stored images grow tenfold."`
	Create    Create             `cmd:"" help:"Measure job creation (POST /jobs), compared with etcd."`
	Callback  Callback           `cmd:"" help:"Measure result callbacks with one item each."`
	Grants    Grants             `cmd:"" help:"Measure leasing and reporting items, compared with NATS JetStream."`
	Lifecycle Lifecycle          `cmd:"" help:"Measure the full job lifecycle, from creation to result."`
	Read      Read               `cmd:"" help:"Measure GET /jobs/{id} on any node."`
	Mixed     Mixed              `cmd:"" help:"Measure a mix of ten reads per write."`
	Check     Check              `cmd:"" help:"Compare each scenario's throughput with a recorded baseline."`
	Growth    Growth             `cmd:"" help:"Measure latency, size, memory and restart time as finished jobs accumulate."`
	CatchUp   CatchUp            `cmd:"" help:"Measure write latency while a lagging follower catches up."`
	QueueSim  QueueSim           `cmd:"" help:"Simulate the scheduler to check fairness, model affinity and starvation."`
	Queue     Queue              `cmd:"" help:"Measure dispatch latency with thousands of long-polling workers."`
	Objects   Objects            `cmd:"" help:"Measure object store throughput and memory, compared with another S3 server."`
	Failover  campaign.Failover  `cmd:"" help:"Fail the leader under load and measure the effect on clients."`
	Campaign  campaign.Command   `cmd:"" help:"Inject faults into a loaded cluster and check the responses that clients received."`

	Bare        Bare                `cmd:"" name:"bare-server" hidden:"" help:"Run the no-op server that benchmarks use as a baseline."`
	FloorServer floor.Server        `cmd:"" hidden:"" help:"Run one node of the minimal job service that bench job compares with."`
	QueueChaos  campaign.QueueChaos `cmd:"" hidden:"" help:"Kill workers and nodes repeatedly, then check that no item was lost or counted twice."`
	ChaosWorker campaign.Worker     `cmd:"" hidden:"" help:"Run a worker for a fault campaign."`
}
