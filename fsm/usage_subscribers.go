package fsm

import (
	"iter"

	"github.com/akfldk1028/stoker/store"
)

// An account is a subscriber on a day if a subscription's period reaches into that day. A period
// can end without any event, so the totals are stored as changes: +1 on the day that the account
// becomes a subscriber, and -1 in advance on the day after its period. A renewal moves the -1.

var (
	subscriberChanges  = store.NewTable[int64]("usage_subscriber_changes") // by day
	countedSubscribers = store.NewTable[Day]("usage_subscribers")          // account → the day of its -1
)

// subscribedBefore returns the first day on which a user is no longer a subscriber, or 0.
func subscribedBefore(r store.Reader, id string) Day {
	u, exists := users.Get(r, store.Str(id))
	if !exists || !u.livesHere() || u.AliasOf != "" || u.Deleted != 0 {
		return 0
	}
	until := int64(0)
	for _, period := range entitlementsOf(u).EarlierPeriods {
		until = max(until, period.Until)
	}
	for _, s := range subscriptionsOf(r, id) {
		if !s.Sandbox && s.State != SubscriptionExpired && s.State != SubscriptionRefunded {
			until = max(until, s.Until)
		}
	}
	if until == 0 {
		return 0
	}
	return DayOf(until) + 1
}

// recountSubscriberOf recounts the account of a user.
func (tx *Tx) recountSubscriberOf(user string) {
	if !tx.countsUsage() {
		return
	}
	if account, exists := accountOf(tx, user); exists {
		tx.recountSubscriber(account.ID)
	}
}

// recountSubscriber brings the totals from today on up to date with a stored user. Past days stay
// as they were.
func (tx *Tx) recountSubscriber(user string) {
	if !tx.countsUsage() {
		return
	}
	key, today := store.Str(user), tx.today()
	previous, _ := countedSubscribers.Get(tx, key)
	current := subscribedBefore(tx, user)
	if current <= today {
		current = 0
	}
	if current == previous {
		return
	}
	tx.changeSubscribers(max(previous, today), +1)
	tx.changeSubscribers(max(current, today), -1)
	if current == 0 {
		countedSubscribers.Delete(tx.Tx, key)
		return
	}
	countedSubscribers.Put(tx.Tx, key, current)
}

func (tx *Tx) changeSubscribers(day Day, change int64) {
	total, _ := subscriberChanges.Get(tx, day.key())
	if total += change; total == 0 {
		subscriberChanges.Delete(tx.Tx, day.key())
		return
	}
	subscriberChanges.Put(tx.Tx, day.key(), total)
}

// Subscribers yields every day from first to last that has subscribers, and their number. It reads
// at most one row for each day since counting started.
func (v *View) Subscribers(first, last Day) iter.Seq2[Day, int64] {
	return func(yield func(Day, int64) bool) {
		count, next := int64(0), first
		yieldBefore := func(end Day) bool {
			for ; next < end && count != 0; next++ {
				if !yield(next, count) {
					return false
				}
			}
			next = max(next, end)
			return true
		}
		for key, change := range scanDays(v, subscriberChanges, 0, last) {
			if !yieldBefore(dayOfKey(key)) {
				return
			}
			count += change
		}
		yieldBefore(last + 1)
	}
}
