package replica

import "github.com/kalda/kalda/internal/format/batch"

// Snapshot encodes the state as a %020d.snapshot file holds it: of each producer the last
// batch only.
func (p *Producers) Snapshot() []byte {
	return batch.AppendProducers(nil, p.Active())
}

func (p *producer) entry() batch.ProducerEntry {
	e := batchEntry{lastSeq: -1, lastOffset: -1}
	if last := p.last(); last != nil {
		e = *last
	}
	return batch.ProducerEntry{
		ID: p.id, Epoch: p.epoch, LastSequence: e.lastSeq, LastOffset: e.lastOffset, OffsetDelta: e.delta,
		Timestamp: p.timestamp, CoordinatorEpoch: p.coordinatorEpoch, TxnFirstOffset: p.txnFirst,
	}
}

// Load replaces the state by a snapshot's. On an error, which is batch.ErrCorrupt, the state is empty.
func (p *Producers) Load(b []byte) error {
	p.Truncate()
	entries, err := batch.DecodeProducers(b)
	if err != nil {
		return err
	}
	for i := range entries {
		p.loadProducer(&entries[i])
	}
	return nil
}

func (p *Producers) loadProducer(s *batch.ProducerEntry) {
	q := p.touch(s.ID)
	q.epoch, q.timestamp, q.coordinatorEpoch = s.Epoch, s.Timestamp, s.CoordinatorEpoch
	q.n, q.fromSnapshot = 0, true
	if s.LastOffset >= 0 && s.LastSequence >= 0 {
		q.remember(batchEntry{
			lastSeq: s.LastSequence, lastOffset: s.LastOffset, delta: s.OffsetDelta, timestamp: s.Timestamp,
		})
	}
	q.txnFirst = s.TxnFirstOffset
	if q.txnFirst >= 0 {
		p.open = insertTxn(p.open, txn{id: q.id, first: q.txnFirst, last: -1})
	}
}

// Restore completes the remembered batches of a producer that was loaded from a snapshot.
type Restore struct {
	Before  batch.Offset // of the oldest remembered batch
	known   *producer
	earlier producer
}

// BeginRestore returns nil if nothing can be missing.
func (p *Producers) BeginRestore(id int64) *Restore {
	known := p.byID[id]
	if known == nil || !known.fromSnapshot || known.n == 0 || known.n == rememberedBatches {
		return nil
	}
	return &Restore{Before: known.batches[0].baseOffset(), known: known}
}

// Add takes the log's batches in order, and returns false once they have reached Before.
func (r *Restore) Add(v batch.View) bool {
	if v.BaseOffset() >= r.Before {
		return false
	}
	if v.ProducerID() == r.known.id && v.ProducerEpoch() == r.known.epoch && !v.Control() {
		r.earlier.remember(newBatchEntry(v))
	}
	return true
}

// Finish puts the batches that were found before the remembered ones.
func (r *Restore) Finish() {
	for _, e := range r.known.batches[:r.known.n] {
		r.earlier.remember(e)
	}
	r.known.batches, r.known.n, r.known.fromSnapshot = r.earlier.batches, r.earlier.n, false
}
