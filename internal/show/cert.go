package show

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/akfldk1028/stoker/client"
)

// certShort is how much of a fingerprint people compare.
const certShort = 12

// Certificates shows who has which certificate, and how far a new CA is.
func Certificates(w io.Writer, c client.Certificates, now time.Time) {
	t := Table(w, "node", Spare("subject"), Spare("serial"), Spare("issued by"), "ends", Spare("believes"), "state")
	for _, n := range c.Nodes {
		ends, state := "–", "ok"
		if n.NotAfter != nil {
			ends = n.NotAfter.UTC().Format(time.DateOnly)
		}
		switch {
		case !n.Alive:
			state = "does not answer"
		case n.NotAfter == nil:
			state = "does not say: an older version"
		case n.NotAfter.Before(now):
			state = "has ended"
		case c.Next != "" && n.Issuer == c.Next:
			state = "done"
		case c.Next != "":
			state = either(slices.Contains(c.WaitingFor, n.ID), "waited for", "ready")
		}
		t.Row(n.ID, n.Subject, cut(n.Serial), cut(n.Issuer), ends, strings.Join(mapped(n.Trusts, cut), " "), state)
	}
	t.Render()
	switch {
	case c.CA == "":
		Say(w, "The cluster has no CA of its own: nothing is renewed. `stoker cert rotate` gives it one.")
	case c.CANotAfter != nil:
		Say(w, "The CA %s signs, until %s.", cut(c.CA), c.CANotAfter.UTC().Format(time.DateOnly))
	}
	if c.Next == "" {
		return
	}
	fmt.Fprintf(w, "The CA %s takes over: %s.\n", cut(c.Next), phases[c.Phase])
	if len(c.WaitingFor) > 0 {
		Say(w, "It waits for %s. `stoker cert rotate --without NODE` goes on without a node that is gone.", Plain(strings.Join(c.WaitingFor, ", ")))
	}
	if len(c.Without) > 0 {
		fmt.Fprintf(w, "It does not wait for %s.\n", Plain(strings.Join(c.Without, ", ")))
	}
}

// phases in words.
var phases = map[string]string{
	"trusting": "nodes learn to believe it (1 of 2)",
	"signing":  "nodes have certificates signed by it (2 of 2)",
}

func cut(s string) string { return Plain(s[:min(certShort, len(s))]) }
