package kafkaquery

import (
	"cmp"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
)

type position struct {
	partition         int32
	offset, timestamp int64
}

// fakeLogs answers fetches as a broker does: the first batch whole, and the last one possibly cut.
type fakeLogs struct {
	batches map[int32][]batch.View
	ranges  []Range
	matches []position
	broken  map[int32]bool
}

// newFakeLogs makes logs with gaps, as compaction leaves them. A record matches if it has a key.
func newFakeLogs(t *testing.T, random *rand.Rand, ordered bool) *fakeLogs {
	l := &fakeLogs{batches: map[int32][]batch.View{}, broken: map[int32]bool{}}
	partitions, rarity := 1+random.Int32N(4), []int{1, 3, 40}[random.IntN(3)]
	for p := range partitions {
		var offset, now int64
		var matches []position
		for range random.IntN(60) {
			offset += []int64{0, 0, 0, 3, 1 << 20}[random.IntN(5)]
			records := make([]batch.Record, 1+random.IntN(9))
			for i := range records {
				if now += 1 + random.Int64N(100); !ordered {
					now = random.Int64N(1000)
				}
				r := &records[i]
				r.OffsetDelta, r.TimestampDelta = int32(2*i), 4*now+int64(p)
				if r.Value = make([]byte, random.IntN(600)); random.IntN(rarity) == 0 {
					r.Key, matches = []byte("k"), append(matches, position{p, offset + int64(2*i), r.TimestampDelta})
				}
			}
			l.add(t, p, offset, records)
			offset += int64(2*len(records)) - 1
		}
		r := Range{ident.TopicPartition{Topic: "t", Partition: p}, random.Int64N(9), max(0, offset+5-random.Int64N(10))}
		l.ranges = append(l.ranges, r)
		outside := func(m position) bool { return m.offset < r.Start || m.offset >= r.End }
		l.matches = append(l.matches, slices.DeleteFunc(matches, outside)...)
	}
	return l
}

func (l *fakeLogs) add(t *testing.T, p int32, offset int64, records []batch.Record) {
	b, err := batch.Build(nil, batch.MetaWithoutProducer(batch.Offset(offset), 0, 0), records)
	if err != nil {
		t.Fatal(err)
	}
	l.batches[p] = append(l.batches[p], b)
}

func (l *fakeLogs) fetch(ctx context.Context, p ident.TopicPartition, offset int64, maxBytes int32) (fetched, error) {
	f := fetched{highWatermark: math.MaxInt64}
	if l.broken[p.Partition] {
		return f, errors.New("broken")
	}
	for _, b := range l.batches[p.Partition] {
		room := int(maxBytes) - len(f.batches)
		switch {
		case int64(b.LastOffset()) < offset:
		case len(f.batches) == 0:
			f.batches = slices.Clone(b)
		case room > 0:
			f.batches = append(f.batches, b[:min(room, len(b))]...)
		}
	}
	return f, ctx.Err()
}

func (l *fakeLogs) scan(maxBytes int64) *Scan {
	return &Scan{Ranges: l.ranges, MaxBytes: maxBytes, fetch: l.fetch}
}

func keepKeyed(p ident.TopicPartition, rec *Record) (position, bool) {
	return position{p.Partition, rec.Offset, rec.Timestamp}, rec.Key != nil
}

func TestPagesOfOrderedLogsAreNewestFirst(t *testing.T) {
	for seed := range uint64(40) {
		l := newFakeLogs(t, rand.New(rand.NewPCG(seed, 0)), true)
		slices.SortFunc(l.matches, func(a, b position) int { return cmp.Compare(b.timestamp, a.timestamp) })
		for want := range slices.Chunk(l.matches, 50) {
			if got := Newest(t.Context(), l.scan(math.MaxInt64), 50, keepKeyed); !slices.Equal(got, want) {
				t.Fatalf("seed %d: got %v, want %v", seed, got, want)
			}
		}
	}
}

