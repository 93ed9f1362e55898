package mirror

import (
	"errors"
	"fmt"
)

const (
	// staleLeaderMs is how long the metadata must keep naming a leader of an earlier epoch before it is
	// believed. A deposed leader lacks the newest records just as a restored cluster does, but other brokers
	// contradict it.
	staleLeaderMs = 30_000
	// shortLogMs is the same for a leader that lacks only records after the checkpoint, whose epoch is unknown.
	shortLogMs = 5_000
)

// cursorPhase is how far a Cursor trusts the current leader. Each new leader starts at the first phase.
type cursorPhase int8

const (
	checkingBounds    cursorPhase = iota // OnBounds must show that the log reaches the position.
	checkingLastBatch                    // The next fetch reads the last copied batch again.
	readingBatches                       // The leader's log continues the copy.
)

// Cursor decides, for one partition, where to fetch and whether a response continues the copy.
//
// The driver calls OnLeader and OnBounds at the start and after every error, and then OnFetch for each
// response. An error of the type *Stop is final. After any other, the driver starts over with OnLeader.
// All times are Unix milliseconds.
type Cursor struct {
	// Retention may be replaced at any time.
	Retention Retention
	// FirstCopy passes over deleted records until the copy has caught up. It begins with the very records that
	// expire next, and would lack them just the same had it begun later.
	FirstCopy bool
	// MayBeComplete marks a first copy that may have caught up after its last checkpoint. Like a copy that is
	// known to have caught up, it stops before a gap that would probably spoil it.
	MayBeComplete bool
	// Audited leaves every gap without a proof to an Audit, and not only those of a first copy from before Kafka
	// 3.1. In both cases, the driver owes that Audit for a Position that is Unverified.
	Audited bool

	position  Position
	copyEnd   int64
	acceptGap bool
	phase     cursorPhase
	// filling is set until the copy reaches the source's high watermark for the first time.
	filling bool
	watch   watch

	leaderEpoch             int32
	logStart, highWatermark int64 // as the current leader has reported them; -1 if it has not
	deliveredLogStart       int64
	ahead                   watermarks

	// Each of these is a suspicion that must last before the cursor acts on it.
	staleLeaderSinceMs int64
	shortLogSinceMs    int64
	emptySince         watermark
	damagedReads       int
}

// NewCursor returns a cursor at a position. copyEnd is the end of a copy that extends beyond that position,
// or 0. acceptGap suspends the acceptable causes until the copy has caught up.
func NewCursor(at Position, retention Retention, copyEnd int64, acceptGap bool) *Cursor {
	c := &Cursor{
		Retention: retention, position: at, copyEnd: copyEnd, acceptGap: acceptGap,
		leaderEpoch: -1, logStart: -1, highWatermark: -1, deliveredLogStart: -1,
		filling: at.CaughtUpMs == 0,
	}
	if acceptGap {
		c.position.Unverified = 0
	}
	if at.Last.End > 0 {
		c.leaderEpoch = at.Last.LeaderEpoch
	}
	return c
}

// Position returns the position after the last Step.
func (c *Cursor) Position() Position { return c.position }

// LeaderEpoch returns the epoch that requests must name, so that no other leader answers them.
func (c *Cursor) LeaderEpoch() int32 { return c.leaderEpoch }

// NeedsBounds reports whether OnBounds must be called before the next fetch.
func (c *Cursor) NeedsBounds() bool { return c.phase == checkingBounds }

// FetchOffset returns where to fetch.
func (c *Cursor) FetchOffset() int64 {
	if c.phase == checkingLastBatch {
		return c.position.Last.End - 1
	}
	return max(c.position.Offset, c.logStart)
}

// Behind reports whether a fetch should return batches.
func (c *Cursor) Behind() bool { return c.FetchOffset() < c.highWatermark }

