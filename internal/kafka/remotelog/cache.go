package remotelog

import (
	"container/list"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/core/tier"
	"github.com/kalda/kalda/internal/kafka/partition"
)

const (
	// failureKeptFor is the pause before a failed load is tried again.
	failureKeptFor = time.Second
	// entryOverhead is about the memory of an entry without its value.
	entryOverhead = 256
)

// valueCache is what a Tier uses of a cache. It is an interface so that the importers of this package do not
// compile the generic cache again.
type valueCache[K comparable, V any] interface {
	setLimit(bytes int64)
	get(key K, by *claim) (state cached[V], present bool)
	start(by *claim, l *loader[K, V]) int
	getOrLoad(r *replica, l *loader[K, V], mayLoad func() bool) (V, error)
	finish(key K, by streamKey)
	forget(key K)
	release(of streamKey)
	dropIdle()
}

// cache holds values that are loaded in the background. Its size exceeds the limit by at most one load, apart
// from errors in the callers' estimates.
//
// An entry is reserved for the stream that asked for it, until that stream has read it. When reserved entries
// fill the cache, further readers wait. If they evicted those entries, all would load the same bytes again
// and again. cache_room.go has the rules.
type cache[K comparable, V any] struct {
	spawn, spawnRead func(func())
	maxLoading       int

	mu          sync.Mutex
	limit, size int64
	loading     int
	entries     map[K]*cacheEntry[K, V]
	// Each entry is in one of these lists, the oldest first. A lapsed entry has lost its reservation without
	// having been read. Its reader may only be slow, so finished entries are evicted before it.
	reserved, lapsed, finished list.List
	reservedBytes              int64
	heldBy                     map[any]int64     // reservedBytes by client
	waiting                    map[*replica]bool // the hosted partitions whose readers have found no room
	reviewedAt                 time.Time
}

type cacheEntry[K comparable, V any] struct {
	key K
	cached[V]
	list             *list.List
	element          *list.Element
	owner            streamKey
	lease            *lease    // the owner's
	loadedAt, usedAt time.Time // loadedAt is zero during the load.
}

// cached is the state of an entry. A load may return a value along with an error.
type cached[V any] struct {
	value V
	size  int64
	err   error // partition.ErrRemotePending until it is loaded
}

// claim says for whom entries are reserved, and for how long.
type claim struct {
	streamKey
	tier.Allowance
	lease *lease
}

// lease is the time until which all of a stream's entries are reserved. Each read extends it.
type lease struct{ until atomic.Pointer[time.Time] }

func (l *lease) set(until time.Time) { l.until.Store(&until) }

func (l *lease) expired(now time.Time) bool { return now.After(*l.until.Load()) }

// loader describes entries that one request to the store can load.
type loader[K comparable, V any] struct {
	keys  []K
	sizes []int64 // estimates
	// ahead is set if no reader waits for the entries yet.
	ahead bool
	// whole is set if the entries must be loaded together. Otherwise the cache admits as many as fit.
	whole bool
	// load returns the first n entries. One with the error partition.ErrRemotePending is not kept.
	load func(n int) []cached[V]
}

func newCache[K comparable, V any](maxLoading int, spawn, spawnRead func(func())) *cache[K, V] {
	return &cache[K, V]{
		spawn: spawn, spawnRead: spawnRead, maxLoading: maxLoading,
		entries: map[K]*cacheEntry[K, V]{}, heldBy: map[any]int64{}, waiting: map[*replica]bool{},
	}
}

func (c *cache[K, V]) setLimit(bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.limit = bytes
}

// get returns an entry's state. present is false unless it is loaded or being loaded. If by is not nil, get
// reserves the entry, unless another stream has.
func (c *cache[K, V]) get(key K, by *claim) (state cached[V], present bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, now := c.entries[key], time.Now()
	if e != nil && e.err != nil && e.loaded() && now.Sub(e.loadedAt) >= failureKeptFor {
		c.remove(e)
		e = nil
	}
	if e == nil {
		return cached[V]{err: partition.ErrRemotePending}, false
	}
	e.usedAt = now
	if by != nil && e.list != &c.reserved {
		e.owner = by.streamKey
		c.move(e, &c.reserved)
	}
	if by != nil && e.owner == by.streamKey {
		e.lease = by.lease
	}
	return e.cached, true
}

