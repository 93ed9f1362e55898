package seglog

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// From any offset and with any limit, a consumer gets every batch with records, and an empty one only at the end.
func TestReadForConsumer(t *testing.T) {
	t.Parallel()
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		spec := Spec{Topic: "t", ID: testID, Config: DefaultConfig()}
		spec.Config.Compact, spec.Config.IndexIntervalBytes = seed%2 == 0, 150
		l, err := openDir(t, vfs.NewMem()).Open(spec)
		noErrors(t, err)
		var want, got []batch.Offset
		for i, epoch := 0, batch.Epoch(0); i < 12; i++ {
			kind := r.IntN(3) // the same epoch, a new one, or a new one whose first batch is emptied
			epoch += batch.Epoch(min(kind, 1))
			b := oneBatch(t, l.EndOffset()+batch.Offset(r.IntN(3)), 1, 1000, epoch)
			if kind == 2 {
				b = batch.View(b).AppendEmpty(nil)
			} else {
				want = append(want, batch.View(b).BaseOffset())
			}
			if mustAppend(t, l, b); r.IntN(4) == 0 {
				noErrors(t, l.Roll(1))
			}
		}
		from := max(l.LocalStart(), batch.Offset(r.IntN(8)))
		want = slices.DeleteFunc(want, func(o batch.Offset) bool { return o < from })
		for tries := 0; from < l.EndOffset() && tries < 1000; tries++ {
			s, err := l.ReadForConsumer(from, l.EndOffset(), r.IntN(400), r.IntN(2) == 0)
			noErrors(t, err, s.VisitHeaders(func(v batch.View, _ int) bool {
				if from = v.LastOffset() + 1; v.Count() > 0 || from < l.EndOffset() {
					got = append(got, v.BaseOffset())
				}
				return true
			}))
			s.Release()
		}
		if from != l.EndOffset() || !slices.Equal(got, want) {
			t.Fatalf("seed %d: read %v up to %d, want %v up to %d", seed, got, from, want, l.EndOffset())
		}
	}
}

func TestReadForConsumerSkipsOnlyIntactEmptyBatches(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		from, want batch.Offset
		damage     byte
	}{
		"from the start":       {0, 8, 0},
		"from inside a batch":  {1, 8, 0},
		"damaged offset delta": {0, 0, 8},
	} {
		m := vfs.NewMem()
		l := openLog(t, openDir(t, m))
		for i, epoch := range []batch.Epoch{1, 2, 2, 3} {
			mustAppend(t, l, batch.View(oneBatch(t, batch.Offset(2*i), 2, 1000, epoch)).AppendEmpty(nil))
		}
		mustAppend(t, l, oneBatch(t, 8, 5, 1000, 3))
		editFile(t, m, segmentFile(0), func(b []byte) []byte { b[26] ^= test.damage; return b })
		s, err := l.ReadForConsumer(test.from, l.EndOffset(), 1<<20, true)
		if test.damage != 0 {
			if !errors.Is(err, ErrCorrupt) {
				t.Errorf("%s: got %v, want ErrCorrupt", name, err)
			}
			continue
		}
		noErrors(t, err)
		b, err := s.AppendTo(nil)
		if s.Release(); err != nil || batch.View(b).BaseOffset() != test.want {
			t.Errorf("%s: begins at %d, want %d: %v", name, batch.View(b).BaseOffset(), test.want, err)
		}
	}
}

func TestReadForConsumerSendsALastEmptiedBatchOfALaterPartition(t *testing.T) {
	t.Parallel()
	l := openLog(t, openDir(t, vfs.NewMem()))
	mustAppend(t, l, batch.View(oneBatch(t, 0, 2, 1000, 1)).AppendEmpty(nil))
	s, err := l.ReadForConsumer(0, l.EndOffset(), 1<<20, false)
	defer s.Release()
	if err != nil || s.Len() != batch.HeaderSize {
		t.Errorf("ReadForConsumer() = %d bytes, %v; want one empty batch", s.Len(), err)
	}
}

// kafkajs never passes a reply that has only an empty batch, and kafka-go panics on two in a row.
func TestReadForConsumerAmongTheFillersOfAMirror(t *testing.T) {
	t.Parallel()
	// R has records, f fills a gap, and e is a producer's emptied batch.
	for layout, want := range map[string][]string{
		"fR":      {"R"},
		"RfRfR":   {"RfRfR"},
		"RfefRfR": {"R", "RfR"},
		"RefR":    {"R", "R"},
		"ReeR":    {"ReeR"},
		"Rff":     {"R", "f"},
	} {
		spec := Spec{Topic: "t", ID: testID, Config: DefaultConfig()}
		l, err := openDir(t, vfs.NewMem()).Open(spec)
		noErrors(t, err)
		for _, kind := range layout {
			v := batch.View(oneBatch(t, l.EndOffset(), 1, 1000, 0))
			if kind != 'R' {
				v = batch.AppendEmpty(nil, l.EndOffset(), 1, 1000)
				v.SetLeaderEpoch(0)
			}
			if kind == 'e' {
				v.SetProducerID(7)
			}
			mustAppend(t, l, v)
		}
		var got []string
		for from := batch.Offset(0); from < l.EndOffset() && len(got) < len(layout); {
			var reply []byte
			s, err := l.ReadForConsumer(from, l.EndOffset(), 1<<20, true)
			noErrors(t, err, s.VisitHeaders(func(v batch.View, _ int) bool {
				reply, from = append(reply, layout[v.BaseOffset()]), v.LastOffset()+1
				return true
			}))
			s.Release()
			got = append(got, string(reply))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: the replies are %v, want %v", layout, got, want)
		}
	}
}
