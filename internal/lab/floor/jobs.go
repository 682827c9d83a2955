package floor

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/akfldk1028/stoker/client"
)

const (
	maxQueuedJobs = 1 << 16
	pollTimeout   = 30 * time.Second
)

// jobTable is one node's jobs. A lease covers a whole job and has the job's ID.
type jobTable struct {
	imageURL string   // the prefix of all image URLs
	jobs     sync.Map // *job by ID
	queue    chan *job
}

type job struct {
	id    string
	items int
	done  atomic.Bool
}

func newJobTable(imageURL string) *jobTable {
	return &jobTable{imageURL: imageURL, queue: make(chan *job, maxQueuedJobs)}
}

func (t *jobTable) route(c *fasthttp.RequestCtx, path string) error {
	switch path {
	case "/jobs":
		return t.create(c)
	case "/queue/lease":
		return t.lease(c)
	}
	id, action, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(path, "/jobs/"), "/queue/leases/"), "/")
	found, ok := t.jobs.Load(id)
	if !ok {
		return fmt.Errorf("job %q not found", id)
	}
	switch j := found.(*job); action {
	case "":
		return t.read(c, j)
	case "confirm-upload":
	case "execute":
		t.queue <- j
	case "results":
		j.done.Store(true)
	default:
		return fmt.Errorf("route %s not found", path)
	}
	return nil
}

func (t *jobTable) create(c *fasthttp.RequestCtx) error {
	var order struct {
		Items int `json:"item_count"`
	}
	if err := json.Unmarshal(c.PostBody(), &order); err != nil {
		return err
	}
	j := &job{id: rand.Text(), items: order.Items}
	t.jobs.Store(j.id, j)
	ticket := client.Ticket{JobID: j.id}
	for i := range j.items {
		ticket.PresignedURLs = append(ticket.PresignedURLs, client.PresignedURL{Idx: i, URL: t.url(j, i, "input")})
	}
	return respond(c, ticket)
}

func (t *jobTable) lease(c *fasthttp.RequestCtx) error {
	select {
	case j := <-t.queue:
		grant := client.Grant{LeaseID: j.id, JobID: j.id}
		for i := range j.items {
			grant.Items = append(grant.Items, client.GrantItem{
				Idx: i, InputURL: t.url(j, i, "input"), OutputURL: t.url(j, i, "output"), PreviewURL: t.url(j, i, "preview"),
			})
		}
		return respond(c, grant)
	case <-time.After(pollTimeout):
		c.SetStatusCode(fasthttp.StatusNoContent)
		return nil
	}
}

func (t *jobTable) read(c *fasthttp.RequestCtx, j *job) error {
	out := client.Job{JobID: j.id, Status: client.Created}
	if j.done.Load() {
		out.Status = client.Done
		for i := range j.items {
			out.DownloadURLs = append(out.DownloadURLs, client.DownloadURL{
				Idx: i, OutputURL: t.url(j, i, "output"), PreviewURL: t.url(j, i, "preview"),
			})
		}
	}
	return respond(c, client.JobAnswer{Job: out})
}

func (t *jobTable) url(j *job, idx int, role string) string {
	return fmt.Sprintf("%s%s-%d-%s", t.imageURL, j.id, idx, role)
}

func respond(c *fasthttp.RequestCtx, data any) error {
	return json.NewEncoder(c).Encode(map[string]any{"data": data})
}
