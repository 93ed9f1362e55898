package node

import (
	"cmp"
	"errors"

	"github.com/kalda/kalda/internal/core/meta"
)

// Ready returns nil if the node does its full share of the cluster's work, and the reason otherwise. The
// reason names no topic. Whether a node may stop is another question, which canStop answers.
func (n *Node) Ready() error {
	if reason := n.unready.Load(); reason != nil {
		return errors.New(*reason)
	}
	if err := n.source.ready(); err != nil {
		return err
	}
	if n.broker == nil {
		return n.reachable.Err()
	}
	if err := n.listeners.failure.Load(); err != nil {
		return *err
	}
	// Replicas may be out of sync because the node cannot be reached, so that cause is named first.
	return cmp.Or(n.broker.LogDirs().Health(), n.reachable.Err(), n.broker.Ready())
}

// Image returns the metadata that the node answers requests from.
func (n *Node) Image() *meta.Image {
	if n.broker != nil {
		return n.broker.Image()
	}
	return n.image.Load()
}

// IsActiveController reports whether this node is the cluster's active controller.
func (n *Node) IsActiveController() bool { return n.source.isActiveController() }

// SeesBroker reports whether this broker lists another in its replies to clients.
func (n *Node) SeesBroker(id int32) bool {
	b := n.broker.Image().Broker(meta.NodeID(id))
	return b != nil && !b.Fenced
}

// OfflineReplicas names the hosted replicas that the start has kept offline because of a loss or a conflict.
func (n *Node) OfflineReplicas() (names []string) {
	if n.broker == nil {
		return nil
	}
	for p := range n.broker.Host().Table().Partitions() {
		if n.broker.LogDirs().KeepsOffline(p) {
			names = append(names, p.String())
		}
	}
	return names
}
