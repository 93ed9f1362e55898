package broker

import (
	"errors"
	"time"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// readRemote reads a partition whose fetch offset is only in remote storage. Remote trouble does not hurry or
// delay the other partitions: the request is answered as soon as they have enough, and otherwise waits as
// usual. What was not loaded in time is in the cache for the next request.
func (q *fetch) readRemote(f *fetchPart, limit int, one bool) {
	if q.replica >= 0 {
		f.got.code = kerr.OffsetMovedToTieredStorage
		return
	}
	f.got.awaitsRemote, f.got.remoteVersion = true, f.p.RemoteVersion()
	limit = min(limit, q.conn.MaxCopiedBytes()-q.total)
	s, aborted, err := f.p.ReadRemote(&partition.RemoteRead{
		From: f.offset, Bound: f.bound, MaxBytes: max(limit, 0), MinOne: one, Committed: q.committed,
		Reader: q.conn,
	})
	switch {
	case err == nil:
		f.got.slice, f.got.aborted = s, aborted
		q.urgent = q.urgent || s.Len() > 0 // More is waiting.
	case errors.Is(err, partition.ErrRemotePending):
		q.remoteUntil = q.received.Add(q.b.remote.FetchWait())
	case errors.Is(err, seglog.ErrChanged):
		q.urgent = true
	default:
		version := f.got.remoteVersion
		q.storageError(f, err)
		f.got.awaitsRemote, f.got.remoteVersion = errors.Is(err, partition.ErrRemote), version
	}
}

// deadline is when the request is answered at the latest. As in Apache Kafka, one that has no records waits
// for remote ones longer than it asked to.
func (q *fetch) deadline() time.Time {
	if q.total == 0 && q.remoteUntil.After(q.until) {
		return q.remoteUntil
	}
	return q.until
}