func (e *cacheEntry[K, V]) loaded() bool { return !e.loadedAt.IsZero() }

// start begins to load the entries that there is room for, and returns their number.
func (c *cache[K, V]) start(by *claim, l *loader[K, V]) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, key := range l.keys {
		if c.entries[key] != nil { // Another reader was faster, and its load will wake this one.
			return 0
		}
	}
	entries := make([]*cacheEntry[K, V], c.makeRoom(by, l))
	if len(entries) == 0 {
		if !l.ahead {
			c.waiting[by.replica] = true
		}
		return 0
	}
	for i := range entries {
		e := &cacheEntry[K, V]{key: l.keys[i], owner: by.streamKey, lease: by.lease}
		e.size, e.err = l.sizes[i], partition.ErrRemotePending
		c.move(e, &c.reserved)
		c.entries[e.key], entries[i] = e, e
	}
	c.loading++
	r := by.replica
	c.spawnRead(func() {
		c.fill(entries, l.load(len(entries)))
		r.Fetches.OnRemoteProgress()
	})
	return len(entries)
}

// fill ends a load.
func (c *cache[K, V]) fill(entries []*cacheEntry[K, V], states []cached[V]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	for i, e := range entries {
		c.move(e, nil)
		e.cached, e.loadedAt, e.usedAt = states[i], now, now
		e.size += entryOverhead
		c.move(e, &c.reserved)
		if errors.Is(e.err, partition.ErrRemotePending) {
			c.remove(e)
		}
	}
	c.loading--
	c.wakeWaiting()
}

// getOrLoad is for a value that all readers of a partition share. It is reserved only until its first use.
// The loader has one key, and is used only if mayLoad returns true.
func (c *cache[K, V]) getOrLoad(r *replica, l *loader[K, V], mayLoad func() bool) (V, error) {
	owner := streamKey{replica: r}
	state, present := c.get(l.keys[0], nil)
	if !present && mayLoad() {
		by := &claim{streamKey: owner, Share: math.MaxInt64, lease: new(lease)}
		by.lease.set(time.Now().Add(partition.RemoteReservation))
		c.start(by, l)
	} else {
		c.finish(l.keys[0], owner)
	}
	return state.value, state.err
}

// move puts an entry at the end of a list, or into none. The caller holds mu.
func (c *cache[K, V]) move(e *cacheEntry[K, V], to *list.List) {
	if e.list != nil {
		e.list.Remove(e.element)
		c.account(e, -e.size)
	}
	e.list = to
	if to != nil {
		e.element = to.PushBack(e)
		c.account(e, e.size)
	}
}

func (c *cache[K, V]) account(e *cacheEntry[K, V], bytes int64) {
	c.size += bytes
	if e.list != &c.reserved {
		return
	}
	c.reservedBytes += bytes
	c.heldBy[e.owner.client] += bytes
	if c.heldBy[e.owner.client] == 0 {
		delete(c.heldBy, e.owner.client)
	}
}

func (c *cache[K, V]) remove(e *cacheEntry[K, V]) {
	c.move(e, nil)
	delete(c.entries, e.key)
}

// finish records that a stream has read an entry, which may then be evicted unless it is another stream's.
func (c *cache[K, V]) finish(key K, by streamKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	if e == nil || !e.loaded() || e.owner != by {
		return
	}
	if e.list == &c.reserved {
		c.wakeWaiting()
	}
	c.move(e, &c.finished)
}

// forget removes a loaded entry.
func (c *cache[K, V]) forget(key K) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.entries[key]; e != nil && e.loaded() {
		c.remove(e)
	}
}

func (c *cache[K, V]) dropIdle() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.entries {
		if e.loaded() && time.Since(e.usedAt) > tier.MaxPause {
			c.remove(e)
		}
	}
	c.wakeWaiting()
}
