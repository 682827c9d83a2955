// Command peer is one machine of a job service over PostgreSQL: a database server, and an HTTP server with Stoker's routes. The first
// member's database is the primary. A commit returns when a majority has synced it. The benchmark builds this folder as a module of its
// own, and drives it with the client that drives Stoker.
package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"os/user"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/valyala/fasthttp"

	"peer/drive"
)

// poolSize is the number of connections of each HTTP server: enough for commits to share their syncs.
var poolSize = max(16, 2*runtime.NumCPU())

func main() {
	runtime.LockOSThread() // a child gets its Pdeathsig when the thread that started it ends
	drive.Peer("", serve, nil)
}

// serve runs until SIGTERM. of.Kind is the folder of PostgreSQL's programs. The primary must be serving before a standby starts.
func serve(of drive.Server) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	first, primary, _ := strings.Cut(of.Cluster[0], "=")
	shared := filepath.Join(filepath.Dir(of.Dir), "secret")
	if of.Name == first {
		if err := errors.Join(os.MkdirAll(filepath.Dir(shared), 0o700), os.WriteFile(shared, []byte(rand.Text()), 0o600)); err != nil {
			return err
		}
	}
	secret, err := os.ReadFile(shared)
	if err != nil {
		return err
	}
	// Not in of.Dir, which the account that root runs PostgreSQL as may not enter.
	dir, err := os.MkdirTemp(of.TempDir, "stoker-bench-postgres-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	account, err := unprivileged(dir)
	if err != nil {
		return err
	}
	command := func(name string, args ...string) *exec.Cmd {
		c := exec.CommandContext(ctx, filepath.Join(of.Kind, name), append(args, "-D", "data")...)
		c.Dir, c.Env, c.Stdout, c.Stderr = dir, []string{"PGPASSWORD=" + string(secret)}, os.Stdout, os.Stderr
		c.SysProcAttr = &syscall.SysProcAttr{Credential: account, Pdeathsig: syscall.SIGQUIT}
		c.Cancel = func() error { return c.Process.Signal(syscall.SIGQUIT) } // immediate shutdown
		return c
	}
	url := "postgres://bench@" + primary + "/postgres?sslmode=disable"
	create := command("pg_basebackup", "-d", url, "--write-recovery-conf", "--checkpoint=fast", "--no-sync")
	if of.Name == first {
		create = command("initdb", "-U", "bench", "--auth=scram-sha-256", "--pwfile=password", "--no-locale", "-E", "UTF8", "--no-sync")
	}
	if err := cmp.Or(os.WriteFile(filepath.Join(dir, "password"), secret, 0o400), own(filepath.Join(dir, "password"), account), create.Run()); err != nil {
		return fmt.Errorf("%s: %w", create.Path, err)
	}
	database := command("postgres", settings(of)...)
	if err := database.Start(); err != nil {
		return err
	}
	ended := make(chan struct{})
	go func() { database.Wait(); stop(); close(ended) }()
	defer func() { stop(); <-ended }()

	db, err := pgxpool.New(ctx, fmt.Sprintf("%s&password=%s&pool_max_conns=%d", url, secret, poolSize))
	if err != nil {
		return err
	}
	if err := prepare(ctx, db, of.Name, of.Name == first); err != nil {
		return err
	}
	ln, err := net.Listen("tcp", of.Client)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { ln.Close() })
	api := newAPI(db, secret, cmp.Or(of.S3, of.Client))
	if err := api.listen(ctx); err != nil {
		return err
	}
	return (&fasthttp.Server{Handler: api.serve, NoDefaultServerHeader: true}).Serve(ln)
}

// settings leaves fsync and synchronous_commit on.
func settings(of drive.Server) []string {
	host, port, _ := net.SplitHostPort(of.Peer)
	args := []string{
		"-h", host, "-p", port, "--unix_socket_directories=", "--cluster_name=" + of.Name,
		"--shared_buffers=256MB", "--max_wal_size=4GB", "--wal_keep_size=1GB", "--jit=off",
		"--max_connections=" + strconv.Itoa(len(of.Cluster)*poolSize+10),
		// Each statement is planned once, and as for large tables, though they begin empty.
		"--plan_cache_mode=force_generic_plan", "--enable_seqscan=off",
	}
	if n := len(of.Cluster) / 2; n > 0 {
		args = append(args, fmt.Sprintf("--synchronous_standby_names=ANY %d (*)", n))
	}
	return args
}

// prepare waits until this member's database is the primary or one of its quorum, and opens all connections.
func prepare(ctx context.Context, db *pgxpool.Pool, name string, primary bool) error {
	for ready := false; !ready; time.Sleep(50 * time.Millisecond) {
		err := db.QueryRow(ctx, `SELECT $2 OR EXISTS (SELECT FROM pg_stat_replication
			WHERE application_name = $1 AND state = 'streaming' AND sync_state = 'quorum')`, name, primary).Scan(&ready)
		if ctx.Err() != nil {
			return fmt.Errorf("PostgreSQL did not start: %w", cmp.Or(err, ctx.Err()))
		}
	}
	if primary {
		if _, err := db.Exec(ctx, "SET LOCAL synchronous_commit = local;"+schema); err != nil { // there is no standby yet
			return err
		}
	}
	for range poolSize {
		conn, err := db.Acquire(ctx)
		if err != nil {
			return err
		}
		defer conn.Release()
	}
	return nil
}

// unprivileged returns the account that runs PostgreSQL, which refuses root, and gives it the folder. nil is this process's own.
func unprivileged(dir string) (*syscall.Credential, error) {
	if os.Geteuid() != 0 {
		return nil, nil
	}
	u, err := user.Lookup("nobody")
	if err != nil {
		return nil, fmt.Errorf("PostgreSQL does not run as root: %w", err)
	}
	uid, _ := strconv.Atoi(u.Uid)
	gid, _ := strconv.Atoi(u.Gid)
	account := &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	return account, own(dir, account)
}

func own(path string, account *syscall.Credential) error {
	if account == nil {
		return nil
	}
	return os.Chown(path, int(account.Uid), int(account.Gid))
}
