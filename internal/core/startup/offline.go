package startup

import (
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

// A Loss or a Conflict that concerns one partition keeps only that replica offline. The broker does not open
// its folders, and keeps its entries in the checkpoints, so it can be judged again. Each start does that,
// and so does the running broker; see Input.Due.
//
// The other evidence does not last. The broker goes on to record new shutdowns, and the controller takes the
// replica out of the ISR. So a start also gets the list of the replicas that the last one kept offline. For
// those, a missing folder or a log that ends before its recovery point is a loss however the last run ended.

// OfflineReplica is a replica that a start keeps offline.
type OfflineReplica struct {
	TopicID meta.UUID // zero if it is unknown
	// BlocksName is set if a broken link has the folder's name, so that no later topic can use it either.
	BlocksName bool
}

// OfflineReplicas lists the replicas that a start keeps offline.
type OfflineReplicas map[ident.TopicPartition]OfflineReplica

// Has reports whether the list applies to a partition of the topic with that id.
func (o OfflineReplicas) Has(tp ident.TopicPartition, topicID meta.UUID) bool {
	r, listed := o[tp]
	return listed && (r.BlocksName || !IsOtherTopic(r.TopicID, topicID))
}

func (pl *planner) staysOffline(tp ident.TopicPartition) bool {
	_, listed := pl.plan.Offline[tp]
	return listed
}

// isRunning reports whether the plan is for a running broker.
func (pl *planner) isRunning() bool { return pl.Due != nil }

// isInUse reports whether the running broker has opened a replica, which is then no part of the plan.
func (pl *planner) isInUse(t *meta.Topic, partition int32) bool {
	return pl.isRunning() && !pl.WasOffline.Has(ident.TopicPartition{Topic: t.Name, Partition: partition}, t.ID)
}

func (pl *planner) keepOfflineUnlessDue() {
	for tp, r := range pl.WasOffline {
		if pl.isRunning() && !pl.Due[tp] {
			pl.plan.Offline[tp] = r
		}
	}
}

// keepOffline limits the findings from index first on to one replica. It does nothing if all are warnings.
func (pl *planner) keepOffline(tp ident.TopicPartition, topicID meta.UUID, first int) {
	if topic := pl.Image.Topic(tp.Topic); topic != nil {
		topicID = topic.ID
	}
	isBrokenLink := func(f folder) bool {
		return f.State == logdir.FolderLive && f.BrokenLink != "" && f.BrokenLink == f.Path
	}
	for i := first; i < len(pl.plan.Findings); i++ {
		if f := &pl.plan.Findings[i]; f.Severity != Warning {
			f.Replica = tp.String()
			pl.plan.Offline[tp] = OfflineReplica{topicID, slices.ContainsFunc(pl.folders[tp], isBrokenLink)}
		}
	}
}

// reportOffline reports a finding that concerns only the partition after which f is named.
func (pl *planner) reportOffline(f *logdir.Folder, s Severity, path, problem, remedy string) {
	pl.report(s, path, problem, remedy)
	pl.keepOffline(f.TopicPartition, f.TopicID, len(pl.plan.Findings)-1)
}

// The texts of the findings about symbolic links.
const (
	BrokenLinkProblem = "the target of this symbolic link cannot be reached"
	BrokenLinkRemedy  = "Mount or restore the target, or remove the link."
)

// Alias is a symbolic link that leads to another partition folder. Deleting one would delete both.
type Alias struct{ Link, Target *logdir.Folder }

func (pl *planner) checkLinks() {
	for _, d := range pl.plan.Dirs {
		for _, f := range d.Folders {
			if f.BrokenLink != "" && f.State == logdir.FolderLive {
				pl.reportOffline(f, Conflict, f.BrokenLink, BrokenLinkProblem, BrokenLinkRemedy)
			}
		}
	}
	for _, a := range pl.Aliases {
		first := len(pl.plan.Findings)
		pl.report(Conflict, a.Link.Path, "this symbolic link leads to the same folder as "+a.Target.Path,
			"Remove the link: the broker looks for a partition in all of log.dirs.")
		if a.Target.State != logdir.FolderDeleted { // Any start would remove that folder.
			pl.keepOffline(a.Target.TopicPartition, a.Target.TopicID, first)
			pl.keepOffline(a.Link.TopicPartition, a.Link.TopicID, first)
		}
	}
}

// keepOfflineWithoutMetadata leaves the last start's replicas offline if this one cannot judge them.
func (pl *planner) keepOfflineWithoutMetadata() {
	if pl.ZooKeeper || pl.IsAuthoritative || pl.Image.Broker(pl.Self) != nil {
		return
	}
	for _, tp := range slices.SortedFunc(maps.Keys(pl.WasOffline), ident.TopicPartition.Compare) {
		pl.report(Loss, tp.String(), "the replica was offline in the last run, and this node has no copy of the metadata to check it against",
			"The node checks it again once it has fetched the metadata.")
		pl.keepOffline(tp, pl.WasOffline[tp].TopicID, len(pl.plan.Findings)-1)
	}
}

// withdrawCorrections takes back what the plan would change for a replica that stays offline. found is d as
// it was surveyed. The plan may still add a topic id or a switch marker, because they record what the next
// start could no longer conclude.
func (d *Dir) withdrawCorrections(tp ident.TopicPartition, found *logdir.Survey) {
	restoreEntry(d.RecoveryPoints, found.RecoveryPoints, tp)
	restoreEntry(d.StartOffsets, found.StartOffsets, tp)
	isOffline := func(f *logdir.Folder) bool { return f.TopicPartition == tp }
	d.Unidentified = slices.DeleteFunc(d.Unidentified, isOffline)
	d.GapsChanged = slices.DeleteFunc(d.GapsChanged, isOffline)
	d.Reinstated = slices.DeleteFunc(d.Reinstated, func(r Reinstatement) bool { return isOffline(r.Folder) })
	for _, f := range d.Folders {
		if f.TopicPartition == tp {
			f.Unused = nil
		}
	}
}

func restoreEntry(corrected, found map[ident.TopicPartition]batch.Offset, tp ident.TopicPartition) {
	if offset, listed := found[tp]; listed {
		corrected[tp] = offset
	} else {
		delete(corrected, tp)
	}
}

// finishOffline completes the plan for the replicas that stay offline, and for those that return.
func (pl *planner) finishOffline(found []Dir) {
	for tp := range pl.plan.Offline {
		pl.plan.InDoubt[tp] = true // Whatever is restored may be an old copy.
		delete(pl.plan.Missing, tp)
		if action, assigned := pl.plan.Actions[tp]; assigned && action != Refuse {
			pl.plan.Actions[tp] = KeepOffline
		}
		for i, d := range pl.plan.Dirs {
			d.withdrawCorrections(tp, found[i].Survey)
		}
	}
	// The last run has not recovered a log that it kept offline, so the way it ended says nothing about that
	// log. Without a recovery point, the broker verifies all of it.
	for tp := range pl.WasOffline {
		for _, f := range pl.folders[tp] {
			if !pl.staysOffline(tp) && (f.dir.Clean || f.dir.SameBoot) {
				delete(f.dir.RecoveryPoints, tp)
				f.dir.CheckpointsChanged = true
			}
		}
	}
}
