package query_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/akfldk1028/stoker/fsm"
)

// usageWorkload applies random commands over several days. Many of them are rejected.
type usageWorkload struct {
	*house
	random               *rand.Rand
	users, jobs, payment int
	gpuMillis            int64 // of the results that were accepted
}

func attempt[A any](w *usageWorkload, c fsm.Command[A]) (A, bool) {
	w.index++
	batch := fsm.Batch{Stamp: dawn + w.now, Wall: summer + w.now, Proposals: []fsm.Proposal{fsm.Propose(c)}}
	answer, err := fsm.Answer(c, w.machine.Apply([]fsm.Entry{{Index: w.index, Term: 1, Data: batch.Encode()}})[0][0])
	return answer, err == nil
}

func (w *usageWorkload) anyOf(prefix string, count int) string {
	return fmt.Sprint(prefix, w.random.IntN(count+1))
}

func (w *usageWorkload) step() {
	w.now += int64(w.random.IntN(20_000)) * int64(time.Millisecond)
	switch n := w.random.IntN(100); {
	case n < 3:
		w.now += int64(w.random.IntN(20)) * int64(time.Hour)
		attempt(w, fsm.Expire{Limit: 1000})
	case n < 10:
		attempt(w, fsm.SignIn{NewID: fmt.Sprint("u", w.users)})
		w.users++
	case n < 14:
		attempt(w, fsm.GrantCredits{User: w.anyOf("u", w.users), Amount: int64(w.random.IntN(40) - 10)})
	case n < 15:
		// Jobs before and after a merge on one day are one active user, but have two user IDs.
		w.now += int64(24 * time.Hour)
		attempt(w, fsm.MergeUsers{User: w.anyOf("u", w.users), Into: w.anyOf("u", w.users)})
	case n < 45:
		w.submit()
	case n < 50:
		attempt(w, fsm.CancelJob{Job: fmt.Sprint("j", w.jobs-1)})
	case n < 80:
		w.work()
	case n < 93:
		w.pay()
	default:
		kind := []fsm.ReversalKind{fsm.ReversalRefund, fsm.ReversalDispute}[w.random.IntN(2)]
		reversal := fsm.Reversal{Kind: kind, ID: "r", At: summer + w.now, Share: int64(w.random.IntN(3)) * fsm.Whole / 2}
		fact := &fsm.PaymentFact{IDs: []string{w.anyOf("p", w.payment)}, Reversals: []fsm.Reversal{reversal}}
		attempt(w, fsm.RecordPaymentEvent{Provider: "stripe", At: summer + w.now, Payment: fact})
	}
}

func (w *usageWorkload) submit() {
	preset, concept := "interior", "Wall"
	if w.random.IntN(3) == 0 {
		preset, concept = "seller", "Body"
	}
	job, ok := attempt(w, fsm.CreateJob{
		User: w.anyOf("u", w.users), ID: fmt.Sprint("j", w.jobs), Preset: preset, Items: int64(1 + w.random.IntN(3)),
		AutoExecute: &fsm.Execution{Concepts: map[string]fsm.Concept{concept: {Action: "recolor", Value: "white"}}},
	})
	w.jobs++
	for i := 0; ok && i < job.Total; i++ {
		attempt(w, fsm.PutObject{Object: fsm.Object{
			Bucket: "photos", Key: job.InputKey(i), Upload: "up", Size: 7, SHA256: []byte{1}, MD5: []byte{2}, Nodes: []string{"n1"},
		}})
	}
}

func (w *usageWorkload) work() {
	leased, _ := attempt(w, fsm.Lease{Wants: []fsm.Want{{Worker: "w1", Max: 3}}})
	grant := leased.Grants[0]
	if grant == nil {
		return
	}
	for _, idx := range grant.Lease.Held {
		result := fsm.ItemResult{Idx: idx, Done: w.random.IntN(4) > 0, GPUMillis: int64(w.random.IntN(3000))}
		if _, ok := attempt(w, fsm.Report{Fence: grant.Lease.Fence, Results: []fsm.ItemResult{result}}); ok {
			w.gpuMillis += result.GPUMillis
		}
	}
}

func (w *usageWorkload) pay() {
	id := w.anyOf("p", w.payment) // an event that is delivered again
	if w.random.IntN(5) > 0 {
		w.payment++
		id = fmt.Sprint("p", w.payment)
	}
	attempt(w, fsm.RecordPaymentEvent{
		Provider: "stripe", At: summer + w.now, Users: []string{w.anyOf("u", w.users)}, Sandbox: w.random.IntN(8) == 0,
		Payment: &fsm.PaymentFact{
			IDs: []string{id}, Source: fsm.SourceInvoice, Money: []string{"4.98 EUR", "10.00 USD", "500 JPY"}[w.random.IntN(3)],
			Lines: []fsm.PaymentLine{{Kind: fsm.LinePurchase, Product: w.anyOf("pack", 2), Quantity: 1}},
		},
	})
}

