package fetcher

import (
	"context"

	"github.com/kalda/kalda/internal/core/memory"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// A refill is the copy of a whole partition: it begins with an empty log outside the ISR, and ends when the
// log first reaches the leader's high watermark. One connection limits it to one TCP window for each round
// trip, and to one core. So the refills from a leader are divided between its regular fetcher and an extra
// one. The extra fetcher hands its partitions to the regular one when its refills have ended, because small
// writes cost less on one connection.

// regular returns the id of the fetcher that an extra one assists, or the id itself.
func (id fetcherID) regular() fetcherID {
	id.extra = false
	return id
}

// withExtra is the reverse of regular.
func (id fetcherID) withExtra() fetcherID {
	id.extra = true
	return id
}

// needsRefill reports whether a partition's next follower begins or continues a refill. old may be nil.
func (pool *Pool) needsRefill(p *partition.Partition, old *follower) bool {
	if p.Role().InISR(pool.cfg.NodeID) || p.FollowerThrottled() {
		return false
	}
	return p.LEO() == 0 || old != nil && old.refilling.Load()
}

// fetcherForRefill chooses between a regular fetcher and its extra one. The caller holds mu.
func (pool *Pool) fetcherForRefill(id fetcherID) fetcherID {
	regular, extra := pool.fetchers[id], pool.fetchers[id.withExtra()]
	switch {
	case !pool.allowsExtra || regular == nil:
		return id
	case extra == nil && regular.refills.Load() > 0 && pool.cfg.hasMemoryForExtra():
		return id.withExtra()
	case extra != nil && extra.refills.Load() < regular.refills.Load():
		return extra.id
	}
	return id
}

// hasMemoryForExtra reports whether one more fetcher would leave all of them their full window.
func (c *Config) hasMemoryForExtra() bool {
	return c.Memory == 0 || (c.running.Load()+1)*c.fullWindowBytes() <= c.Memory.Of(memory.ReplicaFetches)
}

func (fo *follower) beginRefill() {
	fo.refilling.Store(true)
	fo.fetcher.refills.Add(1)
}

func (fo *follower) endRefill() {
	if fo.refilling.CompareAndSwap(true, false) {
		fo.fetcher.refills.Add(-1)
	}
}

// finish stops an extra fetcher after it has closed its session. The leader has then handled all of its
// requests, so none can report an outdated position after the regular fetcher has reported a newer one.
func (f *fetcher) finish() {
	ctx, cancel := context.WithTimeout(f.ctx, f.cfg.Timeout)
	defer cancel()
	closing := session{id: f.session.id, epoch: replica.FinalEpoch}
	_, _ = f.client.Call(ctx, closing.request(f.cfg, 0)) // A failure stops the fetcher too.
	f.stop()
}

// stopExtra is called when either of the two fetchers has failed. The leader may allow only one connection.
func (pool *Pool) stopExtra(failed fetcherID) {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	if extra := pool.fetchers[failed.withExtra()]; extra != nil {
		extra.stop()
	}
}

// handBack moves the partitions of an extra fetcher to the regular one. The extra one calls it after its last
// round, so the two never change a log at the same time.
func (pool *Pool) handBack(extra *fetcher) {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	if pool.closed {
		return
	}
	for p, fo := range pool.followers {
		if fo.fetcher == extra {
			next := &follower{p: p, key: fo.key, leaderEpoch: fo.leaderEpoch, caughtUpAt: fo.caughtUpAt}
			pool.add(next, extra.id.regular(), fo.refilling.Load())
			pool.release(fo)
		}
	}
}
