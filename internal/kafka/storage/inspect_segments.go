package storage

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
)

// checkLastRun distrusts a directory whose side files overstate what its last run has left.
func (in *Inspection) checkLastRun(d *directory) {
	self := in.metadata.image.Broker(meta.NodeID(in.node.ID))
	var problem string
	switch {
	// A start that failed before it opened the directory can leave this state too.
	case self != nil && d.BrokerEpoch >= 0 && d.BrokerEpoch < self.Epoch && slices.Contains(self.LogDirs, d.id):
		problem = fmt.Sprintf("the directory is older than the metadata log: it was closed in broker epoch %d, and the last run had epoch %d", d.BrokerEpoch, self.Epoch)
	case !d.Clean && d.Copied:
		problem = "the directory is a copy from a node that had not stopped cleanly"
	case !d.Clean && d.SameBoot && slices.ContainsFunc(d.Folders, d.showsLostWrites):
		problem = "the directory has lost writes, although the machine has not restarted"
	default:
		return
	}
	d.Clean, d.SameBoot, d.distrusted, in.treatAsUnclean = false, false, true, true
	in.markAllInDoubt(d)
	in.report(Warning, d.Path, problem, "Its logs are recovered as after a power loss. If it was restored from a backup, the records written since then are missing.")
}

// showsLostWrites reports whether a folder is in a state that the death of a process cannot leave.
func (d *directory) showsLostWrites(f *seglog.Folder) bool {
	if f.Err != nil || f.ResetInterrupted || len(f.Segments) == 0 {
		return false
	}
	synced, last := d.RecoveryPoints[f.TopicPartition], len(f.Segments)-1
	for i, s := range f.Segments[:last] {
		if !s.Damaged && s.End < f.Segments[i+1].Base && s.End >= max(synced, d.CleanedOffsets[f.TopicPartition]) {
			return true
		}
	}
	return !f.Segments[last].Damaged && f.End() < max(synced, f.LastSnapshotOffset)
}

// checkRecords compares the segments of a replica with each other and with the checkpoints in source.
func (in *Inspection) checkRecords(r *replica, f folder, source *directory) {
	_, cleaned := source.CleanedOffsets[r.TopicPartition]
	if len(f.Unused) > 0 && f.ShowsCompaction && !r.compacted && !cleaned {
		in.report(Conflict, f.SegmentPath(f.Unused[0].Base),
			"an earlier segment overlaps this one, and has gaps although the topic is not compacted", misplacedRemedy)
		return
	}
	r.compacted = r.compacted || cleaned || f.ShowsCompaction
	if !f.SwapInterrupted && len(f.Segments) > 0 {
		f.Exclude(0, countDeletedSegments(r, f, source))
		in.checkOldestSegments(r, f, source)
		for i := 0; i < len(f.Segments); i++ { // checkSegment may shorten the list.
			in.checkSegment(r, f, source, i)
		}
	}
	in.checkEnd(r, f, source)
}

const misplacedRemedy = "Move the segment that was copied or renamed out of the folder, or give it its former name."

// countDeletedSegments returns how many of the oldest segments are left from before retention deleted them,
// with a gap after them. They must not be served, since the gap may have held their transactions' markers.
func countDeletedSegments(r *replica, f folder, source *directory) int {
	if r.compacted && !(r.expires && source.Copied) {
		return 0
	}
	start := max(f.FirstEpochStart, source.StartOffsets[r.TopicPartition])
	for n := len(f.Segments) - 1; n > 0; n-- {
		end, next := f.Segments[n-1].End, f.Segments[n].Base
		deleted := start >= next && end < source.RecoveryPoints[r.TopicPartition]
		if source.Copied { // Its start may lag behind its segments.
			deleted = start >= end && start > f.Segments[0].Base
		}
		if end < next && deleted && !f.Segments[n-1].Damaged {
			return n
		}
	}
	return 0
}

