package compact

import (
	"container/heap"
	"encoding/binary"

	"github.com/kalda/kalda/internal/format/batch"
)

// Aborted is an aborted transaction, as a transaction index records it.
type Aborted struct {
	ProducerID       int64
	First, Last      batch.Offset // Last is its marker
	LastStableOffset batch.Offset
}

// TxnTracker follows the transactions of a log during one pass, from its start and across all groups of
// segments. The zero value is ready.
type TxnTracker struct {
	upcoming  abortedHeap             // aborted transactions that the pass has not reached
	aborted   map[int64]*ongoingAbort // aborted transactions that the pass is inside, by producer
	committed map[int64]bool          // producers whose current transaction has data and is not aborted
	Keep      func(Aborted)           // if set, it is called for each aborted transaction whose marker is kept
	codec     batch.Decompressor      // for reading markers
}

type ongoingAbort struct {
	Aborted
	hasData bool
}

// Add registers the aborted transactions that overlap the next batches. The same one may be added again.
func (t *TxnTracker) Add(list []Aborted) {
	for _, a := range list {
		heap.Push(&t.upcoming, a)
	}
}

// advanceTo moves the aborted transactions that begin at or before offset o from upcoming to aborted.
func (t *TxnTracker) advanceTo(o batch.Offset) {
	for len(t.upcoming) > 0 && t.upcoming[0].First <= o {
		a, _ := heap.Pop(&t.upcoming).(Aborted)
		if t.aborted[a.ProducerID] == nil {
			if t.aborted == nil {
				t.aborted = make(map[int64]*ongoingAbort)
			}
			t.aborted[a.ProducerID] = &ongoingAbort{Aborted: a}
		}
	}
}

// onDataBatch records a batch of records, and reports whether it belongs to an aborted transaction.
func (t *TxnTracker) onDataBatch(v batch.View) bool {
	t.advanceTo(v.LastOffset())
	if !v.Transactional() {
		return false
	}
	if a := t.aborted[v.ProducerID()]; a != nil {
		a.hasData = true
		return true
	}
	if t.committed == nil {
		t.committed = make(map[int64]bool)
	}
	t.committed[v.ProducerID()] = true
	return false
}

// onControlBatch records a control batch, and reports whether it is no longer needed, because it is empty or
// no data of its transaction is left.
func (t *TxnTracker) onControlBatch(v batch.View) bool {
	t.advanceTo(v.LastOffset())
	if v.Count() == 0 {
		return true
	}
	id := v.ProducerID()
	switch t.markerType(v) {
	case abortMarker:
		a := t.aborted[id]
		delete(t.aborted, id)
		if a == nil || !a.hasData {
			return true
		}
		if t.Keep != nil {
			t.Keep(a.Aborted)
		}
		return false
	case commitMarker:
		had := t.committed[id]
		delete(t.committed, id)
		return !had
	}
	return false
}

const (
	abortMarker  = 0
	commitMarker = 1
)

// markerType returns the type of a control batch's record, or -1 if it cannot be decoded.
func (t *TxnTracker) markerType(v batch.View) int {
	r, err := v.Records(&t.codec)
	if err != nil {
		return -1
	}
	defer r.Close()
	var s batch.Span
	if !r.NextSpan(&s) || len(s.Key) < 4 {
		return -1
	}
	return int(binary.BigEndian.Uint16(s.Key[2:]))
}

// abortedHeap is a heap of aborted transactions, ordered by first offset.
type abortedHeap []Aborted

func (h *abortedHeap) Len() int           { return len(*h) }
func (h *abortedHeap) Less(i, j int) bool { return (*h)[i].First < (*h)[j].First }
func (h *abortedHeap) Swap(i, j int)      { (*h)[i], (*h)[j] = (*h)[j], (*h)[i] }

func (h *abortedHeap) Push(x any) {
	a, _ := x.(Aborted)
	*h = append(*h, a)
}

func (h *abortedHeap) Pop() any {
	old := *h
	a := old[len(old)-1]
	*h = old[:len(old)-1]
	return a
}
