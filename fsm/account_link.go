package fsm

import (
	"cmp"
	"slices"

	"github.com/akfldk1028/stoker/store"
)

// AccountsLevel is the feature level from which on accounts are linked, merged, exported and deleted.
const AccountsLevel = 8

const (
	maxProviders = 20
	maxLinks     = 20 // of one account
)

// Provider is an OpenID provider that users sign in with.
type Provider struct {
	Issuer      string   `cbor:"1,keyasint"`
	ClientIDs   []string `cbor:"2,keyasint"`
	HashedNonce bool     `cbor:"3,keyasint,omitempty"` // an ID token counts only with the nonce whose SHA-256 it holds

	KeysURL string `cbor:"250,keyasint,omitempty"` // empty: the preset's, or found by discovery
	TeamID  string `cbor:"251,keyasint,omitempty"` // with KeyID, identifies the key in AppleKeySecret
	KeyID   string `cbor:"252,keyasint,omitempty"`
}

func (s Settings) accountFlaws(f *flaws) {
	f.span(s.DeleteAfter, 0, maxDeleteAfter, "accounts.delete_after")
	f.number(int64(s.MinDeviceHashLength), 0, maxDeviceHashLength, "accounts.min_device_hash_length")
	s.AppCheck.validate(f)
	s.Push.validate(f)
	f.atMost(len(s.SignIn), maxProviders, "sign_in")
	seen := map[string]bool{}
	for _, name := range sorted(s.SignIn) {
		p, at := s.SignIn[name], "sign_in."+name
		f.text(name, 1, 64, at)
		f.text(p.Issuer, 1, 255, at+".issuer")
		f.unless(!seen[p.Issuer], at+".issuer", "%q is there twice", p.Issuer)
		seen[p.Issuer] = true
		f.unless(len(p.ClientIDs) > 0, at+".client_ids", "must not be empty")
		f.names(p.ClientIDs, at+".client_ids")
		p.validateEndpoints(f, at)
	}
}

// Identity is a person as a provider knows them.
type Identity struct {
	Provider string `cbor:"1,keyasint"` // its name in the settings
	Issuer   string `cbor:"2,keyasint"`
	Subject  string `cbor:"3,keyasint"`
	Email    string `cbor:"4,keyasint,omitempty"` // only one that the provider has verified
}

// Link says which account an identity signs in to.
type Link struct {
	Identity `cbor:"1,keyasint"`
	User     string `cbor:"2,keyasint"`
	At       int64  `cbor:"3,keyasint"` // wall clock, ns

	Token      *RefreshToken `cbor:"250,keyasint,omitempty"`
	SignedInAt int64         `cbor:"251,keyasint,omitempty"` // of the last sign-in: wall clock, ns
}

var (
	// links are kept by issuer and not by the provider's name: a name can be given to another issuer, whose subjects are other people.
	links = store.NewTable[Link]("links") // (issuer, subject)

	linksByUser = indexBy(links, "links_by_user", func(l Link) store.Key { return store.Str(l.User) })

	// usersByEmail has the imported users who have yet to sign in with their provider.
	usersByEmail = store.NewIndex(users, "users_by_email", func(_ store.Key, u User) []store.Key {
		if u.Email == "" || u.AuthProvider == "" || u.Claimed {
			return nil
		}
		return []store.Key{emailKey(u.AuthProvider, u.Email)}
	})
)

// emailKey folds the case of ASCII alone, since Unicode's tables differ between builds.
func emailKey(provider, email string) store.Key {
	return store.Str(lowerASCII(provider + " " + email))
}

func (i Identity) key() store.Key { return store.Str(i.Issuer).Str(i.Subject) }

func (i Identity) check() *Refusal {
	return cmp.Or(required("subject", i.Provider, i.Issuer, i.Subject), tooLong("subject", i.Provider, i.Issuer, i.Subject, i.Email))
}

// holder returns the id of the user that the identity is linked to, else that of a user who was imported with its address, else "".
func (i Identity) holder(r store.Reader) (user string, linked bool) {
	if l, ok := links.Get(r, i.key()); ok {
		return l.User, true
	}
	u, _ := firstRow(usersByEmail.Scan(r, emailKey(i.Provider, i.Email)))
	return u.ID, false
}

// mayLink refuses a second person of one provider: on a shared phone that is somebody else.
func (i Identity) mayLink(r store.Reader, user string) *Refusal {
	has := linksOf(r, user)
	for _, l := range has {
		if l.Issuer == i.Issuer {
			return Refuse(AccountConflict, "%s is linked to another account at %s; unlink that one first", user, l.Provider)
		}
	}
	if len(has) >= maxLinks {
		return Refuse(AccountConflict, "an account has at most %d %s", maxLinks, "links")
	}
	return nil
}

func linksOf(r store.Reader, user string) []Link { return values(linksByUser.Scan(r, store.Str(user))) }

// SignInWith finds the account of an identity that the proposer has verified, or makes one. With a User, who is signed in already, it
// links the identity to that user; if the identity has an account, the user is merged into it.
type SignInWith struct {
	Identity Identity `cbor:"1,keyasint"`
	User     string   `cbor:"2,keyasint,omitempty"`
	NewID    string   `cbor:"3,keyasint"` // for the user if it is a new one

	Token *RefreshToken `cbor:"250,keyasint,omitempty"` // from levelSignIn on
}

