package backup

import (
	"strconv"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/batch"
)

const hourMs = int64(time.Hour / time.Millisecond)

// Expiry tells what a topic's retention would delete of its restored records, by their size or by their age.
// By age, it looks an hour ahead, or half of the retention if that is shorter.
type Expiry struct {
	retentionMs, retentionBytes int64 // negative for no limit
	compacted                   bool

	oldestMs        int64
	bytes, expiring int64
	unread          bool // A group has yet to read expiring records.

	sizes   map[backupfile.LogID]int64 // on the destination, at most
	largest int64
}

// NewExpiry returns the Expiry of a topic with these settings and no records.
func NewExpiry(cleanupPolicy, retentionMs, retentionBytes string) Expiry {
	parseLimit := func(text string) int64 {
		limit, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
		if err != nil || !strings.Contains(cleanupPolicy, "delete") {
			return -1
		}
		return limit
	}
	return Expiry{
		retentionMs: parseLimit(retentionMs), retentionBytes: parseLimit(retentionBytes),
		compacted: strings.Contains(cleanupPolicy, "compact"),
		oldestMs:  -1, sizes: map[backupfile.LogID]int64{},
	}
}

// restoredSize includes the empty batches that fill a chunk's gaps. A resumed restore does not read the
// chunks that it has written, and then assumes a gap before each batch of a compacted topic.
func (x *Expiry) restoredSize(e backupfile.Entry) int64 {
	if e.Batches == nil && x.compacted {
		return 2*e.Size + batch.HeaderSize
	}
	size, next := e.Size, e.From
	for v, rest, err := batch.Next(e.Batches); err == nil; v, rest, err = batch.Next(rest) {
		if int64(v.BaseOffset()) > next {
			size += batch.HeaderSize
		}
		next = int64(v.LastOffset()) + 1
	}
	if next < e.To {
		size += batch.HeaderSize
	}
	return size
}

// Add notes a restored chunk, and the groups of its partition.
func (x *Expiry) Add(e backupfile.Entry, groups map[string]backupfile.Position, now time.Time) {
	x.bytes += e.Size
	x.sizes[e.Log] += x.restoredSize(e)
	x.largest = max(x.largest, x.sizes[e.Log])
	margin := min(hourMs, x.retentionMs/2)
	if x.retentionMs < 0 || e.OldestMs < 0 || now.UnixMilli()-e.OldestMs <= x.retentionMs-margin {
		return
	}
	x.expiring += e.Size
	x.oldestMs = older(x.oldestMs, e.OldestMs)
	for _, position := range groups {
		x.unread = x.unread || position.Offset < e.To
	}
}

// Any reports whether any record expires soon.
func (x *Expiry) Any() bool { return x.expiring > 0 }

// IsRoutine reports whether only a small part expires, which all groups have read. That is the usual state of
// a topic that is older than its retention. A compacted topic differs: its cleaner merges old keys into
// younger segments, where they outlive the retention.
func (x *Expiry) IsRoutine() bool { return !x.compacted && !x.unread && x.expiring <= x.bytes/4 }

// RaisedMs returns a retention in whole hours that keeps all records for one more period of the topic's own,
// but for at least an hour and at most a day.
func (x *Expiry) RaisedMs(now time.Time) int64 {
	grace := min(max(x.retentionMs, hourMs), 24*hourMs)
	return ((now.UnixMilli()-x.oldestMs+grace)/hourMs + 1) * hourMs
}

// Overflows reports whether a partition exceeds retention.bytes. It can be larger than it ever was, since
// backups keep the values that compaction removes, and --until adds to an old log start.
func (x *Expiry) Overflows() bool { return x.retentionBytes >= 0 && x.largest > x.retentionBytes }

// RaisedBytes returns a limit that keeps all records. A compacted topic also gets room for what is written
// until the cleaner has run, because its oldest records may be the only ones of their keys.
func (x *Expiry) RaisedBytes() int64 {
	if x.compacted {
		return x.largest + x.retentionBytes
	}
	return x.largest
}
