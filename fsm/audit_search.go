package fsm

import (
	"iter"
	"math"

	"github.com/akfldk1028/stoker/store"
)

// Only operators write audit rows, so these indexes cost an app's requests nothing.
var (
	auditsByAction  = indexBy(audits, "audit_by_action", func(a Audited) store.Key { return nameKey(a.Action) })
	auditsBySubject = indexBy(audits, "audit_by_subject", func(a Audited) store.Key { return nameKey(a.Subject) })
)

// AuditQuery selects rows of the audit log. Zero fields select all of them.
type AuditQuery struct {
	Action        string
	SubjectPrefix string

	OldestFirst bool
	After       Mark // the previous page's last row
}

// SearchAudit yields, in order, a superset of the rows that q selects.
func (v *View) SearchAudit(q AuditQuery) iter.Seq[Audited] {
	order := &listOrder[Audited]{
		position:   func(a Audited) store.Key { return Mark{a.Index, a.Ordinal}.key("") },
		descending: !q.OldestFirst,
	}
	order.continueAfter(q.After.key(""))
	if q.SubjectPrefix != "" {
		if subjects, ok := v.auditSubjects(q.SubjectPrefix); ok {
			return order.merge(v, auditsBySubject, subjects)
		}
	}
	if q.Action != "" {
		return order.scan(v, auditsByAction, nameKey(q.Action))
	}
	return order.scan(v, audits, "")
}

// auditSubjects returns the index key of each distinct subject with the prefix, and reads one row
// for each. It returns false if there are more than maxListCandidates.
func (v *View) auditSubjects(prefix string) ([]store.Key, bool) {
	within := store.Key("").StrPrefix(prefix[:min(len(prefix), maxName)])
	var subjects []store.Key
	for after := store.Key(""); len(subjects) <= maxListCandidates; {
		row, found := firstRow(auditsBySubject.ScanAfter(v, within, after))
		if !found {
			return subjects, true
		}
		subject := nameKey(row.Subject)
		subjects = append(subjects, subject)
		after = subject.Uint(math.MaxUint64) // past all rows of this subject
	}
	return nil, false
}
