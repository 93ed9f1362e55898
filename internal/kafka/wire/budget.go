package wire

import (
	"slices"
	"sort"
	"sync"
	"sync/atomic"
)

// budget bounds the memory of all requests and replies. It is divided into shares of fixed capacity, so that
// one kind of traffic cannot use up the memory of another. It never blocks: a caller whose reservation is
// queued waits on its own channel.
//
// Invariant, for each share:
//
//  1. used is the sum of its held reservations.
//  2. No grant takes used above the capacity, except that a queued share with no holder grants one
//     reservation of any size. (record is not a grant: it counts memory that exists already.)
//  3. If reservations are queued, the first one cannot be granted.
//
// Connections cannot deadlock on it, because they keep three rules:
//
//   - They wait for shares in one order: frames, then replies, then decoding. A connection reserves a frame
//     in one step, and holds at most one reservation of each of the three kinds.
//   - They hold no queued share while they wait for another connection, for another node or for a quota. A
//     Produce with acks=all that waits for a follower's fetch, and a forwarded request that waits for the
//     controller, have released theirs.
//   - While they hold a queued share they may wait for their own client, under a deadline (deadline.go).
//
// So a holder of decoding memory is running and will release it. A holder of reply memory waits at most for
// decoding memory and for its client, and a holder of frame memory at most for those two and for its client.
// Each share therefore drains, and by (2) and (3) an empty share grants its first reservation.
type budget struct {
	shares [shareCount]shareState
}

// share names a part of the budget.
type share uint8

const (
	// perConnection counts what each connection may have without asking: one small read buffer, a short reply,
	// its deferred replies and the request that waits for its answer. max.connections bounds it.
	perConnection share = iota

	// Optional shares only make a connection faster. Nobody waits for them: a caller that is refused does
	// without.
	readAhead  // read buffers above the smallest size
	copies     // records copied into replies, and large pieces of files on their way to TLS
	nodeCopies // the same for other nodes

	// Queued shares are needed to make progress, so a caller that is refused waits.
	produceFrames      // whole requests that got no readAhead
	smallProduceFrames // those up to smallFrame, which must not queue behind slow uploads of megabytes
	fastProduceFrames  // those of connections that have just sent a similar one quickly; see recordUpload
	fetchFrames
	otherFrames
	largeFrames // those of any client API above largeFrame
	nodeFrames
	fetchReplies // replies above shortReply, without their records
	otherReplies
	nodeReplies
	decoding // the structures that large bodies are decoded into
	nodeDecoding

	shareCount
)

// shareParts gives the capacity of each share in 32nds of the budget.
var shareParts = [shareCount]int64{
	readAhead: 3, copies: 3,
	produceFrames: 3, smallProduceFrames: 2, fastProduceFrames: 2,
	fetchFrames: 1, otherFrames: 1, largeFrames: 3,
	fetchReplies: 5, otherReplies: 2, decoding: 2,
	nodeCopies: 1, nodeFrames: 1, nodeReplies: 2, nodeDecoding: 1,
}

func (s share) isQueued() bool { return s >= produceFrames }

type shareState struct {
	capacity int64
	used     atomic.Int64 // in a queued share it changes only under mu

	mu    sync.Mutex
	queue []waiter // ordered by rank
}

type waiter struct {
	reservation *reservation
	rank        int64
	granted     chan<- struct{}
}

// reservation is one claim on a share. The zero value is released.
//
//	released -> held      tryAcquire, record, or acquire if there is room
//	released -> queued    acquire
//	queued   -> held      another reservation is released
//	any      -> released  release
type reservation struct {
	state reservationState // in a queued share it changes only under the share's mutex
	share share
	bytes int
}

type reservationState uint8

const (
	released reservationState = iota
	queued
	held
)

func (b *budget) init(limit int64) {
	for s, parts := range shareParts {
		b.shares[s].capacity = limit / 32 * parts
	}
}

