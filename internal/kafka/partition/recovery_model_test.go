package partition

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
)

// logModel is the reference for TestRecoveryMatchesTheModel. It keeps every batch, including the deleted
// ones, and derives all other state from them without using the code under test.
type logModel struct {
	batches []batch.View
	base    batch.Offset // where batches begin

	truncated []batch.View // the batches before a truncation that has not returned, which may survive

	flushed   batch.Offset // A power loss keeps the log up to here,
	appended  batch.Offset // and a kill up to here.
	committed batch.Offset // The high watermark is at most this.

	minStart, maxStart batch.Offset // the log start that was promised, and the latest that was asked for
}

func (m *logModel) end() batch.Offset {
	if len(m.batches) == 0 {
		return m.base
	}
	return m.batches[len(m.batches)-1].LastOffset() + 1
}

// truncateTo drops the batches at and after offset o.
func (m *logModel) truncateTo(o batch.Offset) {
	m.batches = slices.DeleteFunc(slices.Clone(m.batches), func(v batch.View) bool { return v.LastOffset() >= o })
	m.flushed, m.appended = min(m.flushed, o), min(m.appended, o)
}

type modelProducer struct {
	lastSequence         int32
	lastOffset, txnFirst batch.Offset
}

// derive returns the producers at the end of the log, and all aborted transactions.
func (m *logModel) derive() (producers map[int64]modelProducer, aborted []seglog.AbortedTxn) {
	producers = map[int64]modelProducer{}
	for _, v := range m.batches {
		id := v.ProducerID()
		if id < 0 {
			continue
		}
		p, known := producers[id]
		if !known {
			p = modelProducer{-1, -1, -1}
		}
		if v.Control() {
			if bytes.Contains(v, []byte("abort")) && p.txnFirst >= 0 {
				aborted = append(aborted, seglog.AbortedTxn{ProducerID: id, First: p.txnFirst, Last: v.BaseOffset()})
			}
			p.txnFirst = -1
		} else {
			p.lastSequence, p.lastOffset = v.BaseSequence()+v.LastOffsetDelta(), v.LastOffset()
			if v.Transactional() && p.txnFirst < 0 {
				p.txnFirst = v.BaseOffset()
			}
		}
		producers[id] = p
	}
	return producers, aborted
}

// adoptRecoveredLog checks the extent of a recovered log, and makes it the model's.
func (m *logModel) adoptRecoveredLog(p *Partition, powerLoss bool) error {
	if _, err := p.Log().Epochs(); err != nil {
		return err
	}
	start, end := p.LogStart(), p.LEO()
	if m.truncated != nil && end > m.end() {
		m.batches = m.truncated
	}
	kept := m.appended
	if powerLoss {
		kept = m.flushed
	}
	emptied := start == end && p.Log().FirstSegmentBase() == end
	startIsValid := m.minStart <= start && start <= m.maxStart
	endIsValid := end >= kept && (end <= m.end() || emptied)
	if !startIsValid || !endIsValid {
		return fmt.Errorf("the log is %d to %d; want a start from %d to %d and an end from %d to %d", start, end,
			m.minStart, m.maxStart, kept, m.end())
	}
	if m.truncateTo(end); emptied && end > m.flushed && !p.Log().HasProducerSnapshot(end) { // It ended before its start.
		m.batches, m.base = nil, end
	}
	m.truncated, m.appended, m.committed = nil, end, max(min(m.committed, end), start)
	if powerLoss {
		m.flushed = end
	}
	return nil
}

// check compares everything that a partition serves with the model.
func (m *logModel) check(p *Partition) error {
	if p.HW() > m.committed {
		return fmt.Errorf("the high watermark is %d, but only %d is committed", p.HW(), m.committed)
	}
	for _, v := range m.batches {
		if err := m.checkBatch(p, v); err != nil {
			return fmt.Errorf("batch at %d: %w", v.BaseOffset(), err)
		}
	}
	active, _ := p.ActiveProducers()
	got := map[int64]modelProducer{}
	for _, e := range active {
		got[e.ID] = modelProducer{e.LastSequence, e.LastOffset, e.TxnFirstOffset}
	}
	producers, aborted := m.derive()
	if !maps.Equal(got, producers) {
		return fmt.Errorf("producers %v, want %v", got, producers)
	}
	indexed, err := p.Log().Aborted(p.LogStart(), p.LEO())
	for i := range indexed {
		indexed[i].LastStable = 0
	}
	aborted = slices.DeleteFunc(aborted, func(t seglog.AbortedTxn) bool { return t.Last < p.LogStart() })
	slices.SortFunc(aborted, func(a, b seglog.AbortedTxn) int { return cmp.Compare(a.First, b.First) })
	if err != nil || !slices.Equal(indexed, aborted) {
		return fmt.Errorf("aborted transactions %v, want %v: %w", indexed, aborted, err)
	}
	return nil
}

// checkBatch looks a batch up by offset and by time, and compares its leader epoch.
func (m *logModel) checkBatch(p *Partition, v batch.View) error {
	at := max(v.BaseOffset(), p.LogStart())
	if at > v.LastOffset() {
		return nil
	}
	if b, err := p.ReadLocal(at, 1, nil); !bytes.Equal(b, v) {
		return fmt.Errorf("other bytes were read: %w", err)
	}
	if epoch, err := p.Log().EpochAt(at); epoch != v.LeaderEpoch() {
		return fmt.Errorf("leader epoch %d, want %d: %w", epoch, v.LeaderEpoch(), err)
	}
	first := m.batches[slices.IndexFunc(m.batches, func(o batch.View) bool {
		return o.LastOffset() >= p.LogStart() && o.MaxTimestamp() >= v.MaxTimestamp()
	})]
	want := max(first.BaseOffset(), p.LogStart())
	if got, _, err := p.Log().OffsetForTime(v.MaxTimestamp(), nil); got.Offset != want {
		return fmt.Errorf("its time leads to offset %d, want %d: %w", got.Offset, want, err)
	}
	return nil
}
