package handlers

import (
	"context"
	"encoding/hex"
	"net/http"
	"regexp"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/internal/archive"
	"github.com/akfldk1028/stoker/node"
	"github.com/akfldk1028/stoker/queue"
)

var statusRoutes = []route{
	on("GET", "/admin/status", adminRead, 200, (*Server).adminStatus, &spec{
		id: "adminStatus", summary: "The cluster as this node sees it",
	}),
	on("GET", "/admin/upgrade", adminRead, 200, (*Server).adminUpgrade, &spec{
		id: "adminUpgrade", summary: "Versions and feature levels of the nodes",
		about:  "What the nodes last said of themselves; missing names those that hold the cluster back, and why.",
		answer: `{"level": 1, "newest": 2, "nodes": [{"id": "n1", "version": "v1.1.0", "level": 2, "alive": true}], "missing": []}`,
	}),
	on("POST", "/admin/upgrade", admin, 200, (*Server).adminFinalize, &spec{
		id: "adminFinalize", summary: "Raise the cluster to the newest feature level", keyed: true,
		about: "Refused with FEATURE_LEVEL until every node has lately said that it understands it. From then on no older binary" +
			" can take part.",
		answer: `{"level": 2}`,
	}),
	on("GET", "/admin/verify", adminRead, 200, (*Server).adminVerify, &spec{
		id: "adminVerify", summary: "Hold the nodes' states against each other",
		about: "Every node shows what it remembers of its running hash; with scrub it reads all its rows first.",
	}),
	on("POST", "/admin/verify/clear", admin, 200, (*Server).adminClearAlarm, &spec{
		id: "adminClearAlarm", summary: "Let the cluster spend again", keyed: true,
		about: "When the nodes still differ the alarm is back within a minute.",
		answer: `{"cleared": {"kind": "divergence", "index": 4711, "nodes": ["n3"], "why": "n3 and n1, n2 hold different states",
			"at": "2025-01-02T03:04:05.678Z", "by": "system"}}`,
	}),
}

var memberRoutes = []route{
	on("GET", "/admin/members", adminRead, 200, (*Server).adminMembers, &spec{
		id: "adminMembers", summary: "The members, and how they are",
		about: "As the node that answers sees them; it asks nobody.",
		answer: `{"leader": "n1", "node": "n1", "members": [{"id": "n1", "cluster": "10.0.0.1:9080", "http": "10.0.0.1:8080",
			"role": "leader", "voter": true, "draining": false, "since": "2025-01-02T03:04:05.678Z", "alive": true,
			"version": "v1.0.0", "index": 42, "lag": 0, "last_contact_ms": 0, "clock_offset_ms": 0, "hash": "00", "hash_at": 42,
			"room": "ample", "disk_free": 1000000}], "autopilot": {"healthy": true, "voters": 3, "alive": 3, "quorum": 2,
			"tolerance": 1, "failed": [], "behind": [], "learners": [], "remove_dead_after_s": 0}}`,
	}),
	on("POST", "/admin/members/{id}/remove", admin, 200, (*Server).adminRemoveMember, &spec{
		id: "adminRemoveMember", summary: "Take a member's seat for good",
		about: "Refused when too few voters would be left to decide anything. force allows what leaves just enough, and the loss" +
			" of the last copies of pictures. The member is told, and its process ends; its id is never used again. With look" +
			" it is only said what would happen, refused then says why not. Sent again it is harmless, without an " +
			"Idempotency-Key.",
		example: `{"force": false}`,
		answer: `{"id": "n1", "voter": true, "leads": false, "voters": 3, "alive": 3, "quorum": 2, "tolerance": 1, "pictures": 0,
			"refused": "", "done": true}`,
	}),
	on("POST", "/admin/members/{id}/drain", adminOperate, 200, drainNode(true), &spec{
		id: "adminDrainMember", summary: "Have a member left alone, before maintenance", keyed: true,
		about:  "It hands leadership away, parked polls end without work, and /ready is 503.",
		answer: `{"id": "n1", "draining": true}`,
	}),
	on("POST", "/admin/members/{id}/resume", adminOperate, 200, drainNode(false), &spec{
		id: "adminResumeMember", summary: "Bring a member back to work", keyed: true,
		answer: `{"id": "n1", "draining": false}`,
	}),
	on("POST", "/admin/leader/transfer", adminOperate, 200, (*Server).adminTransfer, &spec{
		id: "adminTransfer", summary: "Hand leadership to another voter", keyed: true,
		example: `{"to": "n2"}`,
		answer:  `{"leader": "n2"}`,
	}),
	on("PUT", "/admin/autopilot", admin, 200, (*Server).adminAutopilot, &spec{
		id: "adminAutopilot", summary: "Say what the leader may do about members by itself", keyed: true,
		example: `{"remove_dead_after_s": 600}`,
		answer:  `{"remove_dead_after_s": 600}`,
	}),
	onView("GET", "/admin/join-tokens", adminRead, 200, (*Server).adminJoinTokens, &spec{
		id: "adminJoinTokens", summary: "Join tokens that have not expired, without their secrets, which nobody has",
		answer: `{"join_tokens": [{"id": "jt_k3x7c2v5n6", "for": "n4", "note": "the new VM", "created_by": "admin first admin",
			"created_at": "2025-01-02T03:04:05.678Z", "expires_at": "2025-01-02T04:04:05.678Z", "used_by": ""}]}`,
	}),
	on("POST", "/admin/join-tokens", admin, 201, (*Server).adminCreateJoinToken, &spec{
		id: "adminCreateJoinToken", summary: "Make a join token known by its secret's hash", keyed: true,
		about: "The caller makes the secret (160 bits of chance) and puts the token's text together: it never comes here. The " +
			"token lets one node in, once.",
		example: `{"id": "jt_k3x7c2v5n6", "secret_sha256": "abababababababababababababababababababababababababababababababab",
			"ttl_s": 3600, "for": "n4"}`,
		answer: `{"id": "jt_k3x7c2v5n6", "for": "n4", "note": "the new VM", "created_by": "admin first admin",
			"created_at": "2025-01-02T03:04:05.678Z", "expires_at": "2025-01-02T04:04:05.678Z", "used_by": "",
			"ca_sha256": ["abababababababababababababababababababababababababababababababab"], "endpoints": ["10.0.0.1:9080"]}`,
	}),
	on("DELETE", "/admin/join-tokens/{id}", admin, 200, (*Server).adminRevokeJoinToken, &spec{
		id: "adminRevokeJoinToken", summary: "Make a join token worthless", keyed: true,
		about:  "Who came in by it stays.",
		answer: `{"id": "jt_k3x7c2v5n6", "revoked": true}`,
	}),
}

