package startup

import (
	"fmt"
	"slices"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

// checkReplica chooses the folder that the broker will use for a replica, and checks it.
func (pl *planner) checkReplica(r *replica) {
	folders := slices.DeleteFunc(slices.Clone(pl.folders[r.TopicPartition]), func(f folder) bool {
		retired := f.State == logdir.FolderStray || f.State == logdir.FolderDeleted
		return retired || IsOtherTopic(f.TopicID, r.topicID)
	})
	if len(folders) == 0 {
		pl.checkAbsent(r)
		return
	}
	var candidates []Candidate
	for _, f := range folders {
		future := f.State == logdir.FolderFuture
		if !future && pl.mayBeSuperseded(r, f.dir, folders) {
			f.HasSwitchMarker = true
			f.dir.Superseded = append(f.dir.Superseded, f.Folder)
		}
		candidates = append(candidates,
			Candidate{TopicID: f.TopicID, Future: future, Marked: f.HasSwitchMarker, Assigned: r.isAssignedTo(f.dir)})
	}
	// The errors of the survey may pass, so the plan checks the folder that is chosen without them.
	chosen, _ := Choose(Wanted{TopicID: r.topicID}, candidates)
	used := folders[chosen]
	if !pl.AnyDirFailed { // Otherwise Choose keeps the replica offline in these cases.
		pl.checkIsCurrent(r, used)
	}
	if used.State == logdir.FolderFuture {
		return
	}
	for _, other := range folders {
		// A move that is interrupted in its last step leaves the source behind, but never with more records.
		// The metadata no longer names the directory of a replica that was offline, so either may be its log.
		undecided := r.wasOffline && other.State == logdir.FolderLive && !other.HasSwitchMarker
		contradicts := other.End() > used.End() || undecided && other.End() < used.End()
		if contradicts || other.HasData() && other.TopicID != used.TopicID {
			pl.reportLoss(r, used.Path, fmt.Sprintf("the partition ends at offset %d here, and is also in %s, where it ends at %d", used.End(), other.Path, other.End()),
				"The start would rename that second folder to -stray. If it is the right one, take this one out of the log directories.")
		}
	}
	if used.Err != nil {
		pl.markInDoubt(r.TopicPartition)
		pl.report(Warning, used.Path, "the partition cannot be read: "+used.Err.Error(),
			"Check the disk and the permissions.")
		return
	}
	pl.checkCompactedEnd(r, used)
	pl.checkRecords(r, used, pl.checkpointsOf(r, used))
}

// checkCompactedEnd reports a log that ends before the offset up to which it had been compacted, as a
// restored one may. The other replicas have relied on that offset when they removed tombstones and markers.
func (pl *planner) checkCompactedEnd(r *replica, f folder) {
	if cleaned := f.dir.CleanedOffsets[r.TopicPartition]; r.replicated && f.HasData() && f.End() < cleaned {
		pl.report(Warning, f.Path, fmt.Sprintf("the log ends at offset %d, but had been compacted up to offset %d", f.End(), cleaned),
			"If it is older than delete.retention.ms, it may show values that were deleted since. While the other replicas are in sync, stop the broker and move the folder out of the log directories, so that it is copied again.")
	}
}

// checkIsCurrent reports a loss if a newer folder than the chosen one may have existed.
func (pl *planner) checkIsCurrent(r *replica, used folder) {
	switch {
	case used.State == logdir.FolderFuture: // A move renames the copy before it deletes the source.
		pl.reportLoss(r, r.String(), "only the copy of an unfinished move is left, which may lack records", restoreFolder)
	case used.HasSwitchMarker && (pl.mayBeInMissingDir(r) || pl.lacksRegisteredDir()):
		pl.reportLoss(r, used.Path, "this folder may be outdated: the partition may have been moved to a log directory that is missing", restoreFolder)
	case used.Err != nil && used.TopicID == [16]byte{} && pl.mayBeOutside(r, used.dir):
		// If the error passes and this is an older topic's folder, the broker replaces it with an empty log.
		pl.reportLoss(r, used.Path, "its topic id cannot be read, and the partition may have been in another log directory: "+used.Err.Error(), "Check the disk, the permissions, log.dirs and the mounts.")
	}
}

// mayBeSuperseded reports whether r may have got a new log while d was offline, as when it is reassigned away
// and back. Such a folder is treated like the source of a move. That is needed even if the new log is here,
// because its directory can still fail when the broker opens it.
//
// A folder that was moved to d by hand is not in d's checkpoint. A directory that merely has a new id looks
// like one that was offline, so more evidence is required: an old clean shutdown, or another offline
// directory.
func (pl *planner) mayBeSuperseded(r *replica, d *Dir, folders []folder) bool {
	if _, listed := d.RecoveryPoints[r.TopicPartition]; !listed || r.dirID.Reserved() {
		return false
	}
	self := pl.Image.Broker(pl.Self)
	wasOffline := self != nil && !slices.Contains(self.LogDirs, d.ID) && d.BrokerEpoch < self.Epoch
	for _, f := range folders {
		if f.State == logdir.FolderLive && r.isAssignedTo(f.dir) && !f.HasSwitchMarker {
			return wasOffline && d != f.dir
		}
	}
	return wasOffline && (d.Clean || pl.AnyDirFailed) && pl.mayBeInMissingDir(r)
}

// checkpointsOf returns the directory whose checkpoints describe f. If f was moved by hand that is the one
// it came from, and its start offset is carried over so that deleted records stay deleted.
func (pl *planner) checkpointsOf(r *replica, f folder) *Dir {
	tp := r.TopicPartition
	if _, ok := f.dir.RecoveryPoints[tp]; ok {
		return f.dir
	}
	for _, d := range pl.plan.Dirs {
		_, listed := d.RecoveryPoints[tp]
		trusted := d.Clean || d.ID == r.dirID || r.wasOffline
		if !listed || !trusted || d.entryMayBeForOtherFolder(r) {
			continue
		}
		if start, ok := d.StartOffsets[tp]; ok {
			f.setStartOffset(start)
		}
		return d
	}
	return f.dir
}

// entryMayBeForOtherFolder reports whether d's checkpoint entry under r's name may describe another
// folder: one of an earlier topic, or one that was deleted just before a crash.
func (d *Dir) entryMayBeForOtherFolder(r *replica) bool {
	return slices.ContainsFunc(d.Folders, func(f *logdir.Folder) bool {
		switch {
		case !f.IsNamedAfter(r.TopicPartition):
			return false
		case f.State == logdir.FolderLive, f.State == logdir.FolderFuture:
			return f.TopicID != r.topicID
		}
		return !d.Clean && (f.State == logdir.FolderDeleted || f.TopicID != r.topicID)
	})
}

func (f folder) setStartOffset(start batch.Offset) {
	if f.dir.StartOffsets == nil {
		f.dir.StartOffsets = map[ident.TopicPartition]batch.Offset{}
	}
	f.dir.StartOffsets[f.TopicPartition], f.dir.CheckpointsChanged = start, true
}
