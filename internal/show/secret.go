package show

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"github.com/akfldk1028/stoker/client"
)

// Secrets lists secrets and the keys of the app's tokens.
func Secrets(w io.Writer, all client.Secrets, now time.Time) {
	if len(all.Secrets) == 0 {
		fmt.Fprintln(w, "No secrets. `stoker secret put NAME < FILE` keeps one.")
	} else {
		t := Table(w, "secret", "put", "expires", "the cluster uses it")
		for _, s := range all.Secrets {
			use := cmp.Or(s.Use, "not at all: no part of it knows this name")
			t.Row(s.Name, s.CreatedAt.UTC().Format(time.DateOnly), expires(s.ExpiresAt, now), use)
		}
		t.Render()
	}
	t := Table(w, "token key", "made", "state")
	for _, k := range all.JWTKeys {
		state := "verifies"
		switch {
		case k.Signs:
			state = "signs"
		case k.Until != nil:
			state = "verifies for " + Age(k.Until.Sub(now))
		}
		t.Row(k.ID, k.CreatedAt.UTC().Format(time.DateOnly), state)
	}
	t.Render()
	if all.SealKey == "" {
		fmt.Fprintln(w, "All are sealed with the key that the cluster began with.")
	} else {
		fmt.Fprintf(w, "All are sealed with key %s.\n", Plain(all.SealKey))
	}
}
