package partition

import (
	"cmp"
	"errors"
	"io"
	"maps"
	"math"
	"slices"
	"sync/atomic"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
)

// Replayer derives producer state from the snapshots and batches of one log. It uses nothing that the
// partition's mu guards, so it can run beside appends, and on a log that is being replaced.
type Replayer struct {
	log          *seglog.Log
	maxProducers int
	config       *atomic.Pointer[Config] // the partition's, which may change during a replay
}

// Replayer returns a Replayer for the partition's present log.
func (p *Partition) Replayer() Replayer { return p.replayerOf(p.Log()) }

func (p *Partition) replayerOf(log *seglog.Log) Replayer {
	return Replayer{log: log, maxProducers: p.env.MaxProducers, config: &p.config}
}

// replayTo builds the producer state at offset end. It loads the newest snapshot up to end, whose
// offset it returns as from, and applies the batches after that. Batches before the log start are applied
// too, because a transaction or even a batch may span the start. If onBatch is not nil, it gets each batch
// and the transaction that the batch aborts, if any.
func (r Replayer) replayTo(
	end batch.Offset, onBatch func(batch.View, *replica.Aborted) error,
) (state *replica.Producers, from batch.Offset, err error) {
	log := r.log
	from, snapshot, err := log.LatestProducerSnapshot(end)
	if err != nil {
		return nil, 0, err
	}
	state = replica.NewProducers(r.maxProducers)
	first := log.FirstSegmentBase()
	if from == seglog.NoOffset {
		from = first
	} else if err := state.Load(snapshot); err != nil {
		return nil, 0, err // The log has checked the snapshot.
	}
	if !log.HasProducerSnapshot(first) && !continuesRemoteTier(log) {
		// Segments were deleted without a snapshot at their end, so this snapshot may come from a replay that
		// missed their markers.
		state.ForgetTransactionsBefore(first)
	}
	// A replay reads headers without verifying checksums. In a tiered log, its result decides the outcome of
	// records that outlive the local batches, on all replicas. So the batches are verified first.
	if log.Tiered() {
		if err := log.ScrubRange(from, end); err != nil {
			return nil, 0, err
		}
	}
	if from < end && r.mayBeCompacted() {
		if err := forgetCompactedTransactions(log, state, from); err != nil {
			return nil, 0, err
		}
	}
	if from < end {
		if err := replayBatches(log, state, from, end, onBatch); err != nil {
			return nil, 0, err
		}
	}
	return state, from, nil
}

// producersAt returns the producer state from which a replay of the batches at offset o and after can begin.
func (r Replayer) producersAt(o batch.Offset) (*replica.Producers, error) {
	state, _, err := r.replayTo(o, nil)
	if err == nil && r.mayBeCompacted() {
		err = forgetCompactedTransactions(r.log, state, o)
	}
	return state, err
}

// continuesRemoteTier reports whether a log's first segment follows remote records. If so, the earlier
// segments were deleted only after a later snapshot was durable, and the transactions in that snapshot may
// have remote records.
func continuesRemoteTier(log *seglog.Log) bool {
	return log.Tiered() && log.FirstSegmentBase() > log.LogStart()
}

// replayBatches applies the batches that begin at the offsets from to end-1.
func replayBatches(
	log *seglog.Log, state *replica.Producers, from, end batch.Offset,
	onBatch func(batch.View, *replica.Aborted) error,
) error {
	next := from // the offset after the last applied batch
	reachedEnd := func(o batch.Offset) bool { return o >= end }
	_, err := log.VisitHeadersUntil(from, reachedEnd, func(v batch.View) error {
		if v.BaseOffset() < from {
			return nil
		}
		if v.BaseOffset() >= end {
			return io.EOF
		}
		if isDeletedDamage(log, v) {
			endTransactionsAtDeletedGap(log, state, next, math.MaxInt64)
			return nil
		}
		endTransactionsAtDeletedGap(log, state, next, v.BaseOffset())
		next = v.LastOffset() + 1
		if aborted := state.Append(v); onBatch != nil {
			return onBatch(v, aborted)
		}
		return nil
	})
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	endTransactionsAtDeletedGap(log, state, next, end)
	return nil
}

// endTransactionsAtDeletedGap handles a replay that skips the offsets from first to end-1. That range may be
// empty.
//
// Before the log start, a marker may be lost in a hole, or in a gap that a repair by 0.3.0 has left. The
// transactions that are open there are closed, which is safe because their records so far are deleted.
func endTransactionsAtDeletedGap(log *seglog.Log, state *replica.Producers, first, end batch.Offset) {
	if first < end && first < log.LocalStart() {
		state.ForgetTransactionsBefore(first)
	}
}

