package show

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/akfldk1028/stoker/client"
)

// Workers lists workers.
func Workers(w io.Writer, workers []client.KnownWorker, now time.Time) {
	if len(workers) == 0 {
		Say(w, "No worker is here. Start the sample with `stoker worker --operator FILE`, or one of yours with the "+
			"worker token and the addresses in that file; docs/workers.md shows how.")
		return
	}
	t := Table(w, "worker", "state", Spare("gpu"), "holds", "presets", Spare("done"), Spare("failed"), Spare("lost leases"), Spare("faults"), "last grant", Text("why", 40))
	for _, k := range workers {
		t.Row(
			k.WorkerID, workerState(k), gpu(k), holds(k), presets(k), k.Done, k.Failed, k.Lost, k.Faults,
			Ago(k.LastGrant, now), k.Why,
		)
	}
	t.Render()
}

// workerState does not call active who was killed or cut off.
func workerState(k client.KnownWorker) string {
	if k.State == client.WorkerActive && k.SilentS > 0 {
		return either(k.SilentAtLeast, "silent at least ", "silent ") + Age(time.Duration(k.SilentS)*time.Second)
	}
	return string(k.State)
}

func gpu(k client.KnownWorker) string {
	text := Plain(k.GPU)
	if k.VRAMMB > 0 {
		text = strings.TrimSpace(fmt.Sprintf("%s %d GB", text, (k.VRAMMB+512)/1024))
	}
	return text
}

// holds is what is in the worker's hands, against what it could hold.
func holds(k client.KnownWorker) string {
	if k.Slots == 0 {
		return fmt.Sprint(k.Items) // it opened no session, and so did not say
	}
	return fmt.Sprintf("%d of %d", k.Items, k.Slots)
}

// presets names what the worker takes, and marks what is warm in its memory and what it lacks.
func presets(k client.KnownWorker) string {
	var parts []string
	if len(k.Presets) == 0 {
		parts = append(parts, "any")
	}
	names := slices.Concat(k.Presets, k.Loaded, k.Missing)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		part := Plain(name)
		switch {
		case slices.Contains(k.Missing, name):
			part += " (missing)"
		case slices.Contains(k.Loaded, name):
			part += " (warm)"
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ", ")
}

// Worker says what a worker's new state means, and how it is taken back.
func Worker(w io.Writer, k client.KnownWorker) {
	id := Plain(k.WorkerID)
	switch k.State {
	case client.WorkerActive:
		fmt.Fprintf(w, "%s is granted work again.\n", id)
	case client.WorkerDraining:
		Say(w, "%s drains: it is granted no more work, gives back what it does not finish, and stays. `stoker worker resume %[1]s` takes this back.", id)
	case client.WorkerQuarantined:
		Say(w, "%s is quarantined: it is granted no more work until `stoker worker resume %[1]s`.", id)
	case client.WorkerExiting:
		Say(w, "%s is told to exit: it gives back what it does not finish and ends. Started anew it is granted work again.", id)
	default:
		fmt.Fprintf(w, "%s is %s.\n", id, Plain(string(k.State)))
	}
}
