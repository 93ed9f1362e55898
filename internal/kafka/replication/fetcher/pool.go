// Package fetcher copies records from leaders to this broker's followers.
//
// Each fetcher is one goroutine with one connection and one incremental fetch session (KIP-227) for its share
// of the partitions that one broker leads. A round costs work only for the partitions that changed. While a
// distant leader is loaded, several fetches are in flight (ADR 20).
package fetcher

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/core/memory"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/replication/throttle"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/transport"
)

// Config is what the fetchers of a broker share.
type Config struct {
	ClusterID string
	NodeID    meta.NodeID
	Network   transport.Network
	// Addr returns the address of a broker's inter-broker listener.
	Addr func(meta.NodeID) (string, error)
	// BrokerEpoch returns the epoch of this run's registration.
	BrokerEpoch func() int64

	// Restore moves a follower past offsets that are only in remote storage, in the background. It may be nil.
	Restore func(p *partition.Partition, leaderEpoch int32, source meta.NodeID)
	// Postpone reports whether a follower that has not caught up yet should wait. It may be nil.
	Postpone func(*partition.Partition) bool

	MaxWait           time.Duration // replica.fetch.wait.max.ms
	MaxBackoff        time.Duration // replica.fetch.backoff.ms
	MaxLag            time.Duration // replica.lag.time.max.ms
	Timeout           time.Duration // replica.socket.timeout.ms
	MinBytes          int32         // replica.fetch.min.bytes
	MaxBytes          int32         // replica.fetch.response.max.bytes
	PartitionMaxBytes int32         // replica.fetch.max.bytes
	AdaptsFetchSize   bool          // A partition that lags may ask for more than PartitionMaxBytes.
	Throttle          *throttle.Throttle

	Log     *slog.Logger
	BytesIn *obs.Counter

	// Memory bounds the responses of all fetchers together.
	Memory  memory.Limit
	running *atomic.Int64 // the number of fetchers; set by NewPool
}

// responsesPerWindow is how many full responses a fetcher that pipelines has in flight. With several small
// ones, the link stays busy while the follower writes.
const responsesPerWindow = 8

// responseBytes returns how much one fetcher asks for. A leader sends the first batch whole in any case.
func (c *Config) responseBytes(pipelined bool) int32 {
	if pipelined {
		return int32(c.windowBytes() / responsesPerWindow)
	}
	return int32(c.fitMemory(int64(c.MaxBytes)))
}

// windowBytes returns how much one fetcher may have in flight. The kernel's buffers can hold all of that.
func (c *Config) windowBytes() int64 { return c.fitMemory(c.fullWindowBytes()) }

func (c *Config) fullWindowBytes() int64 { return 2 * int64(c.MaxBytes) }

func (c *Config) fitMemory(wanted int64) int64 {
	if c.Memory == 0 {
		return wanted
	}
	return min(wanted, c.Memory.Of(memory.ReplicaFetches)/max(c.running.Load(), 1))
}

// fetcherID names one of the fetchers for a leader.
type fetcherID struct {
	leader meta.NodeID
	index  int
	synced bool // Its rounds wait for the disk, which partitions without syncs should not.
	extra  bool // It takes half of the refills; see refill.go.
}

// Pool assigns followers to fetchers. It is safe for concurrent use.
type Pool struct {
	cfg Config
	wg  sync.WaitGroup

	mu          sync.Mutex
	closed      bool
	perLeader   int
	allowsExtra bool
	fetchers    map[fetcherID]*fetcher
	followers   map[*partition.Partition]*follower
}

// NewPool returns a Pool with one fetcher for each leader.
func NewPool(cfg Config) *Pool {
	cfg.running = new(atomic.Int64)
	return &Pool{
		cfg: cfg, perLeader: 1, fetchers: map[fetcherID]*fetcher{}, followers: map[*partition.Partition]*follower{},
	}
}

// Update starts, redirects or stops the fetching of a partition, as its role and its damage require.
func (pool *Pool) Update(p *partition.Partition) {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	pool.assign(p)
}

// Resize sets num.replica.fetchers, and whether refills that begin later may use one fetcher more.
func (pool *Pool) Resize(perLeader int, allowsExtra bool) {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	pool.allowsExtra = allowsExtra
	if perLeader != pool.perLeader {
		pool.perLeader = perLeader
		for p := range pool.followers {
			pool.assign(p)
		}
	}
}

func (pool *Pool) assign(p *partition.Partition) {
	if pool.closed {
		return
	}
	role, key := p.Role(), ident.TopicIDPartition{TopicID: p.ID(), Partition: p.Number()}
	id := fetcherID{leader: role.Leader, index: hashOf(key) % pool.perLeader, synced: p.Config().SyncEveryAppend}
	old := pool.followers[p]
	if old != nil && role.Following && role.InISR(pool.cfg.NodeID) {
		old.endRefill()
	}
	stays := old != nil && role.Following && old.fetcher.id.regular() == id &&
		old.leaderEpoch == role.LeaderEpoch
	if stays && old.withdrawn.Load() == p.Withdrawn() {
		return
	}
	refills := role.Following && pool.needsRefill(p, old)
	if old != nil {
		old.endRefill()
	}
	if stays { // One connection keeps the positions of a leader epoch in order.
		id = old.fetcher.id
	} else if refills {
		id = pool.fetcherForRefill(id)
	}
	if role.Following {
		pool.add(&follower{p: p, key: key, leaderEpoch: role.LeaderEpoch}, id, refills)
	} else {
		delete(pool.followers, p)
	}
	if old != nil {
		pool.release(old)
	}
}

// add gives a partition a new follower, and starts its fetcher if necessary. The caller holds mu.
func (pool *Pool) add(fo *follower, id fetcherID, refills bool) {
	f := pool.fetchers[id]
	if f == nil {
		f = newFetcher(pool, id)
		pool.fetchers[id] = f
		pool.cfg.running.Add(1)
		pool.wg.Go(f.run)
	}
	fo.fetcher = f
	if refills {
		fo.beginRefill()
	}
	pool.followers[fo.p] = fo
	f.assign(fo.key, fo)
	f.assigned++
}

// release takes a former follower from its fetcher, and stops that if it has no other. The caller holds mu.
func (pool *Pool) release(old *follower) {
	f := old.fetcher
	if next := pool.followers[old.p]; next == nil || next.fetcher != f {
		f.assign(old.key, nil)
	}
	f.assigned--
	if f.assigned == 0 {
		f.stop()
		pool.cfg.running.Add(-1)
		delete(pool.fetchers, f.id)
	}
}

// Stats returns the largest number of offsets by which a follower trails its leader's high watermark, and the
// number of followers whose fetches keep failing.
func (pool *Pool) Stats() (maxLag int64, failing int) {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	for _, fo := range pool.followers {
		maxLag = max(maxLag, fo.leaderHW.Load()-int64(fo.p.LEO()))
		if fo.failures.Load() >= persistentFailures {
			failing++
		}
	}
	return maxLag, failing
}

// LeaderRefuses reports whether the elected leader of a follower keeps answering that it does not lead.
func (pool *Pool) LeaderRefuses(p *partition.Partition) bool {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	fo := pool.followers[p]
	return fo != nil && fo.refused.Load() && fo.failures.Load() >= persistentFailures
}

// Close stops all fetchers and waits for them.
func (pool *Pool) Close() {
	pool.mu.Lock()
	pool.closed = true
	for _, f := range pool.fetchers {
		f.stop()
	}
	pool.mu.Unlock()
	pool.wg.Wait()
}
