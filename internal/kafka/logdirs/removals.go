package logdirs

import (
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/startup"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// ApplyRemovals deletes the folders of the replicas that were removed while the broker was down, as it would
// have done had it been running. Call it before the first logs are opened, with the image that opens them.
// RenameStrays handles the folders that it leaves.
func (s *Set) ApplyRemovals(removals *startup.Removals, img *meta.Image) {
	if removals.Empty() {
		return
	}
	s.placementMu.Lock()
	defer s.placementMu.Unlock()
	for _, d := range s.onlineDirs() {
		for _, name := range d.disk.UnopenedFutures() {
			if id, err := d.disk.FutureTopicID(name.Topic, name.Partition); err == nil {
				d.applyFate(name, removals.FateOf(name, id, img), d.disk.DeleteFuture)
			}
		}
		for _, name := range d.disk.UnopenedLogs() {
			if id, err := d.disk.TopicIDOnDisk(name.Topic, name.Partition); err == nil {
				d.applyFate(name, removals.FateOf(name, id, img), d.disk.DeleteUnopened)
			}
		}
	}
	for name, r := range s.offlineReplicas() {
		fate := removals.FateOf(name, r.TopicID, img)
		if fate == startup.TopicDeleted || fate == startup.MovedAway {
			s.forgetOffline(name)
		}
	}
}

func (d *Dir) applyFate(name ident.TopicPartition, fate startup.Fate, remove func(string, int32) error) {
	switch fate {
	case startup.Reassigned:
		d.set.formerReplicas[name] = true
	case startup.TopicDeleted, startup.MovedAway:
		if err := remove(name.Topic, name.Partition); err != nil {
			d.set.log.Error("cannot delete a log", "path", d.path, "log", name.String(), "error", err)
			return
		}
		delete(d.loadedHW, name)
		d.set.log.Info("deleted a log that was removed while this broker was down",
			"path", d.path, "log", name.String(), "reason", fate)
	}
}

// renameFormerReplica keeps a newly hosted replica from continuing an earlier one's compacted log. The caller
// holds the placement lock.
func (s *Set) renameFormerReplica(p *partition.Partition) {
	name := nameOf(p)
	isFormer := s.formerReplicas[name]
	delete(s.formerReplicas, name)
	if !isFormer || !startup.MustStartEmpty(p.Role().Partition, s.cfg.NodeID, p.Config().Log.Compact) {
		return
	}
	for _, d := range s.onlineDirs() {
		if d.disk.Has(name.Topic, name.Partition) {
			d.renameToStray(name, "renamed a partition folder to -stray: it is from before the replica was moved away, and may hold values that were deleted since", d.disk.RenameToStray)
			delete(d.loadedHW, name)
		}
	}
}
