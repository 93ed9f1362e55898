package wire

import (
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/platform/sharded"
)

// budget bounds the memory of all requests and replies. It is divided into shares of fixed capacity, so that
// one kind of traffic cannot use up the memory of another. Its methods never block: a caller whose
// reservation is queued waits on its own channel.
//
// Each share keeps this invariant:
//
//  1. Its used bytes are the sum of its held reservations.
//  2. No grant takes the used bytes above the capacity, with one exception: a queued share that is empty
//     grants one reservation of any size. (forceAcquire is not a grant. It counts memory that is already
//     allocated.)
//  3. If its queue is not empty, the first reservation in the queue does not fit.
//
// Connections cannot deadlock on the budget, because they follow three rules:
//
//   - They wait for shares in a fixed order: first for the frame, then for the reply, then for decoding. A
//     connection reserves a whole frame in one step, and holds at most one reservation of each of the three
//     kinds.
//   - They hold no queued share while they wait for another connection, another node or a quota. For example,
//     a Produce with acks=all releases its shares before it waits for a follower's fetch, and a forwarded
//     request releases its shares before it waits for the controller.
//   - They may wait for their own client while they hold a queued share, but only until a deadline (see
//     deadline.go).
//
// It follows that a holder of decoding memory is running, and will release that memory. A holder of reply
// memory waits at most for decoding memory and for its client. A holder of frame memory waits at most for the
// other two kinds and for its client. Every share therefore drains, and by parts 2 and 3 of the invariant an
// empty share grants the first reservation in its queue.
//
// A share takes its lock only while reservations are queued. Its used bytes are one atomic, because the bound
// must be exact: with a part of the capacity for each processor, a request could wait while memory is free.
type budget struct {
	shares [shareCount]shareState
	// perConnectionBytes replaces the used bytes of perConnection, which every request changes and which bound
	// nothing.
	perConnectionBytes sharded.Value[atomic.Int64]
}

// share names a part of the budget.
type share uint8

const (
	// perConnection counts the memory that every connection may use without asking: one small read buffer, a
	// short reply, its deferred replies, and the request that waits for its answer. This share has no capacity
	// of its own; max.connections bounds it.
	perConnection share = iota

	// Optional shares only make a connection faster. They have no queue: a caller that is refused continues
	// without the memory.
	readAhead    // read buffers above the smallest size
	clientCopies // records copied into replies, and large copy buffers (see replier.pieceSize)
	nodeCopies   // like clientCopies, for requests from other nodes

	// Queued shares are needed to make progress, so a caller that is refused waits in the share's queue. The
	// shares for frames hold whole requests that found no room in readAhead.
	produceFrames      // Produce requests that belong to none of the more specific shares
	smallProduceFrames // Produce up to maxSmallFrameBytes, which must not queue behind slow uploads of megabytes
	fastProduceFrames  // Produce from a connection that sent a frame of a similar size quickly
	fetchFrames        // Fetch and ShareFetch requests
	otherFrames        // requests of all other APIs
	largeFrames        // a client's requests of any API above largeFrameThreshold
	nodeFrames         // requests from other nodes
	fetchReplies       // Fetch and ShareFetch replies above maxShortReplyBytes, not counting their records
	otherReplies       // other replies above maxShortReplyBytes
	nodeReplies        // replies above maxShortReplyBytes to other nodes
	clientDecoding     // the structures that large request bodies are decoded into
	nodeDecoding       // like clientDecoding, for requests from other nodes

	shareCount
)

// shareCapacityIn32nds gives the capacity of each share in 32nds of the budget.
var shareCapacityIn32nds = [shareCount]int64{
	readAhead: 3, clientCopies: 3,
	produceFrames: 3, smallProduceFrames: 2, fastProduceFrames: 2,
	fetchFrames: 1, otherFrames: 1, largeFrames: 3,
	fetchReplies: 5, otherReplies: 2, clientDecoding: 2,
	nodeCopies: 1, nodeFrames: 1, nodeReplies: 2, nodeDecoding: 1,
}

// isQueued reports whether s is a queued share: one whose callers wait in a queue when it is full.
func (s share) isQueued() bool { return s >= produceFrames }

type shareState struct {
	capacity int64
	used     atomic.Int64
	// waiting is len(queue). acquire raises it before it reads used, and release lowers used before it reads
	// waiting, so one of the two sees the other and restores part 3 of the invariant.
	waiting atomic.Int64

	mu    sync.Mutex
	queue []queueEntry // ordered by rank
}

// queueEntry is a reservation in the queue of a share. A lower rank is granted first.
type queueEntry struct {
	reservation *reservation
	rank        int64
	granted     chan<- struct{}
}

// reservation is one claim on a share. The zero value is in the state released. The state changes as follows:
//
//   - From released to held, through tryAcquire, forceAcquire, or acquire if the share has room.
//   - From released to queued, through acquire if the share has no room.
//   - From queued to held, when the release of another reservation makes room.
//   - From any state to released, through release.
type reservation struct {
	state     reservationState // while it is queued, it changes only under the share's mutex
	share     share
	bytes     int
	countedIn *atomic.Int64 // the used bytes of the share, or a shard of perConnectionBytes
}

