package main

import (
	"context"
	"crypto/hmac"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/valyala/fasthttp"
)

// schema has no foreign keys, which would cost a lookup for each row.
const schema = `
CREATE TABLE users (id bigserial PRIMARY KEY, credits bigint CHECK (credits >= 0), open int DEFAULT 0) WITH (fillfactor = 50);
CREATE TABLE jobs (id bigserial PRIMARY KEY, owner bigint, preset text, status text, total int, done int DEFAULT 0,
	concepts jsonb, created timestamptz DEFAULT now()) WITH (fillfactor = 80);
CREATE INDEX ON jobs (owner, id);
CREATE TABLE items (job bigint, idx int, status text, attempt int DEFAULT 0, worker text, lease bigint, expires timestamptz,
	PRIMARY KEY (job, idx));
CREATE INDEX ON items (idx, job) WHERE status = 'ready';
CREATE INDEX ON items (lease) WHERE status = 'leased';
CREATE SEQUENCE leases;
CREATE TABLE ledger (owner bigint, id bigserial, job bigint, amount int, balance bigint, at timestamptz DEFAULT now(), PRIMARY KEY (owner, id));
CREATE TABLE history (job bigint, id bigserial, event text, at timestamptz DEFAULT now(), PRIMARY KEY (job, id))`

// A request is one statement, so one round trip and one commit. pgx prepares each once on each connection.
const (
	createJob = `WITH
u AS (UPDATE users SET credits = credits - $3::int, open = open + 1 WHERE id = $1 AND credits >= $3 AND open < 10000 RETURNING id, credits),
j AS (INSERT INTO jobs (owner, preset, status, total) SELECT id, $2, 'created', $3 FROM u RETURNING id),
i AS (INSERT INTO items (job, idx, status) SELECT id, generate_series(0, $3 - 1), 'pending' FROM j),
l AS (INSERT INTO ledger (owner, job, amount, balance) SELECT u.id, j.id, -$3, credits FROM u, j),
h AS (INSERT INTO history (job, event) SELECT id, 'created' FROM j)
SELECT id::text FROM j`

	readJob = `SELECT preset, status, done, created, ARRAY(SELECT status FROM items WHERE job = $2 ORDER BY idx)
FROM jobs WHERE owner = $1 AND id = $2`

	// Jobs take turns, so that the workers' results do not all wait for the lock of one job's row.
	leaseItem = `WITH
i AS (UPDATE items SET status = 'leased', attempt = attempt + 1, worker = $1, lease = nextval('leases'), expires = now() + '60 s'
	WHERE (job, idx) = (SELECT job, idx FROM items WHERE status = 'ready' ORDER BY idx, job LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING *)
SELECT lease::text, job::text, idx, expires, owner::text, preset, concepts FROM i JOIN jobs ON id = job`

	finishItem = `WITH
i AS (UPDATE items SET status = 'done' WHERE lease = $1 AND idx = $2 AND status = 'leased' RETURNING job),
j AS (UPDATE jobs SET done = done + 1, status = CASE WHEN done + 1 = total THEN 'done' ELSE 'running' END
	WHERE id = (SELECT job FROM i) RETURNING *),
u AS (UPDATE users SET open = open - 1 WHERE id = (SELECT owner FROM j WHERE status = 'done')),
h AS (INSERT INTO history (job, event) SELECT id, status FROM j WHERE done IN (1, total))
SELECT status, done FROM j`

	// Not measured: what Stoker is prepared with by sign-ins and uploads.
	addUsers  = `WITH u AS (INSERT INTO users (credits) SELECT 1e8 FROM generate_series(1, $1::int) RETURNING id) SELECT array_agg(id::text) FROM u`
	queueJobs = `WITH j AS (UPDATE jobs SET status = 'queued', concepts = '{"Wall":{"action":"recolor","value":"white"}}'
	WHERE status = 'created' RETURNING id) UPDATE items SET status = 'ready' FROM j WHERE job = id`
)

type request struct {
	Preset    string
	ItemCount int    `json:"item_count"`
	WorkerID  string `json:"worker_id"`
	MaxItems  int    `json:"max_items"`
	WaitS     int    `json:"wait_s"`
	Concepts  json.RawMessage
	Results   []item
	Users     int
}

type answer struct {
	JobID     string          `json:"job_id,omitzero"`
	LeaseID   string          `json:"lease_id,omitzero"`
	UserID    string          `json:"user_id,omitzero"`
	Preset    string          `json:"preset,omitzero"`
	Status    string          `json:"status,omitzero"`
	Done      int             `json:"done"`
	Concepts  json.RawMessage `json:"concepts,omitzero"`
	CreatedAt time.Time       `json:"created_at,omitzero"`
	ExpiresAt time.Time       `json:"expires_at,omitzero"`
	Items     []item          `json:"items,omitzero"`
	Uploads   []item          `json:"presigned_urls,omitzero"`
	Downloads []item          `json:"download_urls,omitzero"`
	Job       *answer         `json:"job,omitzero"`
	Tokens    []string        `json:"tokens,omitzero"`
}

