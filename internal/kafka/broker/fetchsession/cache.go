// Package fetchsession holds the parts of incremental fetch sessions (KIP-227) that goroutines share: a
// broker's cache of sessions, and the suspension of a session's idle partitions.
// core/replica has the rules of a session and of eviction.
package fetchsession

import (
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/obs"
)

const (
	maxShards = 256
	// minShardSlots gives an eviction, which looks at one shard, enough sessions to choose from.
	minShardSlots = 16
	// warningInterval is the least time between two warnings about a full cache.
	warningInterval = 10 * time.Minute
)

// Cache holds a broker's fetch sessions, and is safe for concurrent use. Call Init first.
//
// The sessions are spread over shards that have a lock each. The shards share the slots, so no session is
// refused or evicted while a slot is free. As in Apache Kafka, new sessions go to the shards in turn, and
// evict only within their shard. A client that is refused tries another shard with its next fetch.
type Cache struct {
	shards []shard
	slots  int64
	size   *obs.Gauge
	log    *slog.Logger

	usedSlots   atomic.Int64
	turn        atomic.Uint64 // counts the attempts to create a session, and so selects their shards
	nextWarning atomic.Int64  // in Unix seconds
}

type shard struct {
	mu       sync.Mutex
	sessions *replica.Sessions
	_        [48]byte // gives each lock a cache line of its own
}

// Init prepares a cache for at most slots sessions. The gauge size is kept at the current number of sessions.
func (c *Cache) Init(slots int, size *obs.Gauge, log *slog.Logger) {
	c.slots, c.size, c.log = int64(slots), size, log
	c.shards = make([]shard, min(max(slots/minShardSlots, 1), maxShards))
	for i := range c.shards {
		c.shards[i].sessions = replica.NewSessions(i, len(c.shards), rand.Uint64())
	}
	size.Set(0)
}

func (c *Cache) shardOf(id int32) *shard { return &c.shards[replica.SessionShard(id, len(c.shards))] }

// Begin returns the session that an incremental fetch continues. byID says whether the request names topics
// by id. No other request can use the session until the caller calls End.
func (c *Cache) Begin(now time.Time, id, epoch int32, byID bool) (*replica.Session, kerr.Code) {
	s := c.shardOf(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sessions.Begin(now, id, epoch, byID)
}

// End releases a session that Begin or Create gave to a request.
func (c *Cache) End(session *replica.Session) {
	s := c.shardOf(session.ID())
	s.mu.Lock()
	defer s.unlockAndCancelWatches()
	before := s.sessions.Len()
	s.sessions.End(session)
	c.freeSlots(before - s.sessions.Len())
}

// Close removes a session at its client's request.
func (c *Cache) Close(id int32) {
	s := c.shardOf(id)
	s.mu.Lock()
	defer s.unlockAndCancelWatches()
	before := s.sessions.Len()
	s.sessions.Close(id)
	c.freeSlots(before - s.sessions.Len())
}

// Create adds a session that a full fetch has filled, and reports false if it is empty or there is no room.
// byID says whether the session names topics by id, and follower gives it priority over consumers' sessions
// at an eviction. No other request can use the session until the caller calls End.
func (c *Cache) Create(now time.Time, session *replica.Session, byID, follower bool) bool {
	if session.Len() == 0 || c.slots <= 0 {
		return false
	}
	s := &c.shards[c.turn.Add(1)%uint64(len(c.shards))]
	s.mu.Lock()
	hasSlot := c.takeSlot() || s.sessions.Evict(now, session.Len(), follower)
	if hasSlot {
		s.sessions.Add(now, session, byID, follower)
		s.sessions.Hold(session)
	}
	s.unlockAndCancelWatches()
	if !hasSlot {
		c.warnOfRefusal(now)
	}
	return hasSlot
}

// takeSlot reports false if no slot is free.
func (c *Cache) takeSlot() bool {
	for {
		used := c.usedSlots.Load()
		if used >= c.slots {
			return false
		}
		if c.usedSlots.CompareAndSwap(used, used+1) {
			c.size.Add(1)
			return true
		}
	}
}

func (c *Cache) freeSlots(n int) {
	if n > 0 { // Most fetches free none, and must not write to what all shards share.
		c.size.Add(-int64(n))
		c.usedSlots.Add(-int64(n))
	}
}

// warnOfRefusal does not use obs.RateLimited, whose lock every refused fetch would take.
func (c *Cache) warnOfRefusal(now time.Time) {
	due := c.nextWarning.Load()
	if now.Unix() < due || !c.nextWarning.CompareAndSwap(due, now.Add(warningInterval).Unix()) {
		return
	}
	c.log.Warn("the cache of fetch sessions is full, so some clients name all their partitions in every fetch; raise max.incremental.fetch.session.cache.slots",
		"slots", c.slots)
}

// RefusedLately reports whether a session was refused in the last minutes. It goes by the warnings, so that
// a refusal writes nothing else that the shards share. A minute is allowed for the next warning.
func (c *Cache) RefusedLately(now time.Time) bool {
	return now.Add(-time.Minute).Unix() < c.nextWarning.Load()
}

// unlockAndCancelWatches releases mu, and then cancels the watches of the sessions that have left the shard.
// Idle partitions would otherwise keep those sessions in memory.
func (s *shard) unlockAndCancelWatches() {
	removed := s.sessions.TakeRemoved()
	s.mu.Unlock()
	for _, session := range removed {
		for p := range session.All() {
			CancelWatch(p)
		}
	}
}