func TestWindowShrinksForLargeRecords(t *testing.T) {
	l := &fakeLogs{batches: map[int32][]batch.View{}, ranges: []Range{{ident.TopicPartition{Topic: "t", Partition: 0}, 0, 40}}}
	for offset := range int64(40) {
		l.add(t, 0, offset, []batch.Record{{Key: []byte("k"), Value: make([]byte, 1<<20)}})
	}
	s := l.scan(1)
	got := Newest(t.Context(), s, 50, keepKeyed)
	if len(got) == 0 || len(got) > 20 || got[0].offset != 39 || !s.Limited || s.Unread() != int64(40-len(got)) {
		t.Errorf("found %v, with %d unread", got, s.Unread())
	}
}

func TestEmptyFetch(t *testing.T) {
	for name, c := range map[string]struct {
		answers []fetched
		unread  int64
	}{
		"compacted to the end":   {[]fetched{{highWatermark: 5}}, 0},
		"a new leader is behind": {[]fetched{{highWatermark: 4}}, 5},
	} {
		s := &Scan{Ranges: []Range{{ident.TopicPartition{Topic: "t", Partition: 0}, 0, 5}}, MaxBytes: 1}
		s.fetch = func(context.Context, ident.TopicPartition, int64, int32) (f fetched, _ error) {
			f, c.answers = c.answers[0], c.answers[1:]
			return f, nil
		}
		if s.Oldest(t.Context(), nil); s.Unread() != c.unread || (s.Err() != nil) != (c.unread > 0) {
			t.Errorf("%s: %d unread, error %v", name, s.Unread(), s.Err())
		}
	}
}

type scriptedBroker []*kmsg.FetchResponse

func (b *scriptedBroker) Request(context.Context, kmsg.Request) (resp kmsg.Response, _ error) {
	resp, *b = (*b)[0], (*b)[1:]
	return resp, nil
}

func TestThrottledFetchIsRepeated(t *testing.T) {
	answer := []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{{HighWatermark: 5}}}}
	broker := &scriptedBroker{{ThrottleMillis: 1}, {}, {Topics: answer}}
	if f, err := fetchFrom(t.Context(), broker, new(kmsg.FetchRequest)); err != nil || f.highWatermark != 5 {
		t.Errorf("got %+v, %v", f, err)
	}
}

func TestNewestStopsNearItsByteLimit(t *testing.T) {
	const limit, records = 1 << 20, 52
	for _, size := range []int{30 << 10, 300 << 10, 950 << 10} {
		l := &fakeLogs{batches: map[int32][]batch.View{}, ranges: []Range{{ident.TopicPartition{Topic: "t", Partition: 0}, 0, records}}}
		for offset := range int64(records) {
			l.add(t, 0, offset, []batch.Record{{Value: make([]byte, size)}})
		}
		for l.ranges[0].End > 0 {
			s, end := l.scan(limit), l.ranges[0].End
			Newest(t.Context(), s, 50, keepKeyed)
			read := end - l.ranges[0].End
			if s.Bytes > int64(limit+2*size) || read < min(end, int64(max(1, limit/size/2))) {
				t.Fatalf("records of %d bytes: fetched %d bytes to read %d offsets below %d", size, s.Bytes, read, end)
			}
		}
	}
}

func TestBriefPagesOfManyPartitionsAreNewestFirst(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 2))
		l := &fakeLogs{batches: map[int32][]batch.View{}}
		for p := range int32(40) {
			l.ranges = append(l.ranges, Range{Topic: "t", Partition: p})
		}
		for now := range int64(500) {
			r := &l.ranges[random.IntN(1+random.IntN(len(l.ranges)))] // Low partitions get more records.
			l.add(t, r.Partition, r.End, []batch.Record{{Key: []byte("k"), TimestampDelta: now}})
			l.matches = slices.Insert(l.matches, 0, position{r.Partition, r.End, now})
			r.End++
		}
		for want := range slices.Chunk(l.matches, 50) {
			s := l.scan(math.MaxInt64)
			s.isBrief = true
			if got := Newest(t.Context(), s, 50, keepKeyed); !slices.Equal(got, want) {
				t.Fatalf("seed %d: got %v, want %v", seed, got, want)
			}
		}
	}
}
