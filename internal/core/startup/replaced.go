package startup

import "github.com/kalda/kalda/internal/format/logdir"

// Reinstatement makes a logdir.ReplacedFolder the partition's folder again.
type Reinstatement struct {
	Folder *logdir.Folder
	// Partial is the unfinished new log, or nil. It takes the other's place, as it may have records that the old
	// log lacks.
	Partial *logdir.Folder
}

// reinstateReplacedFolder undoes a repair that has not finished. A crash can leave a partition without a
// folder, between the two renames of the swap. Kalda 0.4.0 renamed the old folder before it copied anything,
// and kept the replica in doubt until the copy was complete.
func (pl *planner) reinstateReplacedFolder(r *replica) {
	tp := r.TopicPartition
	old, name := pl.longestReplacedFolder(r)
	if old.Folder == nil {
		return
	}
	d := old.dir
	var partial *logdir.Folder
	for _, f := range pl.folders[tp] {
		if f.State != logdir.FolderLive {
			continue
		}
		// A later epoch in a shorter log shows that an unclean election has given the old records up.
		isBehind := f.End() < min(old.End(), name.End) && f.LastEpoch <= old.LastEpoch
		if f.dir != d || f.Err != nil || IsOtherTopic(f.TopicID, r.topicID) || !isBehind {
			return
		}
		partial = f.Folder
	}
	_, listed := d.RecoveryPoints[tp]
	crashedInSwap := partial == nil && listed && !d.Clean
	if !crashedInSwap && !d.LostLogs[tp] {
		return
	}
	if old.TopicPartition != tp { // The topic's name was shortened.
		old.TopicPartition = tp
		pl.folders[tp] = append(pl.folders[tp], old)
	}
	old.State = logdir.FolderLive
	if partial != nil {
		partial.State = logdir.FolderStray
	}
	if !crashedInSwap {
		old.replaceCheckpointsOf(partial)
		pl.markInDoubt(tp)
	}
	d.Reinstated = append(d.Reinstated, Reinstatement{old.Folder, partial})
	pl.report(Warning, old.Path, "a repair has set this folder aside, and has not finished",
		"It becomes the partition's folder again.")
}

// longestReplacedFolder returns the zero folder if the replica has no readable one.
func (pl *planner) longestReplacedFolder(r *replica) (longest folder, name logdir.ReplacedFolder) {
	for _, f := range pl.replaced {
		if !f.IsNamedAfter(r.TopicPartition) || f.TopicID != r.topicID {
			continue
		}
		if longest.Folder == nil || f.End() > longest.End() {
			longest = f
			name, _ = f.AsReplaced()
		}
	}
	return longest, name
}

// replaceCheckpointsOf makes the directory's checkpoints describe f instead of a partial log, which may be
// nil. The records that the leader had deleted before that log began stay deleted.
func (f folder) replaceCheckpointsOf(partial *logdir.Folder) {
	d, tp := f.dir, f.TopicPartition
	if partial != nil && len(partial.Segments) > 0 {
		if _, listed := d.StartOffsets[tp]; !listed {
			f.setStartOffset(partial.Segments[0].Base)
		}
		if partial.HasData() { // Its older records must return before it is deleted.
			f.FirstEpochStart = min(f.FirstEpochStart, partial.Segments[0].Base)
		}
	}
	if d.RecoveryPoints != nil { // Recovery must not take an older gap for the result of a power loss.
		d.RecoveryPoints[tp], d.CheckpointsChanged = f.Segments[len(f.Segments)-1].Base, true
	}
}
