package fsm

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/akfldk1028/stoker/store"
)

// usage recomputes revenue and subscribers from the payments and users. It runs after every step of
// every transcript, so it finds a path that changes either without recounting.
func (a *auditor) usage() {
	if a.v.Level() < LevelUsage || a.v.UsageBackfillPending() {
		return
	}
	want := map[store.Key]Revenue{}
	for _, p := range payments.Scan(a.v, "") {
		if one := revenueOf(a.v, p); one.Payments > 0 {
			one.Add(want[one.key()])
			want[one.key()] = one
		}
	}
	if got := maps.Collect(dailyRevenue.Scan(a.v, "")); !maps.Equal(got, want) {
		a.failf("the revenue is %+v, but the payments add up to %+v", got, want)
	}
	today, subscribers := DayOf(a.v.Wall()), int64(0)
	for key := range users.Raw(a.v, "") {
		if id, _ := key.PopStr(); subscribedBefore(a.v, id) > today {
			subscribers++
		}
	}
	if got := maps.Collect(a.v.Subscribers(today, today))[today]; got != subscribers {
		a.failf("%d subscribers are counted, but there are %d", got, subscribers)
	}
}

func TestActiveUsers_areDistinctInEveryPeriod(t *testing.T) {
	const userCount, days = 25, 800
	random := rand.New(rand.NewPCG(1, 2))
	w := newWorld(t)
	w.dry = 0
	set := DefaultSettings()
	plan := set.Plans["free"]
	plan.MaxConcurrency, plan.StartCredits = 10_000, 10_000
	set.Plans["free"] = plan
	must(w, genesis(set))
	for user := range userCount {
		must(w, SignIn{NewID: fmt.Sprint("u", user)})
	}
	var active [days][]int
	for day := range days {
		w.clock = int64(day) * dayLength
		var batch []Proposal
		for user := range userCount {
			// The mean gap ranges from two days to more than a year.
			for random.IntN(2+user*user) == 0 {
				id := fmt.Sprintf("j%d-%d", day, len(batch))
				batch = append(batch, Propose(CreateJob{User: fmt.Sprint("u", user), ID: id, Preset: "interior", Items: 1}))
				active[day] = append(active[day], user)
			}
		}
		w.propose(batch...)
	}
	v := w.m.View()
	defer v.Close()
	for _, length := range []int{1, 2, 7, 30, 365, MaxUsageDays} {
		for first := 0; first+length <= days; first += 13 {
			distinct := map[int]bool{}
			for _, ofDay := range active[first : first+length] {
				for _, user := range ofDay {
					distinct[user] = true
				}
			}
			got := v.ActiveUsers(firstDay+Day(first), firstDay+Day(first+length-1))
			if got != int64(len(distinct)) {
				t.Errorf("%d days from day %d: %d active users, want %d", length, first, got, len(distinct))
			}
		}
	}
}

func TestUsageBackfill_countsEachPaymentOnceWhileEventsArrive(t *testing.T) {
	const count = 2*usageBackfillBatch + 10
	w := newWorld(t)
	begin := genesis(subscriptionSettings(DefaultSettings()))
	begin.Level = LevelUsage - 1
	must(w, begin)
	must(w, SignIn{NewID: "u1"})
	payment := func(n int, refunded int64) Proposal {
		id := fmt.Sprintf("p%03d", n)
		return Propose(BookPayment{Provider: "stripe", ID: id, Paid: true, User: "u1", Product: "pack", Money: "2.50 EUR", Refunded: refunded})
	}
	for n := range count {
		w.propose(payment(n, 0))
	}
	w.clock += int64(48 * time.Hour)
	must(w, Upgrade{To: LevelUsage})
	must(w, Expire{Limit: 1})
	// One is behind the backfill's position, and one is ahead of it.
	w.propose(payment(0, Whole), payment(count-1, Whole))
	for _, wantPending := range []bool{true, false} {
		must(w, Expire{Limit: 1})
		v := w.m.View()
		if v.UsageBackfillPending() != wantPending {
			t.Errorf("pending = %t, want %t", !wantPending, wantPending)
		}
		v.Close()
	}
	v := w.m.View()
	defer v.Close()
	want := Revenue{Day: firstDay, Currency: "EUR", Product: "pack", Payments: count, Gross: count * 2500, Refunded: 5000}
	if got := values(dailyRevenue.Scan(v, "")); len(got) != 1 || got[0] != want {
		t.Errorf("revenue = %+v, want %+v", got, want)
	}
}

func TestParsePrice(t *testing.T) {
	for money, want := range map[string]int64{
		"4.99 EUR": 4990, "500 JPY": 500_000, "500.00 JPY": 500_000, "5.120 KWD": 5120,
		"": 0, "4.99": 0, "-4.99 EUR": 0, "4.9999 EUR": 0, "4.99 =A1": 0, "NaN USD": 0, "9999999999999 USD": 0,
	} {
		units, scale, currency := parsePrice(money)
		if units*scale != want || (currency == "") != (want == 0) {
			t.Errorf("%q is %d × %d %q, want %d", money, units, scale, currency, want)
		}
	}
}

func TestUsage_movesWithItsUserToAnotherCell(t *testing.T) {
	east, west := newWorld(t), newWorld(t)
	begin := genesis(subscriptionSettings(DefaultSettings()))
	must(east, begin)
	begin.ClusterID = "west"
	must(west, begin)
	must(east, SignIn{NewID: "u1", DeviceHash: "phone"})
	paid := BookPayment{Provider: "stripe", ID: "in1", Paid: true, User: "u1", Product: "pro", Money: "10.00 USD", Until: summer + 30*day}
	must(east, paid)
	must(west, paid) // every cell receives the provider's events
	expect := func(w *world, when, want string) {
		t.Helper()
		v := w.m.View()
		defer v.Close()
		if got, _ := showUsage(v, words{}); got != want {
			t.Errorf("%s, cell %s has\n%s\nwant\n%s", when, v.ClusterID(), got, want)
		}
	}

	east.clock, west.clock = day, day
	move := must(east, LeaveUser{User: "u1", To: "west"})
	v := east.m.View()
	defer v.Close()
	var arrived CellMove
	for at, last := (Waypoint{}), false; !last; {
		var part ArriveUser
		var err error
		if part, at, last, err = v.Departing("u1", at, nil); err != nil {
			t.Fatal(err)
		}
		arrived = must(west, part)
	}
	expect(west, "before the move is decided", "active=0")
	must(east, LeftUser{User: "u1", Epoch: move.Epoch, Index: move.Index, Entries: arrived.Entries, Credits: arrived.Credits, Billing: true})
	must(west, SettleUser{User: "u1", From: v.ClusterID(), Epoch: move.Epoch, Index: move.Index, Entries: arrived.Entries, Credits: arrived.Credits})
	must(east, paid)
	must(west, paid)
	expect(east, "after the move", `active=0
day 0: signups=1 granted=10 sold=300 spent=0 refunded=0
subscribers by day: 0:1`)
	expect(west, "after the move", `active=0
day 0: pro USD test=false payments=1 gross=10000 refunded=0 disputed=0
subscribers by day: 1:1`)
}
