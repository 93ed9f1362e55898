package backup

import (
	"slices"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/backupfile"
)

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
		x := NewExpiry(c.policy, c.retention, "")
		x.Add(backupfile.Entry{OldestMs: now.Add(-c.age).UnixMilli(), Size: 1}, nil, now)
		if x.Any() != c.want || c.want && x.RaisedMs(now) < (c.age+time.Hour).Milliseconds() {
			t.Errorf("%+v: Any() = %v and RaisedMs() = %d; want %v, and if true at least the age plus an hour",
				c, x.Any(), x.RaisedMs(now), c.want)
		}
	}
}

func TestExpiry_BySize(t *testing.T) {
	sparse := newShelf().backup(1, "_ 1 _").chunks["1"]
	for _, c := range []struct {
		policy, limit string
		chunk         backupfile.Chunk
		raised        int64
	}{
		{"delete", "200", backupfile.Chunk{}, 0},
		{"delete", "199", backupfile.Chunk{}, 200},
		{"delete", "-1", sparse, 0},
		{"compact", "1", sparse, 0},
		{"compact,delete", "300", sparse, 200 + 4*61 + 300},
		{"compact,delete", "300", backupfile.Chunk{}, 400 + 2*61 + 300},
	} {
		x := NewExpiry(c.policy, "-1", c.limit)
		for _, c.chunk.Log = range []backupfile.LogID{0, 1, 0} {
			x.Add(backupfile.Entry{Chunk: c.chunk, Size: 100}, nil, time.Time{})
		}
		if x.Overflows() != (c.raised > 0) || x.Overflows() && x.RaisedBytes() != c.raised {
			t.Errorf("%s with %s bytes: %v, %d", c.policy, c.limit, x.Overflows(), x.RaisedBytes())
		}
	}
}
