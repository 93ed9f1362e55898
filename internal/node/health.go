package node

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/query/healthquery"
	"github.com/kalda/kalda/internal/query/kafkaquery"
	"github.com/kalda/kalda/internal/query/zkquery"
	"github.com/kalda/kalda/internal/transport"
)

const (
	healthCallTimeout = 2 * time.Second
	// controlPlaneTimeout is shorter, because the doctor's own call waits for up to two of these.
	controlPlaneTimeout = time.Second
)

// observer examines the cluster from this node, under the node's own identity.
type observer struct {
	findings  *healthquery.Cache     // about the whole cluster, for the console
	ownShare  *healthquery.Cache     // about this node's share, for its metrics
	collector *healthquery.Collector // of ownShare; its links also serve the questions of other observers

	controllers *healthquery.Links            // in KRaft mode
	ensemble    healthquery.EnsembleCollector // in ZooKeeper mode
}

// startHealth starts the sampling, and prepares the observer, which connects only when it is asked. brokers
// is nil if the node cannot call brokers.
func (n *Node) startHealth(brokers transport.Network) {
	o := &n.observer
	switch mode := n.source.(type) {
	case *kraftNode:
		o.controllers = healthquery.NewLinks(mode.controllerNetwork(), "", controlPlaneTimeout)
		context.AfterFunc(n.running, o.controllers.Close)
	case *zooKeeperNode:
		o.ensemble.Network, o.ensemble.Timeout = zkquery.NetworkOf(mode.session), controlPlaneTimeout
	}
	cacheOf := func(collector *healthquery.Collector) *healthquery.Cache {
		return healthquery.NewCache(n.running, func(ctx context.Context) healthquery.Result {
			c := n.describeCluster(brokers != nil)
			collector.Collect(ctx, c)
			return c.Findings
		})
	}
	o.collector = n.newCollector(brokers)
	o.collector.OwnShare = true
	o.ownShare, o.findings = cacheOf(o.collector), cacheOf(n.newCollector(brokers))
	n.wg.Go(n.sampleVitals)
}

// newCollector returns one with connections of its own, so that its calls wait for no other collection.
func (n *Node) newCollector(brokers transport.Network) *healthquery.Collector {
	collector := &healthquery.Collector{
		Self: meta.NodeID(n.cfg.NodeID), Memory: n.memory,
		Brokers: healthquery.NewLinks(brokers, n.id.cluster, healthCallTimeout),
		TryDial: func(ctx context.Context, addr string) error {
			conn, err := n.network.Dial(ctx, addr)
			if err != nil {
				return err
			}
			return conn.Close()
		},
		Origin: func(ctx context.Context) (healthquery.Answer, error) {
			return healthquery.Answer{Report: n.report(), ControlPlane: n.source.controlPlane(ctx)}, nil
		},
	}
	context.AfterFunc(n.running, collector.Brokers.Close)
	if kraft, ok := n.source.(*kraftNode); ok {
		toLeader := healthquery.NewLinks(kraft.controllerNetwork(), "", healthCallTimeout)
		context.AfterFunc(n.running, toLeader.Close)
		collector.Controller, collector.KnowsMoves = activeController{kraft, toLeader}, true
	}
	return collector
}

// activeController calls whichever controller leads the quorum.
type activeController struct {
	node  *kraftNode
	links *healthquery.Links
}

// Request implements kmsg.Requestor.
func (c activeController) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	addr, err := c.node.quorumLeaderAddr()
	if err != nil {
		return nil, err
	}
	return c.links.To(meta.NoNode, addr).Request(ctx, req)
}

// describeCluster reads from the image what healthquery.Describe asks of a broker.
func (n *Node) describeCluster(callsBrokers bool) *health.Cluster {
	img, c := n.image.Load(), &health.Cluster{ID: n.id.cluster, OriginObserves: true}
	if zk, ok := n.source.(*zooKeeperNode); ok {
		c.ZooKeeperMode, c.Controller = true, zk.member.ControllerID()
	}
	for t := range img.Topics() {
		cfg, _ := n.cfg.Topic(img.Config(meta.ConfigTopic, t.Name), n.dynamic()) // Brokers log the error.
		c.Topics = append(c.Topics, health.Topic{
			Name: t.Name, MinISR: cfg.MinInsyncReplicas, Partitions: t.Partitions,
			Retention: health.Retention{
				Ms: cfg.RetentionMs, Bytes: cfg.RetentionBytes, OnlyCompacts: !cfg.CleanupDelete,
			},
		})
	}
	c.Mirrors = health.MirrorsIn(img, img.Topics())
	brokers := slices.Collect(img.Brokers())
	for _, registered := range brokers {
		b := &health.Broker{ID: registered.ID, Rack: registered.Rack, Fenced: registered.Fenced}
		c.Brokers = append(c.Brokers, b)
		e, err := n.endpointToCall(registered)
		switch {
		case b.Fenced:
			continue
		case err != nil || !callsBrokers:
			b.Gaps = []health.Gap{{Kind: health.Unavailable, What: "the brokers", Why: kafkaquery.ErrNoRoute.Error()}}
			continue
		case len(brokers) == 1: // Nobody else needs its address, which may work only from outside a container.
			own := n.ownAddr(b.ID, e.Name)
			b.Addr, b.RouteOptional = cmp.Or(own, endpointAddr(e)), own == ""
		default: // In KRaft, brokers call controllers, and never the reverse.
			b.Addr, b.RouteOptional = endpointAddr(e), !n.cfg.Broker
		}
		if c.Address == "" || b.ID == meta.NodeID(n.cfg.NodeID) {
			c.Address = endpointAddr(registered.Endpoints[0])
			c.NeedsProfile = registered.Endpoints[0].Protocol != 0 // 0 is PLAINTEXT.
		}
	}
	return c
}

func endpointAddr(e meta.Endpoint) string { return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))) }

func (n *kraftNode) controlPlane(ctx context.Context) health.ControlPlane {
	addrs := map[meta.NodeID]string{}
	for _, v := range n.cfg.Voters {
		addrs[meta.NodeID(v.ID)] = net.JoinHostPort(v.Host, strconv.Itoa(v.Port))
	}
	for c := range n.image.Load().Controllers() {
		for _, e := range c.Endpoints {
			if e.Name == n.cfg.ControllerListenerNames[0] && addrs[c.ID] == "" {
				addrs[c.ID] = endpointAddr(e)
			}
		}
	}
	delete(addrs, meta.NodeID(n.cfg.NodeID))
	return health.ControlPlane{Controllers: healthquery.AskControllers(ctx, n.observer.controllers, addrs)}
}

func (n *zooKeeperNode) controlPlane(ctx context.Context) health.ControlPlane {
	return health.ControlPlane{Ensemble: n.observer.ensemble.Collect(ctx, n.session.Servers)}
}
