package apitest

import (
	"fmt"
	"math"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/handlers"
	"github.com/akfldk1028/stoker/node"
)

// ScaleCase is an operation whose cost must not grow with n.
type ScaleCase struct {
	Name    string
	Prepare func(h *Server, n int) (do func())
}

// CheckScale counts allocations, since every row that is read causes some, whatever else the machine is busy with.
func CheckScale(t *testing.T, cases []ScaleCase) {
	for _, c := range cases {
		t.Run(c.Name, func(t *testing.T) {
			cost := func(n int) float64 {
				do, least := c.Prepare(Start(t, largeJobs), n), math.Inf(1)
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

// MeasureScale benchmarks each case at two sizes.
func MeasureScale(b *testing.B, cases []ScaleCase) {
	for _, c := range cases {
		for _, n := range []int{500, 5000} {
			b.Run(fmt.Sprint(c.Name, "/", n), func(b *testing.B) {
				do := c.Prepare(Start(b, largeJobs), n)
				b.ReportAllocs()
				for b.Loop() {
					do()
				}
			})
		}
	}
}

// ApplyMany proposes n commands as an operator, many at a time.
func ApplyMany[A any](h *Server, n int, command func(i int) fsm.Command[A]) {
	var all errgroup.Group
	all.SetLimit(64)
	for i := range n {
		next := command(i) // in order, so that a seeded generator gives the same commands
		all.Go(func() error {
			_, err := node.Apply(h.T.Context(), h.Node, next, node.By("admin ci"))
			return err
		})
	}
	if err := all.Wait(); err != nil {
		h.T.Fatal(err)
	}
}

func largeJobs(s *fsm.Settings, _ *handlers.Config) {
	plan := s.Plans["free"]
	plan.MaxItems, plan.StartCredits = 10_000, 1_000_000
	s.Plans["free"] = plan
}
