package handlers

import (
	"testing"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
)

func (h *house) reporting(lease map[string]any, idx int, next m) ask {
	return h.work("/queue/leases/"+lease["lease_id"].(string)+"/results", m{"results": []m{{"idx": idx, "status": "done"}}, "next": next})
}

func TestResults_CarryTheNextPoll(t *testing.T) {
	h := newHouse(t)
	h.signUp("pro").queued(3)
	report := h.reporting(h.leased("w", 1), 0, m{"worker_id": "w", "poll_id": "p"})
	a := h.good(200, report)
	next, _ := a.Data["next"].(map[string]any)
	if a.Data["processed"] != 1.0 || next == nil || len(next["items"].([]any)) != 2 {
		t.Fatalf("answered %v", a.Data)
	}
	if again := h.good(200, report).Data; again["duplicates"] != 1.0 || again["next"].(map[string]any)["lease_id"] != next["lease_id"] {
		t.Errorf("the same report again: %v", again)
	}
	if last := h.good(200, h.reporting(next, 1, m{"worker_id": "w", "wait_s": 60})).Data; last["processed"] != 1.0 || last["next"] != nil {
		t.Errorf("with nothing ready: %v", last)
	}
}

func TestResults_RefusedOnesTakeNoWork(t *testing.T) {
	h := newHouse(t)
	h.signUp("pro").queued(2)
	lease := h.leased("w", 1)
	for _, wrong := range []m{{"max_items": 1}, {"worker_id": "w", "max_items": 65}, {"worker_id": "w", "held": []string{"x"}}} {
		h.bad(fsm.ValidationFailed, h.reporting(lease, 0, wrong))
	}
	h.bad(fsm.ValidationFailed, h.reporting(lease, 7, m{"worker_id": "w"}))

	c, err := client.New(client.Cluster{Endpoints: []string{h.base}, WorkerToken: h.work("", nil).token})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	receipt, err := c.Queue().Report(t.Context(), lease["lease_id"].(string), client.ResultReport{
		Results: []client.ItemResult{{Idx: 0, Status: client.Done}}, Next: &client.Poll{WorkerID: "w"},
	})
	if err != nil || receipt.Processed != 1 || receipt.Next == nil || receipt.Next.Attempt != 1 {
		t.Errorf("after the refusals: %+v, %v", receipt, err)
	}
}

func TestResults_APollIDUsedAgainNeitherReturnsNorReleasesTheLease(t *testing.T) {
	h := newHouse(t)
	h.signUp("pro").queued(2)
	poll := m{"worker_id": "w", "poll_id": "p"}
	lease := h.good(200, h.work("/queue/lease", poll)).Data
	h.bad(fsm.ValidationFailed, h.reporting(lease, 7, poll))
	if a := h.good(200, h.reporting(lease, 0, poll)).Data; a["processed"] != 1.0 || a["next"] != nil {
		t.Errorf("answered %v", a)
	}
}

func TestResults_AFailureBringsNoWork(t *testing.T) {
	h := newHouse(t)
	h.signUp("pro").queued(2)
	report := m{"results": []m{{"idx": 0, "status": "failed", "cause": "model_missing"}}, "next": m{"worker_id": "w"}}
	if a := h.good(200, h.work("/queue/leases/"+h.leased("w", 1)["lease_id"].(string)+"/results", report)).Data; a["processed"] != 1.0 || a["next"] != nil {
		t.Errorf("answered %v", a)
	}
}
