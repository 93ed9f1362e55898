package mirror

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/format/batch"
)

// modelLog is a partition of a source, with a clock.
type modelLog struct {
	batches    []batch.View
	start, end int64
	epoch      int32
	nowMs      int64
	written    int
	purgedEnd  *int64 // nil for Apache Kafka
	before31   bool   // see Response.ExpiresBySegment
}

func newModelLog(sizes ...int) *modelLog {
	l := &modelLog{nowMs: 1_000_000}
	l.write(sizes...)
	return l
}

// write appends batches with the given numbers of records. No two records are equal.
func (l *modelLog) write(sizes ...int) {
	for _, size := range sizes {
		records := make([]batch.Record, size)
		for i := range records {
			l.written++
			records[i] = batch.Record{OffsetDelta: int32(i), Value: fmt.Append(nil, l.written)}
		}
		meta := batch.MetaWithoutProducer(batch.Offset(l.end), batch.Epoch(l.epoch), l.nowMs)
		meta.ProducerID = 7
		v, _ := batch.Build(nil, meta, records)
		l.batches, l.end = append(l.batches, v), l.end+int64(size)
	}
}

func (l *modelLog) truncate(keep int) {
	l.batches, l.end = l.batches[:keep], batchBase(l.batches[keep])
}

func (l *modelLog) compactAway(i int) { l.batches = slices.Delete(l.batches, i, i+1) }

// cleaned returns a batch as the cleaner writes it, without its first records.
func cleaned(v batch.View, drop int, horizon int64) batch.View {
	r, _ := v.Records(nil)
	defer r.Close()
	var spans []batch.Span
	for s := (batch.Span{}); r.NextSpan(&s); {
		spans = append(spans, s)
	}
	if drop >= len(spans) {
		return v.AppendEmpty(nil)
	}
	out, _ := v.AppendRetained(nil, r.Bytes(), spans[drop:], horizon)
	return out
}

func (l *modelLog) response(offset int64, batches int) Response {
	r := Response{SentMs: l.nowMs, ReceivedMs: l.nowMs, LogStart: l.start, HighWatermark: l.end}
	for _, v := range l.batches {
		if batchEnd(v) > offset && batches > 0 {
			r.Batches = append(r.Batches, v...)
			batches--
		}
	}
	r.PurgedEnd = l.purgedEnd
	r.ExpiresBySegment = l.before31
	r.Exhaustive = len(r.Batches) == 0 && batches > 0
	r.Batches, r.Damage = VerifyFetched(r.Batches)
	return r
}

// fetch steps a cursor over at most so many batches. The log never says where an epoch ends.
func (l *modelLog) fetch(c *Cursor, batches int) (Step, error) {
	if c.NeedsBounds() || c.FetchOffset() < l.start {
		if err := c.OnLeader(l.epoch, l.nowMs); err != nil {
			return Step{}, err
		}
		if err := c.OnBounds(Bounds{LogStart: l.start, LogEnd: l.end, EpochEnd: -1}, l.nowMs); err != nil {
			return Step{}, err
		}
	}
	for atMs := c.watch.lastMs; atMs < l.nowMs && c.NeedsSettings(); atMs += 2000 {
		c.OnSettings(c.Retention, atMs)
	}
	return c.OnFetch(l.response(c.FetchOffset(), batches))
}

// drain fetches one batch a second for a minute, and returns the cause of a stop.
func (l *modelLog) drain(c *Cursor) (cause Cause, skipped int64) {
	for range 60 {
		step, err := l.fetch(c, 1)
		if cause := causeOfError(err); cause != "" {
			return cause, skipped
		}
		skipped += step.Skipped
		l.nowMs += 1000
	}
	return "", skipped
}

func causeOfError(err error) Cause {
	if stop, ok := errors.AsType[*Stop](err); ok {
		return stop.Cause
	}
	return ""
}

const hourMs = 3_600_000

var compactedHourly = Retention{Compacted: true, DeleteRetentionMs: hourMs}