// MayBeCompacted reports whether the topic is compacted, or this replica has been.
func (p *Partition) MayBeCompacted() bool { return p.Replayer().mayBeCompacted() }

func (r Replayer) mayBeCompacted() bool {
	return r.log.CleanedOffset() >= 0 || r.config.Load().Log.Compact
}

// forgetCompactedTransactions closes the transactions that are open in the snapshot at offset end, and have
// no batch left before it. Compaction may have removed their markers too, so a replay would never end them.
//
// A transaction that began in the remote tier may have batches there. It is closed only if compaction has
// reached it, and its producer has no local record after the snapshot, and so no marker. Compaction empties a
// marker before it removes it.
func forgetCompactedTransactions(log *seglog.Log, state *replica.Producers, end batch.Offset) error {
	unseen := state.OpenTransactions()
	isRemote := func(first batch.Offset) bool { return log.Tiered() && first < log.LocalStart() }
	maps.DeleteFunc(unseen, func(_ int64, first batch.Offset) bool {
		return isRemote(first) && first >= log.CleanedOffset()
	})
	if len(unseen) == 0 {
		return nil
	}
	earliest := slices.Min(slices.Collect(maps.Values(unseen)))
	err := log.VisitHeaders(earliest, func(v batch.View) error {
		base, first := v.BaseOffset(), unseen[v.ProducerID()]
		searchedEnough := base >= end && !isRemote(earliest)
		if searchedEnough || len(unseen) == 0 {
			return io.EOF
		}
		keepsItOpen := base < end || (isRemote(first) && v.Count() > 0)
		if base >= first && keepsItOpen {
			delete(unseen, v.ProducerID())
		}
		return nil
	})
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	for id := range unseen {
		state.ForgetTransaction(id)
	}
	return nil
}

// InTransactionAt reports whether a transaction with records before offset o is still open there.
func (r Replayer) InTransactionAt(o batch.Offset) (bool, error) {
	if o <= r.log.LogStart() {
		return false, nil
	}
	state, err := r.producersAt(o)
	return err == nil && len(state.OpenTransactions()) > 0, err
}

// AbortsIn returns the transactions that a sealed segment's markers abort. It replays the batches, because
// the transaction index has no checksum. The index is the better source if the log is damaged, or has lost
// the snapshot with the transactions that began in the remote tier. It also answers for a marker whose
// transaction the replay does not know.
//
// The replay also finds damaged base offsets, which the log then corrects or lists among its holes.
func (r Replayer) AbortsIn(s *seglog.SealedSegment) (aborts []seglog.AbortedTxn, err error) {
	log := r.log
	state, from, err := r.replayTo(s.Base, nil)
	if err != nil {
		return nil, err
	}
	lostSnapshot := from > log.LogStart() && !log.HasProducerSnapshot(from)
	indexed, indexErr := s.IndexedAborts()
	err = replayBatches(log, state, s.Base, s.End, func(v batch.View, a *replica.Aborted) error {
		if a != nil {
			aborts = append(aborts, indexEntryOf(a))
		} else if i, found := slices.BinarySearchFunc(indexed, v.BaseOffset(), compareMarker); found &&
			v.Control() && v.ProducerID() == indexed[i].ProducerID {
			aborts = append(aborts, indexed[i])
		}
		return nil
	})
	switch {
	case err != nil:
		return nil, err
	case log.FirstSegmentBase() > from: // Retention has deleted batches during the replay.
		return nil, seglog.ErrChanged
	case lostSnapshot || len(log.Holes()) > 0:
		return indexed, indexErr
	}
	return aborts, nil
}

func compareMarker(t seglog.AbortedTxn, o batch.Offset) int { return cmp.Compare(t.Last, o) }

// replayAborts returns the transactions that the markers at the offsets from to end-1 abort. Unlike AbortsIn,
// it never consults the transaction index.
func (r Replayer) replayAborts(from, end batch.Offset) (aborts []seglog.AbortedTxn, err error) {
	state, err := r.producersAt(from)
	if err != nil {
		return nil, err
	}
	err = replayBatches(r.log, state, from, end, func(_ batch.View, a *replica.Aborted) error {
		if a != nil {
			aborts = append(aborts, indexEntryOf(a))
		}
		return nil
	})
	return aborts, err
}
