package handlers

import (
	"fmt"
	"io"
	"math"
	"net"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/node"
)

// scaled lists operations whose cost must not grow with n. Package fsm has more.
var scaled = []struct {
	name    string
	prepare func(h *house, n int) (do func())
}{
	{"stream_result", func(h *house, n int) func() {
		p := h.signUp("free")
		id, _ := p.newJob(n)
		confirm := fsm.ConfirmOutside{User: p.id, Job: id} // saves the uploads
		for i := range n {
			confirm.Found = append(confirm.Found, fsm.Found{Idx: i, Size: 1, Kind: "image/png"})
		}
		applyMany(h, 1, func(int) fsm.Command[fsm.Job] { return confirm })
		h.good(202, p.ask("POST", "/jobs/"+id+"/execute", m{"concepts": walls}))
		lease := h.leased("w", 1)
		v := h.node.View()
		opened := feed{s: h.server, links: links{objects: h.server.cfg.Objects, base: h.base, signing: newSigning()}, job: id, epoch: v.Epoch(), at: fsm.Mark{Index: v.Index(), Ordinal: math.MaxUint32}, shown: newShown()}
		v.Close()
		h.finish(lease, 0)
		return func() {
			f := opened
			if _, err := f.next(); err != nil || f.done != 1 {
				h.t.Fatalf("%d results, %v", f.done, err)
			}
		}
	}},
	{"audit_who", func(h *house, n int) func() {
		applyMany(h, n, func(int) fsm.Command[fsm.Noted] { return fsm.Note{Action: "backup"} })
		return func() {
			h.good(200, h.operate("GET", "/admin/audit?who=nobody", nil))
			h.good(200, h.operate("GET", "/admin/audit?who=nobody&after=0", nil))
		}
	}},
	{"workers_page", func(h *house, n int) func() {
		hireMany(h, n)
		return func() { h.good(200, h.operate("GET", "/admin/workers?limit=2", nil)) }
	}},
}

// applyMany proposes n commands as an operator, many at a time.
func applyMany[A any](h *house, n int, command func(i int) fsm.Command[A]) {
	var all errgroup.Group
	all.SetLimit(64)
	for i := range n {
		all.Go(func() error {
			_, err := node.Apply(h.t.Context(), h.node, command(i), node.By("admin ci"))
			return err
		})
	}
	if err := all.Wait(); err != nil {
		h.t.Fatal(err)
	}
}

func hireMany(h *house, n int) {
	applyMany(h, n, func(i int) fsm.Command[fsm.SessionOpened] {
		return fsm.OpenSession{Worker: fsm.Worker{ID: fmt.Sprint("w", i), Boot: "b"}, Session: "s"}
	})
}

func largeJobs(s *fsm.Settings, _ *Config) {
	plan := s.Plans["free"]
	plan.MaxItems, plan.StartCredits = 10_000, 1_000_000
	s.Plans["free"] = plan
}

// TestScale counts allocations, since every row that is read causes some, whatever else the machine is busy with.
func TestScale(t *testing.T) {
	for _, c := range scaled {
		t.Run(c.name, func(t *testing.T) {
			cost := func(n int) float64 {
				do, least := c.prepare(newHouse(t, largeJobs), n), math.Inf(1)
				for range 10 { // the node's own work may fall into some
					least = min(least, testing.AllocsPerRun(1, do))
				}
				return least
			}
			if few, many := cost(50), cost(500); many > 1.5*few {
				t.Errorf("%.0f allocations at 50, %.0f at 500", few, many)
			}
		})
	}
}

func BenchmarkScale(b *testing.B) {
	for _, c := range scaled {
		for _, n := range []int{500, 5000} {
			b.Run(fmt.Sprint(c.name, "/", n), func(b *testing.B) {
				do := c.prepare(newHouse(b, largeJobs), n)
				b.ReportAllocs()
				for b.Loop() {
					do()
				}
			})
		}
	}
}

// TestBody_LargeOneGetsItsRefusal: a client that sends all before it reads, as Python's does, is not reset.
func TestBody_LargeOneGetsItsRefusal(t *testing.T) {
	h := newHouse(t)
	token, piece := h.signUp("free").token, strings.Repeat("x", 1<<20)
	const pieces = 48 // more than maxDrained and the buffers of both sockets
	length := fmt.Sprint("Content-Length: ", pieces<<20)
	for _, c := range []struct{ token, framing, piece, want string }{
		{token, length, piece, "413"},
		{token, "Transfer-Encoding: chunked", "100000\r\n" + piece + "\r\n", "413"},
		{"expired", length, piece, "401"},
	} {
		conn, err := net.Dial("tcp", h.server.Addr())
		if err != nil {
			t.Fatal(err)
		}
		_, err = fmt.Fprintf(conn, "POST /jobs HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer %s\r\n%s\r\n\r\n", c.token, c.framing)
		for i := 0; i < pieces && err == nil; i++ {
			_, err = io.WriteString(conn, c.piece)
		}
		if answer, _ := io.ReadAll(conn); err != nil || !strings.HasPrefix(string(answer), "HTTP/1.1 "+c.want) {
			t.Errorf("%s: want %s, got %.12q and %v", c.framing, c.want, answer, err)
		}
		conn.Close()
	}
}

// TestPages_OfWorkersAndOfOneOperator: pages have each line once, and a client that knows no pages gets all workers.
func TestPages_OfWorkersAndOfOneOperator(t *testing.T) {
	h := newHouse(t)
	const n = mostLines + 10
	hireMany(h, n)
	for _, c := range []struct {
		path, first, next, list, id string
		pages                       int
	}{
		{"/admin/workers?", "", "cursor", "workers", "worker_id", 1},
		{"/admin/workers?limit=20&", "", "cursor", "workers", "worker_id", 3},
		{"/admin/audit?who=ci&", "", "cursor", "rows", "id", 2},
		{"/admin/audit?who=ci&", "after=0", "after", "rows", "id", 2},
	} {
		seen, lines, pages := map[any]bool{}, 0, 0
		for query, more := c.first, true; more && pages <= c.pages; pages++ {
			page := h.good(200, h.operate("GET", c.path+query, nil)).Data
			for _, line := range page[c.list].([]any) {
				seen[line.(map[string]any)[c.id]] = true
				lines++
			}
			query, more = fmt.Sprint(c.next, "=", page["next_cursor"]), page["next_cursor"] != nil
		}
		if len(seen) != n || lines != n || pages != c.pages {
			t.Errorf("%s%s: %d lines, %d different, on %d pages", c.path, c.first, lines, len(seen), pages)
		}
	}
}

func TestPages_OfWorkersAreSearchedAndCounted(t *testing.T) {
	h := newHouse(t)
	hireMany(h, 12)
	for query, want := range map[string]int{"limit=5": 5, "limit=5&search=w1": 3, "search=w1&cursor=w10": 1, "search=active": 12, "search=none": 0} {
		page := h.good(200, h.operate("GET", "/admin/workers?count=true&"+query, nil)).Data
		if n := len(page["workers"].([]any)); n != want || page["total"] != 12.0 {
			t.Errorf("%s: %d workers of %v, want %d of 12", query, n, page["total"], want)
		}
	}
}
