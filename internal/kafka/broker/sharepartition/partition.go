package sharepartition

import (
	"cmp"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/waiting"
	"github.com/kalda/kalda/internal/obs"
)

// stateRetryPause is the wait after a failure to read or write share state.
const stateRetryPause = time.Second

const notHostedMessage = "This server does not host this topic-partition."

// Result is the outcome of a member's acknowledgements for one partition.
type Result struct {
	Code    kerr.Code
	Message string
}

// Partition is one share group's view of a partition during one leader epoch.
type Partition struct {
	cache       *Cache
	key         share.Key
	log         *partition.Partition
	leaderEpoch int32

	mu              sync.Mutex
	core            *share.Partition // nil until the first fetch after loading
	loaded          *share.Answer    // the state that core will start from
	stateEpoch      int32
	resetCheck      share.ResetCheck
	loadErr         kerr.Code
	failedAt        time.Time
	previousLoadErr kerr.Code // reported until this attempt has an answer
	closed          bool
	lockTimer       *time.Timer
	lockDeadline    time.Time // when lockTimer fires; zero if it is not set

	waiters waiting.List  // fetches that wait for records to be released
	version atomic.Uint64 // counts the events that they wait for
	turn    atomic.Bool   // a woken fetch has yet to call WakeNextFetch

	lockTimeouts obs.Counter
	acquired     obs.Histogram
}

func newPartition(c *Cache, group string, log *partition.Partition, previous *Partition) *Partition {
	p := &Partition{
		cache: c, log: log, leaderEpoch: log.LeaderEpoch(),
		key: share.Key{Group: group, TopicID: log.ID(), Partition: log.Number()},
	}
	if previous != nil {
		previous.mu.Lock()
		p.previousLoadErr = previous.loadErr
		previous.mu.Unlock()
	}
	return p
}

// Replica returns the partition that holds the records.
func (p *Partition) Replica() *partition.Partition { return p.log }

// Version changes whenever records may have become available, other than by an append.
func (p *Partition) Version() uint64 { return p.version.Load() }

// Park registers a fetch both for new records and for released ones. After both waiters have left, the fetch
// must call WakeNextFetch.
func (p *Partition) Park(f *waiting.ParkedFetch, waiters *[2]waiting.Waiter) {
	*waiters = [2]waiting.Waiter{{Fetch: f, Turn: &p.turn}, {Fetch: f, Turn: &p.turn}}
	p.log.Fetches.List(partition.ReadUncommitted).Add(&waiters[0])
	p.waiters.Add(&waiters[1])
}

// WakeNextFetch wakes the next parked fetch if records are left. An append wakes no fetch while p.turn is
// set, so the flag is cleared before the check for records.
func (p *Partition) WakeNextFetch(isolation partition.Isolation) {
	p.turn.Store(false)
	if p.waiters.Len() == 0 {
		return
	}
	p.mu.Lock()
	left := false
	if !p.closed && p.core != nil {
		from, ok := p.core.NextFetchOffset()
		left = ok && batch.Offset(from) < p.log.Bound(isolation)
	}
	p.mu.Unlock()
	if left {
		p.waiters.Wake(0)
	}
}

func (p *Partition) wakeAll() {
	p.version.Add(1)
	p.waiters.WakeAll()
}

func (p *Partition) wakeOne() {
	p.version.Add(1)
	p.waiters.Wake(math.MaxInt32)
}

func (p *Partition) leads() bool { return p.log.IsLeader() && p.leaderEpoch == p.log.LeaderEpoch() }

// load reads the state, which also fences the partition's earlier leaders at the coordinator.
//
// While no coordinator answers, the partition has no records and no error, and each fetch that finds it
// closed loads it again. Java's consumer throws from poll() if a fetch reports COORDINATOR_NOT_AVAILABLE.
func (p *Partition) load() {
	start := time.Now()
	read := &share.Read{Key: p.key, LeaderEpoch: p.leaderEpoch, Log: p.describeLog()}
	p.cache.cfg.Persister.Submit(p.key, read,
		func(out *share.Answer) {
			if out.Code == kerr.CoordinatorNotAvailable {
				p.cache.cfg.Log.Warn("a share group gets no records until its share coordinator is available",
					"group", p.key.Group, "partition", p.log.String())
				p.close()
				return
			}
			p.mu.Lock()
			if out.Code == kerr.None {
				p.loaded = out
				p.cache.cfg.Metrics.LoadTime.ObserveDuration(time.Since(start))
			} else {
				p.loadErr, p.failedAt = stateFailure("read", out).Code, time.Now()
			}
			p.mu.Unlock()
			p.wakeAll()
		})
}

