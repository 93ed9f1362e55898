package broker

import (
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
)

// metadataView judges the leaders and replicas of an image, for one listener and Metadata version.
type metadataView struct {
	img      *meta.Image
	listener string
	version  int16

	// lookups caches reachableBroker, because a reply names the same few brokers for every partition. A broker's
	// slot is its id modulo the length.
	lookups [64]brokerLookup
}

type brokerLookup struct {
	done   bool
	id     meta.NodeID
	broker *meta.Broker
}

// reachableBroker returns a broker if it is registered, unfenced, and has the client's listener. Otherwise it
// returns nil.
func (v *metadataView) reachableBroker(id meta.NodeID) *meta.Broker {
	slot := &v.lookups[uint(id)%uint(len(v.lookups))]
	if !slot.done || slot.id != id {
		*slot = v.lookUp(id)
	}
	return slot.broker
}

func (v *metadataView) lookUp(id meta.NodeID) brokerLookup {
	k := v.img.Broker(id)
	if k == nil || k.Fenced || meta.FindEndpoint(k.Endpoints, v.listener) == nil {
		k = nil
	}
	return brokerLookup{done: true, id: id, broker: k}
}

// leader returns the leader if the client can reach it, and otherwise -1 and an error code.
func (v *metadataView) leader(p *meta.Partition) (int32, kerr.Code) {
	if p.Leader == meta.NoNode {
		return -1, kerr.LeaderNotAvailable
	}
	if v.reachableBroker(p.Leader) != nil {
		return int32(p.Leader), kerr.None
	}
	k := v.img.Broker(p.Leader)
	lacksOnlyListener := k != nil && !k.Fenced
	if lacksOnlyListener && v.version >= 6 {
		return -1, kerr.ListenerNotFound
	}
	return -1, kerr.LeaderNotAvailable
}

// reachableReplicas returns a copy of replicas without those that the client cannot reach.
func (v *metadataView) reachableReplicas(replicas []meta.NodeID) []meta.NodeID {
	isUnreachable := func(id meta.NodeID) bool { return v.reachableBroker(id) == nil }
	return slices.DeleteFunc(slices.Clone(replicas), isUnreachable)
}

// appendOfflineReplicas appends the replicas whose broker is unregistered, fenced or without this listener,
// or whose log directory has failed.
func (v *metadataView) appendOfflineReplicas(list []meta.NodeID, p *meta.Partition) []meta.NodeID {
	for i, id := range p.Replicas {
		k := v.reachableBroker(id)
		dirIsKnown := i < len(p.Dirs)
		if k == nil || dirIsKnown && !isDirOnline(k, p.Dirs[i]) {
			list = append(list, id)
		}
	}
	return list
}

// isDirOnline reports whether the broker has registered dir as one of its log directories. It also returns
// true if that cannot be known, because the broker lists no directories or the replica is not assigned to
// one.
func isDirOnline(k *meta.Broker, dir meta.UUID) bool {
	return slices.Contains(k.LogDirs, dir) || len(k.LogDirs) == 0 ||
		dir == meta.DirMigrating || dir == meta.DirUnassigned
}
