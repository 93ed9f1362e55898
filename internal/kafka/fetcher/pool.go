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
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/throttle"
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
func (c *Config) windowBytes() int64 { return c.fitMemory(2 * int64(c.MaxBytes)) }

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
}

// Pool assigns followers to fetchers. It is safe for concurrent use.
type Pool struct {
	cfg Config
	wg  sync.WaitGroup

	mu        sync.Mutex
	closed    bool
	perLeader int
	fetchers  map[fetcherID]*fetcher
	followers map[*partition.Partition]*follower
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

// Resize sets num.replica.fetchers.
func (pool *Pool) Resize(perLeader int) {
	pool.mu.Lock()
	defer pool.mu.Unlock()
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
	role, key := p.Role(), partitionKey{p.ID(), p.Number()}
	id := fetcherID{role.Leader, key.hash() % pool.perLeader, p.Config().SyncEveryAppend}
	old := pool.followers[p]
	if old != nil && role.Following && old.fetcher.id == id && old.leaderEpoch == role.LeaderEpoch &&
		old.withdrawn.Load() == p.Withdrawn() {
		return
	}
	if old != nil {
		delete(pool.followers, p)
		old.fetcher.assign(key, nil)
		old.fetcher.assigned--
	}
	if role.Following {
		f := pool.fetchers[id]
		if f == nil {
			f = newFetcher(&pool.cfg, id)
			pool.fetchers[id] = f
			pool.cfg.running.Add(1)
			pool.wg.Go(f.run)
		}
		pool.followers[p] = &follower{p: p, key: key, fetcher: f, leaderEpoch: role.LeaderEpoch}
		f.assign(key, pool.followers[p])
		f.assigned++
	}
	if old != nil && old.fetcher.assigned == 0 {
		old.fetcher.stop()
		pool.cfg.running.Add(-1)
		delete(pool.fetchers, old.fetcher.id)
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
