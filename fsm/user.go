package fsm

import (
	"cmp"

	"github.com/akfldk1028/stoker/store"
)

// User is the limiter's row of one user.
type User struct {
	ID         string `cbor:"1,keyasint"`
	Plan       string `cbor:"2,keyasint"`
	Credits    int64  `cbor:"3,keyasint"`
	ActiveJobs int    `cbor:"4,keyasint"`
	RuleSlots  int    `cbor:"5,keyasint"` // in use
	DeviceHash string `cbor:"6,keyasint,omitempty"`
	CreatedAt  int64  `cbor:"7,keyasint"` // wall clock, ns
	Revoked    bool   `cbor:"8,keyasint,omitempty"`

	StartCredits int64 `cbor:"250,keyasint,omitempty"` // the part of Credits that is unspent start credits
	Unverified   bool  `cbor:"251,keyasint,omitempty"` // created while App Check was on, and has not passed it
	SignedOutAt  int64 `cbor:"252,keyasint,omitempty"` // wall clock, ns; tokens that were issued earlier are rejected

	Imported int64 `cbor:"150,keyasint,omitempty"` // wall clock, ns, when it was brought over from another stack; see Import

	Away Away `cbor:"152,keyasint,omitempty"` // why it may do nothing here, see CellMove

	// What an import has last said of the user, so that the next one knows what has changed there since. OldPlan is empty if that is
	// not known: the user came below level 4, or did not come by import.
	OldCredits int64  `cbor:"160,keyasint,omitempty"`
	OldPlan    string `cbor:"161,keyasint,omitempty"`

	Email        string `cbor:"162,keyasint,omitempty"`
	AuthProvider string `cbor:"163,keyasint,omitempty"` // as in "google"; empty: anonymous

	Period *Period `cbor:"170,keyasint,omitempty"` // the plan that was paid for; nil: it has no end
	Owes   int64   `cbor:"171,keyasint,omitempty"` // credits that were spent, and whose price was paid back; see Payments.CollectRefunds

	Entitlements *Entitlements `cbor:"230,keyasint,omitempty"`
	WriteOff     *WriteOff     `cbor:"231,keyasint,omitempty"`

	AliasOf  string `cbor:"180,keyasint,omitempty"` // the account that it was merged into
	Claimed  bool   `cbor:"181,keyasint,omitempty"` // a sign-in has found it by Email
	DeleteAt int64  `cbor:"182,keyasint,omitempty"` // machine clock: when its deletion is due
	Deleted  int64  `cbor:"183,keyasint,omitempty"` // wall clock, ns

	LastActive Day `cbor:"320,keyasint,omitempty"` // the last day with a new job, from LevelUsage on
}

var (
	users   = store.NewTable[User]("users")
	devices = store.NewTable[string]("devices") // device hash → user id

	usersByPlan = indexBy(users, "users_by_plan", func(u User) store.Key { return store.Str(u.Plan) })
)

// plan gives the limits of the user's plan as they are now.
func (u User) plan(s *Settings) Plan { return s.Plans[u.Plan] }

// SignIn finds the anonymous user of a device, or makes one.
type SignIn struct {
	DeviceHash string `cbor:"1,keyasint,omitempty"`
	NewID      string `cbor:"2,keyasint"` // for the user if it is a new one
}

// SignedIn answers SignIn and SignInWith.
type SignedIn struct {
	User  User `cbor:"1,keyasint"`
	IsNew bool `cbor:"2,keyasint"`

	Alias    string `cbor:"3,keyasint,omitempty"` // the device's own user, if that is an alias of User
	Merged   bool   `cbor:"4,keyasint,omitempty"` // the user who asked has become an alias of User
	Restored bool   `cbor:"5,keyasint,omitempty"` // it was about to be deleted

	MergeSkipped bool `cbor:"250,keyasint,omitempty"` // the user who asked could not be merged, and is unchanged
}

func (c SignIn) apply(tx *Tx) (SignedIn, error) {
	if r := cmp.Or(tx.begun(), tooLong("device_hash", c.DeviceHash, c.NewID)); r != nil {
		return SignedIn{}, r
	}
	if c.DeviceHash != "" {
		if id, known := devices.Get(tx, store.Str(c.DeviceHash)); known {
			u, r := tx.maySignIn(id)
			if r != nil {
				return SignedIn{}, r
			}
			a := SignedIn{User: u}
			a.Restored = tx.keepUser(&a.User)
			tx.waiveAppCheck(&a.User)
			if u.ID != id {
				a.Alias = id
			}
			return a, nil
		}
	}
	if c.NewID == "" || users.Has(tx, store.Str(c.NewID)) {
		return SignedIn{}, invalid("user_id", "a new id is needed")
	}
	if r := tx.checkNewDeviceHash(c.DeviceHash); r != nil {
		return SignedIn{}, r
	}
	return SignedIn{User: tx.newUser(c.NewID, c.DeviceHash), IsNew: true}, nil
}

// maySignIn returns the account that a user signs in to. One that waits for its deletion may.
func (tx *Tx) maySignIn(id string) (User, *Refusal) {
	u, r := caller(tx, id)
	if r = cmp.Or(r, u.absent(tx)); r == nil && u.Revoked {
		r = Refuse(Forbidden, "this user has been revoked")
	}
	return u, r
}

