package fetch

import (
	"errors"
	"time"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// readRemote reads a partition whose fetch offset is only in remote storage. A slow or failing remote read
// does not delay the other partitions: the response is sent once they have minBytes, or at the deadline.
// Records that are loaded too late for this response stay in the cache for the next request.
func (q *fetch) readRemote(f *fetchPartition, limit int, minOne bool) {
	if q.replicaID >= 0 {
		f.result.code = kerr.OffsetMovedToTieredStorage
		return
	}
	f.result.awaitsRemote, f.result.remoteChangeCount = true, f.hosted.Fetches.RemoteChangeCount()
	limit = min(limit, q.conn.MaxCopiedBytes()-q.totalBytes)
	s, aborted, err := f.hosted.ReadRemote(&partition.RemoteRead{
		From: f.offset, Bound: f.bound, MaxBytes: max(limit, 0), MinOne: minOne, Committed: q.readCommitted,
		Reader: q.conn,
	})
	switch {
	case err == nil && s.InMemory() && !q.conn.ReserveRecords(s.Len()):
		s.Release()
		q.replyNow = true
	case err == nil:
		f.result.slice, f.result.abortedTxns = s, aborted
		q.replyNow = q.replyNow || s.Len() > 0 // More records follow, so minBytes need not be awaited.
	default:
		q.setRemoteReadError(f, err)
	}
}

// setRemoteReadError makes the request wait for a pending remote read, or reports why the read has failed.
func (q *fetch) setRemoteReadError(f *fetchPartition, err error) {
	switch {
	case errors.Is(err, partition.ErrRemotePending):
		q.remoteDeadline, q.conn.RemoteMissAt = q.received.Add(q.b.RemoteTier.FetchWait()), time.Now()
	case errors.Is(err, seglog.ErrChanged):
		q.replyNow = true
	default:
		changeCount := f.result.remoteChangeCount
		q.setReadError(f, err)
		f.result.awaitsRemote, f.result.remoteChangeCount = errors.Is(err, partition.ErrRemote), changeCount
	}
}

// noteSlowRemoteReader finds out whether the consumer fetches too seldom for the cache to keep the records
// that its previous request has loaded. Beside a partition with local records, it might never get them.
func (q *fetch) noteSlowRemoteReader() {
	missAt := q.conn.RemoteMissAt
	q.slowRemoteReader = !missAt.IsZero() && q.received.Sub(missAt) > partition.RemoteReservation
	q.conn.RemoteMissAt = time.Time{}
}

// waitsForRemote reports whether the reply waits for a pending remote read.
func (q *fetch) waitsForRemote() bool {
	return !q.remoteDeadline.IsZero() && (q.totalBytes == 0 || q.slowRemoteReader)
}

// deadline returns when the request is answered at the latest. As in Apache Kafka, a request that waits for a
// remote read does so until remoteDeadline, even beyond its MaxWaitMs.
func (q *fetch) deadline() time.Time {
	if q.waitsForRemote() && (q.totalBytes >= max(q.minBytes, 1) || q.remoteDeadline.After(q.waitDeadline)) {
		return q.remoteDeadline
	}
	return q.waitDeadline
}
