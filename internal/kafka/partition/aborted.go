package partition

import (
	"math"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
)

// Damage can hide a transaction marker, change it, or make another batch look like one. A replay then gives a
// wrong outcome to the transaction that was open there, and the transaction index keeps that outcome until
// the repair replays the log again. Records after the damage are not affected, because their own marker
// follows them.

// AbortedIn lists the aborted transactions for a slice that was read between the offsets from and bound. It
// fails while a later hole or gap awaits its repair.
func (p *Partition) AbortedIn(s *seglog.Slice, from, bound batch.Offset) ([]seglog.AbortedTxn, error) {
	if err := p.CheckComplete(from, math.MaxInt64); err != nil {
		return nil, err
	}
	if err := p.verifyAbortsOfSlice(s, from, bound); err != nil {
		return nil, err
	}
	log := p.Log()
	aborted, err := log.AbortedInSlice(s, from, bound)
	if err != nil || s.Len() == 0 || !log.WasDamagedAfter(from) {
		return aborted, err
	}
	p.mu.Lock() // A repair removes its hole before it has corrected the index.
	defer p.mu.Unlock()
	if err := p.loadProducers(); err != nil {
		return nil, err
	}
	if p.Log() != log || p.Bound(ReadCommitted) < bound { // A repair may have revealed an open transaction.
		return nil, seglog.ErrChanged
	}
	if err := p.CheckRepaired(from, math.MaxInt64); err != nil {
		return nil, err
	}
	return log.AbortedInSlice(s, from, bound)
}

// boundOfKnownOutcomes is the counterpart of AbortedIn's checks for the remote tier, and runs before the
// read. It returns the bound to read with.
func (p *Partition) boundOfKnownOutcomes(from, bound batch.Offset) (batch.Offset, error) {
	if !p.Log().WasDamagedAfter(from) {
		return bound, p.CheckComplete(from, math.MaxInt64)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.loadProducers(); err != nil {
		return 0, err
	}
	return min(bound, p.Bound(ReadCommitted)), p.CheckRepaired(from, math.MaxInt64)
}

// indexCorrector returns the function with which a replay completes and corrects the transaction index. No
// transaction spans an intact marker of its producer, but an abort does if that marker was damaged when the
// abort was indexed. The caller holds mu.
func (p *Partition) indexCorrector() func(batch.View, *replica.Aborted) error {
	log, lastMarker := p.Log(), map[int64]batch.Offset{}
	return func(v batch.View, aborted *replica.Aborted) error {
		if err := p.indexAborted(aborted); err != nil || !isMarker(v) || log.InHole(v.BaseOffset()) {
			return err
		}
		previous, found := lastMarker[v.ProducerID()]
		lastMarker[v.ProducerID()] = v.BaseOffset()
		if !found {
			return nil
		}
		return log.RaiseAbortedFirstOffset(v.BaseOffset(), previous+1)
	}
}

func isMarker(v batch.View) bool { return v.Control() && v.Count() > 0 }
