package handlers

import (
	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
)

// Bounds on the shape of what a client names: far above any real use, far below
// what would make an entry of the log large. Package client's tags say the same of bodies.
const (
	maxName = 100 // characters
	maxText = 500
)

const exampleRule = `{"id": "r_a2b3c4d5e6f7g2h3i4j5", "user_id": "u_a2b3c4d5e6f7g2h3i4j5", "name": "Warm walls",
	"preset_id": "interior", "concepts": {"Wall": {"action": "recolor", "value": "#E8E4DA"}}, "protect": ["Grout"],
	"created_at": "2025-01-02T03:04:05.678Z", "updated_at": "2025-01-02T03:04:05.678Z"}`

var ruleRoutes = []route{
	on("POST", "/rules", user, 201, (*Server).createRule, &spec{
		id: "createRule", summary: "Save a rule", keyed: true, waits: true,
		example: `{"name": "Warm walls", "preset_id": "interior", "concepts": {"Wall": {"action": "recolor", "value": "#E8E4DA"}}}`,
		answer:  `{"rule": ` + exampleRule + `}`,
	}),
	onView("GET", "/rules", user, 200, (*Server).listRules, &spec{
		id: "listRules", summary: "The caller's rules",
		answer: `{"rules": [` + exampleRule + `]}`,
	}),
	onView("GET", "/rules/{id}", user, 200, (*Server).showRule, &spec{
		id: "showRule", summary: "One of the caller's rules",
		answer: `{"rule": ` + exampleRule + `}`,
	}),
	on("PUT", "/rules/{id}", user, 200, (*Server).updateRule, &spec{
		id: "updateRule", summary: "Change what is named", keyed: true, waits: true,
		example: `{"name": "Warmer walls"}`,
		answer:  `{"rule": ` + exampleRule + `}`,
	}),
	on("DELETE", "/rules/{id}", user, 200, (*Server).deleteRule, &spec{
		id: "deleteRule", summary: "Delete a rule and free its slot", keyed: true, waits: true,
		answer: `{"id": "r_a2b3c4d5e6f7g2h3i4j5", "deleted": true}`,
	}),
}

// ruleID is a rule's id in a path. What cannot be one is not found.
type ruleID string

func (id *ruleID) parse(text string) error { return parseName((*string)(id), text, noRule) }

func noRule(id string) error { return fsm.Refuse(fsm.RuleNotFound, "no rule %.80q", id) }

func ruleOf(r fsm.Rule) client.Rule {
	return client.Rule{
		ID: r.ID, UserID: r.User, Name: r.Name, PresetID: r.Preset, Concepts: conceptsOf(r.Concepts), Protect: r.Protect,
		CreatedAt: stamp(r.CreatedAt), UpdatedAt: stamp(r.UpdatedAt),
	}
}

func answerRule(r fsm.Rule, err error) (client.RuleAnswer, error) {
	return client.RuleAnswer{Rule: ruleOf(r)}, err
}

// conceptsOf writes concepts out, conceptsIn reads them. nil stays nil.
func conceptsOf(in map[string]fsm.Concept) map[string]client.Concept {
	return convert(in, func(c fsm.Concept) client.Concept { return client.Concept(c) })
}

func conceptsIn(in map[string]client.Concept) map[string]fsm.Concept {
	return convert(in, func(c client.Concept) fsm.Concept { return fsm.Concept(c) })
}

func convert[K comparable, A, B any](in map[K]A, one func(A) B) map[K]B {
	if in == nil {
		return nil
	}
	out := make(map[K]B, len(in))
	for name, value := range in {
		out[name] = one(value)
	}
	return out
}

// mapped converts each entry of a list. An empty list gives nil.
func mapped[A, B any](in []A, one func(A) B) (out []B) {
	for _, a := range in {
		out = append(out, one(a))
	}
	return out
}

// createRule saves a set of changes for a preset.
func (s *Server) createRule(c *call, in client.NewRule) (client.RuleAnswer, error) {
	return answerRule(apply(c, fsm.CreateRule{
		User: c.user, ID: newID("r_"), Name: in.Name, Preset: in.PresetID, Concepts: conceptsIn(in.Concepts), Protect: in.Protect,
	}))
}

// updateRule changes what the client names.
func (s *Server) updateRule(c *call, in with[ruleID, client.RuleChange]) (out client.RuleAnswer, err error) {
	change := in.Body
	var wrong flaws
	wrong.unless(change.Name != nil || change.Concepts != nil || change.Protect != nil, "body", "must hold name, concepts or protect")
	wrong.unless(change.Concepts == nil || len(change.Concepts) > 0, "concepts", "must name at least one concept")
	if err := wrong.refusal(); err != nil {
		return out, err
	}
	return answerRule(apply(c, fsm.UpdateRule{
		User: c.user, ID: string(in.ID), Name: change.Name, Concepts: conceptsIn(change.Concepts), Protect: change.Protect,
	}))
}

// deleteRule frees the rule's slot.
func (s *Server) deleteRule(c *call, in at[ruleID]) (client.RuleDeleted, error) {
	a, err := apply(c, fsm.DeleteRule{User: c.user, ID: string(in.ID)})
	return client.RuleDeleted{ID: a.ID, Deleted: true}, err
}

// showRule shows one of the caller's rules.
func (s *Server) showRule(c *call, v *fsm.View, in at[ruleID]) (out client.RuleAnswer, err error) {
	r, ok := v.Rule(c.account.ID, string(in.ID))
	if !ok {
		return out, noRule(string(in.ID))
	}
	return answerRule(r, nil)
}

// listRules lists all of the caller's rules.
func (s *Server) listRules(c *call, v *fsm.View, _ nothing) (out client.RuleList, err error) {
	out.Rules = mapped(v.Rules(c.account.ID), ruleOf)
	return out, nil
}
