package replica

import "testing"

func TestTxnScan_DecidesOffsetsOnceItHasSeenTheirMarkers(t *testing.T) {
	const abort, commit = 0, 1
	s := NewTxnScan(10)
	if s.Add(producerBatch(t, 1, 0, abort, 1, 10, marker)) {
		t.Error("a marker aborts records that the scan has not seen")
	}
	s.Add(producerBatch(t, 1, 0, 0, 1, 11, inTxn))
	s.Add(producerBatch(t, 2, 0, 0, 1, 12))
	s.Next = 13
	if !s.Decides(11) || s.Decides(12) {
		t.Errorf("with an open transaction: %+v", s)
	}
	committed := s.Clone()
	if committed.Add(producerBatch(t, 1, 0, commit, 1, 13, marker)) || s.Decides(12) {
		t.Error("a commit counts as an abort, or has changed the original scan")
	}
	if !s.Add(producerBatch(t, 1, 0, abort, 1, 13, marker)) || !s.Decides(13) || s.Decides(14) {
		t.Errorf("after the abort: %+v", s)
	}
}
