package route

import (
	"fmt"
	"testing"
)

// TestSignInWith: a person is linked where the caller lives and found from anywhere; a silent cell causes no second account.
func TestSignInWith(t *testing.T) {
	s := newStreet(t, nil, "a", "b", "c")
	signIn := func(person, token string) reply {
		return s.do("POST", pathSignInWith, token, fmt.Sprintf(`{"id_token":%q}`, (&fake{id: "https://issuer.test"}).token(person)))
	}
	for _, cell := range s.cells {
		for i, token := range []string{cell.token("u1"), "", s.by["a"].token("u2"), s.by["c"].token("u3")} {
			if got := signIn("of "+cell.id, token); got.in.Cell != cell.id || got.in.IsNew != (i == 0) {
				t.Errorf("sign-in %d of a person of cell %s: %d %s", i, cell.id, got.status, got.body)
			}
		}
	}
	s.by["a"].server.Close()
	if known, unknown := signIn("of b", s.by["b"].token("u1")), signIn("of a", s.by["b"].token("u1")); known.status != 200 || unknown.status != 503 {
		t.Errorf("while a cell is down: %d for a person of another cell, %d for one of its own", known.status, unknown.status)
	}
}
