package fsm

import (
	"iter"
	"slices"
	"strings"

	"github.com/akfldk1028/stoker/store"
)

// UserSort is the column by which users are listed. Equal values are ordered by ID.
type UserSort string

// The columns. The zero value sorts by ID.
const (
	SortUsersByID      UserSort = "id"
	SortUsersByCreated UserSort = "created_at"
	SortUsersByCredits UserSort = "credits"
)

// UserQuery selects a page of users. Zero fields select all of them.
type UserQuery struct {
	Plan       string
	MinCredits int64
	Prefix     string // of the ID or of an email address; uses indexes
	Contains   string // in the ID or, if it has an @, in an email address; scans

	Sort       UserSort
	Descending bool
	AfterID    string // the previous page's last user
	AfterValue int64  // its Sort.Value
	Limit      int
}

// UserTotal counts the users who have the same plan and state.
type UserTotal struct {
	Plan    string
	State   string // "moved" for a user who lives in another cell, otherwise User.State
	Users   int64
	Credits int64
}

// The sort indexes start with the plan. A list of all plans merges them, so that a debit moves
// only one index entry.
var (
	usersByCreated = indexBy(users, "users_by_plan_and_created", func(u User) store.Key {
		return store.Str(u.Plan).Uint(sortable(u.CreatedAt))
	})
	usersByCredits = indexBy(users, "users_by_plan_and_credits", func(u User) store.Key {
		return store.Str(u.Plan).Uint(sortable(u.Credits))
	}).WriteMostly()
	userTotals = store.NewAggregate(users, "user_totals", func(u User) (store.Key, store.Sums) {
		state := u.State()
		if !u.livesHere() {
			state = "moved"
		}
		return store.Str(u.Plan).Str(state), store.Sums{u.Credits}
	})

	usersByAddress = store.NewIndex(users, "users_by_address", func(_ store.Key, u User) []store.Key {
		return addressKeys(u.Email)
	})
	linksByAddress = store.NewIndex(links, "links_by_address", func(_ store.Key, l Link) []store.Key {
		return addressKeys(l.Email)
	})
)

// Value returns what a user is sorted by, apart from the ID.
func (s UserSort) Value(u User) int64 {
	switch s {
	case SortUsersByCreated:
		return u.CreatedAt
	case SortUsersByCredits:
		return u.Credits
	}
	return 0
}

// UserTotals returns the totals by plan and state, in that order. It reads one row for each.
func (v *View) UserTotals() []UserTotal {
	var totals []UserTotal
	for group, total := range userTotals.Scan(v, "") {
		plan, rest := group.PopStr()
		state, _ := rest.PopStr()
		totals = append(totals, UserTotal{Plan: plan, State: state, Users: total.Count, Credits: total.Sums[0]})
	}
	return totals
}

// ListUsers returns one page of users.
func (v *View) ListUsers(q UserQuery) ListPage[User] {
	order := &listOrder[User]{
		descending: q.Descending,
		position:   func(u User) store.Key { return q.Sort.position(q.Sort.Value(u), u.ID) },
	}
	if q.Sort == SortUsersByCredits {
		order.low = signedKey(q.MinCredits)
	}
	if q.AfterID != "" {
		order.continueAfter(q.Sort.position(q.AfterValue, q.AfterID))
	}
	return readPage(v.sortedUsers(q, order), q.Limit, func(u User) bool {
		return (q.Plan == "" || u.Plan == q.Plan) && u.Credits >= q.MinCredits &&
			v.userHasPrefix(u, q.Prefix) && v.userContains(u, q.Contains)
	})
}

// Emails returns the addresses of a user's linked identities, and then the imported one.
func (v *View) Emails(u User) []string {
	var emails []string
	for _, link := range linksOf(v, u.ID) {
		emails = append(emails, link.Email)
	}
	return slices.DeleteFunc(append(emails, u.Email), func(email string) bool { return email == "" })
}

func (s UserSort) position(value int64, id string) store.Key {
	if s == SortUsersByCreated || s == SortUsersByCredits {
		return signedKey(value).Str(id)
	}
	return store.Str(id)
}

// sortedUsers yields, in order, a superset of the users that q selects.
func (v *View) sortedUsers(q UserQuery, order *listOrder[User]) iter.Seq[User] {
	if q.Prefix != "" {
		if found := order.sortCandidates(v.usersWithPrefix(q.Prefix)); found != nil {
			return found
		}
	}
	var plans []store.Key
	for _, total := range v.UserTotals() {
		if q.Plan == "" || total.Plan == q.Plan {
			plans = append(plans, store.Str(total.Plan))
		}
	}
	plans = slices.Compact(plans)
	switch {
	case q.Sort == SortUsersByCreated:
		return order.merge(v, usersByCreated, plans)
	case q.Sort == SortUsersByCredits:
		return order.merge(v, usersByCredits, plans)
	case q.Plan != "":
		return order.merge(v, usersByPlan, plans)
	}
	return order.scan(v, users, "")
}

// usersWithPrefix yields the users for whom userHasPrefix is true, some of them more than once.
func (v *View) usersWithPrefix(prefix string) iter.Seq[User] {
	address := store.Key("").StrPrefix(lowerASCII(prefix))
	linked := func(yield func(User) bool) {
		for _, link := range linksByAddress.Scan(v, address) {
			if u, ok := v.User(link.User); ok && !yield(u) {
				return
			}
		}
	}
	return concatRows(only(users.Scan(v, store.Key("").StrPrefix(prefix))), only(usersByAddress.Scan(v, address)), linked)
}

func (v *View) userHasPrefix(u User, prefix string) bool {
	return strings.HasPrefix(u.ID, prefix) || slices.ContainsFunc(v.Emails(u), func(email string) bool {
		return strings.HasPrefix(lowerASCII(email), lowerASCII(prefix))
	})
}

func (v *View) userContains(u User, text string) bool {
	searched := u.ID
	if strings.Contains(text, "@") {
		searched = strings.Join(v.Emails(u), " ")
	}
	return strings.Contains(strings.ToLower(searched), strings.ToLower(text))
}

func addressKeys(email string) []store.Key {
	if email == "" {
		return nil
	}
	return []store.Key{store.Str(lowerASCII(email))}
}
