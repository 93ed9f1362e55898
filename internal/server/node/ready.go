package node

import "errors"

// Ready returns nil if the node does its full share of the cluster's work, and the reason otherwise. In a
// rolling restart the next node may be stopped once the previous one is ready.
func (n *Node) Ready() error {
	if reason := n.unready.Load(); reason != nil {
		return errors.New(*reason)
	}
	if err := n.source.ready(); err != nil || n.broker == nil {
		return err
	}
	return n.broker.Ready()
}
