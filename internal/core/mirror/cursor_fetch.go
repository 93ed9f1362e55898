package mirror

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/kalda/kalda/internal/format/batch"
)

const (
	// maxDamagedReads is how often a damaged batch is read before the partition stops. The damage may have
	// happened on the way, or the broker may repair it.
	maxDamagedReads = 6
	// A trailing gap must be proven twice, this far apart: a broker can also return nothing for a moment while
	// it locates its high watermark. The wait is longer where no gap is expected.
	compactedGapMs   = 500
	uncompactedGapMs = 15_000
)

// Response is one partition's part of a Fetch response without an error code.
type Response struct {
	SentMs, ReceivedMs      int64
	LogStart, HighWatermark int64
	// Batches and Damage are the results of VerifyFetched.
	Batches []byte
	Damage  error
	// Exhaustive means that the broker would have returned a batch if it had one: the whole response was empty,
	// no quota applied, and the offset is not in remote storage.
	Exhaustive bool
	// PurgedEnd, if the leader has told it after this response, is an offset from which no tombstone or marker
	// has expired.
	PurgedEnd *int64
	// ExpiresBySegment means that the broker may predate Kafka 3.1 (KIP-534). Its tombstones then expire by the
	// age of their segments, and not by the time since the cleaner first saw them.
	ExpiresBySegment bool
}

// Step is what a response adds to the copy. Offsets between From and the new position that no batch covers
// are gaps in the source.
type Step struct {
	Deliver  bool // false if there is nothing new
	From     int64
	Batches  []byte
	LogStart int64 // at most the new position
	Skipped  int64 // how many offsets the source deleted before they were copied
}

// batchRun is a sequence of batches that can follow the position.
type batchRun struct {
	batches     []byte
	last        batch.View
	start, end  int64 // without batches, both are the offset up to which the source has none
	firstAbsent int64 // the first offset whose record compaction may have removed, or -1
	absentEnd   int64 // the offset after the last such one
}

// OnFetch advances the position over a response to a fetch at FetchOffset.
func (c *Cursor) OnFetch(r Response) (Step, error) {
	if r.HighWatermark < c.highWatermark {
		// Without topic ids, this may be the only sign of a recreated topic.
		return Step{}, errors.New("the source's high watermark has moved back")
	}
	if len(r.Batches) == 0 && r.Damage != nil {
		return Step{}, c.OnDamage(r.Damage)
	}
	gapEnd := c.provenGapEnd(r)
	c.logStart = max(c.logStart, r.LogStart)
	c.highWatermark = r.HighWatermark
	if c.phase == checkingLastBatch {
		if len(r.Batches) == 0 && gapEnd < c.position.Last.End {
			return Step{}, nil
		}
		if stop := c.checkLastBatch(r.Batches); stop != nil {
			return Step{}, stop
		}
		c.phase = readingBatches
		r.Batches = BatchesFrom(r.Batches, c.position.Offset)
	}
	run, err := c.nextRun(r.Batches, gapEnd)
	if err != nil {
		return Step{}, err
	}
	skipped, stop := c.checkExpiry(run)
	if stop == nil {
		stop = c.checkCompaction(run, r)
	}
	if stop != nil {
		return Step{}, stop
	}

	step := Step{From: c.position.Offset, Batches: run.batches, Skipped: skipped}
	c.advance(run, r.SentMs)
	step.LogStart = min(c.logStart, run.end)
	step.Deliver = run.end > step.From || c.logStart <= run.end && c.logStart > c.deliveredLogStart
	if step.Deliver {
		c.deliveredLogStart = step.LogStart
	}
	return step, nil
}

// OnUnchanged notes that an incremental response, to which no quota applied, has left the partition out.
func (c *Cursor) OnUnchanged(sentMs int64) {
	if c.phase == readingBatches {
		c.noteWatermark(sentMs)
	}
}

// OnDamage notes that the batch at FetchOffset could not be read.
func (c *Cursor) OnDamage(damage error) error {
	c.damagedReads++
	err := fmt.Errorf("the source's batch at offset %d is damaged: %w", c.FetchOffset(), damage)
	if c.damagedReads < maxDamagedReads {
		return err
	}
	return &Stop{Cause: CauseCorrupt, Message: err.Error()}
}

// provenGapEnd returns the offset up to which an empty response proves that the source has no batch, or 0.
func (c *Cursor) provenGapEnd(r Response) int64 {
	if len(r.Batches) > 0 {
		c.emptySince = watermark{}
		return 0
	}
	if r.LogStart == r.HighWatermark {
		// Any lower log start may lie inside a batch, so the position must not move there.
		return r.LogStart
	}
	if !r.Exhaustive {
		return 0
	}
	if c.emptySince.offset <= c.FetchOffset() {
		c.emptySince = watermark{r.HighWatermark, r.ReceivedMs}
	}
	waitMs := int64(uncompactedGapMs)
	if c.Retention.Compacted {
		waitMs = compactedGapMs
	}
	if r.SentMs-c.emptySince.atMs < waitMs {
		return 0
	}
	return c.emptySince.offset
}

