package node

import (
	"math"
	"testing"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// Sequence numbers go from 2^31-1 to 0, also over a restart that knows but the last batch.
func TestTxn_SequencesWrap(t *testing.T) {
	r := mustBoot(t, emptyDisk(t))
	id, err := r.producerID()
	must(t, r.create("a", 1), err)
	put := func(seq int32) (int64, error) {
		return r.put("a", 0, batch.Meta{ProducerID: id, BaseSequence: seq, LeaderEpoch: -1}, []byte("v"))
	}
	for i, seq := range []int32{math.MaxInt32 - 1, math.MaxInt32, 0, 1, 2} {
		if at, err := put(seq); err != nil || at != int64(i) {
			t.Fatalf("sequence %d: offset %d, %v", seq, at, err)
		}
		if at, err := put(seq); err != nil || at != int64(i) {
			t.Fatalf("sequence %d again: offset %d, %v", seq, at, err)
		}
		_, err := put((seq + 7) & math.MaxInt32)
		want(t, "a gap", err, kerr.OutOfOrderSequenceNumber)
		fsys := r.n.fs
		must(t, r.end())
		r = mustBoot(t, fsys)
	}
	must(t, r.end())
}
