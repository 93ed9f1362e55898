// Package kafkaquery asks the brokers of a cluster for what the metadata image lacks: offsets, sizes, groups,
// lag and records. It serves the console's pages and the lag metrics.
//
// It speaks Kafka's protocol with the node's own identity, so it works on a controller and beside Apache's
// brokers; its callers apply the user's ACLs. Brokers are asked in parallel, and a failure leaves only that
// broker's share of an answer Unknown. Nothing is cached, and nothing runs between queries.
package kafkaquery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/transport"
)

// Unknown stands for an offset, a size, a count or a duration that could not be determined.
const Unknown = -1

// ErrNoRoute is what Config.Addr returns for a broker that this node is not configured to call.
var ErrNoRoute = errors.New("this node lacks inter.broker.listener.name, or the credentials for it")

// ErrOutdated is the error of a query to another broker while Config.CheckACLs fails.
var ErrOutdated = errors.New("this node's logins and ACLs may be outdated")

// Config connects a Cluster to its node.
type Config struct {
	Image   func() *meta.Image
	Addr    func(meta.NodeID) (string, error) // of a broker
	Network transport.Network

	// CheckACLs, if not nil, says why the node may have missed a change of ACLs or logins. Other brokers
	// would answer what the user may no longer see, so only the broker Self is asked meanwhile.
	CheckACLs func() error
	Self      meta.NodeID

	// QuorumLeader returns the address of the active controller. It is nil in ZooKeeper mode.
	QuorumLeader      func() (string, error)
	ControllerNetwork transport.Network
}

// Cluster is safe for concurrent use.
type Cluster struct {
	cfg    Config
	quorum *link // nil in ZooKeeper mode

	mu      sync.Mutex
	brokers map[meta.NodeID]*link // nil once closed
}

// New returns a Cluster that connects on demand.
func New(cfg Config) *Cluster {
	c := &Cluster{cfg: cfg, brokers: map[meta.NodeID]*link{}}
	if cfg.QuorumLeader != nil {
		c.quorum = newLink(cfg.QuorumLeader, cfg.ControllerNetwork)
	}
	return c
}

// Close interrupts the queries in progress and closes the connections.
func (c *Cluster) Close() {
	c.mu.Lock()
	brokers := c.brokers
	c.brokers = nil
	c.mu.Unlock()
	for _, l := range brokers {
		l.close()
	}
	if c.quorum != nil {
		c.quorum.close()
	}
}

// Image returns the node's current metadata.
func (c *Cluster) Image() *meta.Image { return c.cfg.Image() }

// CheckACLs returns an ErrOutdated with its cause, or nil.
func (c *Cluster) CheckACLs() error {
	if c.cfg.CheckACLs == nil {
		return nil
	}
	if err := c.cfg.CheckACLs(); err != nil {
		return fmt.Errorf("%w: %w", ErrOutdated, err)
	}
	return nil
}

// broker returns the way to a broker, and drops the links of those that have left the cluster.
func (c *Cluster) broker(id meta.NodeID) kmsg.Requestor {
	if id == meta.NoNode {
		return unavailable{kerr.LeaderNotAvailable}
	}
	if err := c.CheckACLs(); err != nil && id != c.cfg.Self {
		return unavailable{err}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.brokers == nil {
		return unavailable{peer.ErrClosed}
	}
	if c.brokers[id] == nil {
		for other, l := range c.brokers {
			if c.Image().Broker(other) == nil {
				l.close()
				delete(c.brokers, other)
			}
		}
		c.brokers[id] = newLink(func() (string, error) { return c.cfg.Addr(id) }, c.cfg.Network)
	}
	return c.brokers[id]
}

// unavailable fails every request.
type unavailable struct{ err error }

// Request implements kmsg.Requestor.
func (u unavailable) Request(context.Context, kmsg.Request) (kmsg.Response, error) { return nil, u.err }

// scatter groups items by broker and calls ask for each broker in parallel.
func scatter[T any](items []T, brokerOf func(T) meta.NodeID, ask func(meta.NodeID, []T) error) error {
	shares := groupBy(items, brokerOf)
	errs := make([]error, len(shares))
	var wg sync.WaitGroup
	for i, id := range slices.Sorted(maps.Keys(shares)) {
		wg.Go(func() {
			if errs[i] = ask(id, shares[id]); errs[i] != nil && id != meta.NoNode {
				errs[i] = fmt.Errorf("broker %d: %w", id, errs[i])
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

func groupBy[K comparable, T any](items []T, key func(T) K) map[K][]T {
	groups := map[K][]T{}
	for _, item := range items {
		k := key(item)
		groups[k] = append(groups[k], item)
	}
	return groups
}
