package storage

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
)

// checkRecords compares the segments of a replica with each other and with the checkpoints in source.
func (in *Inspection) checkRecords(r *replica, f folder, source *directory) {
	if !f.SwapInterrupted && len(f.Segments) > 0 {
		in.checkOldestSegments(r, f, source)
		for i := range f.Segments {
			in.checkSegment(r, f, source, i)
		}
	}
	in.checkEnd(r, f, source)
}

// checkOldestSegments looks for missing oldest segments.
func (in *Inspection) checkOldestSegments(r *replica, f folder, source *directory) {
	first, start := f.Segments[0].Base, f.FirstEpochStart
	if r.tiered { // The broker finds out whether the remote tier has them.
		return
	}
	certain := source.Clean && !f.HasKeptEpochs // After a crash, the epochs may not reflect retention yet.
	if len(f.OrphanIndexes) > 0 && f.OrphanIndexes[0] < first {
		start, certain = min(start, f.OrphanIndexes[0]), source.Clean || source.SameBoot
	}
	if start = max(start, source.StartOffsets[r.TopicPartition]); start >= first {
		return
	}
	severity := Warning
	if certain && !r.refetchable {
		severity = Loss
	}
	in.report(severity, f.Path, fmt.Sprintf("the segments with offsets %d to %d are missing", start, first-1),
		"Restore them, unless retention or an operator was meant to delete them.")
}

// checkSegment looks for a segment that is out of place, and for missing records before the next one.
func (in *Inspection) checkSegment(r *replica, f folder, source *directory, i int) {
	s, tp := f.Segments[i], r.TopicPartition
	if s.Misplaced {
		in.report(Conflict, f.SegmentPath(s.Base), fmt.Sprintf("the last offset of the segment is %d, which contradicts its name or the name of the next one", s.End-1),
			"Move the segment that was copied or renamed out of the folder, or give it its former name.")
		return
	}
	if !source.Clean && !source.SameBoot && s.End >= source.RecoveryPoints[tp] {
		return // It was not synced at the power loss, which recovery handles.
	}
	if s.Damaged {
		in.treatAsUnclean = true
		in.report(Warning, f.SegmentPath(s.Base), fmt.Sprintf("the segment is damaged at offset %d", s.End),
			"The intact batches are served. `kalda doctor --deep` verifies all of them.")
	}
	if s.Damaged || i+1 == len(f.Segments) {
		return
	}
	next := f.Segments[i+1].Base
	_, cleaned := source.CleanedOffsets[tp]
	mayHaveGaps := r.compacted || cleaned || f.ShowsCompaction
	// If the log ended here at the clean shutdown, a backup has been restored over newer segments.
	recoveryPoint, listed := source.RecoveryPoints[tp]
	hasEvidenceOfLoss := s.Torn || s.IndexedEnd > s.End || source.Clean && listed && s.End == recoveryPoint ||
		slices.ContainsFunc(f.OrphanIndexes, func(o batch.Offset) bool { return o >= s.End && o < next })
	if s.End >= next || next <= source.StartOffsets[tp] || mayHaveGaps && !hasEvidenceOfLoss {
		return
	}
	remedy := "Restore the segment that held them."
	if !hasEvidenceOfLoss {
		remedy += " If the topic was once compacted, another broker may have written this gap, and nothing is lost."
	}
	if r.refetchable {
		remedy += " Or move the whole folder out of the log directories; the broker then copies the partition from its leader."
	}
	in.report(Loss, f.Path, fmt.Sprintf("offsets %d to %d are missing before %s", s.End, next-1,
		filepath.Base(f.SegmentPath(next))), remedy)
}

// checkEnd looks for missing newest records.
func (in *Inspection) checkEnd(r *replica, f folder, source *directory) {
	tp, end := r.TopicPartition, f.End()
	var last seglog.SegmentExtent
	if n := len(f.Segments); n > 0 {
		last = f.Segments[n-1]
	}
	reached, evidence := source.RecoveryPoints[tp], filepath.Join(source.Path, "recovery-point-offset-checkpoint")
	if start := source.StartOffsets[tp]; source.Clean && start > reached {
		reached, evidence = start, filepath.Join(source.Path, "log-start-offset-checkpoint")
	}
	if (source.Clean || source.SameBoot && !last.Torn) && f.LastSnapshotOffset > reached {
		reached, evidence = f.LastSnapshotOffset, "its producer snapshot"
	}
	if last.Damaged {
		if end = f.EndPastDamage; end == 0 || end >= reached {
			return // Recovery keeps the damage and the offsets that it held.
		}
	}
	recoveryPoint, listed := source.RecoveryPoints[tp]
	if source.Clean && !last.Damaged && listed && end-last.LastGap == recoveryPoint {
		end = recoveryPoint // Loading the log corrects the last batch's base offset by the recovery point.
	}
	switch {
	case f.ResetInterrupted:
		in.markInDoubt(tp) // The broker itself was discarding these records.
	case end < reached:
		in.reportLoss(r, f.Path, fmt.Sprintf("offsets %d to %d are missing at the end, according to %s",
			end, reached-1, evidence), "Restore the partition's files.")
	case len(f.Segments) == 0 && listed && !source.Clean && source.SameBoot:
		in.reportLoss(r, f.Path, "the partition's segments are missing", "Restore the partition's files.")
	case !f.SwapInterrupted:
		in.checkNewestSegment(r, f, source)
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

// checkNewestSegment looks for a missing segment that is newer than the checkpoints and has left its index.
func (in *Inspection) checkNewestSegment(r *replica, f folder, source *directory) {
	i, _ := slices.BinarySearch(f.OrphanIndexes, f.End())
	if i == len(f.OrphanIndexes) {
		return
	}
	const problem = "the newest segment is missing, but its index is there"
	if path := f.SegmentPath(f.OrphanIndexes[i]); source.SameBoot && !source.Clean {
		in.reportLoss(r, path, problem, "Restore the segment.")
	} else {
		in.report(Warning, path, problem, "Restore the segment, unless it was lost in a power loss before it was synced.")
	}
}
