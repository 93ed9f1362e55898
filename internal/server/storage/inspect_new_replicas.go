package storage

import (
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
)

// newSinceLastRun returns Checked.NewSinceLastRun. A broker appends a record to its copy of the metadata log
// before it acts on it, so that copy names every replica that it had. That does not hold after a power cut,
// which takes the unsynced end of the copy, nor for a copy that is damaged, replaced or of a lost history.
// Only a clean stop rules out a power cut: an interrupted start after one looks like a kill.
func (in *Inspection) newSinceLastRun() func(meta.UUID, int32) bool {
	if in.node.ZooKeeper || in.unclean || in.seen.Accepted || in.seen.Rollback != "" ||
		in.seen.Offset >= int64(in.metadata.end) {
		return nil
	}
	self := in.metadata.image.Broker(meta.NodeID(in.node.ID))
	if self == nil || !slices.ContainsFunc(in.dirs, func(d *directory) bool {
		return d.Clean && d.BrokerEpoch == self.Epoch
	}) {
		return nil
	}
	type replicaID struct {
		topic     meta.UUID
		partition int32
	}
	had := map[replicaID]bool{}
	for t := range in.metadata.image.Topics() {
		for n, p := range t.Partitions {
			if p != nil && slices.Contains(p.Replicas, self.ID) {
				had[replicaID{t.ID, int32(n)}] = true
			}
		}
	}
	return func(topicID meta.UUID, partition int32) bool { return !had[replicaID{topicID, partition}] }
}