// Each case copies offsets 0 to 5 of 12, changes the source, and resumes.
func TestCursorResumes(t *testing.T) {
	late := func(change func(*modelLog)) func(*modelLog) {
		return func(l *modelLog) { l.nowMs += 2 * hourMs; change(l) }
	}
	thin := func(i, drop int) func(*modelLog) {
		return func(l *modelLog) { l.batches[i] = cleaned(l.batches[i], drop, 5) }
	}
	remove := func(i int) func(*modelLog) { return func(l *modelLog) { l.compactAway(i) } }
	expire := func(to int64) func(*modelLog) { return func(l *modelLog) { l.start = to } }
	rewrite := func(keep int, sizes ...int) func(*modelLog) {
		return func(l *modelLog) { l.truncate(keep); l.write(sizes...) }
	}
	move := func(to batch.Offset) func(*modelLog) { return func(l *modelLog) { l.batches[2].SetBaseOffset(to) } }
	for name, test := range map[string]struct {
		change         func(*modelLog)
		accept, purged bool
		copyEnd        int64
		want           Cause
		skipped        int64
	}{
		"lost tail":                      {change: rewrite(1), want: CauseTruncated},
		"lost tail cannot be accepted":   {change: rewrite(1), accept: true, want: CauseTruncated},
		"lost tail after the checkpoint": {change: rewrite(2), copyEnd: 9, want: CauseTruncated},
		"lost tail that was not copied":  {change: rewrite(2, 1, 1)},
		"regrown in the same shape":      {change: rewrite(1, 3, 3), want: CauseTruncated},
		"regrown in another shape":       {change: rewrite(1, 5), want: CauseTruncated},
		"expired up to the position":     {change: expire(6)},
		"expired inside the next batch":  {change: expire(7)},
		"expired beyond it":              {change: expire(9), want: CauseExpired},
		"expired entirely":               {change: expire(12), want: CauseExpired},
		"expired but copied":             {change: expire(9), copyEnd: 9},
		"expired and accepted":           {change: expire(10), accept: true, skipped: 3},
		"purged by Streams":              {change: expire(12), purged: true, skipped: 6},
		"compacted in time":              {change: remove(2)},
		"trailing gap in time":           {change: remove(3)},
		"late, last batch gone":          {change: late(remove(1))},
		"late, last batch thinned":       {change: late(thin(1, 1))},
		"late, last batch has a horizon": {change: late(thin(1, 0))},
		"late, gap":                      {change: late(remove(2)), want: CauseCompacted},
		"late, trailing gap":             {change: late(remove(3)), want: CauseCompacted},
		"late, sparse batch":             {change: late(thin(3, 1)), want: CauseCompacted},
		"late, empty batch":              {change: late(thin(3, 3)), want: CauseCompacted},
		"late, gap already copied":       {change: late(remove(2)), copyEnd: 9},
		"late, gap accepted":             {change: late(remove(3)), accept: true},
		"flipped bit":                    {change: func(l *modelLog) { l.batches[2][65] ^= 1 }, want: CauseCorrupt},
		"base offset beyond the log":     {change: move(1 << 40), want: CauseCorrupt},
	} {
		t.Run(name, func(t *testing.T) {
			l := newModelLog(3, 3, 3, 3)
			l.purgedEnd = new(int64)
			retention := compactedHourly
			retention.Purged = test.purged
			c := NewCursor(Position{}, retention, 0, false)
			l.fetch(c, 2)
			test.change(l)
			c = NewCursor(c.Position(), retention, test.copyEnd, test.accept)
			cause, skipped := l.drain(c)
			if cause != test.want || skipped != test.skipped || cause == "" && c.Position().Offset != l.end {
				t.Fatalf("cause %q, %d skipped, at %+v", cause, skipped, c.Position())
			}
		})
	}
}

