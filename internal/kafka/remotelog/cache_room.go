package remotelog

import (
	"container/list"
	"iter"
	"time"

	"github.com/kalda/kalda/internal/core/tier"
)

const (
	// reviewPause bounds how often all reservations are reviewed.
	reviewPause = 50 * time.Millisecond
	// longestTurn is how long an entry may keep a client that holds nothing out of a full cache.
	longestTurn = 20 * time.Second
)

// makeRoom evicts entries, and returns how many of a loader's may be loaded. Reading ahead may fill half of
// the cache, and use half of maxLoading. The caller holds mu.
func (c *cache[K, V]) makeRoom(by *claim, l *loader[K, V]) (n int) {
	if c.loading >= c.maxLoading || l.ahead && 2*c.loading >= c.maxLoading {
		return 0
	}
	c.reviewReservations(by, l.ahead)
	limit := c.limit
	if l.ahead {
		limit /= 2
	}
	room := min(limit-c.reservedBytes, max(by.Share, by.Needed)-c.heldBy[by.client])
	var size int64
	for ; n < len(l.keys) && (size < room || l.whole && n > 0); n++ {
		size += l.sizes[n]
	}
	if n == 0 || l.ahead && size >= room { // Reading ahead can wait until a full request fits.
		return 0
	}
	for _, evictable := range []*list.List{&c.finished, &c.lapsed} {
		for c.size+size > c.limit && evictable.Len() > 0 {
			c.remove(evictable.Front().Value.(*cacheEntry[K, V]))
		}
	}
	return n
}

// reviewReservations ends the reservations of clients that are gone. If a client that holds nothing finds the
// cache full, it also ends just enough of those that exceed a share or have had their turn. The caller holds
// mu.
func (c *cache[K, V]) reviewReservations(by *claim, ahead bool) {
	now := time.Now()
	shutOut := func() bool { return !ahead && c.heldBy[by.client] == 0 && c.reservedBytes >= c.limit }
	if now.Sub(c.reviewedAt) >= reviewPause {
		c.reviewedAt = now
		for e := range c.loadedReservations() {
			if e.lease.expired(now) && now.Sub(e.loadedAt) >= tier.BriskPause {
				c.move(e, &c.lapsed)
			}
		}
	}
	for e := range c.loadedReservations() {
		if !shutOut() {
			return
		}
		age := now.Sub(e.loadedAt)
		beyondShare := age >= tier.BriskPause && c.heldBy[e.owner.client]-e.size >= by.Share
		if beyondShare || age > longestTurn {
			c.move(e, &c.lapsed)
		}
	}
}

// loadedReservations yields the newest first, since their readers need them last. The caller holds mu, and
// may move the current entry.
func (c *cache[K, V]) loadedReservations() iter.Seq[*cacheEntry[K, V]] {
	return func(yield func(*cacheEntry[K, V]) bool) {
		for element := c.reserved.Back(); element != nil; {
			e := element.Value.(*cacheEntry[K, V])
			element = element.Prev()
			if e.loaded() && !yield(e) {
				return
			}
		}
	}
}

// release ends the reservations of a stream that has jumped or ended.
func (c *cache[K, V]) release(of streamKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for e := range c.loadedReservations() {
		if e.owner == of {
			c.move(e, &c.finished)
			c.wakeWaiting()
		}
	}
}

// wakeWaiting has the readers that found no room try again. That happens on another goroutine, because the
// caller holds mu and may itself be a reader.
func (c *cache[K, V]) wakeWaiting() {
	if len(c.waiting) == 0 || c.reservedBytes >= c.limit {
		return
	}
	waiting := c.waiting
	c.waiting = map[*replica]bool{}
	c.spawn(func() {
		for r := range waiting {
			r.Fetches.OnRemoteProgress()
		}
	})
}
