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
	if !f.Swapping && len(f.Segments) > 0 {
		in.checkHead(r, f, source)
		for i := range f.Segments {
			in.checkSegment(r, f, source, i)
		}
	}
	in.checkEnd(r, f, source)
}

// checkHead looks for missing oldest segments.
func (in *Inspection) checkHead(r *replica, f folder, source *directory) {
	first, start := f.Segments[0].Base, f.EpochStart
	if r.tiered { // The broker finds out whether the remote tier has them.
		return
	}
	certain := source.Clean // after a crash the epochs may not yet show what retention deleted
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
		in.report(Conflict, f.SegmentPath(s.Base), fmt.Sprintf("the segment ends at offset %d, which contradicts its name or the name of the next one", s.End-1),
			"Move the segment that was copied or renamed out of the folder, or give it its former name.")
		return
	}
	if !source.Clean && !source.SameBoot && s.End >= source.RecoveryPoints[tp] {
		return // it was not synced when the machine stopped: recovery handles that
	}
	if s.Damaged {
		in.unclean = true
		in.report(Warning, f.SegmentPath(s.Base), fmt.Sprintf("the segment is damaged at offset %d", s.End),
			"The intact batches are served. `kalda doctor --deep` verifies all of them.")
	}
	if s.Damaged || i+1 == len(f.Segments) {
		return
	}
	next := f.Segments[i+1].Base
	_, cleaned := source.CleanedOffsets[tp]
	mayHaveGaps := r.compacted || cleaned || f.Sparse
	// If the log ended here at the clean shutdown, a backup was unpacked over newer segments.
	point, listed := source.RecoveryPoints[tp]
	traces := s.Torn || s.IndexedEnd > s.End || source.Clean && listed && s.End == point ||
		slices.ContainsFunc(f.OrphanIndexes, func(o batch.Offset) bool { return o >= s.End && o < next })
	if s.End >= next || next <= source.StartOffsets[tp] || mayHaveGaps && !traces {
		return
	}
	remedy := "Restore the segment that held them."
	if !traces {
		remedy += " If the topic was once compacted, another broker may have written this gap, and nothing is lost."
	}
	if r.refetchable {
		remedy += " Or move the whole folder out of the log directories, and it is fetched from the leader."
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
	reached, witness := source.RecoveryPoints[tp], filepath.Join(source.Path, "recovery-point-offset-checkpoint")
	if start := source.StartOffsets[tp]; source.Clean && start > reached {
		reached, witness = start, filepath.Join(source.Path, "log-start-offset-checkpoint")
	}
	if (source.Clean || source.SameBoot && !last.Torn) && f.SnapshotEnd > reached {
		reached, witness = f.SnapshotEnd, "its producer snapshot"
	}
	if last.Damaged {
		if end = f.EndPastDamage; end == 0 || end >= reached {
			return // Recovery keeps the damage and the offsets that it held.
		}
	}
	point, listed := source.RecoveryPoints[tp]
	if source.Clean && !last.Damaged && listed && end-last.LastGap == point {
		end = point // Loading the log corrects the last batch's base offset by the recovery point.
	}
	switch {
	case f.Resetting:
		in.doubt(tp) // The broker itself was discarding these records.
	case end < reached:
		in.reportLoss(r, f.Path, fmt.Sprintf("offsets %d to %d are missing at the end, according to %s",
			end, reached-1, witness), "Restore the partition's files.")
	case len(f.Segments) == 0 && listed && !source.Clean && source.SameBoot:
		in.reportLoss(r, f.Path, "the partition's segments are missing", "Restore the partition's files.")
	case !f.Swapping:
		in.checkNewestSegment(r, f, source)
	}
	f.correctRecoveryPoint(end)
}

// correctRecoveryPoint amends the checkpoint for a log that ends at end. After a clean shutdown the recovery
// point is taken for the end of the log, and bounds its high watermark, so a wrong one must go.
func (f folder) correctRecoveryPoint(end batch.Offset) {
	tp := f.TopicPartition
	if point, ok := f.dir.RecoveryPoints[tp]; ok && (point > end || point < end && f.dir.Clean) {
		delete(f.dir.RecoveryPoints, tp)
		if !f.dir.Clean {
			f.dir.RecoveryPoints[tp] = end
		}
		f.dir.amended = true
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
		in.report(Warning, path, problem, "Restore the segment, unless a power cut took it before it was synced.")
	}
}
