package node

import "errors"

// Ready returns nil if the node does its full share of the cluster's work, and the reason otherwise. In a
// rolling restart the next node may be stopped once the previous one is ready.
func (n *Node) Ready() error {
	if reason := n.unready.Load(); reason != nil {
		return errors.New(*reason)
	}
	switch s := n.quorum.Status(); {
	case n.quorum.Stalled() > millis(n.cfg.Scope, "controller.quorum.fetch.timeout.ms"):
		return errors.New("the metadata disk is stalled or full")
	case n.ctl != nil && s.Displaced:
		return errors.New("the voter with this node's id has another directory id, so the quorum lacks a vote; " +
			"run metadata-quorum remove-controller for it, then add-controller")
	case n.broker == nil && !s.InSync:
		return errors.New("not in sync with a leader of the metadata quorum")
	case n.broker == nil:
		return nil
	case !n.isUnfenced(n.broker.Image()):
		return errors.New("the controller has fenced this broker")
	case n.life.SinceContact() > millis(n.cfg.Scope, "broker.session.timeout.ms"):
		// A broker has caught up with the quorum before it is unfenced, and stays ready through an election.
		return errors.New("no controller has accepted a heartbeat for a whole session")
	}
	return n.broker.Ready()
}
