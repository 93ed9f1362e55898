package storage

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
)

// replica is a partition that the metadata places on this node.
type replica struct {
	seglog.TopicPartition
	topicID      meta.UUID
	dirID        meta.UUID // where the metadata places it
	compacted    bool
	expires      bool // Retention deletes its oldest segments.
	unreplicated bool
	tiered       bool // Its folder may be that of a tiered topic.
	refetchable  bool // Another replica has all committed records.
	dispensable  bool // It is also outside the ISR and ELR, which cannot be true of all replicas.
}

// checkPartitions compares the partitions' folders with the metadata, in both directions.
func (in *Inspection) checkPartitions() {
	in.identifyFolders()
	image, self := in.metadata.image, meta.NodeID(in.node.ID)
	for _, d := range in.dirs {
		in.checkLastRun(d)
		for _, f := range d.Folders {
			if f.State == seglog.FolderLive && (f.HasData() || f.Err != nil) {
				in.checkFolderIsKnown(folder{f, d})
			}
		}
	}
	if in.node.ControllerOnly {
		return
	}
	for t := range image.Topics() {
		policy := in.cleanupPolicy(t.Name)
		compacted := strings.Contains(policy, "compact") || in.metadata.compacted[t.Name]
		tiered, wasTiered := isTiered(image, t.Name), in.metadata.mayHaveBeenTiered(t.Name)
		for n, p := range t.Partitions {
			if p == nil || !slices.Contains(p.Replicas, self) || tiered && !in.node.TieredStorage {
				continue
			}
			r := replica{topicID: t.ID, compacted: compacted, refetchable: isRefetchable(p, self)}
			r.tiered = tiered || wasTiered
			r.expires, r.unreplicated = strings.Contains(policy, "delete"), len(p.Replicas) == 1
			if in.node.ZooKeeper {
				r.refetchable = hasLiveSuccessor(image, p, self)
			}
			candidates := slices.Concat(p.ISR, p.ELR)
			r.dispensable = len(candidates) > 0 && !slices.Contains(candidates, self)
			r.Topic, r.Partition = t.Name, int32(n)
			if i := slices.Index(p.Replicas, self); i < len(p.Dirs) {
				r.dirID = p.Dirs[i]
			}
			in.checkReplica(&r)
		}
	}
	for _, d := range in.dirs {
		in.checkUnaccounted(d)
	}
}

// checkUnaccounted checks the replicas that the node's copy of the metadata does not know, because that copy
// is older than the data or is missing. Only the checkpoint then shows which replicas should be here, and
// nothing shows whether they have other copies.
func (in *Inspection) checkUnaccounted(d *directory) {
	in.treatAsUnclean = in.treatAsUnclean || d.BrokerEpoch > int64(in.metadata.end)
	for tp, end := range d.RecoveryPoints {
		// A folder that is not live can explain the entry, unless d also has a live folder of that name.
		hasLive := slices.ContainsFunc(in.folders[tp], func(f folder) bool {
			return f.dir == d && f.State == seglog.FolderLive
		})
		intact := func(f folder) bool {
			if f.State != seglog.FolderLive {
				return !hasLive
			}
			return f.End() >= end
		}
		if end > 0 && in.isUnaccounted(tp, d) && !slices.ContainsFunc(in.folders[tp], intact) {
			in.markInDoubt(tp)
			in.report(Warning, filepath.Join(d.Path, tp.String()),
				fmt.Sprintf("the partition had reached offset %d, but is missing or shorter now", end),
				"Its records are lost unless another replica has them.")
		}
	}
	for _, f := range d.Folders {
		damaged := f.Err != nil || len(f.Segments) > 0 && f.Segments[len(f.Segments)-1].Damaged
		if f.State == seglog.FolderLive && !damaged && !in.isAssigned(f.TopicPartition, f.TopicID) {
			folder{Folder: f, dir: d}.correctRecoveryPoint(f.End())
		}
	}
}

// isUnaccounted reports whether d's checkpoint lists a replica that the metadata does not explain. After a
// crash, an entry without a folder may be left from a replica that was moved to another broker.
func (in *Inspection) isUnaccounted(tp seglog.TopicPartition, d *directory) bool {
	if len(in.folders[tp]) == 0 {
		return in.metadata.image.Topic(tp.Topic) == nil || d.Clean && !in.isAssigned(tp, meta.UUID{})
	}
	return !slices.ContainsFunc(in.folders[tp], func(f folder) bool { return in.isAssigned(tp, f.TopicID) })
}

