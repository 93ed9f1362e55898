package replica

import (
	"container/heap"
	"container/list"
	"math"
	"math/rand/v2"
	"time"

	"github.com/kalda/kalda/internal/format/kerr"
)

// idleLimit is how long a session must have been idle, or have existed, before another may take its place.
const idleLimit = 120 * time.Second

// Sessions is one shard of a broker's cache of fetch sessions. It keeps them in the orders in which they are
// evicted, so no operation visits them all. The caller bounds their number, and calls Evict to make room.
type Sessions struct {
	shard, shards int32 // Each id leaves the remainder shard when it is divided by shards.
	rand          *rand.Rand
	byID          map[int32]*Session
	removed       []*Session // have left the cache and are unused; TakeRemoved empties it

	byUse list.List // of *Session, the longest idle first
	// A session is old once it is used more than idleLimit after its creation. A follower's young session is
	// in none of these heaps, because no other session may take its place.
	youngConsumers, oldConsumers, oldFollowers sessionsBySize
}

// cacheEntry is a session's place in the orders of eviction.
type cacheEntry struct {
	created, used time.Time
	size          int // the partitions after the latest request; a busy session's own count may be changing
	inUseOrder    *list.Element
	heap          *sessionsBySize // the heap that holds the session, or nil
	heapIndex     int
}

// NewSessions makes the empty shard number shard of a cache that has shards of them. seed feeds the ids.
func NewSessions(shard, shards int, seed uint64) *Sessions {
	return &Sessions{
		shard: int32(shard), shards: int32(shards),
		rand: rand.New(rand.NewPCG(seed, 0x6b616c6461)), byID: make(map[int32]*Session),
	}
}

// SessionShard returns the shard that holds the session id, if it exists. A client may send any id.
func SessionShard(id int32, shards int) int { return int(uint32(id) % uint32(shards)) }

// Len is the number of sessions.
func (c *Sessions) Len() int { return len(c.byID) }

// Add adds the session of a full request. privileged says that it is a follower's.
func (c *Sessions) Add(now time.Time, s *Session, byID, privileged bool) {
	s.id = c.newID()
	s.epoch, s.byID, s.privileged = 1, byID, privileged
	s.cached = cacheEntry{created: now, used: now, inUseOrder: c.byUse.PushBack(s)}
	c.byID[s.id] = s
	c.rank(s)
}

func (c *Sessions) newID() int32 {
	for {
		multiple := c.rand.Int32N(math.MaxInt32/c.shards-1) + 1
		id := multiple*c.shards + c.shard
		if c.byID[id] == nil {
			return id
		}
	}
}

// Begin finds the session of an incremental request and marks it busy until End. An error code applies to the
// whole response.
func (c *Sessions) Begin(now time.Time, id, epoch int32, byID bool) (*Session, kerr.Code) {
	s := c.byID[id]
	switch {
	case s == nil:
		return nil, kerr.FetchSessionIDNotFound
	case s.epoch != epoch || s.busy:
		return nil, kerr.InvalidFetchSessionEpoch
	case s.byID != byID:
		return nil, kerr.FetchSessionTopicIDError
	}
	s.busy, s.cached.used = true, now
	s.epoch = NextSessionEpoch(s.epoch)
	c.byUse.MoveToBack(s.cached.inUseOrder)
	return s, kerr.None
}

// Hold marks a session that was just added as busy until End.
func (c *Sessions) Hold(s *Session) { s.busy = true }

// End releases a busy session. It closes an empty one, and the response must then report that there is no
// session.
func (c *Sessions) End(s *Session) {
	s.busy = false
	switch {
	case c.byID[s.id] != s: // It was closed or evicted while it was busy.
		c.removed = append(c.removed, s)
	case s.Len() == 0:
		c.Close(s.id)
	default:
		c.rank(s)
	}
}

// rank moves s to the heap and the place that its age and size call for.
func (c *Sessions) rank(s *Session) {
	isOld := s.cached.used.Sub(s.cached.created) > idleLimit
	var wanted *sessionsBySize
	switch {
	case isOld && s.privileged:
		wanted = &c.oldFollowers
	case isOld:
		wanted = &c.oldConsumers
	case !s.privileged:
		wanted = &c.youngConsumers
	}
	if wanted == s.cached.heap && s.Len() == s.cached.size {
		return
	}
	s.leaveHeap()
	s.cached.size = s.Len()
	if wanted != nil {
		heap.Push(wanted, s)
	}
}

func (s *Session) leaveHeap() {
	if s.cached.heap != nil {
		heap.Remove(s.cached.heap, s.cached.heapIndex)
	}
}

// Close forgets a session; an unknown one is no error.
func (c *Sessions) Close(id int32) {
	s := c.byID[id]
	if s == nil {
		return
	}
	delete(c.byID, id)
	c.byUse.Remove(s.cached.inUseOrder)
	s.leaveHeap()
	if !s.busy {
		c.removed = append(c.removed, s)
	}
}

// TakeRemoved returns, once each, the sessions that have left the cache and that no request uses any more.
func (c *Sessions) TakeRemoved() (removed []*Session) {
	removed, c.removed = c.removed, nil
	return removed
}

// Evict closes one session to make room for a new one of size partitions, and reports false if none may be
// closed. The rules are those of KIP-227, and the first that finds a session applies:
//
//  1. Any session replaces the longest idle one, if that has been idle for more than idleLimit.
//  2. A follower's session replaces the smallest session of a consumer.
//  3. A session replaces the smallest old session of its own kind, if that is smaller than itself.
func (c *Sessions) Evict(now time.Time, size int, privileged bool) bool {
	victim := c.victim(now, size, privileged)
	if victim == nil {
		return false
	}
	c.Close(victim.id)
	return true
}

func (c *Sessions) victim(now time.Time, size int, privileged bool) *Session {
	if c.Len() == 0 {
		return nil
	}
	longestIdle := c.byUse.Front().Value.(*Session)
	if now.Sub(longestIdle.cached.used) > idleLimit {
		return longestIdle
	}
	peers := c.oldConsumers
	if privileged {
		if consumer := smallestOf(c.youngConsumers, c.oldConsumers); consumer != nil {
			return consumer
		}
		peers = c.oldFollowers
	}
	if len(peers) > 0 && peers[0].cached.size < size {
		return peers[0]
	}
	return nil
}

// smallestOf returns the smallest session of some heaps, or nil if they are empty.
func smallestOf(heaps ...sessionsBySize) (smallest *Session) {
	for _, h := range heaps {
		if len(h) > 0 && (smallest == nil || h[0].isSmallerThan(smallest)) {
			smallest = h[0]
		}
	}
	return smallest
}

func (s *Session) isSmallerThan(other *Session) bool {
	if s.cached.size != other.cached.size {
		return s.cached.size < other.cached.size
	}
	return s.id < other.id
}

// sessionsBySize is a heap.Interface with the smallest session first.
type sessionsBySize []*Session

func (h *sessionsBySize) Len() int           { return len(*h) }
func (h *sessionsBySize) Less(i, j int) bool { return (*h)[i].isSmallerThan((*h)[j]) }

func (h *sessionsBySize) Swap(i, j int) {
	all := *h
	all[i], all[j] = all[j], all[i]
	all[i].cached.heapIndex, all[j].cached.heapIndex = i, j
}

func (h *sessionsBySize) Push(session any) {
	s := session.(*Session)
	s.cached.heap, s.cached.heapIndex = h, len(*h)
	*h = append(*h, s)
}

func (h *sessionsBySize) Pop() any {
	last := len(*h) - 1
	s := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	s.cached.heap = nil
	return s
}
