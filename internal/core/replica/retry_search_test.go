package replica

import (
	"math"
	"math/rand/v2"
	"sort"
	"testing"

	"github.com/kalda/kalda/internal/format/batch"
)

// searchLog returns the offset of a retry's original or -1, and the number of headers that it read.
func searchLog(state *Producers, log []batch.View, retry batch.View) (batch.Offset, int) {
	s := state.BeginRetrySearch(retry, 0)
	if s == nil {
		return -1, 0
	}
	for from, ok := s.NextRange(); ok; from, ok = s.NextRange() {
		i := sort.Search(len(log), func(i int) bool { return log[i].LastOffset() >= from })
		for i < len(log) && s.Add(log[i]) {
			i++
		}
	}
	original, _ := s.Original()
	return original, s.batches
}

func stateAfter(log []batch.View) *Producers {
	state := NewProducers(0)
	for _, v := range log {
		state.Append(v)
	}
	return state
}

// Producers of different rates share a log. Their sequences wrap, and compaction removes a tenth of the batches.
func TestRetrySearch_FindsExactlyTheStoredBatches(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		next := []int32{0, math.MaxInt32 - 500, 7, math.MaxInt32}
		var sent, log []batch.View
		want := map[batch.Offset]batch.Offset{}
		for at := batch.Offset(0); at < 5000; {
			id, n := rng.IntN(1+rng.IntN(len(next))), 1+rng.IntN(30)
			v := producerBatch(t, int64(id), 1, next[id], n, at)
			sent, want[at] = append(sent, v), -1
			if rng.IntN(10) > 0 {
				log, want[at] = append(log, v), at
			}
			next[id], at = addSequence(next[id], int32(n)), v.LastOffset()+1
		}
		state := stateAfter(sent)
		if seed%2 == 0 {
			if err := state.Load(state.Snapshot()); err != nil {
				t.Fatal(err)
			}
		}
		for _, v := range sent {
			if got, _ := searchLog(state, log, v); !state.Check(v, 0).Duplicate && got != want[v.BaseOffset()] {
				t.Fatalf("seed %d: the batch at %d was found at %d", seed, v.BaseOffset(), got)
			}
			longer := producerBatch(t, v.ProducerID(), 1, v.BaseSequence(), int(v.Count())+1, 0)
			if got, _ := searchLog(state, log, longer); got >= 0 {
				t.Fatalf("seed %d: a longer batch than that at %d was found at %d", seed, v.BaseOffset(), got)
			}
		}
	}
}

func TestRetrySearch_ReadsLittleOfOneProducersLog(t *testing.T) {
	var log []batch.View
	for i := range int32(10_000) {
		log = append(log, producerBatch(t, 4, 1, i, 1, batch.Offset(i)))
	}
	state := stateAfter(log)
	if got, read := searchLog(state, log, log[1000]); got != 1000 || read > firstSearchSpan {
		t.Errorf("offset %d after %d headers", got, read)
	}
	for name, v := range map[string]batch.View{
		"a gap":            producerBatch(t, 4, 1, 10_001, 1, 0),
		"a later epoch":    producerBatch(t, 4, 2, 5, 1, 0),
		"another producer": producerBatch(t, 5, 1, 5, 1, 0),
	} {
		if state.BeginRetrySearch(v, 0) != nil {
			t.Errorf("%s begins a search", name)
		}
	}
}

func TestRetrySearch_IsBounded(t *testing.T) {
	state := stateAfter([]batch.View{producerBatch(t, 4, 1, 9, 1, 1<<40)})
	s, other, read := state.BeginRetrySearch(producerBatch(t, 4, 1, 0, 1, 0), 0), producerBatch(t, 5, 0, 0, 1, 0), 0
	for from, ok := s.NextRange(); ok; from, ok = s.NextRange() {
		for other.SetBaseOffset(from); s.Add(other); other.SetBaseOffset(other.BaseOffset() + 1) {
			if read++; read > maxSearchedBatches {
				t.Fatal("the search does not end")
			}
		}
	}
}

func TestRetrySearch_StaysInTheOpenTransaction(t *testing.T) {
	inTxn := func(m *batch.Meta) { m.Transactional = true }
	abort := func(m *batch.Meta) { m.Transactional, m.Control = true, true }
	log := []batch.View{producerBatch(t, 4, 1, 0, 1, 0, inTxn), producerBatch(t, 4, 1, 0, 1, 1, abort)}
	for i := range int32(8) {
		log = append(log, producerBatch(t, 4, 1, 1+i, 1, batch.Offset(2+i), inTxn))
	}
	state := stateAfter(log)
	if got, _ := searchLog(state, log, log[0]); got != -1 {
		t.Errorf("the aborted batch was found at %d", got)
	}
	if got, _ := searchLog(state, log, log[2]); got != 2 {
		t.Errorf("the open transaction's first batch was found at %d", got)
	}
	state.Append(producerBatch(t, 4, 1, 0, 1, 10, abort))
	if got, _ := searchLog(state, log, log[2]); got != -1 {
		t.Errorf("after its abort, it was found at %d", got)
	}
}

func TestIsRetryOf(t *testing.T) {
	first := batch.Record{Key: []byte("a"), Value: []byte("1")}
	last := batch.Record{OffsetDelta: 1, Key: []byte("b")}
	build := func(m batch.Meta, records ...batch.Record) batch.View {
		v, err := batch.Build(nil, m, records)
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	for name, c := range map[string]struct {
		stored batch.View
		want   bool
	}{
		"recompressed and restamped": {build(batch.Meta{Codec: batch.Gzip, BaseTimestamp: 9}, first, last), true},
		"compacted":                  {build(batch.Meta{}, last), true},
		"emptied":                    {build(batch.Meta{}, first, last).AppendEmpty(nil), true},
		"emptied, of another time":   {build(batch.Meta{BaseTimestamp: 9}, first, last).AppendEmpty(nil), false},
		"another sequence":           {build(batch.Meta{BaseSequence: 1}, first, last), false},
		"another key":                {build(batch.Meta{}, batch.Record{Value: first.Value}, last), false},
		"another value":              {build(batch.Meta{}, batch.Record{Key: first.Key, Value: last.Key}, last), false},
		"empty instead of null": {
			build(batch.Meta{}, first, batch.Record{OffsetDelta: 1, Key: last.Key, Value: []byte{}}), false,
		},
	} {
		if got := IsRetryOf(build(batch.Meta{}, first, last), c.stored, nil); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
	if large := build(batch.Meta{Codec: batch.Zstd}, batch.Record{Value: make([]byte, 17<<20)}); !IsRetryOf(large, large, nil) {
		t.Error("a batch that is decompressed alone does not repeat itself")
	}
}
