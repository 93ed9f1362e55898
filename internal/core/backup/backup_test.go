package backup

import (
	"slices"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/batch"
)

func TestCutAfter(t *testing.T) {
	// Offsets 10, 11, 13 and 14 have the times 100, 105, 110 and 101. A marker at 15 has 120.
	meta := batch.MetaWithoutProducer(10, 0, 100)
	meta.Codec = batch.LZ4
	batches, _ := batch.Build(nil, meta, []batch.Record{
		{}, {OffsetDelta: 1, TimestampDelta: 5}, {OffsetDelta: 3, TimestampDelta: 10}, {OffsetDelta: 4, TimestampDelta: 1},
	})
	batches, _ = batch.Build(batches, batch.Meta{BaseOffset: 15, BaseTimestamp: 120, Control: true}, []batch.Record{{}})
	for _, c := range []struct{ logStart, until, to, records int64 }{
		{0, 99, 10, 0},
		{0, 104, 11, 1},
		{0, 105, 13, 2},
		{0, 119, 15, 4},
		{0, 120, 20, 5},
		{14, 101, 15, 4},
	} {
		cut, err := CutAfter(backupfile.Chunk{To: 20, Batches: batches}, c.logStart, c.until)
		var records int64
		for v, rest, end := batch.Next(cut.Batches); end == nil; v, rest, end = batch.Next(rest) {
			records += int64(v.Count())
			if batch.Verify(v) != nil || int64(v.LastOffset()) >= cut.To {
				t.Errorf("%+v: the batch at %d is invalid", c, v.BaseOffset())
			}
		}
		if err != nil || cut.To != c.to || records != c.records {
			t.Errorf("%+v: %d records up to %d, %v", c, records, cut.To, err)
		}
	}
}

func TestCoverage(t *testing.T) {
	c := Coverage{}
	for _, r := range []Range{{2, 4}, {4, 6}, {8, 9}, {20, 30}} {
		c.Add(backupfile.Chunk{From: r.From, To: r.To})
	}
	for partition, want := range map[Range][]Range{{3, 6}: nil, {7, 7}: nil, {0, 12}: {{0, 2}, {6, 8}, {9, 12}}} {
		if got := c.Missing(backupfile.Partition{Start: partition.From, End: partition.To}); !slices.Equal(got, want) {
			t.Errorf("%v lack %v", partition, got)
		}
	}
}

func TestExpiry(t *testing.T) {
	now := time.Unix(1e9, 0)
	for _, c := range []struct {
		policy, retention string
		age               time.Duration
		want              bool
	}{
		{"delete", "86400000", 22 * time.Hour, false},
		{"compact,delete", "86400000", 23*time.Hour + time.Second, true},
		{"compact", "1", time.Hour, false},
		{"delete", "-1", time.Hour, false},
		{"delete", "9223372036854775807", time.Hour, false},
		{"delete", "60000", 31 * time.Second, true},
	} {
		x := NewExpiry(c.policy, c.retention)
		x.Add(backupfile.Entry{Chunk: backupfile.Chunk{OldestMs: now.Add(-c.age).UnixMilli()}, Size: 1}, nil, now)
		if x.Any() != c.want || c.want && x.RaisedMs(now) < (c.age+time.Hour).Milliseconds() {
			t.Errorf("%+v", c)
		}
	}
}