func TestCursorRefusesABatchThatJumpsOverTheNext(t *testing.T) {
	l := newModelLog(1, 1, 1, 1, 1)
	l.batches[1].SetBaseOffset(3)
	c := NewCursor(Position{}, Retention{}, 0, false)
	l.fetch(c, 5)
	if _, err := l.fetch(c, 5); err == nil || c.Position().Offset != 1 {
		t.Fatal(err, c.Position())
	}
}

func TestCursorAtANewLeader(t *testing.T) {
	l := newModelLog()
	l.epoch = 4
	l.write(3, 3)
	c := NewCursor(Position{}, Retention{}, 0, false)
	l.fetch(c, 2)
	before := c.Position()
	if err := c.OnLeader(3, l.nowMs); err == nil || causeOfError(err) != "" {
		t.Fatalf("a deposed leader: %v", err)
	}
	c.OnLeader(5, l.nowMs)
	if err := c.OnBounds(Bounds{LogEnd: 9, EpochEnd: 3}, l.nowMs); causeOfError(err) != CauseTruncated {
		t.Fatalf("an unclean election: %v", err)
	}
	if err := c.OnBounds(Bounds{LogEnd: 6, EpochEnd: 6}, l.nowMs); err != nil {
		t.Fatal(err)
	}
	// A high watermark that lags, or that comes without the last batch, proves nothing.
	for _, highWatermark := range []int64{0, 3, 6} {
		step, err := c.OnFetch(Response{HighWatermark: highWatermark, SentMs: l.nowMs + 1})
		if _, _, ok := c.Extent(); err != nil || step.Deliver || ok || c.Position() != before {
			t.Fatal(highWatermark, step, err, ok)
		}
	}
	l.epoch = 0
	l.truncate(1)
	if cause, _ := l.drain(NewCursor(before, Retention{}, 0, false)); cause != CauseTruncated {
		t.Fatalf("a cluster that was restored to an earlier epoch: %q", cause)
	}
}

func TestCursorChecksTheLastBatchAfterALaggingWatermarkAtTheLogStart(t *testing.T) {
	l := newModelLog(3, 3)
	c := NewCursor(Position{}, Retention{}, 0, false)
	l.fetch(c, 2)
	l.start = 3
	l.truncate(1)
	l.write(3)
	c.OnLeader(0, l.nowMs)
	c.OnBounds(Bounds{LogStart: 3, LogEnd: 6, EpochEnd: 6}, l.nowMs)
	c.OnFetch(Response{LogStart: 3, HighWatermark: 3})
	if cause, _ := l.drain(c); cause != CauseTruncated {
		t.Fatal(cause)
	}
}

func TestCursorFirstCopy(t *testing.T) {
	for start, firstBase := range map[int64]int64{0: 0, 3: 3, 4: 3, 6: -1} {
		l := newModelLog(3, 3)
		l.start = start
		c := NewCursor(Position{}, Retention{Compacted: true}, 0, false)
		step, err := l.fetch(c, 2)
		if err != nil || !step.Deliver || step.Skipped != 0 || step.LogStart != start || c.Position().Offset != 6 ||
			firstBase >= 0 && batchBase(step.Batches) != firstBase {
			t.Fatal(start, step, err)
		}
	}
	// Once a partition has been seen empty, records that come and go are a loss.
	l := newModelLog()
	c := NewCursor(Position{}, Retention{}, 0, false)
	l.fetch(c, 1)
	l.write(3)
	l.start = 3
	if cause, _ := l.drain(c); cause != CauseExpired {
		t.Fatal(cause)
	}
}

func TestCursorConcludesNoGapFromAnEmptyResponse(t *testing.T) {
	l := newModelLog(3)
	c := NewCursor(Position{}, compactedHourly, 0, false)
	for range 100 {
		l.nowMs += 1000
		if _, err := l.fetch(c, 0); err != nil || c.Position().Offset != 0 {
			t.Fatal(err, c.Position())
		}
	}
}

