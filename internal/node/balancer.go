package node

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/balancer"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/balance"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/transport"
)

// buildBalancer prepares the balancer of a controller. It is an ordinary admin client of the brokers, with
// the node's inter-broker login, so the ACLs apply to it as to anybody.
func (n *kraftNode) buildBalancer() error {
	if !n.cfg.Bool(setting.KaldaBalancerEnable) {
		return nil
	}
	if n.ctl == nil {
		n.log.Info("kalda.balancer.enable has no effect on a broker; set it on the controllers")
		return nil
	}
	network, err := n.security.BrokerClient(n.running)
	if err != nil {
		return fmt.Errorf("kalda.balancer.enable needs the brokers' inter-broker security settings: %w", err)
	}
	delay := min(n.cfg.Int64(setting.KaldaBalancerRebuildDelayMs), math.MaxInt64/int64(time.Millisecond))
	n.balancer = balancer.NewService(balancer.ServiceConfig{
		LoopConfig: balance.LoopConfig{
			MaxDiskPercent: n.cfg.Int(setting.KaldaBalancerMaxDiskPercent),
			Rate:           n.cfg.Int64(setting.KaldaBalancerThrottleBytesPerSecond),
			MovesPerBroker: n.cfg.Int(setting.KaldaBalancerMovesPerBroker),
			Interval:       n.cfg.Duration(setting.KaldaBalancerIntervalMs),
			RebuildDelay:   time.Duration(delay) * time.Millisecond,
			MaxDownPercent: n.cfg.Int(setting.KaldaBalancerMaxDownPercent),
		},
		UncleanDefault: n.anyUncleanDefault,
		Leadership: func() (int32, bool) {
			s := n.quorum.Status()
			return s.Epoch, s.Active
		},
		Connect: func() (balancer.Admin, func()) {
			c := &brokerClients{node: n.Node, network: network, clients: map[meta.NodeID]*peer.Client{}}
			return c.call, c.close
		},
		Log: n.logs.Named("balancer"),
	})
	n.balancer.RegisterMetrics(n.reg)
	return nil
}

// anyUncleanDefault reports whether this node's file, or the dynamic configuration of any registered node,
// enables unclean elections. A failover can make another node's value the one that counts.
func (n *kraftNode) anyUncleanDefault() bool {
	key := setting.UncleanLeaderElectionEnable
	image := n.image.Load()
	nodes := []meta.NodeID{meta.NodeID(n.cfg.NodeID)}
	for b := range image.Brokers() {
		nodes = append(nodes, b.ID)
	}
	for c := range image.Controllers() {
		nodes = append(nodes, c.ID)
	}
	for _, id := range nodes {
		value := image.Config(meta.ConfigBroker, fmt.Sprint(id))[key.Name()]
		if strings.EqualFold(strings.TrimSpace(value), "true") {
			return true
		}
	}
	return n.cfg.Bool(key)
}

// brokerClients are the balancer's connections.
type brokerClients struct {
	node    *Node
	network transport.Network

	mu      sync.Mutex
	clients map[meta.NodeID]*peer.Client
	turn    int // rotates the calls to AnyBroker, so that an unresponsive broker is not asked forever
}

// call implements balancer.Admin.
func (c *brokerClients) call(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error) {
	client, err := c.clientOf(meta.NodeID(broker))
	if err != nil {
		return nil, err
	}
	return client.Call(ctx, req)
}

func (c *brokerClients) clientOf(id meta.NodeID) (*peer.Client, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	image := c.node.image.Load()
	if id == meta.NodeID(balancer.AnyBroker) {
		var active []meta.NodeID
		for b := range image.Brokers() {
			if b.Active() {
				active = append(active, b.ID)
			}
		}
		if len(active) == 0 {
			return nil, errors.New("no registered broker is available: any that exist are fenced or shutting down")
		}
		id = active[c.turn%len(active)]
		c.turn++
	}
	if b := image.Broker(id); b == nil || b.Fenced { // It may still answer, with outdated metadata.
		return nil, errors.New("the broker is fenced or not registered")
	}
	if c.clients[id] == nil {
		c.clients[id] = peer.New(peer.Config{
			Addr:    func() (string, error) { return c.node.brokerAddr(id) },
			Network: c.network, Identity: peer.FixedIdentity(c.node.id.cluster, id),
			ClientID: fmt.Sprintf("controller-%d-balancer", c.node.cfg.NodeID),
		})
	}
	return c.clients[id], nil
}

func (c *brokerClients) close() {
	for _, client := range c.clients {
		client.Close()
	}
}