// Extent returns the source's log start and high watermark. ok is false while they are unknown, and while
// they would make a copy look complete that has not been checked against this leader.
func (c *Cursor) Extent() (logStart, highWatermark int64, ok bool) {
	complete := c.phase == readingBatches && c.highWatermark == c.position.Offset
	return c.logStart, c.highWatermark, complete || c.highWatermark > c.position.Offset
}

// Identity says which topic of which cluster is copied. A zero field is unknown, and matches anything.
type Identity struct {
	Cluster string
	Topic   TopicID
}

// Check returns a Stop if the source is not the expected one.
func (id Identity) Check(found Identity) *Stop {
	if id.Cluster != "" && found.Cluster != "" && id.Cluster != found.Cluster {
		return Stopf(CauseOtherCluster, "the source is the cluster %s, but the copy is of the cluster %s",
			found.Cluster, id.Cluster)
	}
	if id.Topic != (TopicID{}) && found.Topic != (TopicID{}) && id.Topic != found.Topic {
		return Stopf(CauseRecreated, "the topic was deleted and recreated on the source: its id is %s, and was %s",
			found.Topic, id.Topic)
	}
	return nil
}

// OnLeader starts the checks of the leader that the metadata names.
func (c *Cursor) OnLeader(epoch int32, nowMs int64) error {
	earlier := epoch >= 0 && epoch < c.leaderEpoch
	if earlier && !hasLasted(&c.staleLeaderSinceMs, nowMs, staleLeaderMs) {
		return fmt.Errorf("the source names a leader of epoch %d, but has had epoch %d", epoch, c.leaderEpoch)
	}
	c.staleLeaderSinceMs = 0
	if epoch != c.leaderEpoch || c.watch.sinceMs == 0 { // Replicas compact independently.
		c.watch = newWatch(c.Retention, nowMs)
	}
	c.leaderEpoch = epoch
	c.phase = checkingBounds
	c.highWatermark = -1
	c.emptySince = watermark{}
	return nil
}

// hasLasted notes when a suspicion began, and reports whether that is long enough ago.
func hasLasted(sinceMs *int64, nowMs, durationMs int64) bool {
	if *sinceMs == 0 {
		*sinceMs = nowMs
	}
	return nowMs-*sinceMs >= durationMs
}

// Bounds is what a leader says about its log. An offset that it cannot tell is -1.
type Bounds struct {
	LogStart int64
	// LogEnd is the end of the log. The high watermark would not do, because a new leader's can lag.
	LogEnd int64
	// EpochEnd is where the epoch of the last copied batch ends (KIP-320).
	EpochEnd int64
}

// OnBounds checks that the leader's log still reaches the end of the copy.
func (c *Cursor) OnBounds(b Bounds, nowMs int64) error {
	last := c.position.Last
	if b.LogStart < 0 || b.LogEnd < 0 {
		return errors.New("the source's leader does not know the bounds of its log")
	}
	if b.EpochEnd >= 0 && b.EpochEnd < last.End {
		return Stopf(CauseTruncated, "the source was truncated to offset %d, after it had been copied up to offset %d",
			b.EpochEnd, c.copied())
	}
	if b.LogEnd < c.copied() {
		if b.LogEnd >= c.position.Offset && !hasLasted(&c.shortLogSinceMs, nowMs, shortLogMs) {
			return fmt.Errorf("the source's leader ends at offset %d, before the copy", b.LogEnd)
		}
		stop := Stopf(CauseTruncated, "the source was truncated, restored or recreated: it ends at offset %d, but has been copied up to offset %d",
			b.LogEnd, c.copied())
		if b.LogEnd >= c.position.Offset {
			stop.Message += orClient
		}
		return stop
	}
	c.shortLogSinceMs = 0
	c.logStart = b.LogStart
	c.phase = readingBatches
	if last.End > b.LogStart {
		c.phase = checkingLastBatch
	}
	return nil
}

// copied returns the end of the copy.
func (c *Cursor) copied() int64 { return max(c.position.Offset, c.copyEnd) }
