package startup

import (
	"fmt"
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

// Unassigned holds the partitions that have a folder here, and replicas only on other brokers.
type Unassigned map[ident.TopicPartition]bool

// checkUnassigned checks the logs that the metadata does not place on this node. Its copy may be older than
// the data, or missing. Nothing then shows whether those logs have other replicas.
func (pl *planner) checkUnassigned(d *Dir) {
	pl.plan.Unclean = pl.plan.Unclean || d.BrokerEpoch > int64(pl.End)
	for _, f := range d.Folders {
		_, assigned := pl.plan.Actions[f.TopicPartition]
		if f.State != logdir.FolderLive || assigned && !IsOtherTopic(f.TopicID, pl.Image.Topic(f.Topic).ID) {
			continue
		}
		if !assigned && pl.Image.Topic(f.Topic).Partition(f.Partition) != nil {
			pl.plan.Unassigned[f.TopicPartition] = true
		}
		if f.HasData() || f.Err != nil {
			pl.checkFolderIsKnown(folder{f, d})
		}
		if pl.staysOffline(f.TopicPartition) {
			continue
		}
		if f.Err == nil {
			pl.checkUnassignedGaps(folder{f, d})
			pl.checkEnd(&replica{TopicPartition: f.TopicPartition, refetchable: true}, folder{f, d}, d)
		} else {
			pl.markInDoubt(f.TopicPartition)
		}
	}
	for _, tp := range slices.SortedFunc(maps.Keys(d.RecoveryPoints), ident.TopicPartition.Compare) {
		_, assigned := pl.plan.Actions[tp]
		mayHaveMovedAway := !d.Clean && pl.Image.Topic(tp.Topic) != nil // just before a crash
		if end := d.RecoveryPoints[tp]; end > 0 && len(pl.folders[tp]) == 0 && !assigned && !mayHaveMovedAway {
			pl.markInDoubt(tp)
			pl.report(Warning, d.PathOf(tp.String()),
				fmt.Sprintf("the partition had reached offset %d, but is missing now", end),
				"Its records are lost unless another replica has them.")
		}
	}
}

// mayBeAssignedLater reports whether metadata that this node's copy lacks may make a folder a replica. A
// broker's copy is not synced, so a power loss can remove its end.
func (pl *planner) mayBeAssignedLater(f folder) bool {
	return !pl.ZooKeeper && !pl.IsAuthoritative && !pl.Deleted[meta.UUID(f.TopicID)]
}

// checkUnassignedGaps finds the gaps that need no knowledge of the topic. Opening the log would remove
// their proof.
func (pl *planner) checkUnassignedGaps(f folder) {
	if !pl.mayBeAssignedLater(f) || f.SwapInterrupted || len(f.Segments) == 0 {
		return
	}
	r := &replica{TopicPartition: f.TopicPartition, compacted: true, expires: true, replicated: true}
	if _, mayBeTiered := f.dir.StartOffsets[f.TopicPartition]; mayBeTiered {
		f.FirstEpochStart = f.Segments[0].Base
	}
	savedGaps := f.Gaps
	pl.checkOldestSegments(r, f, f.dir)
	for i := range f.Segments {
		pl.checkSegment(r, f, f.dir, i)
	}
	pl.recordGaps(f, savedGaps)
}

// checkFolderIsKnown reports a folder that may have records, if the metadata cannot account for it.
func (pl *planner) checkFolderIsKnown(f folder) {
	id := meta.UUID(f.TopicID)
	topic := pl.Image.TopicByID(id)
	if id == (meta.UUID{}) {
		topic = pl.Image.Topic(f.Topic)
	}
	_, listed := f.dir.RecoveryPoints[f.TopicPartition]
	unlisted := !listed && f.dir.RecoveryPoints != nil
	_, wasOffline := pl.WasOffline[f.TopicPartition]
	_, assigned := pl.plan.Actions[f.TopicPartition]
	unusedInLastRun := unlisted && f.dir.Clean && !(assigned && wasOffline)
	switch {
	case topic != nil && topic.Name != f.Topic && pl.hasAllFolders(topic):
		pl.report(Warning, f.Path, "it is a copy of a partition of the topic "+topic.Name,
			"The folder is kept with the suffix -stray.")
	case topic != nil && topic.Name != f.Topic:
		pl.reportOffline(f.Folder, Conflict, f.Path, "its partition.metadata says that it belongs to the topic "+topic.Name,
			"Give the folder its former name. If it is a copy, delete it.")
	case topic.Partition(f.Partition) != nil, pl.Deleted[id]:
	case pl.IsAuthoritative && f.Err == nil && (unusedInLastRun || f.dir.isLiveCopy()):
		pl.report(Warning, f.Path, "the metadata log does not know the partition",
			"Its topic was deleted, or was created while the directory was being copied. The folder is kept with the suffix -stray.")
	case pl.IsAuthoritative:
		pl.report(Loss, f.Path, "it holds records of a partition that the metadata log does not know (topic id "+id.String()+"), and would be renamed to -stray",
			pl.DamageNote+"If the metadata log is older than the data, restore the newer one. Otherwise check that the folder's partition.metadata is readable and correct.")
		// A log that the broker has used under an unknown name points to an old metadata log, which concerns all.
		if assigned || unlisted || wasOffline {
			pl.keepOffline(f.TopicPartition, id, len(pl.plan.Findings)-1)
		}
	case pl.Image.Topic(f.Topic) != nil: // It may have replaced this node's replica.
		pl.markInDoubt(f.TopicPartition)
	}
}

// hasAllFolders reports whether each of this node's replicas of a topic has a folder under its own name.
func (pl *planner) hasAllFolders(topic *meta.Topic) bool {
	for n, p := range topic.Partitions {
		tp := ident.TopicPartition{Topic: topic.Name, Partition: int32(n)}
		if slices.Contains(p.Replicas, pl.Self) && len(pl.folders[tp]) == 0 {
			return false
		}
	}
	return true
}
