package partition

import (
	"fmt"
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/startup"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// A gap is a range of offsets whose segments are missing. The start finds it, or else DropMissingSegments. No
// reader passes it while another replica may have the records. Once they are known to be lost, the gap is
// forgotten, unless passing it would give a wrong answer; see HidesOutcomes. Such a gap stays, and only
// read_uncommitted consumers pass it.

// ErrMissing means that a reader has met a gap.
var ErrMissing = fmt.Errorf("%w: segments are missing", seglog.ErrCorrupt)

// Missing returns what Damage.SetMissing has stored, in order, or nil if the replica has no log. The caller
// must not modify it.
func (p *Partition) Missing() []startup.Gap {
	if gaps := p.Damage.storedGaps(); gaps != nil && p.Log() != nil {
		return gaps
	}
	return nil
}

// DropMissingSegments turns the sealed segments whose files are gone into gaps, as a start would. It reports
// whether there were any.
func (p *Partition) DropMissingSegments() (dropped bool, err error) {
	var n Notifications
	defer n.Wake()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.removed || p.Offline() {
		return false, nil
	}
	// An uncommitted record must not count as replicated when the followers pass its gap. They truncate it or
	// commit it first, unless this leader has no follower to wait for.
	end := p.HW()
	if r := p.Role(); r.Leading && len(r.ISR) == 1 && p.waiters.commitCount() == 0 {
		end = p.LEO()
	}
	dropped, err = p.Log().DropMissingSegments(end, p.addGaps)
	if dropped {
		p.advanceHighWatermark(p.LocalStart(), &n)
		p.updateLastStable()
	}
	return dropped, err
}

// addGaps records new gaps, in memory and for the next start. The caller holds mu.
func (p *Partition) addGaps(lost []logdir.Range) error {
	gaps := startup.AddGaps(p.Missing(), lost)
	p.Damage.SetMissing(gaps)
	for _, offsets := range lost {
		p.env.Log.Warn("the log goes on without segments that were removed while the node ran; to put their files back, stop the node first",
			"partition", p.String(), "firstOffset", offsets.First, "lastOffset", offsets.Next-1)
	}
	return p.Log().SaveGaps(startup.RangesOf(gaps))
}

// Gaps returns the parts of Missing that have not been deleted since.
func (p *Partition) Gaps() (gaps []startup.Gap) {
	for _, gap := range p.Missing() {
		log := p.Log()
		gap.First = max(gap.First, log.LeaderStart())
		start := log.LocalStart()
		adjoinsLog := gap.Next > start || (gap.Next == start && !log.Tiered())
		if gap.First < gap.Next && adjoinsLog {
			gaps = append(gaps, gap)
		}
	}
	return gaps
}

// HasGapIn reports whether any of the offsets [from, to) is in a gap.
func (p *Partition) HasGapIn(from, to batch.Offset) bool {
	return slices.ContainsFunc(p.Gaps(), func(gap startup.Gap) bool {
		return gap.Overlaps(logdir.Range{First: from, Next: to})
	})
}

// CheckComplete returns ErrMissing if any of the offsets [from, to) is in a gap.
func (p *Partition) CheckComplete(from, to batch.Offset) error {
	if p.HasGapIn(from, to) {
		return ErrMissing
	}
	return nil
}

// AwaitsRecordsIn is HasGapIn for a read_uncommitted consumer, which passes the lost offsets inside the log.
// It waits for those that the remote tier has, which are served once local retention has passed them.
func (p *Partition) AwaitsRecordsIn(from, to batch.Offset) bool {
	return p.awaitsReplicaIn(from, to) || slices.ContainsFunc(p.Gaps(), func(gap startup.Gap) bool {
		if !gap.Overlaps(logdir.Range{First: from, Next: to}) {
			return false
		}
		isRemote, err := p.isInRemoteTier(gap.Range)
		return isRemote || err != nil
	})
}

// awaitsReplicaIn is HasGapIn without the gaps inside the log that no replica can fill.
func (p *Partition) awaitsReplicaIn(from, to batch.Offset) bool {
	return slices.ContainsFunc(p.Gaps(), func(gap startup.Gap) bool {
		lost := gap.Lost || len(p.Role().Replicas) == 1
		passable := lost && gap.Next > p.LocalStart()
		return !passable && gap.Overlaps(logdir.Range{First: from, Next: to})
	})
}

// BoundBeforeGap lowers the bound of a read that spans segments, so that it ends at the next gap.
func (p *Partition) BoundBeforeGap(from, bound batch.Offset) batch.Offset {
	for _, gap := range p.Gaps() {
		if gap.First > from {
			return min(bound, gap.First)
		}
	}
	return bound
}

// EarliestOffset returns the offset before which records were deleted on purpose. That is the log start,
// unless the oldest segments are missing.
func (p *Partition) EarliestOffset() batch.Offset {
	if gaps := p.Gaps(); len(gaps) > 0 {
		return min(gaps[0].First, p.LogStart())
	}
	return p.LogStart()
}

// LogStart returns EarliestOffset, so that a coordinator's load meets a gap before the first segment.
func (l Leadership) LogStart() batch.Offset { return l.EarliestOffset() }

// HidesOutcomes reports whether the records around a gap give a wrong answer without those in it. A
// coordinator would have an older state, and an aborted transaction that ends in the gap would count as
// committed. It also does if the remote tier has the gap's records.
func (p *Partition) HidesOutcomes(gap logdir.Range) (bool, error) {
	if meta.IsInternalTopic(p.topic) {
		return true, nil
	}
	if isRemote, err := p.isInRemoteTier(gap); isRemote || err != nil {
		return isRemote, err
	}
	return p.Replayer().InTransactionAt(gap.First)
}

// isInRemoteTier reports whether a gap's records were uploaded. It returns ErrRemotePending if that is
// unknown.
func (p *Partition) isInRemoteTier(gap logdir.Range) (bool, error) {
	if !p.Log().Tiered() || p.env.Remote == nil {
		return false, nil
	}
	copied, known := p.env.Remote.CopiedEnd(p)
	if !known {
		return false, ErrRemotePending
	}
	return copied >= gap.Next, nil
}