// isAssigned reports whether the node's copy of the metadata places a partition on this node. A zero topicID
// matches any.
func (in *Inspection) isAssigned(tp seglog.TopicPartition, topicID meta.UUID) bool {
	t := in.metadata.image.Topic(tp.Topic)
	p := t.Partition(tp.Partition)
	return p != nil && slices.Contains(p.Replicas, meta.NodeID(in.node.ID)) &&
		(t.ID == topicID || topicID == meta.UUID{})
}

// isRefetchable reports whether another replica may lead. If not, this one would be elected with whatever it
// has left, and the others would truncate their logs to match.
func isRefetchable(p *meta.Partition, self meta.NodeID) bool {
	candidates := slices.Concat(p.ISR, p.ELR)
	if len(candidates) == 0 {
		candidates = p.Replicas
	}
	return slices.ContainsFunc(candidates, func(id meta.NodeID) bool { return id != self })
}

func (in *Inspection) cleanupPolicy(topic string) string {
	image := in.metadata.image
	if policy, ok := image.Config(meta.ConfigTopic, topic)["cleanup.policy"]; ok {
		return policy
	}
	for _, broker := range []string{strconv.Itoa(int(in.node.ID)), ""} {
		if policy, ok := image.Config(meta.ConfigBroker, broker)["log.cleanup.policy"]; ok {
			return policy
		}
	}
	return in.node.CleanupPolicy
}

// checkFolderIsKnown reports a folder that the metadata cannot account for. It is called for the folders that
// have records or cannot be read.
func (in *Inspection) checkFolderIsKnown(f folder) {
	m, id := in.metadata, meta.UUID(f.TopicID)
	topic := m.image.TopicByID(id)
	if id == (meta.UUID{}) {
		topic = m.image.Topic(f.Topic)
	}
	_, listed := f.dir.RecoveryPoints[f.TopicPartition]
	unusedInLastRun := !listed && f.dir.RecoveryPoints != nil && (f.dir.Clean || f.dir.Copied)
	switch {
	case topic != nil && topic.Name != f.Topic:
		in.report(Conflict, f.Path, "its partition.metadata says that it belongs to the topic "+topic.Name,
			"Give the folder its former name, or move it out of the log directories.")
	case topic.Partition(f.Partition) != nil, m.deleted[id]:
	case m.isAuthoritative && f.Err != nil:
		in.report(Loss, f.Path, "the metadata log does not know the partition, and its folder would be renamed to -stray, but cannot be read: "+f.Err.Error(),
			"Check the disk and the permissions, or move the folder out of the log directories.")
	case m.isAuthoritative && unusedInLastRun:
		in.report(Warning, f.Path, "neither the metadata log nor the directory's checkpoint knows the partition",
			"The folder may be a deleted topic's, so it is renamed with the suffix -stray.")
	case m.isAuthoritative:
		in.report(Loss, f.Path, "it holds records of a partition that the metadata log does not know (topic id "+id.String()+"), and would be renamed to -stray",
			m.likelyCause()+"If the metadata log is older than the data, restore the newer one. "+
				"Otherwise correct the folder's partition.metadata, or move the folder out of the log directories.")
	case m.image.Topic(f.Topic) != nil: // It may have replaced this node's replica.
		in.markInDoubt(f.TopicPartition)
	}
}

