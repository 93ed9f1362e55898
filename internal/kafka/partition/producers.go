package partition

import (
	"cmp"
	"errors"
	"io"
	"maps"
	"math"
	"slices"

	"github.com/kalda/kalda/internal/core/compact"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// MaxReplay is the number of offsets that loading the producers may replay before it writes a snapshot.
// Without that snapshot, a broker that crashes again before its next checkpoint would replay them again.
const MaxReplay = 1000

// loadProducers builds the producer state from the newest snapshot and the log after it. It runs on first
// use, so that an idle partition costs nothing at start. The caller holds mu.
//
// It expires no producers. A producer's age comes from the timestamps of its records. One that copies old
// records would therefore expire at every crash or truncation, which is exactly when it retries.
func (p *Partition) loadProducers() error {
	if p.producers.loaded.Load() {
		return nil
	}
	log := p.Log()
	state, from, err := p.replayProducers(log, log.EndOffset(), p.indexCorrector())
	if err != nil {
		return err
	}
	p.producers.install(state, from, log.EndOffset(), state.LastStable(p.HW(), log.LogStart()))
	p.consumers.ResumeSessions() // The last stable offset may have moved.
	if log.EndOffset()-from > MaxReplay {
		p.writeProducerSnapshot()
	}
	return nil
}

// replayProducers builds the producer state at offset end. It loads the newest snapshot up to end, whose
// offset it returns as from, and applies the batches after that. Batches before the log start are applied
// too, because a transaction or even a batch may span the start. If onBatch is not nil, it gets each batch
// and the transaction that the batch aborts, if any.
func (p *Partition) replayProducers(
	log *seglog.Log, end batch.Offset, onBatch func(batch.View, *replica.Aborted) error,
) (state *replica.Producers, from batch.Offset, err error) {
	from, snapshot, err := log.LatestProducerSnapshot(end)
	if err != nil {
		return nil, 0, err
	}
	state = replica.NewProducers(p.env.MaxProducers)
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
	if from < end && p.mayBeCompacted(log) {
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
func (p *Partition) producersAt(log *seglog.Log, o batch.Offset) (*replica.Producers, error) {
	state, _, err := p.replayProducers(log, o, nil)
	if err == nil && p.mayBeCompacted(log) {
		err = forgetCompactedTransactions(log, state, o)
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
func (p *Partition) MayBeCompacted() bool { return p.mayBeCompacted(p.Log()) }

func (p *Partition) mayBeCompacted(log *seglog.Log) bool {
	return log.CleanedOffset() >= 0 || p.Config().Log.Compact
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
		if base >= end && !isRemote(earliest) || len(unseen) == 0 {
			return io.EOF
		}
		if base >= first && (base < end || isRemote(first) && v.Count() > 0) {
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

// producersReplaced reports whether a truncation, a move or a repair has replaced the log or its producer
// state since the caller read them. The caller holds mu.
func (p *Partition) producersReplaced(log *seglog.Log, producers *replica.Producers) bool {
	return !p.producers.loaded.Load() || p.producers.Producers != producers || p.Log() != log
}

// LoadProducers loads the producer state, which makes LSO exact.
func (p *Partition) LoadProducers() error {
	if p.producers.loaded.Load() {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.loadProducers()
}

// recordProducer applies an appended batch to the producer state. If an abort cannot be indexed, the state is
// dropped: loading it again repairs the index before anybody reads past the marker. The caller holds mu.
func (p *Partition) recordProducer(v batch.View) error {
	p.producers.batchesSinceSnapshot++
	err := p.indexAborted(p.producers.Append(v))
	if err != nil {
		p.producers.invalidate()
	}
	return err
}

// noteWrites restarts the expiry of the producers that have written from offset first on. A follower counts
// only batches that were not committed yet, because the others may be of any age. The caller holds mu.
func (p *Partition) noteWrites(first batch.Offset, nowMs int64) {
	if p.producers.loaded.Load() {
		p.producers.NoteWrites(first, nowMs)
	}
}

// indexAborted adds a, if it is not nil, to the transaction index, which ignores repetitions.
func (p *Partition) indexAborted(a *replica.Aborted) error {
	if a == nil {
		return nil
	}
	return p.Log().AppendAborted(indexEntryOf(a))
}

func indexEntryOf(a *replica.Aborted) seglog.AbortedTxn {
	return seglog.AbortedTxn{
		ProducerID: a.ProducerID, First: a.First, Last: a.Last, LastStable: a.LastStableOffset,
	}
}

// updateLastStable recomputes the last stable offset after the high watermark or the log start has moved, and
// resumes the partition in consumers' sessions, which report these offsets. The caller holds mu.
func (p *Partition) updateLastStable() {
	if p.producers.loaded.Load() {
		p.producers.lso.Store(int64(p.producers.LastStable(p.HW(), p.LogStart())))
	}
	p.consumers.ResumeSessions()
}

// LSO returns the last stable offset to report. It is the high watermark until the producers are loaded, so
// reads must use Bound instead.
func (p *Partition) LSO() batch.Offset {
	if !p.producers.loaded.Load() {
		return p.HW()
	}
	return batch.Offset(p.producers.lso.Load())
}

// ExpireProducers forgets the producers that have been idle for producer.id.expiration.ms.
func (p *Partition) ExpireProducers(nowMs int64) {
	if !p.producers.loaded.Load() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.producers.Expire(nowMs, p.env.ProducerExpiryMs.Load())
}

// ActiveProducers lists the known producers by id.
func (p *Partition) ActiveProducers() ([]batch.ProducerEntry, kerr.Code) {
	if p.Offline() {
		return nil, kerr.KafkaStorageError
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.loadProducers(); err != nil {
		return nil, p.ReportStorageError("loading producers", err)
	}
	all := p.producers.Active()
	slices.SortFunc(all, func(a, b batch.ProducerEntry) int { return cmp.Compare(a.ID, b.ID) })
	return all, kerr.None
}

// LastWriteOfProducer tells the cleaner which batch of a producer it must keep.
func (p *Partition) LastWriteOfProducer(id int64) (compact.LastWrite, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.producers.loaded.Load() {
		return compact.LastWrite{Unknown: true}, true
	}
	data, epoch, ok := p.producers.Last(id)
	return compact.LastWrite{LastOffset: data, Epoch: epoch}, ok
}

// BeginVerification reports whether the transaction coordinator must be asked before an append that may open
// a transaction here (KIP-890), and returns the guard to append with. v is the batch, or nil if there is none
// yet. A duplicate batch needs no verification.
//
// addsPartition means that asking also adds the partition to the transaction. The request is then needed even
// if verification is turned off, because no marker would ever arrive without it.
func (p *Partition) BeginVerification(producer int64, epoch int16, addsPartition bool, v batch.View) (
	g replica.Guard, needed bool, code kerr.Code,
) {
	if !addsPartition && !p.env.VerifyTransactions() {
		return replica.Trusted, false, p.checkWritable(true)
	}
	if p.LeadershipEnded() { // An append that hangs holds the mutex.
		return 0, false, kerr.NotLeaderOrFollower
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if code := p.prepareAppend(true); code != kerr.None {
		return 0, false, code
	}
	if v != nil && p.producers.Check(v, 0).Duplicate {
		return 0, false, kerr.None
	}
	if p.producers.IsFenced(producer, epoch) {
		return 0, false, p.retriableIfRepairPending(kerr.InvalidProducerEpoch, p.holesOfProducer(producer))
	}
	now := p.env.Now().UnixMilli()
	g, needed = p.producers.Verify(producer, epoch, addsPartition, now)
	if !needed && len(p.holesOfProducer(producer)) > 0 { // The transaction may only look open.
		g, needed = p.producers.NewGuard(producer, epoch, addsPartition, now), true
	}
	if needed && v != nil {
		p.producers.NoteSequence(v)
	}
	return g, needed, kerr.None
}

// CancelVerification drops the guard of a verification that failed.
func (p *Partition) CancelVerification(producer int64, g replica.Guard) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.producers.loaded.Load() {
		p.producers.Unverified(producer, g)
	}
}