func (c SignInWith) apply(tx *Tx) (a SignedIn, err error) {
	if r := cmp.Or(c.Identity.check(), tooLong("user_id", c.User, c.NewID)); r != nil {
		return a, r
	}
	if r := c.Token.validate(); r != nil && tx.level() >= levelSignIn {
		return a, r
	}
	holder, linked := c.Identity.holder(tx)
	var caller User
	var r *Refusal
	if c.User != "" {
		if caller, r = tx.maySignIn(c.User); r != nil {
			return a, r
		}
	}
	switch a.User = caller; {
	case holder != "":
		a.User, r = tx.maySignIn(holder)
	case c.User == "" && (c.NewID == "" || users.Has(tx, store.Str(c.NewID))):
		r = invalid("user_id", "a new id is needed")
	}
	if r == nil && !linked {
		r = cmp.Or(a.User.frozen(tx), c.Identity.mayLink(tx, a.User.ID))
	}
	if a.Merged = c.User != "" && caller.ID != a.User.ID; r == nil && a.Merged {
		obstacle := mayMerge(tx, caller, a.User)
		if obstacle != nil && tx.level() >= levelSignIn { // a limit must not lock the person out
			a.Merged, a.MergeSkipped, obstacle = false, true, nil
		}
		r = cmp.Or(caller.frozen(tx), obstacle)
		if len(linksOf(tx, caller.ID)) > 0 { // they may be two people, and a merge cannot be undone
			r = Refuse(AccountConflict, "this sign-in belongs to another account; to change accounts, sign in without a token")
		}
	}
	if r != nil {
		return SignedIn{}, r
	}
	// from here on nothing may refuse
	if a.IsNew = a.User.ID == ""; a.IsNew {
		a.User = tx.newUser(c.NewID, "")
	}
	a.Restored = tx.keepUser(&a.User)
	if a.Merged {
		tx.merge(caller, &a.User)
	}
	l, _ := links.Get(tx, c.Identity.key())
	c.Identity.Email = cmp.Or(c.Identity.Email, l.Email)
	l.Identity, l.User, l.At = c.Identity, a.User.ID, cmp.Or(l.At, tx.wall())
	if tx.level() >= levelSignIn {
		l.Token, l.SignedInAt = cmp.Or(c.Token, l.Token), tx.wall()
		tx.waiveAppCheck(&a.User)
	}
	links.Put(tx.Tx, c.Identity.key(), l)
	if holder != "" && !linked { // an address may pass to another person; from here on the subject counts
		imported, _ := users.Get(tx, store.Str(holder))
		imported.Claimed = true
		users.Put(tx.Tx, store.Str(holder), imported)
	}
	return a, nil
}

func (c SignInWith) rows(v outlook) int { return accountRows(v, c.User) }

// LinkUser is an operator's word that an identity belongs to a user.
type LinkUser struct {
	User     string   `cbor:"1,keyasint"`
	Identity Identity `cbor:"2,keyasint"`
}

func (c LinkUser) apply(tx *Tx) (User, error) {
	u, r := tx.changeable(c.User)
	if r := cmp.Or(r, c.Identity.check()); r != nil {
		return u, r
	}
	if l, linked := links.Get(tx, c.Identity.key()); linked {
		if l.User == u.ID {
			return u, nil
		}
		return u, Refuse(AccountConflict, "this sign-in belongs to %s: unlink it there, or merge the two users", l.User)
	}
	if r := c.Identity.mayLink(tx, u.ID); r != nil {
		return u, r
	}
	links.Put(tx.Tx, c.Identity.key(), Link{Identity: c.Identity, User: u.ID, At: tx.wall()})
	return u, nil
}

// The audit log outlives a deleted user, so it gets neither subject nor address.
func (c LinkUser) deed() deed { return deed{Subject: c.User, Detail: Text(c.Identity.Provider)} }

// UnlinkUser removes a user's links to one provider.
type UnlinkUser struct {
	User     string `cbor:"1,keyasint"`
	Provider string `cbor:"2,keyasint"`
	Own      bool   `cbor:"3,keyasint,omitempty"` // the user asks, and must keep a way to sign in
}

func (c UnlinkUser) apply(tx *Tx) (User, error) {
	u, r := tx.changeable(c.User)
	if c.Own && r == nil {
		u, r = tx.member(c.User)
	}
	if r != nil {
		return u, r
	}
	all := linksOf(tx, u.ID)
	doomed := slices.DeleteFunc(slices.Clone(all), func(l Link) bool { return l.Provider != c.Provider })
	switch asker, _ := users.Get(tx, store.Str(c.User)); {
	case len(doomed) == 0:
		return u, Refuse(NotFound, "%s is not linked to %.80q", u.ID, c.Provider)
	case c.Own && len(doomed) == len(all) && asker.DeviceHash == "":
		return u, Refuse(AccountConflict, "this is the only way to sign in to the account; link another provider first")
	}
	for _, l := range doomed {
		tx.deleteLink(l)
	}
	return u, nil
}

func (c UnlinkUser) deed() deed { return deed{Subject: c.User, Detail: Text(c.Provider)} }

// Links returns the identities that sign in to an account.
func (v *View) Links(user string) []Link { return linksOf(v, user) }

// KnowsIdentity reports whether an identity would sign in to a user that exists.
func (v *View) KnowsIdentity(i Identity) bool {
	user, _ := i.holder(v)
	return user != ""
}
