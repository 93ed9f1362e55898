package mirror

import (
	"cmp"
	"math"
	"time"

	"github.com/kalda/kalda/internal/format/batch"
)

// A gap in the source is harmless if it held only superseded records. It is harmful if it held a tombstone or
// a marker for records that the copy has. The gap does not tell, nor do today's settings. There are three
// proofs, from the cheapest:
//
//  1. The cursor has watched the settings and the leader since before the gap's records were committed, and
//     no tombstone can have expired in that time. A first copy counts from its start, since a replica removes
//     a key's values when the tombstone's time begins to run. Before Kafka 3.1 that time may have run out
//     already, so that two passes of the cleaner remove both. So such a first copy is always audited.
//  2. The leader says that it has purged no tombstone or marker from there on. Only Kalda does.
//  3. An Audit compares the two logs afterwards.

// maxUnwatchedMs is how far apart two looks at the settings may be for the first proof.
const maxUnwatchedMs = 15_000

// watch is an unbroken period in which the cursor has known the settings, under one leader.
type watch struct {
	sinceMs, lastMs int64
	shortestMs      int64 // the shortest time for which tombstones were kept
}

func newWatch(r Retention, nowMs int64) watch {
	return watch{sinceMs: nowMs, lastMs: nowMs, shortestMs: r.tombstonesStayMs()}
}

// covers reports whether the tombstones and markers that were committed after a time must still be there.
func (w watch) covers(fromMs, nowMs int64) bool {
	watched := fromMs >= w.sinceMs && nowMs-w.lastMs <= maxUnwatchedMs
	return watched && nowMs-fromMs <= w.shortestMs
}

func (r Retention) tombstonesStayMs() int64 {
	if !r.Compacted {
		return math.MaxInt64
	}
	return r.DeleteRetentionMs
}

// TombstonesMayHaveExpired reports whether a tombstone that was committed after a time can be gone by now.
// It is false if that time is 0, which means unknown.
func (r Retention) TombstonesMayHaveExpired(sinceMs, nowMs int64) bool {
	return sinceMs > 0 && nowMs-sinceMs > r.tombstonesStayMs()
}

// NeedsSettings reports whether the driver should call OnSettings every few seconds.
func (c *Cursor) NeedsSettings() bool { return c.Behind() || c.highWatermark < 0 }

// OnSettings notes a look at the topic's settings.
func (c *Cursor) OnSettings(r Retention, nowMs int64) {
	if nowMs-c.watch.lastMs > maxUnwatchedMs {
		c.watch = newWatch(r, nowMs)
	}
	c.watch.lastMs = nowMs
	c.watch.shortestMs = min(c.watch.shortestMs, r.tombstonesStayMs())
}

// HasGaps reports whether verified batches lack a record between an offset and their end.
func HasGaps(batches []byte, from int64) bool {
	for v, rest, err := batch.Next(batches); err == nil; v, rest, err = batch.Next(rest) {
		if batchBase(v) > from || isSparse(v) {
			return true
		}
		from = batchEnd(v)
	}
	return false
}

// NeedsPurgedEnd reports whether a Response with gaps should have its PurgedEnd, which costs a request.
func (c *Cursor) NeedsPurgedEnd(nowMs int64) bool {
	watchSuffices := c.isFilling() && c.watch.covers(cmp.Or(c.position.CaughtUpMs, nowMs), nowMs)
	return !watchSuffices && c.position.Unverified == 0
}

// isFilling reports whether the copy has yet to reach the source's end for the first time. Only FirstCopy
// outlasts a restart: once a copy has passed the end that it first saw, a restart makes it an ordinary one.
func (c *Cursor) isFilling() bool { return c.filling || c.FirstCopy }

// checkCompaction stops the copy at a gap without a proof, or leaves that gap to an audit.
func (c *Cursor) checkCompaction(run batchRun, r Response) *Stop {
	holdsRecords := c.position.Last.End > 0 || c.copied() > c.logStart
	if c.acceptGap || !holdsRecords || run.firstAbsent < 0 {
		return nil
	}
	fromMs := cmp.Or(c.ahead.lastBelow(run.firstAbsent), c.position.CaughtUpMs, r.ReceivedMs)
	isNew := run.absentEnd > c.copyEnd
	isUsable := !c.isFilling() || c.MayBeComplete
	if isNew && isUsable && c.Retention.TombstonesMayHaveExpired(fromMs, r.ReceivedMs) {
		// The copy is good as it is, and going on would probably spoil it.
		behindMs := r.ReceivedMs - fromMs
		return Stopf(CauseCompacted, "the copy is %v behind, which is more than delete.retention.ms (%d), and compaction has removed records from offset %d on: tombstones or transaction markers may be missing",
			time.Duration(behindMs)*time.Millisecond, c.Retention.DeleteRetentionMs, max(run.firstAbsent, c.copyEnd))
	}
	mayMissOldTombstones := r.ExpiresBySegment && c.isFilling() && c.Retention.Compacted
	harmless := c.watch.covers(fromMs, r.ReceivedMs) && !mayMissOldTombstones
	if r.PurgedEnd != nil { // The leader also knows of a change that came and went between two looks.
		harmless = *r.PurgedEnd <= run.firstAbsent
	}
	switch {
	case harmless:
	case c.Audited || mayMissOldTombstones:
		c.position.Unverified = run.absentEnd
	case isNew:
		return Stopf(CauseCompacted, "compaction has removed records from offset %d on, and the source cannot show that no tombstone or transaction marker was among them",
			max(run.firstAbsent, c.copyEnd))
	}
	return nil
}

// OnAudited notes that the copy has passed an Audit, which began when it had reached an offset.
func (c *Cursor) OnAudited(offset int64) {
	if c.position.Unverified <= offset {
		c.position.Unverified = 0
	}
}