// describeLog returns what the coordinator needs to notice lost records, or nil if the log cannot tell.
func (p *Partition) describeLog() *share.LeaderLog {
	const maxEpochs = 1000
	log := p.log.Log()
	if log == nil {
		return nil
	}
	epochs, err := log.Epochs()
	if err != nil { // The fetch reports that when it reads the log.
		return nil
	}
	described := &share.LeaderLog{End: int64(log.EndOffset())}
	for _, e := range epochs[max(0, len(epochs)-maxEpochs):] {
		described.Epochs = append(described.Epochs, share.EpochStart{Epoch: int32(e.Epoch), Start: int64(e.Start)})
	}
	if !p.leads() { // A former leader may have truncated its log.
		return nil
	}
	return described
}

// stateFailure translates a share coordinator's refusal for a member of the group.
func stateFailure(operation string, out *share.Answer) Result {
	message := "Error in " + operation + " state RPC. " +
		cmp.Or(out.Message, StateErrorMessage(operation+" share group state", out.Code))
	switch out.Code {
	case kerr.FencedStateEpoch, kerr.FencedLeaderEpoch:
		return Result{kerr.NotLeaderOrFollower, message}
	case kerr.CoordinatorNotAvailable, kerr.UnknownTopicOrPartition:
		return Result{out.Code, message}
	}
	return Result{kerr.UnknownServerError, message}
}

// stale reports whether a freshly loaded Partition must replace this one.
func (p *Partition) stale() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.closed || p.leaderEpoch != p.log.LeaderEpoch() ||
		p.loadErr != kerr.None && time.Since(p.failedAt) > stateRetryPause
}

func (p *Partition) close() {
	p.mu.Lock()
	p.closed = true
	if p.lockTimer != nil {
		p.lockTimer.Stop()
	}
	p.mu.Unlock()
	p.wakeAll()
}

// NextOffset returns where a fetch should read. ok is false if nothing can be acquired now.
func (p *Partition) NextOffset(s *Session, cfg *config.ShareConfig) (from int64, ok bool, code kerr.Code) {
	if p.awaitsResetCheck(s) {
		return 0, false, kerr.None
	}
	defer p.storeProgress()
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.closed || p.loadErr != kerr.None:
		return 0, false, p.loadErr
	case p.core == nil && p.loaded == nil:
		return 0, false, p.previousLoadErr
	case p.core == nil && !p.initialize(cfg):
		return 0, false, p.loadErr
	}
	p.core.SetLimits(limitsOf(cfg))
	p.core.AdvanceLogStart(int64(p.log.EarliestOffset()))
	from, ok = p.core.NextFetchOffset()
	return from, ok, kerr.None
}

// awaitsResetCheck reports whether a session must wait until the coordinator has confirmed that the group was
// not reset, and asks it if necessary.
func (p *Partition) awaitsResetCheck(s *Session) bool {
	p.mu.Lock()
	ask := p.resetCheck.OnFetch(time.Now(), s.openedAt, p.core)
	waits := p.resetCheck.Pending()
	p.mu.Unlock()
	if ask {
		p.cache.cfg.Persister.Submit(p.key, &share.ReadSummary{Key: p.key}, p.onSummary)
	}
	return waits
}

func (p *Partition) onSummary(out *share.Answer) {
	p.mu.Lock()
	if p.resetCheck.OnSummary(time.Now(), out, p.stateEpoch) {
		p.closed = true // The next fetch loads the new state.
	}
	p.mu.Unlock()
	p.wakeAll()
}

