package replica

import (
	"maps"

	"github.com/kalda/kalda/internal/format/batch"
)

// TxnScan follows transactions through consecutive batches of a log, in order to find their abort markers.
// Unlike Producers, it can begin at any offset.
type TxnScan struct {
	From, Next batch.Offset // It has seen the batches from offset From to Next-1.
	// Open has the producers whose marker is still to come, each with the first offset seen of its transaction.
	Open map[int64]batch.Offset
}

// NewTxnScan returns a scan that begins at an offset.
func NewTxnScan(from batch.Offset) *TxnScan {
	return &TxnScan{From: from, Next: from, Open: map[int64]batch.Offset{}}
}

// Clone returns a copy that can go on independently.
func (s *TxnScan) Clone() *TxnScan {
	return &TxnScan{From: s.From, Next: s.Next, Open: maps.Clone(s.Open)}
}

// Add takes the next batch, and reports whether it aborts records that the scan has seen. The caller moves
// Next, because a log also has gaps and legacy messages.
func (s *TxnScan) Add(v batch.View) (aborts bool) {
	if !v.Transactional() || v.Count() == 0 {
		return false
	}
	_, open := s.Open[v.ProducerID()]
	if !v.Control() {
		if !open {
			s.Open[v.ProducerID()] = v.BaseOffset()
		}
		return false
	}
	commit, _, isMarker := Marker(v)
	if isMarker {
		delete(s.Open, v.ProducerID())
	}
	return open && isMarker && !commit
}

// Decides reports whether the scan has seen the marker of every transactional record from From to end-1.
func (s *TxnScan) Decides(end batch.Offset) bool {
	if s.Next < end {
		return false
	}
	for _, first := range s.Open {
		if first < end {
			return false
		}
	}
	return true
}
