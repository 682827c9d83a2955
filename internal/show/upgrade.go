package show

import (
	"fmt"
	"io"
	"slices"

	"github.com/akfldk1028/stoker/client"
)

// Upgrade shows the nodes and what is to be done.
func Upgrade(w io.Writer, u client.Upgrade) {
	fmt.Fprintf(w, "cluster at feature level %d, the newest is %d\n", u.Level, u.Newest)
	why := map[string]string{}
	for _, m := range u.Missing {
		why[m.ID] = m.Why
	}
	t := Table(w, "node", "version", "understands level", "state", "missing")
	for _, n := range u.Nodes {
		t.Row(n.ID, n.Version, either(n.Level == 0, "?", fmt.Sprint(n.Level)), either(n.Alive, "up", "down"), why[n.ID])
	}
	t.Render()
	mixed := slices.ContainsFunc(u.Nodes, func(n client.NodeVersion) bool { return n.Version != "" && n.Version != u.Nodes[0].Version })
	if mixed {
		fmt.Fprintln(w, "The nodes run different versions: an upgrade is under way.")
	}
	switch {
	case len(u.Missing) > 0 || mixed && u.Level >= u.Newest:
		Say(w, "Upgrade one node at a time: stop it, put the new binary in place, start it, and wait for `stoker status` to show it up.")
	case u.Level < u.Newest:
		Say(w, "All nodes are upgraded. `stoker upgrade finalize` turns on what is new; until then each node may still go back.")
	default:
		fmt.Fprintln(w, "There is nothing to do.")
	}
}
