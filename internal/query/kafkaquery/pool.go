package kafkaquery

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/kalda/kalda/internal/core/memory"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/platform/garbage"
)

// maxIdle bounds the released Clusters whose connections stay open for their users' next requests.
const maxIdle = 4

// Pool hands out a Cluster for each HTTP request. It is safe for concurrent use.
type Pool struct {
	cfg    Config
	node   *Cluster
	quorum *link       // nil in ZooKeeper mode
	gate   *batch.Gate // nil without a memory limit

	closed     context.Context
	markClosed context.CancelFunc

	mu        sync.Mutex
	endpoints map[meta.NodeID]*endpoint
	idle      []*Cluster // the least recently used first
}

// New returns a Pool that connects on demand.
func New(cfg Config) *Pool {
	p := &Pool{cfg: cfg, endpoints: map[meta.NodeID]*endpoint{}}
	p.closed, p.markClosed = context.WithCancel(context.Background())
	if cfg.Memory > 0 {
		p.gate = batch.NewGate(cfg.Memory.Of(memory.Console))
		p.gate.OnAllocated = garbage.Pace
	}
	p.node = p.newCluster(nil)
	if cfg.QuorumLeader != nil {
		p.quorum = newLink(newEndpoint(p.closed, cfg.QuorumLeader, cfg.ControllerNetwork), nil)
	}
	return p
}

// Close interrupts the queries in progress and closes the connections.
func (p *Pool) Close() { p.markClosed() }

// AsNode returns the cluster as the node itself sees it. It needs no release.
func (p *Pool) AsNode() *Cluster { return p.node }

// As returns the cluster as a user sees it. The caller has its connections to itself until it calls release.
func (p *Pool) As(user authorizer.Session) (c *Cluster, release func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.IndexFunc(p.idle, func(idle *Cluster) bool { return idle.user.Client() == user.Client() })
	if i < 0 {
		c = p.newCluster(&user)
	} else {
		c = p.idle[i]
		p.idle = slices.Delete(p.idle, i, i+1)
	}
	return c, func() { p.release(c) }
}

func (p *Pool) newCluster(user *authorizer.Session) *Cluster {
	return &Cluster{pool: p, user: user, brokers: map[meta.NodeID]*link{}}
}

func (p *Pool) release(c *Cluster) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range c.brokers {
		l.dropThrottledFetches()
	}
	p.idle = append(p.idle, c)
	if len(p.idle) > maxIdle {
		for _, l := range p.idle[0].brokers {
			l.close()
		}
		p.idle = slices.Delete(p.idle, 0, 1)
	}
}

// CheckACLs returns an ErrOutdated with its cause, or nil.
func (p *Pool) CheckACLs() error {
	if err := p.cfg.CheckACLs(); err != nil {
		return fmt.Errorf("%w: %w", ErrOutdated, err)
	}
	return nil
}

// endpoint returns a broker's endpoint, and closes those of the brokers that have left the cluster.
func (p *Pool) endpoint(id meta.NodeID) *endpoint {
	p.mu.Lock()
	defer p.mu.Unlock()
	if e := p.endpoints[id]; e != nil {
		return e
	}
	for other, e := range p.endpoints {
		if p.cfg.Image().Broker(other) == nil {
			e.close()
			delete(p.endpoints, other)
		}
	}
	e := newEndpoint(p.closed, func() (string, error) { return p.cfg.Addr(id) }, p.cfg.Network)
	e.cfg.MaxResponseBytes = p.cfg.Memory.Fit(memory.LargestBatch, maxResponse)
	e.quota = newFetchQuota(&p.cfg)
	p.endpoints[id] = e
	return e
}
