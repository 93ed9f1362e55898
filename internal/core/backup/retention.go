package backup

import (
	"strconv"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/format/backupfile"
)

const hourMs = int64(time.Hour / time.Millisecond)

// Expiry tells what a topic's own retention would soon delete of its restored records: within an hour, or
// within half of that retention if this is shorter.
type Expiry struct {
	retentionMs     int64 // negative if nothing expires by time
	oldestMs        int64
	bytes, expiring int64
	unread          bool // A group has yet to read expiring records.
}

// NewExpiry returns the Expiry of a topic with these settings and no records.
func NewExpiry(cleanupPolicy, retentionMs string) Expiry {
	retention, err := strconv.ParseInt(strings.TrimSpace(retentionMs), 10, 64)
	if err != nil || !strings.Contains(cleanupPolicy, "delete") {
		retention = -1
	}
	return Expiry{retentionMs: retention, oldestMs: -1}
}

// Add notes a restored chunk, and the groups of its partition.
func (x *Expiry) Add(e backupfile.Entry, groups map[string]backupfile.Position, now time.Time) {
	x.bytes += e.Size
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
// a topic that is older than its retention.
func (x *Expiry) IsRoutine() bool { return !x.unread && x.expiring <= x.bytes/4 }

// RaisedMs returns a retention in whole hours that keeps all records for one more period of the topic's own,
// but for at least an hour and at most a day.
func (x *Expiry) RaisedMs(now time.Time) int64 {
	grace := min(max(x.retentionMs, hourMs), 24*hourMs)
	return ((now.UnixMilli()-x.oldestMs+grace)/hourMs + 1) * hourMs
}