// tryAcquire reserves n bytes if that needs no waiting and overtakes nobody. r must be released.
func (b *budget) tryAcquire(r *reservation, s share, n int) bool {
	state := &b.shares[s]
	if s.isQueued() {
		state.mu.Lock()
		defer state.mu.Unlock()
		if len(state.queue) > 0 || !state.canGrant(n) {
			return false
		}
		state.used.Add(int64(n))
	} else if !state.addWithinCapacity(n) {
		return false
	}
	*r = reservation{held, s, n}
	return true
}

func (s *shareState) addWithinCapacity(n int) bool {
	for {
		used := s.used.Load()
		if used+int64(n) > s.capacity {
			return false
		}
		if s.used.CompareAndSwap(used, used+int64(n)) {
			return true
		}
	}
}

func (s *shareState) canGrant(n int) bool {
	used := s.used.Load()
	return used == 0 || used+int64(n) <= s.capacity
}

// acquire asks for n bytes of a queued share. r must be released. Reservations are granted in the order of
// their ranks, and of their arrival within a rank. When isHeld becomes true, granted gets a value if it has
// room for one.
func (b *budget) acquire(r *reservation, s share, n int, rank int64, granted chan<- struct{}) {
	state := &b.shares[s]
	state.mu.Lock()
	defer state.mu.Unlock()
	*r = reservation{queued, s, n}
	i := sort.Search(len(state.queue), func(i int) bool { return state.queue[i].rank > rank })
	state.queue = slices.Insert(state.queue, i, waiter{r, rank, granted})
	state.grantQueued()
}

// isHeld reports whether a reservation that was passed to acquire has been granted.
func (b *budget) isHeld(r *reservation) bool {
	state := &b.shares[r.share]
	state.mu.Lock()
	defer state.mu.Unlock()
	return r.state == held
}

// grantQueued restores part 3 of the invariant. The caller holds mu.
func (s *shareState) grantQueued() {
	n := 0
	for ; n < len(s.queue) && s.canGrant(s.queue[n].reservation.bytes); n++ {
		w := s.queue[n]
		s.used.Add(int64(w.reservation.bytes))
		w.reservation.state = held
		select {
		case w.granted <- struct{}{}:
		default:
		}
	}
	s.queue = slices.Delete(s.queue, 0, n)
}

// record makes r hold n bytes that exist already, such as a reply that is longer than its estimate. That may
// exceed the capacity, and then delays later grants. r must not be queued.
func (b *budget) record(r *reservation, s share, n int) {
	// The new bytes are added first, so that nobody is granted the old ones in between.
	state := &b.shares[s]
	if s.isQueued() {
		state.mu.Lock()
		state.used.Add(int64(n))
		state.mu.Unlock()
	} else {
		state.used.Add(int64(n))
	}
	if b.release(r); n > 0 {
		*r = reservation{held, s, n}
	}
}

// release returns a reservation's bytes, or takes it out of its queue.
func (b *budget) release(r *reservation) {
	if r.bytes == 0 {
		return
	}
	state := &b.shares[r.share]
	if !r.share.isQueued() {
		state.used.Add(-int64(r.bytes))
		*r = reservation{}
		return
	}
	state.mu.Lock()
	defer state.mu.Unlock()
	if r.state == queued {
		state.queue = slices.DeleteFunc(state.queue, func(w waiter) bool { return w.reservation == r })
	} else {
		state.used.Add(-int64(r.bytes))
	}
	*r = reservation{}
	state.grantQueued()
}

// usedAbove reports whether more than 1/divisor of a share is in use.
func (b *budget) usedAbove(s share, divisor int64) bool {
	return b.shares[s].used.Load() > b.shares[s].capacity/divisor
}

// used returns the bytes held in all shares.
func (b *budget) used() (n int64) {
	for s := range b.shares {
		n += b.shares[s].used.Load()
	}
	return n
}

// queueLength returns how many reservations wait for a share.
func (b *budget) queueLength(s share) int {
	state := &b.shares[s]
	state.mu.Lock()
	defer state.mu.Unlock()
	return len(state.queue)
}
