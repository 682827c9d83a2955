package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	countItems = `SELECT total FROM jobs WHERE owner = $1 AND id = $2`

	confirmJob = `WITH
j AS (UPDATE jobs SET status = 'uploaded' WHERE owner = $1 AND id = $2 AND status = 'created' RETURNING id, status),
h AS (INSERT INTO history (job, event) SELECT id, status FROM j)
SELECT status FROM j`

	executeJob = `WITH
j AS (UPDATE jobs SET status = 'queued', concepts = $3 WHERE owner = $1 AND id = $2 AND status = 'uploaded' RETURNING id, status),
i AS (UPDATE items SET status = 'ready' FROM j WHERE job = id),
h AS (INSERT INTO history (job, event) SELECT id, status FROM j)
SELECT status, pg_notify('queued', '') FROM j`

	// The lock on a job's first item stands for all its items.
	leaseJob = `WITH
f AS (SELECT job, nextval('leases') AS lease FROM
	(SELECT job FROM items WHERE status = 'ready' AND idx = 0 ORDER BY job LIMIT 1 FOR UPDATE SKIP LOCKED) oldest),
i AS (UPDATE items SET status = 'leased', attempt = attempt + 1, worker = $1, lease = f.lease, expires = now() + '60 s'
	FROM f WHERE items.job = f.job RETURNING items.*)
SELECT lease::text, job::text, idx, expires, owner::text, preset, concepts FROM i JOIN jobs ON id = job`

	finishItems = `WITH
i AS (UPDATE items SET status = 'done' WHERE lease = $1 AND idx = ANY($2::int[]) AND status = 'leased' RETURNING job),
j AS (UPDATE jobs SET done = done + n, status = CASE WHEN done + n = total THEN 'done' ELSE 'running' END
	FROM (SELECT job, count(*) AS n FROM i GROUP BY job) reported WHERE id = job RETURNING jobs.*),
u AS (UPDATE users SET open = open - 1 WHERE id = (SELECT owner FROM j WHERE status = 'done')),
h AS (INSERT INTO history (job, event) SELECT id, status FROM j)
SELECT status, done FROM j`
)

var errNoWork = errors.New("the queue is empty")

// confirm checks that every input exists.
func (a *api) confirm(user, job string) (answer, error) {
	out := answer{UserID: user, JobID: job}
	var items int
	if err := a.query(countItems, user, job).Scan(&items); err != nil {
		return out, err
	}
	for i := range items {
		if err := a.store.head("inputs", &out, i); err != nil {
			return out, err
		}
	}
	err := a.query(confirmJob, user, job).Scan(&out.Status)
	return out, err
}

func (a *api) execute(user, job string, concepts json.RawMessage) (answer, error) {
	out := answer{UserID: user, JobID: job}
	err := a.query(executeJob, user, job, concepts).Scan(&out.Status, nil)
	return out, err
}

// listen wakes a waiting worker whenever a job is queued on any server.
func (a *api) listen(ctx context.Context) error {
	conn, err := pgx.ConnectConfig(ctx, a.db.Config().ConnConfig)
	if err != nil {
		return err
	}
	if _, err := conn.Exec(ctx, "LISTEN queued"); err != nil {
		return err
	}
	go func() {
		for {
			if _, err := conn.WaitForNotification(ctx); err != nil {
				log.Println("no longer listening:", err)
				return
			}
			a.wakeWorker()
		}
	}()
	return nil
}

func (a *api) wakeWorker() {
	select {
	case a.queued <- struct{}{}:
	default:
	}
}

// awaitLease is the long poll.
func (a *api) awaitLease(in request) (answer, error) {
	out, err := a.lease(in)
	for deadline := time.Now().Add(time.Duration(in.WaitS) * time.Second); errors.Is(err, errNoWork); {
		select {
		case <-a.queued:
		case <-time.After(time.Until(deadline)):
			return out, err
		}
		if out, err = a.lease(in); err == nil {
			a.wakeWorker() // one signal can stand for several jobs
		}
	}
	return out, err
}

// lease grants one item, or a whole job to a worker that accepts several items.
func (a *api) lease(in request) (out answer, err error) {
	statement := leaseItem
	if in.MaxItems > 1 {
		statement = leaseJob
	}
	rows, _ := a.db.Query(context.Background(), statement, in.WorkerID) // ForEachRow returns the error
	var i int
	columns := []any{&out.LeaseID, &out.JobID, &i, &out.ExpiresAt, &out.UserID, &out.Preset, (*[]byte)(&out.Concepts)}
	_, err = pgx.ForEachRow(rows, columns, func() error {
		out.Items = append(out.Items, item{
			Idx:        i,
			InputURL:   a.store.presign("GET", "inputs", &out, i),
			OutputURL:  a.store.presign("PUT", "outputs", &out, i),
			PreviewURL: a.store.presign("PUT", "previews", &out, i),
		})
		return nil
	})
	if err == nil && len(out.Items) == 0 {
		err = errNoWork
	}
	return out, err
}

func (a *api) finish(lease string, results []item) (out answer, err error) {
	var indexes []int
	for _, result := range results {
		indexes = append(indexes, result.Idx)
	}
	err = a.query(finishItems, lease, indexes).Scan(&out.Status, &out.Done)
	return out, err
}