type reservationState uint8

const (
	released reservationState = iota
	queued
	held
)

func (b *budget) init(limit int64) {
	for s, parts := range shareCapacityIn32nds {
		b.shares[s].capacity = limit / 32 * parts
	}
}

// tryAcquire reserves n bytes if they are available now and no other reservation is queued for the share. It
// reports whether it did. r must be in the state released.
func (b *budget) tryAcquire(r *reservation, s share, n int) bool {
	state := &b.shares[s]
	if state.waiting.Load() > 0 || !state.grant(n, s.isQueued()) {
		return false
	}
	*r = reservation{held, s, n, &state.used}
	return true
}

// grant adds n to the used bytes if part 2 of the invariant allows that, and reports whether it did.
func (s *shareState) grant(n int, isQueuedShare bool) bool {
	for {
		used := s.used.Load()
		grantsAnySize := isQueuedShare && used == 0
		if used+int64(n) > s.capacity && !grantsAnySize {
			return false
		}
		if s.used.CompareAndSwap(used, used+int64(n)) {
			return true
		}
	}
}

// acquire asks for n bytes of a queued share. r must be in the state released. Reservations are granted in
// the order of their ranks, and in the order of arrival within a rank. When r is granted, isHeld becomes true
// and a value is sent on granted, unless that channel is full.
func (b *budget) acquire(r *reservation, s share, n int, rank int64, granted chan<- struct{}) {
	state := &b.shares[s]
	state.mu.Lock()
	defer state.mu.Unlock()
	*r = reservation{queued, s, n, &state.used}
	i := sort.Search(len(state.queue), func(i int) bool { return state.queue[i].rank > rank })
	state.queue = slices.Insert(state.queue, i, queueEntry{r, rank, granted})
	state.waiting.Add(1)
	state.grantQueued()
}

// isHeld reports whether a reservation that was passed to acquire has been granted.
func (b *budget) isHeld(r *reservation) bool {
	state := &b.shares[r.share]
	state.mu.Lock()
	defer state.mu.Unlock()
	return r.state == held
}

// grantQueued grants reservations from the head of the queue while they fit, which restores part 3 of the
// invariant. The caller holds mu.
func (s *shareState) grantQueued() {
	n := 0
	for ; n < len(s.queue) && s.grant(s.queue[n].reservation.bytes, true); n++ {
		w := s.queue[n]
		w.reservation.state = held
		clock.Wake(w.granted)
	}
	s.queue = slices.Delete(s.queue, 0, n)
	s.waiting.Add(-int64(n))
}

// forceAcquire makes r hold n bytes that are already allocated, such as a reply that is longer than its
// estimate, in place of what r held before. That may exceed the share's capacity, and then delays later
// grants. r must not be in the state queued.
func (b *budget) forceAcquire(r *reservation, s share, n int) {
	counter := &b.shares[s].used
	if s == perConnection {
		counter = b.perConnectionBytes.Local()
	}
	// The new bytes are added before the old ones are released, so that no waiter is granted memory in between.
	counter.Add(int64(n))
	b.release(r)
	if n > 0 {
		*r = reservation{held, s, n, counter}
	}
}

// release gives a held reservation's bytes back to its share, or takes a queued one out of its queue. It does
// nothing to one that is already released.
func (b *budget) release(r *reservation) {
	if r.bytes == 0 {
		return
	}
	state := &b.shares[r.share]
	if !state.dequeue(r) {
		r.countedIn.Add(-int64(r.bytes))
	}
	*r = reservation{}
	if state.waiting.Load() > 0 {
		state.mu.Lock()
		defer state.mu.Unlock()
		state.grantQueued()
	}
}

// dequeue takes r out of the queue, and reports whether it was there. If not, r is held.
func (s *shareState) dequeue(r *reservation) bool {
	if s.waiting.Load() == 0 {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.state != queued {
		return false
	}
	s.queue = slices.DeleteFunc(s.queue, func(w queueEntry) bool { return w.reservation == r })
	s.waiting.Add(-1)
	return true
}

// usageExceedsFraction reports whether more than 1/divisor of a share is in use.
func (b *budget) usageExceedsFraction(s share, divisor int64) bool {
	return b.shares[s].used.Load() > b.shares[s].capacity/divisor
}

// used returns the bytes held in all shares.
func (b *budget) used() (n int64) {
	for s := range shareCount {
		n += b.usedIn(s)
	}
	return n
}

func (b *budget) usedIn(s share) (n int64) {
	if s != perConnection {
		return b.shares[s].used.Load()
	}
	for shard := range b.perConnectionBytes.All {
		n += shard.Load()
	}
	return n
}

// queueLength returns how many reservations wait for a share.
func (b *budget) queueLength(s share) int { return int(b.shares[s].waiting.Load()) }
