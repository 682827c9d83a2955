package handlers

import (
	"context"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/node"
)

var auditRoutes = []route{
	onView("GET", "/admin/audit", adminRead, 200, (*Server).adminAudit, &spec{
		id: "adminAudit", summary: "What operators did and were refused",
		about: "Newest first. Rows are kept for 400 days.",
		answer: `{"rows": [{"id": "a_2f-1", "at": "2025-01-02T03:04:05.678Z", "who": "ci", "action": "GrantCredits",
			"subject": "u_a2b3c4d5e6f7g2h3i4j5", "detail": "+100: order 4711", "code": "",
			"request_id": "req_k3x7c2v5n6a4m2pqw8zt"}], "next_cursor": null}`,
	}),
}

// auditMark is a row behind which the log goes on, oldest first; "0" is before all.
type auditMark struct {
	fsm.Mark
	given bool
}

func (m *auditMark) parse(text string) error {
	m.given = true
	if text == "0" {
		return nil
	}
	var ok bool
	if m.Mark, ok = parseCursor(strings.TrimPrefix(text, "a_")); !ok {
		return invalid("after", "is not an id of ours; send one back as it was received, or 0")
	}
	return nil
}

type auditOf struct {
	page
	After auditMark `query:"after" doc:"an id: oldest first from behind it; 0 is before all"`
	Who   string    `query:"who" doc:"a token's name"`
	Since time.Time `query:"since" doc:"a time (RFC 3339)"`

	Search string `query:"search" doc:"only those with this in who, what, to whom or the detail"`
}

// adminAudit lists the audit log: newest first from ?cursor= on, or with
// ?after= oldest first from behind an id on ("0" is before all), for whoever
// follows or exports it. ?who=, ?since= and ?search= choose.
func (s *Server) adminAudit(c *call, v *fsm.View, in auditOf) (out paged[client.AuditPage], err error) {
	rows := v.Audit(in.before())
	switch {
	case in.Who != "" && in.After.given:
		rows = v.AuditByAfter(in.Who, in.After.Mark)
	case in.Who != "":
		rows = v.AuditBy(in.Who, in.before())
	case in.After.given:
		rows = v.AuditAfter(in.After.Mark)
	}
	out.List.Rows, out.Next = auditRows(rows, in)
	return out, nil
}

// has says whether a row is one that is searched for.
func (q *auditOf) has(a fsm.Audited) bool {
	if q.Who != "" && a.Who != q.Who {
		return false
	}
	text := strings.ToLower(q.Search)
	return text == "" || slices.ContainsFunc([]string{a.Who, a.Action, a.Subject, a.Detail.String()}, func(s string) bool {
		return strings.Contains(strings.ToLower(s), text)
	})
}

func auditRows(rows iter.Seq[fsm.Audited], in auditOf) (out []client.AuditRow, next *string) {
	skipped := 0
	for a := range rows {
		if time.Unix(0, a.At).Before(in.Since) {
			if in.After.given {
				continue
			}
			break
		}
		if !in.has(a) {
			if skipped++; in.Search != "" && skipped == maxSkipped {
				return out, new(cursorText(fsm.Mark{Index: a.Index, Ordinal: a.Ordinal}))
			}
			continue
		}
		if len(out) == in.most() {
			return out, new(strings.TrimPrefix(out[len(out)-1].ID, "a_"))
		}
		out = append(out, client.AuditRow{
			ID: "a_" + cursorText(fsm.Mark{Index: a.Index, Ordinal: a.Ordinal}), At: stamp(a.At),
			Who: a.Who, Action: a.Action, Subject: a.Subject, Detail: a.Detail.String(), Code: string(a.Code), RequestID: a.Request, Sentence: sentenceOf(a.Detail),
		})
	}
	return out, nil
}

// notePatience bounds how long an answer waits for the audit log.
const notePatience = 3 * time.Second

// note writes into the audit log what an operator did that was no command: most
// of it are commands, which say it in their own entry.
func (c *call) note(line route) {
	if scopeOf[line.who] == "" || c.proposed || line.method == "GET" && !line.noted {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c), notePatience)
	defer cancel()
	n := fsm.Note{Action: line.method + " " + line.path, Subject: clip(strings.Trim(c.param("id")+" "+c.param("name"), " ")), Detail: c.detail}
	if _, err := node.Apply(ctx, c.s.node, n, node.By(c.by), node.RequestID(c.id)); err != nil {
		c.s.log.Warn("an operator's action is not in the audit log", keyRequest, c.id, keyRoute, line.path, "by", c.by, keyError, err)
	}
}