// checkLastBatch finds a source that has reused offsets without an epoch that tells of it.
func (c *Cursor) checkLastBatch(batches []byte) *Stop {
	if len(batches) == 0 {
		return nil
	}
	first, last := batch.View(batches), c.position.Last
	compactedAway := batchBase(first) >= last.End
	// Compaction changes the range of a message set of the old formats, which have no leader epoch.
	incomparable := c.Retention.Compacted && last.LeaderEpoch < 0 && first.LeaderEpoch() < 0 &&
		first.Count() != last.Records
	if compactedAway || incomparable || last.matches(IdentifyBatch(first)) {
		return nil
	}
	return rewrittenAt(last.End - 1)
}

func rewrittenAt(offset int64) *Stop {
	return Stopf(CauseTruncated, "the source was truncated, restored or recreated: offset %d no longer holds the batch that was copied",
		offset)
}

// nextRun takes the batches that ascend from the position and begin below the high watermark. No checksum
// covers a base offset, so this order is its only check.
func (c *Cursor) nextRun(batches []byte, gapEnd int64) (batchRun, error) {
	offset := c.position.Offset
	run := batchRun{start: max(offset, gapEnd), end: max(offset, gapEnd), firstAbsent: -1}
	noteAbsent := func(from, to int64) {
		from = max(from, c.logStart)
		if from >= to {
			return
		}
		if run.firstAbsent < 0 {
			run.firstAbsent = from
		}
		run.absentEnd = to
	}
	noteAbsent(offset, gapEnd)
	for rest := batches; len(rest) > 0; {
		v := batch.View(rest)
		rest = rest[v.Size():]
		jumpsOverNext := batchBase(v) > run.end && len(rest) > 0 && batchBase(rest) < batchEnd(v)
		if batchBase(v) < run.end || batchBase(v) >= c.highWatermark || jumpsOverNext {
			break
		}
		if run.last == nil {
			run.start = batchBase(v)
		}
		noteAbsent(run.end, batchBase(v))
		if isSparse(v) {
			noteAbsent(batchBase(v), batchEnd(v))
		}
		size := len(batches) - len(rest)
		run.batches, run.last, run.end = batches[:size:size], v, batchEnd(v)
	}
	// A broker reads its high watermark before the batches, so a batch at the high watermark is no damage.
	if len(batches) == 0 || run.last != nil || !c.Behind() {
		return run, nil
	}
	if batchBase(batches) < offset && offset < batchEnd(batches) {
		return run, rewrittenAt(offset - 1)
	}
	return run, c.OnDamage(fmt.Errorf("it claims the offset %d", batchBase(batches)))
}

// checkExpiry decides about the offsets that retention or DeleteRecords removed before they were copied.
func (c *Cursor) checkExpiry(run batchRun) (skipped int64, stop *Stop) {
	skipped = min(run.start, c.logStart) - c.copied()
	beginning := c.copied() == 0 && c.position.CaughtUpMs == 0
	if skipped <= 0 || beginning {
		return 0, nil
	}
	if c.acceptGap || c.FirstCopy || c.Retention.Purged {
		return skipped, nil
	}
	return 0, Stopf(CauseExpired, "retention or DeleteRecords removed offsets %d to %d from the source before they were copied",
		c.copied(), c.copied()+skipped-1)
}

func (c *Cursor) advance(run batchRun, sentMs int64) {
	if run.end > c.position.Offset || !c.Behind() {
		c.damagedReads = 0
		c.position.CaughtUpMs = cmp.Or(c.position.CaughtUpMs, sentMs)
	}
	if run.last != nil {
		c.position.Last = IdentifyBatch(run.last)
	}
	c.position.Offset = run.end
	c.noteWatermark(sentMs)
}

// noteWatermark records that the high watermark had at most its present value when a request was sent.
func (c *Cursor) noteWatermark(sentMs int64) {
	if c.highWatermark < c.copied() {
		return // A new leader has not yet learned what is committed.
	}
	c.filling = c.filling || c.FirstCopy
	if c.highWatermark == c.position.Offset {
		c.filling = false
		c.watch = newWatch(c.Retention, sentMs)
	}
	c.ahead.add(c.highWatermark, sentMs)
	if atMs := c.ahead.lastBelow(c.position.Offset); atMs != 0 {
		c.position.CaughtUpMs = atMs
		c.acceptGap, c.FirstCopy = false, false
		c.ahead.dropThrough(c.position.Offset)
	}
}