func TestCursorThatAlwaysLagsIsSafe(t *testing.T) {
	l := newModelLog()
	c := NewCursor(Position{}, compactedHourly, 0, false)
	for minute := range 1000 {
		l.nowMs += 60_000
		l.write(1, 1)
		l.compactAway(len(l.batches) - 2)
		if _, err := l.fetch(c, min(minute/45, 1)); err != nil || len(c.ahead.list) > maxWatermarks {
			t.Fatal(minute, err)
		}
	}
	if behind := (l.nowMs - c.Position().CaughtUpMs) / 60_000; behind < 45 || behind > 55 {
		t.Fatalf("%d minutes behind, want 45 or a little more", behind)
	}
}

func TestCursorAcceptsOnlyOneGap(t *testing.T) {
	l := newModelLog(3)
	c := NewCursor(Position{}, Retention{}, 0, true)
	l.drain(c)
	l.write(3)
	l.start = 6
	if cause, _ := l.drain(c); cause != CauseExpired {
		t.Fatal(cause)
	}
}

// Under random writes, restarts, expiry and either compaction or truncation, a cursor stops only for a cause
// that has occurred. If it does not stop, it has missed nothing that matters.
func TestCursorProperties(t *testing.T) {
	outcomes := map[Cause]int{}
	for seed := range uint64(1500) {
		random := rand.New(rand.NewPCG(seed, 0))
		retention := Retention{Compacted: seed%2 == 0, DeleteRetentionMs: 20_000}
		l := newModelLog(1)
		c := NewCursor(Position{}, retention, 0, false)
		var copied []byte
		var cause Cause
		occurred := map[Cause]bool{}
		mustStop := false
		fetch := func(batches int) {
			from := c.Position().Offset
			step, err := l.fetch(c, batches)
			cause = causeOfError(err)
			if step.Deliver && step.From != from || !step.Deliver && c.Position().Offset != from {
				t.Fatalf("seed %d: %+v from %d", seed, step, from)
			}
			copied = append(copied, step.Batches...)
		}
		fetch(1)
		for round := 0; round < 80 && cause == ""; round++ {
			l.nowMs += random.Int64N(3000)
			l.write(1 + random.IntN(3))
			i := max(len(l.batches)-1-random.IntN(20), 0)
			v, offset := l.batches[i], c.Position().Offset
			switch n := random.IntN(100); {
			case n < 40:
				fetch(random.IntN(7))
			case n < 50:
				l.epoch++
				c = NewCursor(c.Position(), retention, 0, false)
			case n < 52 && !occurred[CauseTruncated]:
				l.start = max(l.start, batchBase(v))
				occurred[CauseExpired] = l.start > offset
				mustStop = mustStop || l.start > offset
			case n < 70 && retention.Compacted:
				l.compactAway(i)
				occurred[CauseCompacted] = occurred[CauseCompacted] || batchEnd(v) > offset
				mayBeTombstone := l.nowMs-v.MaxTimestamp() > retention.DeleteRetentionMs
				mustStop = mustStop || batchEnd(v) > offset && mayBeTombstone
			case n < 54 && batchBase(v) >= l.start:
				l.truncate(i)
				occurred[CauseTruncated] = occurred[CauseTruncated] || l.end < offset
				mustStop = mustStop || l.end < offset
				c.OnLeader(l.epoch, l.nowMs)
			}
		}
		for i := 0; i < 5 && cause == ""; i++ {
			l.nowMs += 1000
			fetch(100)
		}
		outcomes[cause]++
		if cause != "" && !occurred[cause] || cause == "" && (mustStop || c.Position().Offset != l.end) {
			t.Fatalf("seed %d: cause %q after %v, at %d of %d", seed, cause, occurred, c.Position().Offset, l.end)
		}
		for _, v := range l.batches {
			if cause == "" && bytes.Count(copied, v) != 1 {
				t.Fatalf("seed %d: the batch at %d was not copied once", seed, v.BaseOffset())
			}
		}
	}
	if len(outcomes) != 4 {
		t.Fatalf("the generator misses an outcome: %v", outcomes)
	}
}