// checkOldestSegments looks for missing oldest segments. The evidence may only be lagging behind retention.
func (in *Inspection) checkOldestSegments(r *replica, f folder, source *directory) {
	first, start := f.Segments[0].Base, f.FirstEpochStart
	if len(f.OrphanIndexes) > 0 {
		start = min(start, f.OrphanIndexes[0])
	}
	start = max(start, source.StartOffsets[r.TopicPartition])
	if start < first && !r.tiered { // The broker finds out whether the remote tier has them.
		in.report(Warning, f.Path, fmt.Sprintf("the segments with offsets %d to %d are missing", start, first-1),
			"Restore them, unless retention or an operator was meant to delete them.")
	}
}

// checkSegment looks for a segment that is out of place or damaged, and for a gap after it.
func (in *Inspection) checkSegment(r *replica, f folder, source *directory, i int) {
	switch s := f.Segments[i]; {
	case s.Misplaced && r.dispensable:
		in.endLogBefore(f, i, "the offsets in "+filepath.Base(f.SegmentPath(s.Base))+" do not fit its name")
	case s.Misplaced:
		in.report(Conflict, f.SegmentPath(s.Base), fmt.Sprintf("the last offset of the segment is %d, which contradicts its name or the name of the next one", s.End-1), misplacedRemedy)
	case !source.Clean && !source.SameBoot && s.End >= source.RecoveryPoints[r.TopicPartition]:
		// It was not synced at the power loss, which recovery handles.
	case s.Damaged:
		in.treatAsUnclean = true
		in.report(Warning, f.SegmentPath(s.Base), fmt.Sprintf("the segment is damaged at offset %d", s.End),
			"The intact batches are served. `kalda doctor --deep` verifies all of them.")
	case i+1 < len(f.Segments) && max(s.End, source.StartOffsets[r.TopicPartition]) < f.Segments[i+1].Base:
		in.checkGap(r, f, source, i)
	}
}

// checkGap decides about the gap after segment i. No fetch fills a gap, so a replica that kept one would hide
// the other replicas' records whenever it leads.
func (in *Inspection) checkGap(r *replica, f folder, source *directory, i int) {
	s, next := f.Segments[i], f.Segments[i+1].Base
	recoveryPoint, listed := source.RecoveryPoints[r.TopicPartition]
	closedHere := source.Clean && listed && s.End == recoveryPoint // The later segments are from another time.
	hadRecords := s.Torn || s.IndexedEnd > s.End ||
		slices.ContainsFunc(f.OrphanIndexes, func(o batch.Offset) bool { return o >= s.End && o < next })
	problem := fmt.Sprintf("offsets %d to %d are missing before %s", s.End, next-1, filepath.Base(f.SegmentPath(next)))
	// A gap that no earlier start has seen is this replica's own. Any other may be in all replicas.
	isNew := source.HasBootID && !in.accepted[(&Finding{Path: f.Path, Problem: problem}).key()]
	switch {
	case r.compacted && !hadRecords && !closedHere:
	case closedHere, r.dispensable && isNew:
		in.endLogBefore(f, i+1, problem)
	case r.unreplicated:
		in.report(Warning, f.Path, problem, "The other records are served. Restore the segment that held these.")
	default:
		in.report(Loss, f.Path, problem, "Restore the segment that held them, for example with the folder of another replica. If the topic was once compacted, another broker may have written this gap, and nothing is lost.")
	}
}

// endLogBefore sets the segments from index i on aside.
func (in *Inspection) endLogBefore(f folder, i int, problem string) {
	f.Exclude(i, len(f.Segments))
	in.markInDoubt(f.TopicPartition)
	in.report(Warning, f.Path, problem, "The log ends there, and the replica fetches what other replicas have.")
}

