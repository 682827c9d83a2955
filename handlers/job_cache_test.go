package handlers

import (
	"fmt"
	"strings"
	"testing"
)

// kept is the answer that the node has for a job, by the address that the tests dial.
func (h *house) kept(job string) *cachedJob {
	c := &h.server.shown
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, j := range c.jobs {
		if key.job == job && key.base == h.base {
			return j
		}
	}
	return nil
}

func TestJobCache_KeepsAnAnswerUntilItIsOld(t *testing.T) {
	h := newHouse(t)
	p := h.signUp("pro")
	id, _ := p.newJob(2)
	p.get("/jobs/" + id)
	first := h.kept(id)
	p.newJob(1)
	if p.get("/jobs/" + id); first == nil || h.kept(id) != first {
		t.Fatal("another job's change had the answer made again")
	}
	h.bad("JOB_NOT_FOUND", h.signUp("pro").ask("GET", "/jobs/"+id, nil))
	h.server.shown.mu.Lock()
	first.at = first.at.Add(-jobCacheLife)
	h.server.shown.mu.Unlock()
	if p.get("/jobs/" + id); h.kept(id) == first {
		t.Error("old URLs were not signed again")
	}
}

func TestJobCache_ShowsWhatChangesOutsideTheJobsRow(t *testing.T) {
	h := newHouse(t)
	p := h.signUp("pro")
	first, second := p.queued(3), p.queued(1)
	member := func(job, name string) string {
		return fmt.Sprint(p.get("/jobs/" + job).Data["job"].(map[string]any)[name])
	}
	for running := 1; running <= 3; running++ {
		place := member(second, "queue")
		h.leased("w", 1)
		if items := member(first, "items"); strings.Count(items, "running") != running {
			t.Errorf("after %d leases: %s", running, items)
		}
		if now := member(second, "queue"); now == place {
			t.Errorf("after %d leases the next job is still at %s", running, now)
		}
	}
}

func TestJobCache_IsBounded(t *testing.T) {
	var c jobCache
	for i := range 100 {
		c.put(jobCacheKey{job: fmt.Sprint(i)}, cachedJob{answer: make([]byte, jobCacheBytes/10)})
	}
	if n := len(c.jobs); n == 0 || n > 10 {
		t.Errorf("%d answers of a tenth of the room each are kept", n)
	}
}