// checkReplica chooses the folder that the broker will use for a replica, and checks it.
func (in *Inspection) checkReplica(r *replica) {
	var live []folder // in the order in which the broker prefers them
	moving := false
	for _, f := range in.folders[r.TopicPartition] {
		switch {
		case f.TopicID != r.topicID && f.TopicID != [16]byte{}:
		case f.State == seglog.FolderFuture:
			moving = true
		case f.State == seglog.FolderLive && f.dir.id == r.dirID && !r.dirID.Reserved():
			live = slices.Insert(live, 0, f)
		case f.State == seglog.FolderLive:
			live = append(live, f)
		}
	}
	if len(live) == 0 {
		if !moving {
			in.checkAbsent(r)
		} else if len(in.failed) == 0 {
			// A move renames the copy before it deletes the source, so no crash leaves the copy alone.
			in.reportLoss(r, r.String(), "only the copy of an unfinished move is left, which may lack records",
				"Restore the partition's folder, or correct log.dirs or the mounts.")
		}
		return
	}
	for _, f := range live {
		if in.mayBeSuperseded(r, f.dir, live[0]) {
			f.HasSwitchMarker, f.dir.superseded = true, append(f.dir.superseded, f.Folder)
		}
	}
	usedIndex := max(slices.IndexFunc(live, func(f folder) bool { return !f.HasSwitchMarker }), 0)
	used := live[usedIndex]
	if used.HasSwitchMarker && len(in.failed) == 0 && (in.mayBeInMissingDir(r) || in.lacksRegisteredDir()) {
		in.reportLoss(r, used.Path, "this folder may be outdated: the partition may have been moved to a log directory that is missing",
			"Correct log.dirs or the mounts.")
	}
	for _, other := range slices.Delete(live, usedIndex, usedIndex+1) {
		// A move that is interrupted in its last step leaves the source behind, but never with more records.
		_, listed := other.dir.RecoveryPoints[r.TopicPartition]
		mayBeOlderTopic := lacksTopicID(used.Folder) && other.TopicID != used.TopicID
		addedByHand := other.dir.Clean && !listed && !other.dir.Copied
		if addedByHand || other.End() > used.End() || mayBeOlderTopic {
			in.report(Conflict, used.Path, fmt.Sprintf("the partition ends at offset %d here, and is also in %s, where it ends at %d", used.End(), other.Path, other.End()),
				"Move one of the two out of the log directories.")
			return
		}
	}
	if used.Err != nil && used.TopicID == [16]byte{} && len(in.failed) == 0 && in.mayBeOutside(r, used.dir) {
		// If the error passes and this is an older topic's folder, the broker replaces it with an empty log.
		in.reportLoss(r, used.Path, "its topic id cannot be read, and the partition may have been in another log directory: "+used.Err.Error(), "Check the disk, the permissions, log.dirs and the mounts.")
		return
	}
	if used.Err != nil {
		in.markInDoubt(r.TopicPartition)
		in.report(Warning, used.Path, "the partition cannot be read: "+used.Err.Error(),
			"Check the disk and the permissions.")
		return
	}
	in.checkRecords(r, used, in.checkpointsOf(r, used))
}

// mayBeSuperseded reports whether r may have got a new log while d was offline, as when it is reassigned away
// and back. Such a folder is treated like the source of a move. That is needed even if the new log is here,
// because its directory can still fail when the broker opens it.
//
// A folder that was moved to d by hand is not in d's checkpoint. A directory that merely has a new id looks
// like one that was offline, so more evidence is required: an old clean shutdown, or another offline
// directory.
func (in *Inspection) mayBeSuperseded(r *replica, d *directory, preferred folder) bool {
	if _, listed := d.RecoveryPoints[r.TopicPartition]; !listed || r.dirID.Reserved() {
		return false
	}
	self := in.metadata.image.Broker(meta.NodeID(in.node.ID))
	wasOffline := self != nil && !slices.Contains(self.LogDirs, d.id) && d.BrokerEpoch < self.Epoch
	if preferred.dir.id == r.dirID && !preferred.HasSwitchMarker {
		return wasOffline && d != preferred.dir
	}
	return wasOffline && (d.Clean || len(in.failed) > 0) && in.mayBeInMissingDir(r)
}

// checkpointsOf returns the directory whose checkpoints describe f. If f was moved by hand that is the one
// it came from, and its start offset is carried over so that deleted records stay deleted.
func (in *Inspection) checkpointsOf(r *replica, f folder) *directory {
	tp := r.TopicPartition
	if _, ok := f.dir.RecoveryPoints[tp]; ok {
		return f.dir
	}
	for _, d := range in.dirs {
		_, listed := d.RecoveryPoints[tp]
		if !listed || !d.Clean && d.id != r.dirID || d.explainsEntry(r) {
			continue
		}
		if start, ok := d.StartOffsets[tp]; ok {
			if f.dir.StartOffsets == nil {
				f.dir.StartOffsets = map[seglog.TopicPartition]batch.Offset{}
			}
			f.dir.StartOffsets[tp], f.dir.checkpointsChanged = start, true
		}
		return d
	}
	return f.dir
}

// explainsEntry reports whether d's checkpoint entry under r's name may describe another folder: one of an
// earlier topic, or one that was deleted just before a crash.
func (d *directory) explainsEntry(r *replica) bool {
	return slices.ContainsFunc(d.Folders, func(f *seglog.Folder) bool {
		switch {
		case !f.IsNamedAfter(r.TopicPartition):
			return false
		case f.State == seglog.FolderLive, f.State == seglog.FolderFuture:
			return f.TopicID != r.topicID
		}
		return !d.Clean && (f.State == seglog.FolderDeleted || f.TopicID != r.topicID)
	})
}