// usageQueries pairs each query of the totals with one that computes it from the records.
var usageQueries = [][2]string{{
	`SELECT day, sign_ups FROM usage_days WHERE sign_ups > 0 ORDER BY 1`,
	`SELECT date(created_at), count(*) FROM users GROUP BY 1 ORDER BY 1`,
}, {
	`SELECT day, active_users FROM usage_days WHERE active_users > 0 ORDER BY 1`,
	`SELECT date(created_at), count(DISTINCT user_id) FROM jobs_log GROUP BY 1 ORDER BY 1`,
}, {
	`SELECT day, credits_granted, credits_sold, credits_spent, credits_refunded FROM usage_days ORDER BY 1`,
	`SELECT date(created_at),
		sum(amount * (type IN ('signup', 'signup-reversed', 'grant', 'allowance', 'allowance-returned'))),
		sum(amount * (type IN ('purchase', 'payback', 'collected'))),
		sum(-amount * (type = 'debit')), sum(amount * (type = 'refund'))
	FROM billing_events GROUP BY 1 ORDER BY 1`,
}, {
	`SELECT day, preset, jobs_created FROM usage_presets WHERE jobs_created > 0 ORDER BY 1, 2`,
	`SELECT date(created_at), preset, count(*) FROM jobs_log GROUP BY 1, 2 ORDER BY 1, 2`,
}, {
	`SELECT day, preset, jobs_done, jobs_failed, jobs_canceled, items_done, items_failed
	FROM usage_presets WHERE jobs_done + jobs_failed + jobs_canceled > 0 ORDER BY 1, 2`,
	`SELECT date(finished_at), preset, sum(status = 'done'), sum(status = 'failed'), sum(status = 'canceled'),
		sum(done_items), sum(failed_items)
	FROM jobs_log WHERE finished_at IS NOT NULL GROUP BY 1, 2 ORDER BY 1, 2`,
}, {
	`SELECT day, preset, jobs_started, wait_ms FROM usage_presets WHERE jobs_started > 0 ORDER BY 1, 2`,
	`SELECT date(started.at), preset, count(*),
		sum(CAST(round((unixepoch(started.at, 'subsec') - unixepoch(queued.at, 'subsec')) * 1000) AS INTEGER))
	FROM jobs_log JOIN history started USING (job_id) JOIN history queued USING (job_id)
	WHERE started.idx IS NULL AND started.to_status = 'running' AND queued.idx IS NULL AND queued.to_status = 'queued'
	GROUP BY 1, 2 ORDER BY 1, 2`,
}, {
	`SELECT day, test, currency, product, payments, net_thousandths * NOT test FROM usage_revenue ORDER BY 1, 2, 3, 4`,
	`SELECT date(created_at), sandbox, currency, product, count(*), sum(revenue_hundredths) * 10
	FROM payments WHERE problem IS NULL GROUP BY 1, 2, 3, 4 ORDER BY 1, 2, 3, 4`,
}}

func TestUsage_EqualsSumsOverRecords(t *testing.T) {
	w := &usageWorkload{house: newHouse(t), random: rand.New(rand.NewPCG(42, 1))}
	v := w.machine.View()
	settings := v.Settings()
	v.Close()
	free := settings.Plans["free"]
	free.StartCredits, free.AllowanceCredits, free.AllowanceEvery = 5, 2, int64(24*time.Hour)
	free.MaxConcurrency = 3
	settings.Plans["free"] = free
	settings.Payments = &fsm.Payments{
		Products: map[string]fsm.Product{"pack0": {Credits: 4}, "pack1": {Credits: 20}}, CollectRefunds: true, Sandbox: true,
	}
	w.apply(fsm.Propose(fsm.Deploy{Settings: settings}))
	for range 800 {
		w.step()
	}
	for _, pair := range usageQueries {
		totals, records := w.ask(pair[0]), w.ask(pair[1])
		if totals.String() != records.String() || len(records.rows) < 5 {
			t.Errorf("%s\n%s\nbut the records add up to\n%s", pair[0], totals, records)
		}
	}
	if got := w.ask(`SELECT sum(gpu_ms) FROM usage_presets`).rows[0][0]; got != w.gpuMillis {
		t.Errorf("%v ms of GPU time, but workers reported %d", got, w.gpuMillis)
	}
	const exercised = `SELECT min(sum(jobs_done), sum(jobs_failed), sum(jobs_canceled),
		(SELECT min(sum(refunded_thousandths), sum(disputed_thousandths), sum(test)) FROM usage_revenue)) > 0 FROM usage_presets`
	if got := w.ask(exercised).String(); got != "1\n" {
		t.Error("the workload lacks some kind of job or payment")
	}
}
