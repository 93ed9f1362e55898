package startup

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

// Gap is a range of offsets before the end of a log, whose segments are missing.
type Gap struct {
	logdir.Range
	Accepted bool // All readers may pass it if no replica has the records; see reportMissing.
	Lost     bool // The running broker has found that no replica has them.
}

// AddGaps returns the gaps of a log that has lost further segments. A gap that grows must be judged anew.
func AddGaps(gaps []Gap, lost []logdir.Range) (merged []Gap) {
	all := slices.Clone(gaps)
	for _, offsets := range lost {
		all = append(all, Gap{Range: offsets})
	}
	slices.SortFunc(all, func(a, b Gap) int { return cmp.Compare(a.First, b.First) })
	for _, gap := range all {
		if n := len(merged); n > 0 && merged[n-1].Next >= gap.First {
			last := merged[n-1]
			merged[n-1] = Gap{First: last.First, Next: max(last.Next, gap.Next)}
		} else {
			merged = append(merged, gap)
		}
	}
	return merged
}

// RangesOf returns the offsets of gaps.
func RangesOf(gaps []Gap) (ranges []logdir.Range) {
	for _, gap := range gaps {
		ranges = append(ranges, gap.Range)
	}
	return ranges
}

// MissingOffsets lists the gaps of each log, in order.
type MissingOffsets map[ident.TopicPartition][]Gap

// checkOldestSegments looks for missing oldest segments. The proof is a file that retention would have
// removed or corrected: an index, or the epoch file. The checkpoint of start offsets proves nothing, because
// it holds the leader's start, which a follower's own retention often passes. A kill in a log's first seconds
// leaves no epoch file, so a removal of segments with their indexes then goes unnoticed, as in Apache Kafka.
func (pl *planner) checkOldestSegments(r *replica, f folder, source *Dir) {
	if len(f.Segments) == 0 || pl.MayBeTiered[r.Topic] { // The broker finds out what the remote tier has.
		return
	}
	first, start := f.Segments[0].Base, f.FirstEpochStart
	// A crash can come between retention's renames and its write of the epoch file.
	if r.expires && !source.Clean && f.HasExpiredSegments {
		start = first
	}
	if len(f.OrphanIndexes) > 0 {
		start = min(start, f.OrphanIndexes[0])
	}
	for _, known := range f.Gaps {
		if known.Next >= min(start, first) { // Otherwise retention has deleted later segments since.
			start = min(start, known.First)
		}
	}
	saved, listed := source.StartOffsets[r.TopicPartition]
	start = max(start, saved)
	if start >= first {
		return
	}
	pl.reportMissing(f, logdir.Range{First: start, Next: first})
	// Without an entry, the records count as deleted. That is harmless only where retention could have done it,
	// and no other replica follows suit.
	if !listed && (r.replicated || !r.expires) {
		f.setStartOffset(start)
	}
}

// reportMissing reports that a log lacks records before its end. Every replica may have the same gap, so the
// log keeps all its segments. Its end is intact, so the replica is not in doubt.
//
// Apache Kafka starts on such a log, and removes no sign of the loss but the indexes without a segment. So in
// a directory that it has used last, only such an index proves that the gap is new.
func (pl *planner) reportMissing(f folder, gap logdir.Range) {
	finding := Finding{
		Severity: Warning, Path: f.Path, Acceptable: true,
		Problem: fmt.Sprintf("offsets %d to %d are missing", gap.First, gap.Next-1),
		Remedy:  "The other records are served. If another replica has these, they are copied again. Otherwise restore their segments. Without them, a coordinator or a transaction that depends on them waits for `kalda doctor --accept-loss`.",
	}
	isInGap := func(o batch.Offset) bool { return o >= gap.First && o < gap.Next }
	inherited := f.dir.LastUsedByApache && !slices.ContainsFunc(f.OrphanIndexes, isInGap)
	if inherited || pl.Accepted[finding.Key()] {
		finding.Accepted, finding.Remedy = true, acceptedGapRemedy
	}
	pl.plan.Findings = append(pl.plan.Findings, finding)
	tp := f.TopicPartition
	pl.plan.Missing[tp] = append(pl.plan.Missing[tp], Gap{Range: gap, Accepted: finding.Accepted})
}

const acceptedGapRemedy = "The loss was accepted, or dates from Apache Kafka. Readers pass over these offsets unless another replica has them."

// recordGaps has the start save a folder's gaps, unless they are those that the survey has read.
func (pl *planner) recordGaps(f folder, saved []logdir.Range) {
	f.Gaps = RangesOf(pl.plan.Missing[f.TopicPartition])
	if !slices.Equal(f.Gaps, saved) {
		f.dir.GapsChanged = append(f.dir.GapsChanged, f.Folder)
	}
}