// checkEnd looks for missing newest records.
func (in *Inspection) checkEnd(r *replica, f folder, source *directory) {
	tp, end := r.TopicPartition, f.End()
	var last seglog.SegmentExtent
	if n := len(f.Segments); n > 0 {
		last = f.Segments[n-1]
	}
	recoveryPoint, listed := source.RecoveryPoints[tp]
	reached, evidence := recoveryPoint, filepath.Join(source.Path, "recovery-point-offset-checkpoint")
	if start := source.StartOffsets[tp]; source.Clean && start > reached {
		reached, evidence = start, filepath.Join(source.Path, "log-start-offset-checkpoint")
	}
	// The checkpoints of a running node are copied at another time than its segments, and so prove no loss.
	proven := end < reached && (source.Clean || len(f.Segments) == 0)
	if (source.Clean || source.SameBoot || source.distrusted) && f.LastSnapshotOffset > reached {
		reached, evidence = f.LastSnapshotOffset, "its producer snapshot"
	}
	if last.Damaged {
		end = f.EndPastDamage
		if end == 0 || end >= reached {
			return // Recovery keeps the damage and the offsets that it held.
		}
	} else if source.Clean && listed && end-last.LastGap == recoveryPoint {
		end = recoveryPoint // Loading the log corrects the last batch's base offset by the recovery point.
	}
	const remedy = "The replica fetches what other replicas have. This is expected after a restore from a copy of a running node."
	missing := func() string {
		return fmt.Sprintf("offsets %d to %d are missing at the end, according to %s", end, reached-1, evidence)
	}
	orphan, _ := slices.BinarySearch(f.OrphanIndexes, f.End())
	switch {
	case f.ResetInterrupted:
		in.markInDoubt(tp) // The broker itself was discarding these records.
	case proven: // New records would take the offsets, so that the missing files could never be put back.
		in.reportLoss(r, f.Path, missing(), "Restore the partition's files.")
	case len(f.Segments) == 0 && listed && !source.Clean && source.SameBoot:
		in.reportLoss(r, f.Path, "the partition's segments are missing", "Restore the partition's files.")
	case end < reached:
		in.markInDoubt(tp)
		in.report(Warning, f.Path, missing(), remedy)
	case orphan < len(f.OrphanIndexes) && !f.SwapInterrupted:
		if source.SameBoot && !source.Clean { // A power loss has put the replica in doubt already.
			in.markInDoubt(tp)
		}
		in.report(Warning, f.SegmentPath(f.OrphanIndexes[orphan]),
			"the newest segment is missing, but its index is there", remedy)
	}
	f.correctRecoveryPoint(end)
}

// correctRecoveryPoint corrects the checkpoint for a log that ends at end. After a clean shutdown, the
// recovery point is trusted as the end of the log and bounds its high watermark, so a wrong one must be
// removed.
func (f folder) correctRecoveryPoint(end batch.Offset) {
	tp := f.TopicPartition
	if point, ok := f.dir.RecoveryPoints[tp]; ok && (point > end || point < end && f.dir.Clean) {
		delete(f.dir.RecoveryPoints, tp)
		if !f.dir.Clean {
			f.dir.RecoveryPoints[tp] = end
		}
		f.dir.checkpointsChanged = true
	}
}

// excludeTrimmedMetadata excludes the segments of the metadata log before a gap that a snapshot covers.
func (in *Inspection) excludeTrimmedMetadata() {
	log := in.metadataDirectory().MetadataLog
	if log == nil || log.Err != nil {
		return
	}
	_, covered, _ := newestSnapshot(in.fs, log.Path) // checkMetadataLog reports the error.
	for n := len(log.Segments) - 1; n > 0; n-- {
		if s, next := log.Segments[n-1], log.Segments[n].Base; !s.Damaged && s.End < next && next <= covered {
			log.Exclude(0, n)
			return
		}
	}
}

// reportUnusedSegments reports the segments that the start sets aside.
func (in *Inspection) reportUnusedSegments() {
	for _, d := range in.dirs {
		for _, f := range d.withUnusedSegments() {
			in.report(Warning, f.Path, fmt.Sprintf("%d segments, such as %s, do not fit the log, as in a copy that holds files of different times", len(f.Unused), filepath.Base(f.SegmentPath(f.Unused[0].Base))),
				"They are kept as *.unused.damaged files. Delete those when you have checked the restored data.")
		}
	}
}

func (d *directory) withUnusedSegments() []*seglog.Folder {
	return slices.DeleteFunc(append(slices.Clone(d.Folders), d.MetadataLog), func(f *seglog.Folder) bool {
		return f == nil || f.Err != nil || len(f.Unused) == 0
	})
}
