package startup

import (
	"fmt"
	"slices"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// checkRecords compares the segments of a replica with each other and with the checkpoints in source.
func (pl *planner) checkRecords(r *replica, f folder, source *Dir) {
	_, cleaned := source.CleanedOffsets[r.TopicPartition]
	if len(f.Unused) > 0 && f.ShowsCompaction && !r.compacted && !cleaned {
		pl.report(Conflict, f.SegmentPath(f.Unused[0].Base),
			"an earlier segment overlaps this one, and has gaps although the topic is not compacted",
			"One of them is from another log. Delete that one, or give it its former name.")
		return
	}
	r.compacted = r.compacted || cleaned || f.ShowsCompaction
	if !f.SwapInterrupted && len(f.Segments) > 0 {
		savedGaps := f.Gaps
		f.Exclude(0, countDeletedSegments(r, f, source))
		pl.excludeAfterCleanEnd(f, source)
		pl.excludeMisplaced(r, f)
		pl.checkOldestSegments(r, f, source) // The oldest may just have been excluded.
		for i := range f.Segments {
			pl.checkSegment(r, f, source, i)
		}
		pl.recordGaps(f, savedGaps)
	}
	pl.checkEnd(r, f, source)
}

// countDeletedSegments returns how many of the oldest segments are left from before retention deleted them,
// with a gap after them. They must not be served, since the gap may have held their transactions' markers.
func countDeletedSegments(r *replica, f folder, source *Dir) int {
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

// excludeAfterCleanEnd sets the segments aside that follow a gap at the offset where the log was closed. They
// are from another time.
func (pl *planner) excludeAfterCleanEnd(f folder, source *Dir) {
	end, listed := source.RecoveryPoints[f.TopicPartition]
	for i := 1; source.Clean && listed && i < len(f.Segments); i++ {
		s, next := f.Segments[i-1], f.Segments[i].Base
		if s.End == end && !s.Damaged && !s.Misplaced && max(end, source.StartOffsets[f.TopicPartition]) < next {
			f.Exclude(i, len(f.Segments))
			pl.markInDoubt(f.TopicPartition)
		}
	}
}

// excludeMisplaced sets the segments aside whose offsets contradict their names. Either may be wrong, so the
// log may then lack the offsets that the name stands for, or the segment's last one.
func (pl *planner) excludeMisplaced(r *replica, f folder) {
	for i, s := range slices.Backward(f.Segments) {
		if !s.Misplaced {
			continue
		}
		pl.reportLoss(r, f.SegmentPath(s.Base), fmt.Sprintf("the last offset of the segment is %d, which contradicts its name or the name of the next one", s.End-1),
			"If the segment was renamed, give it its former name.")
		f.Exclude(i, i+1)
		if i < len(f.Segments) {
			f.Gaps = append(slices.Clip(f.Gaps),
				logdir.Range{First: s.Base, Next: f.Segments[i].Base}, logdir.Range{First: s.End - 1, Next: s.End})
		}
	}
}

// checkSegment looks for damage in a segment, and for a gap after it.
func (pl *planner) checkSegment(r *replica, f folder, source *Dir, i int) {
	s := f.Segments[i]
	gap := logdir.Range{First: max(s.End, source.StartOffsets[r.TopicPartition])}
	if i+1 < len(f.Segments) {
		gap.Next = f.Segments[i+1].Base
	}
	gapHadRecords := !r.compacted || s.Torn || s.IndexedEnd > s.End ||
		slices.ContainsFunc(f.Gaps, gap.Overlaps) ||
		slices.ContainsFunc(f.OrphanIndexes, func(o batch.Offset) bool { return o >= s.End && o < gap.Next })
	switch {
	case !source.Clean && !source.SameBoot && s.End >= source.RecoveryPoints[r.TopicPartition]:
	// It was not synced at the power loss, which recovery handles.
	case s.Damaged:
		pl.plan.Unclean = true
		pl.report(Warning, f.SegmentPath(s.Base), fmt.Sprintf("the segment is damaged at offset %d", s.End),
			"The intact batches are served. `kalda doctor --deep` verifies all of them.")
	case gap.First < gap.Next && gapHadRecords:
		pl.reportMissing(f, gap)
		if !source.Clean && s.End >= source.RecoveryPoints[r.TopicPartition] { // It may be a snapshot's lost write.
			pl.markInDoubt(r.TopicPartition)
		}
	}
}

// checkEnd looks for missing newest records.
func (pl *planner) checkEnd(r *replica, f folder, source *Dir) {
	tp, end := r.TopicPartition, f.End()
	var last logdir.SegmentExtent
	if n := len(f.Segments); n > 0 {
		last = f.Segments[n-1]
	}
	recoveryPoint, listed := source.RecoveryPoints[tp]
	reached, evidence := recoveryPoint, source.PathOf(logdir.FileRecoveryPoints)
	if start := source.StartOffsets[tp]; source.Clean && start > reached {
		reached, evidence = start, source.PathOf(logdir.FileStartOffsets)
	}
	// The checkpoints of a running node are copied at another time than its segments, and so prove no loss.
	proven := end < reached && (source.Clean || len(f.Segments) == 0 || r.wasOffline)
	if (source.Clean || source.SameBoot || source.Distrusted) && f.LastSnapshotOffset > reached {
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
	lostAllSegments := len(f.Segments) == 0 && listed
	crashedInThisBoot := !source.Clean && source.SameBoot
	switch {
	case f.ResetInterrupted:
		pl.markInDoubt(tp) // The broker itself was discarding these records.
	case proven: // New records would take the offsets, so that the missing files could never be put back.
		pl.reportLoss(r, f.Path, missing(), "Restore the partition's files.")
	case lostAllSegments && (crashedInThisBoot || r.wasOffline):
		pl.reportLoss(r, f.Path, "the partition's segments are missing", "Restore the partition's files.")
	case end < reached:
		pl.markInDoubt(tp)
		pl.report(Warning, f.Path, missing(), remedy)
	case orphan < len(f.OrphanIndexes) && !f.SwapInterrupted:
		if source.SameBoot && !source.Clean { // A power loss has put the replica in doubt already.
			pl.markInDoubt(tp)
		}
		pl.report(Warning, f.SegmentPath(f.OrphanIndexes[orphan]),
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
		f.dir.CheckpointsChanged = true
	}
}
