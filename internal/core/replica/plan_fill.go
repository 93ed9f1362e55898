package replica

import (
	"slices"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// A replica that rebuilds its log asks the others for each range that it cannot read. This file decides what
// follows from their answers.

// RangeState is what another replica has at the first offset of a range.
type RangeState uint8

// The states.
const (
	RangeUnknown RangeState = iota // It did not answer.
	RangeServed                    // It serves the offset, and its next batch begins at From.
	RangeLacked                    // It has deleted or lost the offsets before From.
	RangeBeyond                    // Its log ends before the range.
	RangeDiffers                   // Its records are not proven to be those that this replica had.
)

// RangeAnswer is one replica's answer.
type RangeAnswer struct {
	State          RangeState
	From           batch.Offset
	InSync, Leader bool
	Removing       bool // A reassignment removes the replica.
}

// FillAction says how a rebuild continues at the first offset of a range.
type FillAction uint8

// The actions.
const (
	FillWait      FillAction = iota // A replica that has not answered may have the records.
	FillCopy                        // Take the batches of the answer Source.
	FillCompacted                   // Compaction has removed the offsets before Next.
	FillLost                        // No replica has the offsets before Next.
)

// Fill is the result of PlanFill.
type Fill struct {
	Action FillAction
	Source int
	Next   batch.Offset // the first offset of the range that some replica has, or its end
}

// PlanFill chooses the replica whose records begin first, so that replicas with different gaps complete each
// other. Offsets count as lost only when every replica has shown that it lacks them, except one that is out
// of sync and that the operator has given up.
func PlanFill(want logdir.Range, compacted bool, answers []RangeAnswer) Fill {
	fill := Fill{Next: want.Next}
	allAnswered, explained := true, false
	for _, a := range answers {
		switch a.State {
		case RangeServed, RangeLacked:
			fill.Next = min(fill.Next, max(a.From, want.First))
			explained = explained || compacted && a.InSync && a.State == RangeServed
		case RangeUnknown, RangeDiffers:
			allAnswered = allAnswered && a.Removing && !a.InSync
		case RangeBeyond:
		}
	}
	fill.Source = slices.IndexFunc(answers, func(a RangeAnswer) bool {
		return a.State == RangeServed && a.From <= fill.Next && a.From < want.Next
	})
	switch {
	case fill.Source >= 0 && (fill.Next == want.First || explained):
		fill.Action = FillCopy
	case explained:
		fill.Action = FillCompacted
	case allAnswered:
		fill.Action = FillLost
	}
	return fill
}

// LeaderDiverges reports whether the leader's log does not continue this one at the first offset of a range.
// A follower would truncate there, if its files allowed that.
func LeaderDiverges(want logdir.Range, highWatermark batch.Offset, answers []RangeAnswer) bool {
	return slices.ContainsFunc(answers, func(a RangeAnswer) bool {
		return a.Leader && (a.State == RangeBeyond || a.State == RangeDiffers && want.First >= highWatermark)
	})
}

// HasBetterLeader reports whether an in-sync replica would serve clients where this one cannot. It has the
// range, or else the range is uncommitted and blocks all followers.
func HasBetterLeader(want logdir.Range, answers []RangeAnswer) bool {
	return slices.ContainsFunc(answers, func(a RangeAnswer) bool {
		return a.InSync && (a.State == RangeBeyond || a.State == RangeServed && a.From < want.Next)
	})
}

// OfferedBatch describes a batch of another replica, at offsets that this replica once had.
type OfferedBatch struct {
	Epoch, LocalEpoch batch.Epoch // negative if unknown
	Committed         bool        // Both replicas know the batch's offsets to be committed.
	InSync            bool        // the other replica
}

// IsOriginal reports whether it is the batch that this replica had. Equal offsets and leader epochs prove
// that. So does a commit, unless the other replica may have missed an unclean election and the epochs differ.
func (h OfferedBatch) IsOriginal() bool {
	sameEpoch := h.Epoch >= 0 && h.Epoch == h.LocalEpoch
	return sameEpoch || h.Committed && (h.InSync || h.LocalEpoch < 0)
}
