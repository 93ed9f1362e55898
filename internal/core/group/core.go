package group

import (
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/sortedmap"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// Core holds the groups of one partition of __consumer_offsets. It is not safe for concurrent use.
type Core struct {
	cfg               Config
	rng               *rand.ChaCha8
	now               time.Time
	groups            sortedmap.Map[*group]
	timers            timerHeap
	expiryTimer       *timer                      // the next check for expired offsets and groups
	effects           Effects                     // accumulated since the last Drain
	undo              []func()                    // one function per change since DiscardUndoLog, oldest first
	offsetSequence    uint64                      // the last committedOffset.sequence that was used
	pendingByProducer map[int64]pendingPartitions // by producer id: the offsets of its open transaction
	image             *meta.Image                 // the newest metadata seen so far; nil if none

	// offsetTopics counts, by topic, the entries of all groups' offsets and pendingOffsets.
	offsetTopics nameCounts

	tombstoneTimer *timer // retries the tombstones for the offsets of deleted topics

	runningJob  *Job   // the job that the driver has; nil if it has none
	waitingJobs []*Job // in the order in which they will run
}

// New returns an empty core. The seed determines the member ids that it generates.
func New(cfg Config, seed [32]byte) *Core {
	c := &Core{cfg: cfg, rng: rand.NewChaCha8(seed), pendingByProducer: map[int64]pendingPartitions{}}
	c.offsetTopics = nameCounts{}
	if c.cfg.Warn == nil {
		c.cfg.Warn = func(string, ...any) {}
	}
	c.expiryTimer, c.tombstoneTimer = newTimer(c.onExpiryTimer), newTimer(c.onTombstoneTimer)
	return c
}

// Step fires the timers that are due and then handles one input. The reply carries ref. It is produced now
// or, for a parked request, by a later Step or Tick.
func (c *Core) Step(now time.Time, ref Ref, in Input) {
	c.Tick(now)
	switch in := in.(type) {
	case *Heartbeat:
		c.reply(ref, &Status{Code: c.onHeartbeat(in)})
	case *Commit:
		c.reply(ref, c.onCommit(in))
	case *TxnCommit:
		c.reply(ref, c.onTxnCommit(in))
	case *EndTxn:
		c.reply(ref, c.onEndTxn(in))
	case *Fetch:
		c.reply(ref, c.onFetch(in))
	case *Join:
		c.onJoin(ref, in)
	case *Sync:
		c.onSync(ref, in)
	case *Leave:
		c.reply(ref, c.onLeave(in))
	case *ConsumerHeartbeat:
		c.reply(ref, c.onConsumerHeartbeat(in))
	case *DescribeConsumers:
		c.reply(ref, c.onDescribeConsumers(in))
	case *StreamsHeartbeat:
		c.reply(ref, c.onStreamsHeartbeat(in))
	case *DescribeStreams:
		c.reply(ref, c.onDescribeStreams(in))
	case shareInput:
		c.reply(ref, c.onShareInput(in))
	case *List:
		c.reply(ref, c.onList(in))
	case *Describe:
		c.reply(ref, c.onDescribe(in))
	case *Delete:
		c.reply(ref, c.onDelete(in))
	case *DeleteOffsets:
		c.reply(ref, c.onDeleteOffsets(in))
	case *TopicsDeleted:
		c.onTopicsDeleted(in)
		c.reply(ref, &Status{})
	case *JobDone:
		c.onJobDone(in)
		c.reply(ref, &Status{})
	default:
		panic(fmt.Sprintf("group: unknown input %T", in))
	}
	c.scheduleExpiryCheck()
}

// Tick fires the timers that are due.
func (c *Core) Tick(now time.Time) {
	c.observeTimeAndImage(now)
	for t := c.timers.popDue(now); t != nil; t = c.timers.popDue(now) {
		c.allowBatchSplit()
		t.fire()
	}
}

// observeTimeAndImage updates the core's current time and metadata image.
func (c *Core) observeTimeAndImage(now time.Time) {
	c.now = now
	if c.cfg.CurrentImage != nil {
		c.observeImage(c.cfg.CurrentImage())
	}
}

// Deadline returns the time at which the next timer is due, or the zero time if none is set.
func (c *Core) Deadline() time.Time { return c.timers.deadline() }

// Drain returns the effects since the last Drain. The caller owns the slices.
func (c *Core) Drain() Effects {
	e := c.effects
	c.effects = Effects{}
	return e
}

// Mark returns a position in the undo log. Passing it to Rollback later restores the state as it is now.
func (c *Core) Mark() int { return len(c.undo) }

// Rollback undoes the changes since mark, newest first, because their records could not be appended. Parked
// requests that depended on those changes are failed, and the next Drain returns their replies.
func (c *Core) Rollback(now time.Time, mark int) {
	c.now = now
	for i := len(c.undo) - 1; i >= mark; i-- {
		c.undo[i]()
		c.undo[i] = nil
	}
	c.undo = c.undo[:min(mark, len(c.undo))]
}

// DiscardUndoLog discards what Rollback needs, and so invalidates all marks. The driver calls it when all
// drained records were appended.
func (c *Core) DiscardUndoLog() {
	clear(c.undo)
	c.undo = c.undo[:0]
}

// GroupCount returns the number of groups, for metrics.
func (c *Core) GroupCount() int { return c.groups.Len() }

// onRollback registers the function that undoes a change.
func (c *Core) onRollback(f func()) { c.undo = append(c.undo, f) }

// allowBatchSplit lets the driver end a record batch here. The records so far must describe a valid state
// even if the records that follow are never appended.
func (c *Core) allowBatchSplit() {
	if n := len(c.effects.Append); n > 0 {
		c.effects.Splits = append(c.effects.Splits, Split{Records: n, Mark: c.Mark()})
	}
}

func (c *Core) reply(ref Ref, out Output) {
	if ref != 0 {
		c.effects.Replies = append(c.effects.Replies, Reply{ref, out})
	}
}

func (c *Core) appendRecord(key, value []byte) {
	c.effects.Append = append(c.effects.Append, batch.Record{Key: key, Value: value})
}

// writeClassicGroup appends the record of a classic group in its current state.
func (c *Core) writeClassicGroup(g *group) {
	g.hasClassicRecord = true
	c.writeClassicRecord(g.id, g.encodeRecord())
}

// writeClassicRecord appends a classic group's record, or its tombstone if value is nil.
func (c *Core) writeClassicRecord(id string, value []byte) {
	k := record.GroupKey{Kind: record.KindClassicGroup, Group: id}
	c.appendRecord(k.Encode(), value)
}

func (c *Core) group(id string) *group {
	g, _ := c.groups.Get(id)
	return g
}

func (c *Core) newGroup(id string) *group {
	g := &group{id: id, stateSince: c.nowMillis(), offsets: map[ident.TopicPartition]*committedOffset{}}
	g.joinTimer = newTimer(func() { c.onJoinTimer(g) })
	g.syncTimer = newTimer(func() { c.onSyncTimer(g) })
	c.groups.Set(id, g)
	return g
}

// dropGroup removes the group from memory, and stops its timers and jobs. It writes no record.
func (c *Core) dropGroup(g *group) {
	c.groups.Delete(g.id)
	c.stopGroupTimers(g)
	c.cancelGroupJobs(g)
}

func (c *Core) stopGroupTimers(g *group) {
	c.timers.cancel(g.joinTimer)
	c.timers.cancel(g.syncTimer)
	for _, m := range g.members {
		c.timers.cancel(m.sessionTimer)
	}
	for _, t := range g.pendingMembers {
		c.timers.cancel(t)
	}
	// Pending members expire only by their timers. If a rollback restored the group with them, its next
	// rebalance would wait for them forever.
	clear(g.pendingMembers)
	if g.consumer != nil {
		c.stopAllMemberTimers(g.consumer)
	}
	if g.streams != nil {
		c.endStreamsSessions(g.streams)
	}
	if g.share != nil {
		for _, t := range g.share.sessions {
			c.timers.cancel(t)
		}
		clear(g.share.sessions)
	}
}

// nowMillis returns the current Unix time in ms, or -1 during a replay, when the time is not known yet.
func (c *Core) nowMillis() int64 {
	if c.now.IsZero() {
		return -1
	}
	return c.now.UnixMilli()
}

func (c *Core) scheduleExpiryCheck() {
	if !c.expiryTimer.armed() && c.groups.Len() > 0 {
		c.timers.set(c.expiryTimer, c.now.Add(c.cfg.RetentionCheckInterval))
	}
}

// newMemberID returns prefix, which is a client id or an instance id, followed by a random UUID.
func (c *Core) newMemberID(prefix string) string {
	var u [16]byte
	_, _ = c.rng.Read(u[:]) // never fails
	u[6] = u[6]&0x0f | 0x40
	u[8] = u[8]&0x3f | 0x80
	h := hex.EncodeToString(u[:])
	return prefix + "-" + h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:]
}

// maxStringBytes is the length of the longest id, name or regular expression that the core accepts. It is the
// longest string that a record can hold, minus the 37 bytes that newMemberID appends to a client id or an
// instance id. The metadata of an offset has its own limit; see metadataTooLarge.
const maxStringBytes = 1<<15 - 1 - 37

// tooLongForRecord reports whether any of the strings is too long for a record.
func tooLongForRecord(s ...string) bool {
	return slices.ContainsFunc(s, func(x string) bool { return len(x) > maxStringBytes })
}

func checkGroupID(id string) kerr.Code {
	if id == "" || tooLongForRecord(id) {
		return kerr.InvalidGroupID
	}
	return kerr.None
}
