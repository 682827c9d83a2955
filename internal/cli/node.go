package cli

import "github.com/akfldk1028/stoker/internal/show"

// leaderCommand is `stoker leader`.
type leaderCommand struct {
	Transfer leaderTransfer `cmd:"" help:"Hand leadership over."`
}

type leaderTransfer struct {
	operatorFlags
	ID string `arg:"" optional:"" complete:"node" help:"To which node (the voter that is furthest along)."`
}

// Help shows how to call it.
func (*leaderTransfer) Help() string {
	return `  stoker leader transfer
  stoker leader transfer n2`
}

// Run hands over.
func (c *leaderTransfer) Run(s *session) error {
	leader, err := s.TransferLeadership(s.soon(), c.ID)
	return s.done(advise(err, knownMembers), "%s leads.", leader)
}

// nodeCommand is `stoker node`.
type nodeCommand struct {
	Drain  nodeDrain  `cmd:"" help:"Have a node left alone: it hands leadership away, takes no polls, and is not ready for a balancer."`
	Resume nodeResume `cmd:"" help:"Bring it back to work."`
}

// Help shows how to call it.
func (*nodeCommand) Help() string {
	return `Before maintenance, and after:

  stoker node drain n2
  stoker node resume n2`
}

type nodeDrain struct {
	operatorFlags
	ID string `arg:"" complete:"node" help:"The node's id."`
}

type nodeResume nodeDrain

// Run drains.
func (c *nodeDrain) Run(s *session) error {
	return s.done(advise(s.DrainNode(s.soon(), c.ID), knownMembers),
		"%s is left alone: it does not lead, takes no polls, and /ready says 503. It keeps its vote and its log. `stoker node resume %[1]s` brings it back.", c.ID)
}

// Run resumes.
func (c *nodeResume) Run(s *session) error {
	return s.done(advise(s.ResumeNode(s.soon(), c.ID), knownMembers), "%s is back at work.", c.ID)
}

// upgradeCommand is `stoker upgrade`.
type upgradeCommand struct {
	Status   upgradeStatus   `cmd:"" help:"Show which version each node runs, and what is missing."`
	Finalize upgradeFinalize `cmd:"" help:"Turn on what is new, when all nodes are upgraded. There is no way back."`
}

// Help shows how an upgrade goes.
func (*upgradeCommand) Help() string {
	return `One node at a time: stop it, put the new binary in place, start it, wait until it is up. Until finalize each may go back.

  stoker upgrade status
  stoker upgrade finalize`
}

type upgradeStatus struct{ viewFlags }

// Run asks whichever node answers.
func (c *upgradeStatus) Run(s *session) error {
	u, err := s.Upgrade(s.soon())
	return s.answer(u, err, func() { show.Upgrade(s.out, u) })
}

type upgradeFinalize struct {
	operatorFlags
}

// Run raises the cluster's level.
func (c *upgradeFinalize) Run(s *session) error {
	level, err := s.FinalizeUpgrade(s.soon())
	err = advise(err, hints{codeFeatureLevel: "`stoker upgrade status` shows who is missing"})
	return s.done(err, "The cluster is at feature level %d. Nodes of older versions can take part no more.", level)
}
