package node

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/balancer"
	"github.com/kalda/kalda/internal/config/setting"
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
		MaxDiskPercent: n.cfg.Int(setting.KaldaBalancerMaxDiskPercent),
		Rate:           n.cfg.Int64(setting.KaldaBalancerThrottleBytesPerSecond),
		MovesPerBroker: n.cfg.Int(setting.KaldaBalancerMovesPerBroker),
		Interval:       n.cfg.Duration(setting.KaldaBalancerIntervalMs),
		RebuildDelay:   time.Duration(delay) * time.Millisecond,
		MaxDownPercent: n.cfg.Int(setting.KaldaBalancerMaxDownPercent),
		UncleanDefault: n.anyUncleanDefault,
		Leadership: func() (int32, bool) {
			s := n.quorum.Status()
			return s.Epoch, s.Active
		},
		Connect: func() (balancer.Admin, func()) { return n.connectBalancer(network) },
		Log:     n.logs.Named("balancer"),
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

// connectBalancer returns the balancer's way to the brokers, and the function that closes its connections.
func (n *kraftNode) connectBalancer(network transport.Network) (balancer.Admin, func()) {
	pool := &peer.Pool[meta.NodeID]{
		Client:    peer.Config{Network: network, ClientID: fmt.Sprintf("controller-%d-balancer", n.cfg.NodeID)},
		ClusterID: n.id.cluster, Addr: n.brokerAddr,
		Epoch: func(id meta.NodeID) (int64, bool) { return n.image.Load().Broker(id).UnfencedEpoch() },
	}
	// The calls to AnyBroker rotate, so that an unresponsive broker is not asked forever.
	var turns atomic.Uint64
	admin := func(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error) {
		if broker != balancer.AnyBroker {
			return pool.Broker(meta.NodeID(broker)).Request(ctx, req)
		}
		var active []meta.NodeID
		for b := range n.image.Load().Brokers() {
			if b.Active() {
				active = append(active, b.ID)
			}
		}
		if len(active) == 0 {
			return nil, errors.New("no registered broker is available: any that exist are fenced or shutting down")
		}
		turn := turns.Add(1) - 1
		return pool.Broker(active[turn%uint64(len(active))]).Request(ctx, req)
	}
	return admin, pool.Close
}