func (tx *Tx) newUser(id, device string) User {
	u := User{ID: id, Plan: firstPlan, DeviceHash: device, CreatedAt: tx.wall()}
	tx.say(note{Kind: noteUser, Of: u.ID})
	u.Unverified = tx.current().AppCheck != nil
	if !u.Unverified {
		tx.grantStartCredits(&u)
	}
	users.Put(tx.Tx, store.Str(u.ID), u)
	if device != "" {
		devices.Put(tx.Tx, store.Str(device), u.ID)
	}
	tx.changes.Tally.Users++
	tx.countSignUp()
	return u
}

// GrantCredits writes credits to a user's ledger with a reason. A negative
// amount takes credits back, never below zero.
type GrantCredits struct {
	User   string `cbor:"1,keyasint"`
	Amount int64  `cbor:"2,keyasint"`
	Reason string `cbor:"3,keyasint"`
}

// maxGrant keeps a typing error from overflowing a balance.
const maxGrant = 1_000_000_000_000

func (c GrantCredits) apply(tx *Tx) (User, error) {
	u, r := tx.changeable(c.User)
	switch {
	case r != nil:
		return u, r
	case c.Amount == 0 || c.Amount > maxGrant || c.Amount < -maxGrant:
		return u, invalid("amount", "must be between 1 and %d, or negative to take credits back", int64(maxGrant))
	case u.Credits+c.Amount < 0:
		return u, invalid("amount", "the user has %d credits; no more can be taken back", u.Credits)
	case u.Credits+c.Amount > maxGrant:
		return u, invalid("amount", "no balance may exceed %d", int64(maxGrant))
	}
	book(tx, &u, "grant", c.Amount, c.Reason)
	tx.collectDebt(&u, c.Reason)
	users.Put(tx.Tx, store.Str(u.ID), u)
	return u, nil
}

func (c GrantCredits) deed() deed {
	return deed{Subject: c.User, Detail: say("%+d: %s", c.Amount, c.Reason)}
}

// SetPlan puts a user on another plan. Credits stay; limits count from now on.
type SetPlan struct {
	User string `cbor:"1,keyasint"`
	Plan string `cbor:"2,keyasint"`
}

func (c SetPlan) apply(tx *Tx) (User, error) {
	u, r := tx.changeable(c.User)
	if r != nil {
		return u, r
	}
	if _, known := tx.current().Plans[c.Plan]; !known {
		return u, invalid("plan", "no plan %q", c.Plan)
	}
	if tx.level() >= levelSubscriptions {
		tx.overridePlan(&u, c.Plan)
		return u, nil
	}
	tx.endPeriod(&u)
	u.Plan = c.Plan
	users.Put(tx.Tx, store.Str(u.ID), u)
	reweigh(tx, u)
	return u, nil
}

func (c SetPlan) deed() deed { return deed{Subject: c.User, Detail: Text(c.Plan)} }

// RevokeUser signs a user out for good, or lets it in again. Its open jobs go on. Of an alias it signs out that one's device alone.
type RevokeUser struct {
	User    string `cbor:"1,keyasint"`
	Revoked bool   `cbor:"2,keyasint"`
}

func (c RevokeUser) apply(tx *Tx) (User, error) {
	u, ok := users.Get(tx, store.Str(c.User))
	if !ok {
		return u, Refuse(NotFound, "no user %q", c.User)
	}
	if r := u.tied(tx); r != nil && u.Away != Leaving { // the other cell hears of it with the decision
		return u, r
	}
	u.Revoked = c.Revoked
	if state, partly := imports.Get(tx, store.Str(u.ID)); partly { // it may do nothing before it is whole
		state.Revoked, u.Revoked = c.Revoked, true
		imports.Put(tx.Tx, store.Str(u.ID), state)
	}
	users.Put(tx.Tx, store.Str(u.ID), u)
	if u.Revoked {
		tx.signOut(u.ID)
	}
	return u, nil
}

func (c RevokeUser) deed() deed {
	if !c.Revoked {
		return deed{Action: "RestoreUser", Subject: c.User}
	}
	return deed{Subject: c.User}
}

// caller returns the account that the token or the device of a user opens.
func caller(r store.Reader, id string) (User, *Refusal) {
	u, ok := users.Get(r, store.Str(id))
	switch {
	case !ok || u.Deleted != 0:
		return u, Refuse(AuthInvalidToken, "no such user; sign in again")
	case u.AliasOf == "":
		return u, nil
	case u.Revoked:
		return u, Refuse(Forbidden, "this user has been revoked")
	}
	u, _ = users.Get(r, store.Str(u.AliasOf))
	return u, nil
}

// member gives the account of a user that may act.
func (tx *Tx) member(id string) (User, *Refusal) {
	u, r := caller(tx, id)
	if r == nil && u.Revoked && u.Away != Left {
		r = Refuse(Forbidden, "this user has been revoked")
	}
	return u, cmp.Or(r, u.pending(), u.frozen(tx))
}

// Caller returns the account of a user that may read.
func (v *View) Caller(id string) (User, error) {
	u, r := caller(v, id)
	if r == nil && u.Revoked && (u.Away == "" || u.Away == Leaving) {
		r = Refuse(Forbidden, "this user has been revoked")
	}
	return u, cmp.Or(r, u.pending(), u.absent(v)).err()
}

// State returns "merged", "deleting", "deleted", or "" for an account in use.
func (u User) State() string {
	switch {
	case u.AliasOf != "":
		return "merged"
	case u.DeleteAt != 0:
		return "deleting"
	case u.Deleted != 0:
		return "deleted"
	}
	return ""
}