// saneNode is what a node may be called.
var saneNode = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$`)

// adminMembers shows the members as this node sees them. It asks nobody, so that
// it answers when the cluster does not.
func (s *Server) adminMembers(*call, nothing) (client.Members, error) {
	n := s.node.Status()
	return client.Members{Leader: n.Leader, Node: n.Node, Members: n.Members, Autopilot: s.node.Autopilot()}, nil
}

// memberID is a node's id in a path. What cannot be one is not found.
type memberID string

func (id *memberID) parse(text string) error {
	if !saneNode.MatchString(text) {
		return noMember(text)
	}
	*id = memberID(text)
	return nil
}

func noMember(id string) error { return fsm.Refuse(fsm.NotFound, "no member %.80q", id) }

// adminRemoveMember takes a member's seat, or with look says what that would do.
func (s *Server) adminRemoveMember(c *call, in with[memberID, client.RemovalRequest]) (out client.Removal, err error) {
	r, err := s.node.RemoveMember(c, string(in.ID), in.Body.Force, in.Body.Look, node.By(c.by), node.RequestID(c.id))
	if err != nil {
		return out, err
	}
	c.proposed = true // the removal stands in the audit log by itself, and a look is none
	return client.Removal(r), nil
}

// drainNode has a member left alone, or brings it back.
func drainNode(draining bool) func(*Server, *call, at[memberID]) (client.MemberDrain, error) {
	return func(_ *Server, c *call, in at[memberID]) (client.MemberDrain, error) {
		m, err := apply(c, fsm.DrainNode{ID: string(in.ID), Draining: draining})
		return client.MemberDrain{ID: m.ID, Draining: m.Draining}, err
	}
}

// adminTransfer hands leadership over. It is no command of the machine, so that
// the audit log has a note of it.
func (s *Server) adminTransfer(c *call, in client.LeaderTransfer) (out client.Leader, err error) {
	if in.To != "" && !saneNode.MatchString(in.To) {
		return out, noMember(in.To)
	}
	leader, err := s.node.TransferLeadership(c, in.To)
	if err != nil {
		return out, err
	}
	_, err = apply(c, fsm.Note{Action: "TransferLeadership", Subject: leader})
	return client.Leader{Leader: leader}, err
}

// adminAutopilot sets what the leader may do about members by itself.
func (s *Server) adminAutopilot(c *call, in client.AutopilotChange) (client.AutopilotChange, error) {
	a, err := apply(c, fsm.SetAutopilot{Autopilot: fsm.Autopilot{RemoveDeadAfter: in.RemoveDeadAfterS * int64(time.Second)}})
	return client.AutopilotChange{RemoveDeadAfterS: a.RemoveDeadAfter / int64(time.Second)}, err
}

func joinTokenOf(v *fsm.View, t fsm.JoinToken) client.JoinToken {
	return client.JoinToken{
		ID: t.ID, For: t.For, Note: t.Note, CreatedBy: t.By, CreatedAt: stamp(t.CreatedAt), ExpiresAt: inTime(time.Duration(t.Due - v.Clock())), UsedBy: t.UsedBy,
	}
}

// adminJoinTokens lists those that have not expired.
func (s *Server) adminJoinTokens(c *call, v *fsm.View, _ nothing) (out client.JoinTokenList, err error) {
	for _, t := range v.JoinTokens() {
		out.JoinTokens = append(out.JoinTokens, joinTokenOf(v, t))
	}
	return out, nil
}

// saneJoinToken is what a join token may be called.
var saneJoinToken = regexp.MustCompile(`^jt_[a-z0-9]{6,32}$`)

// adminCreateJoinToken makes a join token known. Its secret was made by whoever
// asks and comes here as a hash; the answer has what else belongs into the text.
func (s *Server) adminCreateJoinToken(c *call, in client.JoinTokenRequest) (out client.JoinPlace, err error) {
	hash, err := hex.DecodeString(in.Hash)
	var wrong flaws
	wrong.unless(saneJoinToken.MatchString(in.ID), "id", "must be jt_ and 6 to 32 of a-z and 0-9")
	wrong.unless(err == nil && len(hash) == 32, "secret_sha256", "must be the SHA-256 of the secret as 64 hex digits")
	wrong.unless(in.For == "" || saneNode.MatchString(in.For), "for", "must be a node id: 1 to 32 of a-z, 0-9 and -")
	if err := wrong.refusal(); err != nil {
		return out, err
	}
	t, err := apply(c, fsm.CreateJoinToken{ID: in.ID, Hash: hash, TTL: in.TTL * int64(time.Second), For: in.For, Note: in.Note})
	if err != nil {
		return out, err
	}
	cas, endpoints := s.node.JoinPlace()
	return client.JoinPlace{JoinToken: joinTokenOf(c.local(), t), CAs: cas, Endpoints: endpoints}, nil
}

// adminRevokeJoinToken ends a join token. Who came in by it stays.
func (s *Server) adminRevokeJoinToken(c *call, in at[string]) (out client.JoinTokenRevoked, err error) {
	if !saneJoinToken.MatchString(in.ID) {
		return out, fsm.Refuse(fsm.NotFound, "no join token %.80q", in.ID)
	}
	_, err = apply(c, fsm.RevokeJoinToken{ID: in.ID})
	return client.JoinTokenRevoked{ID: in.ID, Revoked: true}, err
}

// adminStatus shows the cluster as this node sees it.
func (s *Server) adminStatus(c *call, _ nothing) (client.ClusterStatus, error) {
	return s.status(c, c.local()), nil
}

// PathStatus is where a member's cluster port says what GET /admin/status does, to whoever holds the key of a node.
const PathStatus = "/handlers/status"

func (s *Server) serveStatus(w http.ResponseWriter, r *http.Request) {
	v := s.node.View()
	defer v.Close()
	w.Header().Set("Content-Type", "application/json")
	_ = json.MarshalWrite(w, s.status(r.Context(), v)) // who has gone needs none
}

// status waits for no other node longer than for a moment, so that it answers when the cluster does not.
func (s *Server) status(ctx context.Context, v *fsm.View) client.ClusterStatus {
	out, counts := s.node.Status(), v.Counts()
	out.Queue = client.QueueSummary{Ready: counts.Ready, Leases: counts.Live, Dead: counts.Dead}
	if out.Role == "leader" { // polls are parked nowhere else
		out.Queue.Waiters = s.depth(ctx).Waiters
	}
	out.ClusterID, out.Objects, out.Webhooks = v.ClusterID(), s.storeStatus(ctx), troubled(v)
	if sizes := archive.SizesOf(v); sizes.Segments > 0 {
		out.Archive = (*client.ArchiveSizes)(&sizes)
	}
	out.Problems = s.problems(v, out)
	return out
}

// depthPatience is how long the leader may take to say who waits and who works.
const depthPatience = 200 * time.Millisecond

// depth is the leader's word, or nothing where it has none at once.
func (s *Server) depth(ctx context.Context) queue.Depth {
	ctx, cancel := context.WithTimeout(ctx, depthPatience)
	defer cancel()
	d, err := s.cfg.Queue.Depth(ctx)
	if err != nil {
		return queue.Depth{}
	}
	return d
}

// adminUpgrade shows which versions the nodes run and what holds the cluster back.
// It asks nobody.
func (s *Server) adminUpgrade(*call, nothing) (client.Upgrade, error) {
	return s.node.Upgrade(), nil
}

// adminFinalize raises the cluster's feature level when every node understands it.
func (s *Server) adminFinalize(c *call, _ nothing) (out client.FeatureLevel, err error) {
	next, err := s.node.NextUpgrade()
	if err != nil {
		return out, err
	}
	a, err := apply(c, next)
	return client.FeatureLevel{Level: a.Level}, err
}

type verifying struct {
	Scrub bool `query:"scrub" schema:"string" doc:"true: every node reads all its rows first"`
}

// adminVerify has every node show its hashes and, with ?scrub=true, read its rows.
func (s *Server) adminVerify(c *call, in verifying) (client.Verification, error) {
	return s.node.Verify(c, in.Scrub), nil
}

// adminClearAlarm lets the cluster spend again.
func (s *Server) adminClearAlarm(c *call, _ nothing) (client.AlarmCleared, error) {
	a, err := apply(c, fsm.ClearAlarm{Kind: fsm.Divergence})
	return client.AlarmCleared{Cleared: node.AlarmOf(a)}, err
}