func limitsOf(c *config.ShareConfig) share.Limits {
	return share.Limits{
		LockDuration: c.LockDuration, MaxDeliveries: int16(c.MaxDeliveries), MaxInFlight: int64(c.MaxInFlight),
		HasDeadLetterTopic: c.DeadLetters.Topic != "",
	}
}

// initialize builds the core from the loaded state. The caller holds mu.
func (p *Partition) initialize(cfg *config.ShareConfig) bool {
	state := &p.loaded.State
	start := state.StartOffset
	if start < 0 {
		var code kerr.Code
		if start, code = p.resetOffset(cfg); code == kerr.OffsetNotAvailable ||
			code == partition.RemotePending {
			return false // The fetch is woken when this new leader's high watermark moves, or remote data arrives.
		} else if code != kerr.None {
			p.loadErr, p.failedAt = code, time.Now()
			return false
		}
	}
	p.core, p.stateEpoch, p.loaded = share.Load(start, state.Batches, limitsOf(cfg)), state.StateEpoch, nil
	if state.StartOffset < 0 {
		// NextOffset then stores it at once. Otherwise a change of leader before the first acknowledgement would
		// choose a later offset, and the group would miss the records in between.
		p.core.MarkStartUnstored()
	}
	p.warnIfAheadOfLog()
	p.queueDeadLetters(p.core.PendingDeadLetters())
	return true
}

// warnIfAheadOfLog compares the loaded state with the log end, and not with the high watermark, which may lag
// on a new leader. The coordinator leaves such a state only if it cannot prove a loss, as after a reset.
// The caller holds mu.
func (p *Partition) warnIfAheadOfLog() {
	logEnd := int64(p.log.LEO())
	if logEnd < 0 || !p.core.IsAheadOfLog(logEnd) || !p.leads() { // A former leader may have truncated its log.
		return
	}
	p.cache.cfg.Log.Warn("a share group is ahead of the log end offset and may skip new records; "+
		"stop its consumers and reset its offsets with kalda share-groups --reset-offsets",
		"group", p.key.Group, "partition", p.log.String(), "group_start", p.core.Start(),
		"group_end", p.core.End(), "log_end", logEnd)
}

// resetOffset applies share.auto.offset.reset.
func (p *Partition) resetOffset(cfg *config.ShareConfig) (int64, kerr.Code) {
	isolation := partition.ConsumerIsolation(cfg.ReadCommitted)
	timestamp := int64(partition.Latest)
	switch cfg.Reset {
	case "earliest":
		timestamp = partition.Earliest
	case "by_duration": // Without a record that recent, the group starts at the next one.
		at, code := p.log.OffsetForTimestamp(p.cache.cfg.Now().Add(-cfg.ResetDuration).UnixMilli(), isolation)
		if code != kerr.None || at.Offset >= 0 {
			return int64(at.Offset), code
		}
	}
	at, code := p.log.OffsetForTimestamp(timestamp, isolation)
	return int64(at.Offset), code
}

// Acquire locks records that were found in the log for a session's member, within the limits in d.
func (p *Partition) Acquire(s *Session, found share.LogRead, d share.FetchOptions) []share.Acquired {
	defer p.storeProgress()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || p.core == nil || s.ended.Load() {
		return nil
	}
	got := p.core.Acquire(time.Now(), s.ID, found, d)
	for _, a := range got {
		p.acquired.Observe(a.Last - a.First + 1)
	}
	p.setLockTimer(0)
	return got
}

func (p *Partition) acknowledge(member string, acks []share.Ack, done func(Result)) {
	if plan, result := p.planAcknowledgements(member, acks); plan != nil {
		p.persist(plan, done)
	} else {
		done(result)
	}
}

