package show

import (
	"fmt"
	"io"
	"time"

	"github.com/akfldk1028/stoker/client"
)

// Payments lists payments; open: those that are not booked, and what nobody understood.
func Payments(w io.Writer, page client.PaymentPage, open bool, now time.Time) {
	switch {
	case len(page.Payments) > 0:
		payments(w, page.Payments, now)
	case open:
		fmt.Fprintln(w, "Every payment is booked.")
	default:
		Say(w, "There is no payment. docs/payments.md says how one comes to be: [payments] in stoker.app.toml, and a provider that tells of them.")
	}
	if page.Next != "" {
		Say(w, "There are more: --cursor %q goes on.", page.Next)
	}
	if len(page.Unread) > 0 {
		Say(w, "Events that were not understood, and are kept for 90 days; --json shows them whole:")
		t := Table(w, "provider", "event", "id", Spare("came"))
		for _, e := range page.Unread {
			t.Row(e.Provider, e.Type, e.ID, Ago(&e.CreatedAt, now))
		}
		t.Render()
	}
}

func payments(w io.Writer, all []client.Payment, now time.Time) {
	t := Table(w, "provider", "payment", "user", Spare("product"), Spare("price"), "credits", Spare("came"), "state")
	for _, p := range all {
		t.Row(p.Provider, p.ID, p.UserID, p.Product, p.Price, p.Credits-p.TakenBack, Ago(&p.CreatedAt, now), paymentState(p))
	}
	t.Render()
}

func paymentState(p client.Payment) string {
	switch {
	case !p.Booked:
		return Plain(p.Problem)
	case p.TakenBack > 0 && p.Spent > 0:
		return fmt.Sprintf("%d taken back, %d of them spent", p.TakenBack, p.Spent)
	case p.TakenBack > 0:
		return fmt.Sprintf("%d taken back", p.TakenBack)
	}
	return "booked"
}

// Payment says what became of one.
func Payment(w io.Writer, p client.Payment) {
	if !p.Booked {
		Say(w, "Payment %s is not booked: %s.", Plain(p.ID), Plain(p.Problem))
		return
	}
	Say(w, "Payment %s is booked: %d credits for %s.", Plain(p.ID), p.Credits-p.TakenBack, Plain(p.UserID))
}

// Reconciled says what was missing.
func Reconciled(w io.Writer, r client.Reconciled, now time.Time) {
	switch {
	case len(r.Booked) == 0:
		Say(w, "%d events of Stripe were looked at: all that they tell is booked.", r.Events)
	default:
		Say(w, "%d events of Stripe were looked at. These were missing, and are booked:", r.Events)
		payments(w, r.Booked, now)
	}
	if len(r.Open) > 0 {
		Say(w, "These cannot be booked; `stoker payments mend` says whose they are, or for what:")
		payments(w, r.Open, now)
	}
}
