package fsm

import (
	"cmp"
	"fmt"
	"strings"
)

var ann = Identity{Provider: "apple", Issuer: "https://apple", Subject: "ann", Email: "ann@example.org"}

// identityOf reads sub=ann [with=google] [email=…].
func identityOf(w words) Identity {
	provider := cmp.Or(w["with"], "apple")
	return Identity{Provider: provider, Issuer: "https://" + provider, Subject: w["sub"], Email: w["email"]}
}

func tellAccount(u User) string { return strings.TrimSpace(tellUser(u) + " " + u.State()) }

func init() {
	for verb, do := range map[string]func(words) act{
		"oidc": func(w words) act {
			return does(SignInWith{Identity: identityOf(w), User: w["user"], NewID: w["id"]}, func(a SignedIn) string {
				only := func(so bool, word string) string { return map[bool]string{true: word}[so] }
				return tellAccount(a.User) + only(a.IsNew, " new") + only(a.Merged, " merged") + only(a.Restored, " restored")
			})
		},
		"link":  func(w words) act { return does(LinkUser{User: w["user"], Identity: identityOf(w)}, tellAccount) },
		"merge": func(w words) act { return does(MergeUsers{User: w["user"], Into: w["into"]}, tellAccount) },
		"unlink": func(w words) act {
			return does(UnlinkUser{User: w["user"], Provider: identityOf(w).Provider, Own: w.has("own")}, tellAccount)
		},
		"delete-user": func(w words) act {
			return does(DeleteUser{User: w["user"], Own: w.has("own"), Now: w.has("now"), Undo: w.has("undo")}, tellAccount)
		},
		"erase": func(w words) act {
			return does(EraseUser{User: w["user"]}, func(a UserErased) string { return fmt.Sprint("more=", a.More) })
		},
		"export": func(w words) act {
			return does(RequestExport{User: w["user"], ID: w["id"], Own: w.has("own"), Fresh: w.has("fresh")}, func(e Export) string { return e.Key })
		},
		"compact": func(w words) act {
			c := CompactSegment{Old: w["old"], New: w["new"], Bytes: 9, SHA256: segmentHash(w["new"]), Dropped: w.list("without")}
			return does(c, func(s ArchiveSegment) string { return fmt.Sprintf("segment=%d %s", s.Number, s.Key) })
		},
	} {
		verbs[verb] = func(_ *stage, w words) ([]act, error) { return single(do(w), nil) }
	}
	shows["show-account"] = func(v *View, w words) (string, error) {
		u, _ := v.User(w["user"])
		var links []string
		for _, l := range v.Links(u.ID) {
			links = append(links, l.Provider+":"+l.Subject)
		}
		return fmt.Sprintf("%s links=%v aliases=%v has=%v", tellAccount(u), links, v.Aliases(u.ID), v.JobIDs(u.ID)), nil
	}
}