func (p *Partition) planAcknowledgements(member string, acks []share.Ack) (*share.Plan, Result) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case !p.leads():
		return nil, Result{Code: kerr.NotLeaderOrFollower}
	case p.closed || p.loadErr != kerr.None:
		return nil, Result{kerr.UnknownTopicOrPartition, notHostedMessage}
	case p.core == nil:
		return nil, Result{share.ErrNothingInFlight.Code, share.ErrNothingInFlight.Message}
	}
	p.core.AdvanceLogStart(int64(p.log.EarliestOffset()))
	plan, refusal := p.core.Acknowledge(time.Now(), member, acks)
	if refusal != nil {
		return nil, Result{refusal.Code, refusal.Message}
	}
	p.cache.cfg.Metrics.countAcks(acks)
	return plan, Result{}
}

func (p *Partition) expireLocks() {
	p.release(func() *share.Plan {
		p.lockDeadline = time.Time{}
		plan := p.core.ExpireLocks(time.Now())
		p.setLockTimer(0)
		if plan != nil {
			for _, b := range plan.Batches {
				p.lockTimeouts.Add(b.Last - b.First + 1)
			}
		}
		return plan
	})
}

// release calls decide with mu held and persists its plan.
func (p *Partition) release(decide func() *share.Plan) {
	p.mu.Lock()
	var plan *share.Plan
	if !p.closed && p.core != nil && !p.cache.closed() {
		plan = decide()
	}
	p.mu.Unlock()
	if plan != nil {
		p.persist(plan, func(Result) {})
	}
}

// persist stores a plan with the coordinator and then applies it. Any error but COORDINATOR_NOT_AVAILABLE
// means that this Partition is out of date, so it is closed and the next fetch loads a new one.
func (p *Partition) persist(plan *share.Plan, done func(Result)) {
	p.write(plan, func(out *share.Answer) {
		p.mu.Lock()
		_, wasAvailable := p.core.NextFetchOffset()
		if out.Code == kerr.None {
			p.core.Commit(plan)
			p.setLockTimer(0)
		} else {
			p.core.Fail(plan)
			p.setLockTimer(stateRetryPause)
			p.closed = p.closed || out.Code != kerr.CoordinatorNotAvailable
		}
		from, ok := p.core.NextFetchOffset()
		closed, released := p.closed, ok && (!wasAvailable || from < p.core.End())
		p.mu.Unlock()
		switch {
		case closed:
			p.wakeAll()
		case released:
			p.wakeOne()
		}
		if out.Code != kerr.None {
			done(stateFailure("write", out))
			return
		}
		p.queueDeadLetters(plan.DeadLetters)
		done(Result{})
		p.storeProgress()
	})
}

// storeProgress brings the values from which the group's lag follows up to date at the coordinator. No
// request waits for that. After a failure, the next fetch tries again. The caller does not hold mu.
func (p *Partition) storeProgress() {
	var plan *share.Plan
	p.mu.Lock()
	if p.core != nil {
		plan = p.core.PlanProgress()
	}
	p.mu.Unlock()
	if plan == nil {
		return
	}
	p.write(plan, func(out *share.Answer) {
		p.mu.Lock()
		if out.Code != kerr.None {
			p.core.Fail(plan)
			p.mu.Unlock()
			return
		}
		p.core.Commit(plan)
		p.mu.Unlock()
		p.storeProgress()
	})
}

func (p *Partition) write(plan *share.Plan, done func(*share.Answer)) {
	p.mu.Lock()
	p.resetCheck.OnWrite(plan)
	p.mu.Unlock()
	in := &share.Write{
		Key: p.key, StateEpoch: p.stateEpoch, LeaderEpoch: p.leaderEpoch, Start: plan.Start,
		DeliveryComplete: plan.DeliveryComplete, Batches: plan.Batches,
	}
	p.cache.cfg.Persister.Submit(p.key, in, done)
}

// setLockTimer schedules the next lock expiry, at least minDelay from now. The caller holds mu.
func (p *Partition) setLockTimer(minDelay time.Duration) {
	at := p.core.NextLockDeadline()
	if at.IsZero() || p.closed || !p.lockDeadline.IsZero() && !at.Before(p.lockDeadline) {
		return
	}
	p.lockDeadline = at
	if d := max(time.Until(at), minDelay); p.lockTimer == nil {
		p.lockTimer = time.AfterFunc(d, p.expireLocks)
	} else {
		p.lockTimer.Reset(d)
	}
}
