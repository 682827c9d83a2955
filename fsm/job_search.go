package fsm

import (
	"iter"
	"slices"
	"strings"

	"github.com/akfldk1028/stoker/store"
)

// JobHasPrefix reports whether the ID of a job or of its user starts with prefix. A prefix with an
// @ is compared with the email addresses of the job's account instead.
func (v *View) JobHasPrefix(j Job, prefix string) bool {
	if !strings.Contains(prefix, "@") {
		return strings.HasPrefix(j.ID, prefix) || strings.HasPrefix(j.User, prefix)
	}
	account, _ := v.Account(j.User)
	return v.userHasPrefix(account, prefix)
}

// JobsWithPrefix yields a superset of the jobs for which [View.JobHasPrefix] is true, in the order
// of [View.AllJobs]. It returns nil if the prefix matches so many IDs that a scan is faster.
func (v *View) JobsWithPrefix(prefix string, before Mark) iter.Seq[Job] {
	order := &listOrder[Job]{
		position:   func(j Job) store.Key { return j.Mark().key("") },
		descending: true,
		high:       before.key(""),
	}
	byID := order.sortCandidates(only(jobs.Scan(v, store.Key("").StrPrefix(prefix))))
	owners, ok := v.jobOwnersWithPrefix(prefix)
	if byID == nil || !ok {
		return nil
	}
	lists := []iter.Seq[Job]{byID}
	for _, owner := range owners {
		lists = append(lists, v.Jobs(owner, before))
	}
	return order.interleave(lists)
}

// jobOwnersWithPrefix returns the IDs of the matching users and, for an email address, of their
// aliases. It returns false if there are more than maxListCandidates.
func (v *View) jobOwnersWithPrefix(prefix string) ([]string, bool) {
	isAddress := strings.Contains(prefix, "@")
	candidates := only(users.Scan(v, store.Key("").StrPrefix(prefix)))
	if isAddress {
		candidates = v.usersWithPrefix(prefix)
	}
	var owners []string
	for u := range candidates {
		owners = append(owners, u.ID)
		if isAddress {
			owners = append(owners, v.Aliases(u.ID)...)
		}
		if len(owners) > maxListCandidates {
			return nil, false
		}
	}
	slices.Sort(owners)
	return slices.Compact(owners), true
}