// checkAbsent checks a replica that has no folder. A new partition has none yet, so a loss needs evidence.
func (in *Inspection) checkAbsent(r *replica) {
	const remedy = "Restore the folder in any of log.dirs, or correct log.dirs or the mounts."
	for _, f := range in.folders[r.TopicPartition] {
		if f.State != seglog.FolderStray || in.mayBeOutside(r, f.dir) {
			continue
		}
		if err := cmp.Or(f.Err, f.TopicIDErr); err != nil {
			in.reportLoss(r, f.Path, "the partition has only this -stray folder, whose topic id cannot be read: "+
				err.Error(), "Check the disk and the permissions, or move the folder out of the log directories.")
			return
		}
		if f.TopicID == r.topicID {
			in.reportLoss(r, f.Path, "the folder was renamed to -stray, but the metadata places the partition on this node",
				"Rename the folder to "+r.String()+".")
			return
		}
	}
	var assigned *directory
	for _, d := range in.dirs {
		end, listed := d.RecoveryPoints[r.TopicPartition]
		listed = listed && !d.explainsEntry(r)
		// A folder is listed before it is synced, so a power loss may remove one that had no durable records.
		if listed && (end > 0 || !d.Clean && d.SameBoot) {
			in.reportLoss(r, filepath.Join(d.Path, r.String()), "the partition's folder is missing", remedy)
			return
		} else if listed {
			if !d.Clean { // The checkpoint may be older than the partition's first records.
				in.reportEmpty(r)
			}
			return
		}
		if d.id == r.dirID && !d.id.Reserved() && in.node.holdsPartitions(d.Path) {
			assigned = d
		}
	}
	switch {
	case len(in.failed) > 0: // It may be in a failed directory, so it stays offline.
	case in.mayBeInMissingDir(r), in.wouldTruncateOtherReplicas(r):
		in.reportLoss(r, r.String(), "the partition is in none of "+strings.Join(in.node.LogDirs, ", ")+
			", and a log directory of the last run is missing or was emptied", remedy)
	case assigned != nil && assigned.RecoveryPoints == nil && assigned.Clean:
		in.reportLoss(r, filepath.Join(assigned.Path, r.String()),
			"the partition's folder is missing, and so is the directory's checkpoint", remedy)
	default:
		in.reportEmpty(r)
	}
}

// mayBeOutside reports whether r may have had its log in another directory than d. A stray in d is then only
// an old copy, as a move or a reassignment leaves, and does not explain why the log is absent.
func (in *Inspection) mayBeOutside(r *replica, d *directory) bool {
	lists := func(other *directory) bool {
		return other != d && other.RecoveryPoints[r.TopicPartition] > 0 && !other.explainsEntry(r)
	}
	return len(in.failed) > 0 || in.mayBeInMissingDir(r) || slices.ContainsFunc(in.dirs, lists)
}

// mayBeInMissingDir reports whether the metadata may place r in a directory that is not among those read. The
// registration alone does not show that, because the controller drops a failed directory from it.
func (in *Inspection) mayBeInMissingDir(r *replica) bool {
	if r.dirID.Reserved() {
		return r.dirID == meta.DirLost || in.lacksRegisteredDir()
	}
	return !slices.ContainsFunc(in.dirs, func(d *directory) bool {
		return d.id == r.dirID && in.node.holdsPartitions(d.Path)
	})
}

// reportEmpty reports a replica that has no folder with its topic id. In ZooKeeper mode, a folder with
// another id is not replaced, because it may be this topic's log.
func (in *Inspection) reportEmpty(r *replica) {
	for _, f := range in.folders[r.TopicPartition] {
		if in.node.ZooKeeper && f.State == seglog.FolderLive {
			in.report(Warning, f.Path, "the log has another topic id than ZooKeeper, so its replica is not started",
				"Stop the broker. Delete the folder's partition.metadata if it is this topic's log. "+
					"Move the folder out of the log directories if it is a deleted topic's; "+
					"the start may then ask for `kalda doctor --accept-loss`.")
			return
		}
	}
	in.report(Warning, r.String(), "the partition has no folder, and starts empty",
		"This is expected only if the partition was created just before the node stopped.")
}

// lacksRegisteredDir reports whether a directory that the broker last registered with is not there.
func (in *Inspection) lacksRegisteredDir() bool {
	self := in.metadata.image.Broker(meta.NodeID(in.node.ID))
	return self != nil && slices.ContainsFunc(self.LogDirs, func(id meta.UUID) bool {
		return !slices.ContainsFunc(in.dirs, func(d *directory) bool { return d.id == id })
	})
}

// reportLoss reports that a replica lacks its newest records, or all of them.
func (in *Inspection) reportLoss(r *replica, path, problem, remedy string) {
	in.markInDoubt(r.TopicPartition)
	if r.refetchable {
		in.report(Warning, path, problem, "The replica leaves the ISR and fetches the records from the leader.")
		return
	}
	in.report(Loss, path, problem, "No other replica is known to be complete. "+remedy)
}
