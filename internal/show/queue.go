package show

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"

	"github.com/akfldk1028/stoker/client"
)

// queueErrorWidth is where error messages are wrapped: the table must fit on a wide terminal.
const queueErrorWidth = 56

// DeadItems lists dead items with their last errors; with more there are others behind them.
func DeadItems(w io.Writer, dead []client.DeadItem, more bool, now time.Time) {
	if len(dead) == 0 {
		Say(w, "Nothing is dead: no picture of the last two weeks failed more often than it may. `stoker queue` shows what waits.")
		return
	}
	t := Table(w, "job", "item", Spare("preset"), Spare("user"), Spare("died"), "why, and the last errors")
	t.Style().Options.SeparateRows = true
	t.SetColumnConfigs([]table.ColumnConfig{{Number: 6, WidthMax: queueErrorWidth}})
	for _, d := range dead {
		lines := []string{Plain(d.Reason)}
		for _, e := range d.Errors {
			lines = append(lines, "- "+Plain(e))
		}
		t.AppendRow(table.Row{d.JobID, d.Idx, Plain(d.Preset), d.User, Ago(&d.At, now), strings.Join(lines, "\n")})
	}
	t.Render()
	if more {
		fmt.Fprintf(w, "These are the first %d; --limit shows more.\n", len(dead))
	}
	Say(w, "All were refunded. `stoker queue kick JOB [ITEM]` tries them again in a new job, which costs what any job costs.")
}

// Purge is what shall be canceled: the jobs with waiting pictures of a preset, of a user, or of both at once; empty is any.
type Purge struct {
	Preset string
	User   string
}

// String reads on after "every job".
func (p Purge) String() string {
	text := ""
	if p.User != "" {
		text += " of " + p.User
	}
	text += " with waiting pictures"
	if p.Preset != "" {
		text += " of preset " + p.Preset
	}
	return text
}

// waits counts the waiting pictures that the purge is about, and those of each class. The queue's figures tell no users apart.
func (p Purge) waits(q client.QueueStatus) (n int, classes []string) {
	for _, c := range q.Classes {
		if p.Preset == "" || p.Preset == c.Preset {
			n += c.Depth
			classes = append(classes, fmt.Sprintf("%d of %s, %s", c.Depth, Plain(c.Class), Plain(c.Preset)))
		}
	}
	return n, classes
}

// Preview says what the purge would do. open is how many jobs its user has open; it counts only if the purge names one.
func (p Purge) Preview(w io.Writer, q client.QueueStatus, open int) {
	n, classes := p.waits(q)
	if n == 0 || p.User != "" && open == 0 {
		Say(w, "There is nothing to purge: there is no job%s. `stoker queue` shows what waits.", p)
		return
	}
	fmt.Fprintf(w, "This would cancel every job%s and refund what is not done:\n", p)
	if p.User != "" {
		fmt.Fprintf(w, "  %s of %s, those of them that wait\n", Count(open, "open job"), p.User)
	} else {
		fmt.Fprintf(w, "  %s: %s\n", Count(n, "picture"), strings.Join(classes, "; "))
	}
	fmt.Fprintln(w, "Nothing was canceled. Add --yes to do it.")
}

// Progress says how far a purge is; waiting pictures are still to be canceled.
func (p Purge) Progress(canceled, waiting int) string {
	return fmt.Sprintf("%s canceled, %s to go", Count(canceled, "job"), Count(waiting, "waiting picture"))
}

// Broken says how far a purge came that failed or was stopped.
func (p Purge) Broken(canceled int) string {
	return fmt.Sprintf("%s canceled and refunded before this; the same command cancels the rest.", Count(canceled, "job"))
}

// Done says what the purge did.
func (p Purge) Done(w io.Writer, canceled int) {
	if canceled == 0 {
		fmt.Fprintf(w, "Nothing was canceled: there is no job%s.\n", p)
		return
	}
	Say(w, "Canceled %s%s; what was not done is refunded.", Count(canceled, "job"), p)
}

// everything is how the cluster names a pause of all presets.
const everything = "*"

// stuck is how long work may wait beside waiting workers before that is worth a word: for two seconds it may be waiting for a
// worker that has its preset warm.
const stuck = 5

// Queue shows what waits, who works, and what an operator should look at.
func Queue(w io.Writer, q client.QueueStatus) {
	depth, oldest := 0, 0.0
	for _, c := range q.Classes {
		depth, oldest = depth+c.Depth, max(oldest, c.OldestS)
	}
	if depth == 0 {
		Say(w, "Nothing waits for a worker. A job does from its POST /jobs/{id}/execute on.")
	} else {
		t := Table(w, "class", "preset", "depth", "oldest", "state")
		for _, c := range q.Classes {
			state := "open"
			if slices.Contains(q.Paused, c.Preset) || slices.Contains(q.Paused, everything) {
				state = "paused"
			}
			t.AppendRow(table.Row{Plain(c.Class), Plain(c.Preset), c.Depth, Age(Seconds(c.OldestS)), state})
		}
		t.Render()
	}
	Say(w, "workers waiting %d · leases %d · grants/s %.2f · dead %d", q.WaitingWorkers, q.Leases, q.GrantsPerS, q.Dead)
	for _, line := range advice(q, depth, oldest) {
		Say(w, "%s", line)
	}
}

// advice is what to type next.
func advice(q client.QueueStatus, depth int, oldest float64) (lines []string) {
	if len(q.Paused) > 0 {
		lines = append(lines, Paused(q.Paused))
	}
	idle := q.WaitingWorkers == 0 && q.Leases == 0
	switch {
	case len(q.Paused) > 0 && depth > 0: // it waits as it was told to
	case idle:
		lines = append(lines, "No worker asks for work: start one with `stoker worker`; `stoker worker list` shows those that were here.")
	case depth > 0 && q.WaitingWorkers > 0 && oldest >= stuck:
		lines = append(lines, "Work and workers wait for each other: `stoker worker list` shows which presets they take, `stoker job why JOB` why a job waits.")
	}
	if q.Dead > 0 {
		lines = append(lines, fmt.Sprintf("%s gave up: `stoker queue dead` shows why.", Count(q.Dead, "picture")))
	}
	return lines
}

// Paused says what is paused and how it goes on.
func Paused(presets []string) string {
	switch {
	case len(presets) == 0:
		return "Nothing is paused."
	case slices.Contains(presets, everything):
		return "Everything is paused; what is in work goes on. `stoker queue resume` hands out work again."
	}
	return fmt.Sprintf("Paused: %s; what is in work goes on. `stoker queue resume PRESET` hands it out again.", Plain(strings.Join(presets, ", ")))
}
