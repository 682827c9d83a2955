package handlers

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
)

var accountRoutes = []route{
	onView("GET", "/me", user, 200, (*Server).me, &spec{
		id: "me", summary: "The caller's account",
		answer: `{"user_id": "u_a2b3c4d5e6f7g2h3i4j5", "plan": "free", "credits": 7, "rule_slots": 1, "concurrent_jobs": 1,
			"limits": {"max_concurrency": 1, "max_rule_slots": 2, "max_items": 10}}`,
	}),
	onView("GET", "/me/billing", user, 200, (*Server).billing, &spec{
		id: "billing", summary: "The caller's ledger",
		about: "Newest first, bookings that have left the state for the archive included. When the archive's file cannot be read" +
			" a page ends before it, with a `next_cursor`, and the next one is 503 UNAVAILABLE.",
		answer: `{"events": [{"id": "l_2a-1", "type": "debit", "amount": -3, "balance": 7, "ref": "j_a2b3c4d5e6f7g2h3i4j5",
			"created_at": "2025-01-02T03:04:05.678Z"}], "next_cursor": null}`,
	}),
	onView("GET", "/presets", user, 200, (*Server).listPresets, &spec{
		id: "listPresets", summary: "What kinds of picture there are",
		answer: `[{"id": "interior", "name": "건축/인테리어", "description": "Rooms and buildings", "concept_count": 12}]`,
	}),
	onView("GET", "/presets/{id}", user, 200, (*Server).showPreset, &spec{
		id: "showPreset", summary: "What can be changed in a kind of picture",
	}),
}

// me shows the caller's account.
func (s *Server) me(c *call, v *fsm.View, _ nothing) (client.Me, error) {
	return accountOf(v, c.account), nil
}

func accountOf(v *fsm.View, u fsm.User) client.Me {
	p, _ := v.Plan(u.Plan)
	var ends *time.Time
	if u.Period != nil {
		ends = stampOrNone(u.Period.Until)
	}
	return client.Me{
		PlanEndsAt: ends,

		UserID: u.ID, Plan: u.Plan, Credits: u.Credits, RuleSlots: u.RuleSlots, ConcurrentJobs: u.ActiveJobs,
		Limits: client.Limits{MaxConcurrency: p.MaxConcurrency, MaxRuleSlots: p.MaxRuleSlots, MaxItems: p.MaxItems},
	}
}

// billing lists the caller's ledger, newest first.
func (s *Server) billing(c *call, v *fsm.View, in page) (out paged[client.BillingPage], err error) {
	out.List, out.Next, err = s.ledgerOf(v, c.account.ID, in)
	return out, c.hushed(err)
}

// ledgerOf gives a page of a user's ledger, which goes on into the archive. A page ends
// before what cannot be read and says that there is more; one that would begin there
// is refused with an *archive.Unreadable.
func (s *Server) ledgerOf(v *fsm.View, user string, in page) (out client.BillingPage, next *string, err error) {
	var last fsm.Mark
	bookings := func(id string) iter.Seq[fsm.LedgerEntry] {
		return func(yield func(fsm.LedgerEntry) bool) {
			for e, unreadable := range v.WholeLedger(id, in.before(), s.archive.Stretch) {
				if err = cmp.Or(err, unreadable); !yield(e) {
					return
				}
			}
		}
	}
	for e := range withAliases(v, user, bookings, func(a, b fsm.LedgerEntry) bool { return a.Mark().Follows(b.Mark()) }) {
		if err != nil && len(out.Events) == 0 {
			return out, nil, err
		}
		if err != nil || len(out.Events) == in.most() {
			return out, cursorAt(last), nil
		}
		alias := ""
		if e.User != user {
			alias = e.User
		}
		last = e.Mark()
		out.Events = append(out.Events, client.BillingEvent{
			ID: client.Position("l_" + cursorText(last)), Type: e.Type, Amount: e.Amount, Balance: e.Balance, Ref: e.Ref, Alias: alias, CreatedAt: stamp(e.At),
		})
	}
	return out, nil, nil
}

// mostLines is the most a list gives at once.
const mostLines = 50

// page is where a list goes on and how much of it is asked for.
type page struct {
	Cursor position `query:"cursor" doc:"where the last page ended"`
	Limit  lines    `query:"limit" doc:"50 at most"`
}

func (p page) before() fsm.Mark { return fsm.Mark(p.Cursor) } // zero: from the newest

func (p page) most() int { return p.Limit.most() }

// paged is a page of a list: its next_cursor is null at the end, where a Go client reads "".
type paged[List any] struct {
	List List    `json:",embed"`
	Next *string `json:"next_cursor"`
}

// lines is how many lines a page may have; 0: as many as it can.
type lines int

func (n *lines) parse(text string) error {
	number, err := strconv.Atoi(text)
	if err != nil || number < 1 {
		return invalid("limit", "must be a whole number from 1 to %d", mostLines)
	}
	*n = lines(number)
	return nil
}

func (n lines) most() int {
	if n == 0 {
		return mostLines
	}
	return min(int(n), mostLines)
}

// position is a cursor of ours.
type position fsm.Mark

func (p *position) parse(text string) error {
	mark, ok := parseCursor(text)
	if !ok {
		return notOurs("cursor")
	}
	*p = position(mark)
	return nil
}

func notOurs(name string) error {
	return invalid(name, "is not one of ours; send one back as it was received")
}

// cursorText writes a position; it sorts nowhere and means nothing to a client.
func cursorText(m fsm.Mark) string { return fmt.Sprintf("%x-%x", m.Index, m.Ordinal) }

// cursorAt is cursorText as pages have it.
func cursorAt(m fsm.Mark) *string { return new(cursorText(m)) }

func parseCursor(text string) (fsm.Mark, bool) {
	index, ordinal, err := parseToken(text)
	m := fsm.Mark{Index: index, Ordinal: uint32(ordinal)}
	return m, err == nil && ordinal <= math.MaxUint32 && m != (fsm.Mark{})
}

// listPresets lists what kinds of picture there are.
func (s *Server) listPresets(c *call, v *fsm.View, _ nothing) ([]client.PresetSummary, error) {
	presets := v.Settings().Presets
	out := []client.PresetSummary{}
	for _, id := range slices.Sorted(maps.Keys(presets)) {
		p := presets[id]
		out = append(out, client.PresetSummary{ID: p.ID, Name: p.Name, Description: p.Description, ConceptCount: len(p.Concepts)})
	}
	return out, nil
}

// showPreset shows what can be changed in a kind of picture.
func (s *Server) showPreset(c *call, v *fsm.View, in at[string]) (out client.Preset, err error) {
	p, ok := v.Preset(in.ID)
	if !ok {
		return out, fsm.Refuse(fsm.NotFound, "no preset %q", in.ID)
	}
	return client.Preset{ID: p.ID, Name: p.Name, Concepts: p.Concepts, ProtectDefaults: p.Protect, OutputTemplates: mapped(p.Templates, templateOf)}, nil
}