type item struct {
	Idx        int    `json:"idx"`
	Status     string `json:"status,omitzero"`
	InputURL   string `json:"input_url,omitzero"`
	OutputURL  string `json:"output_url,omitzero"`
	PreviewURL string `json:"preview_url,omitzero"`
	URL        string `json:"url,omitzero"`
}

type api struct {
	db     *pgxpool.Pool
	secret []byte // of users' tokens and of URLs, and the workers' token
	store  *objectStore
	parser *jwt.Parser
	queued chan struct{} // wakes one waiting worker
}

func newAPI(db *pgxpool.Pool, secret []byte, s3Host string) *api {
	parser := jwt.NewParser(jwt.WithValidMethods([]string{"HS256"}), jwt.WithExpirationRequired())
	return &api{db, secret, newObjectStore(s3Host, secret), parser, make(chan struct{}, 1)}
}

func (a *api) serve(c *fasthttp.RequestCtx) {
	out, err := a.route(c)
	if errors.Is(err, errNoWork) {
		c.SetStatusCode(fasthttp.StatusNoContent)
		return
	}
	if err != nil {
		c.Error(err.Error(), fasthttp.StatusBadRequest) // any error ends the benchmark
		return
	}
	c.SetContentType("application/json")
	e := json.NewEncoder(c)
	e.SetEscapeHTML(false)
	e.Encode(struct {
		Data answer `json:"data"`
	}{out})
}

func (a *api) route(c *fasthttp.RequestCtx) (out answer, err error) {
	var in request
	if body := c.PostBody(); len(body) > 0 {
		if err := json.Unmarshal(body, &in); err != nil {
			return out, err
		}
	}
	path, token := string(c.Path()), strings.TrimPrefix(string(c.Request.Header.Peek("Authorization")), "Bearer ")
	switch {
	case strings.HasPrefix(path, "/jobs"):
		var who jwt.RegisteredClaims
		if _, err := a.parser.ParseWithClaims(token, &who, func(*jwt.Token) (any, error) { return a.secret, nil }); err != nil {
			return out, err
		}
		job, action, _ := strings.Cut(strings.TrimPrefix(path, "/jobs/"), "/")
		switch {
		case !c.IsPost():
			return a.read(who.Subject, job)
		case action == "confirm-upload":
			return a.confirm(who.Subject, job)
		case action == "execute":
			return a.execute(who.Subject, job, in.Concepts)
		}
		return a.create(who.Subject, in)
	case !hmac.Equal([]byte(token), a.secret):
		return out, errors.New("wrong token")
	case path == "/queue/lease":
		return a.awaitLease(in)
	case strings.HasPrefix(path, "/queue/leases/") && len(in.Results) == 1:
		err = a.query(finishItem, strings.Split(path, "/")[3], in.Results[0].Idx).Scan(&out.Status, &out.Done)
	case strings.HasPrefix(path, "/queue/leases/"):
		return a.finish(strings.Split(path, "/")[3], in.Results)
	case path == "/bench/users":
		return a.users(in.Users)
	case path == "/bench/queue":
		if _, err = a.db.Exec(context.Background(), queueJobs); err == nil {
			_, err = a.db.Exec(context.Background(), "VACUUM items, jobs")
		}
	default:
		err = errors.New("no such route")
	}
	return out, err
}

func (a *api) query(sql string, args ...any) pgx.Row {
	return a.db.QueryRow(context.Background(), sql, args...)
}

func (a *api) create(user string, in request) (answer, error) {
	out := answer{UserID: user, Status: "created", ExpiresAt: time.Now().Add(time.Hour)}
	if in.ItemCount < 1 || in.ItemCount > 1000 {
		return out, errors.New("item_count is 1 to 1000")
	}
	err := a.query(createJob, user, in.Preset, in.ItemCount).Scan(&out.JobID)
	for i := range in.ItemCount {
		out.Uploads = append(out.Uploads, item{Idx: i, URL: a.store.presign("PUT", "inputs", &out, i)})
	}
	return out, err
}

// read asks the primary: a standby may not have what was acknowledged.
func (a *api) read(user, job string) (answer, error) {
	out := answer{UserID: user, JobID: job}
	var states []string
	err := a.query(readJob, user, job).Scan(&out.Preset, &out.Status, &out.Done, &out.CreatedAt, &states)
	for i, s := range states {
		out.Items = append(out.Items, item{Idx: i, Status: s})
		switch s {
		case "pending":
			out.Uploads = append(out.Uploads, item{Idx: i, URL: a.store.presign("PUT", "inputs", &out, i)})
		case "done":
			out.Downloads = append(out.Downloads, item{
				Idx: i, OutputURL: a.store.presign("GET", "outputs", &out, i), PreviewURL: a.store.presign("GET", "previews", &out, i),
			})
		}
	}
	return answer{Job: &out}, err
}

func (a *api) users(n int) (out answer, err error) {
	err = a.query(addUsers, n).Scan(&out.Tokens)
	for i, id := range out.Tokens {
		who := jwt.RegisteredClaims{Subject: id, ExpiresAt: jwt.NewNumericDate(time.Now().Add(24 * time.Hour))}
		if out.Tokens[i], err = jwt.NewWithClaims(jwt.SigningMethodHS256, who).SignedString(a.secret); err != nil {
			break
		}
	}
	return out, err
}
