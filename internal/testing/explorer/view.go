package explorer

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

// The explorer reads the nodes' metadata images directly, to aim faults and to route requests. Any goroutine
// may call the functions of this file.

// imageOf returns a node's metadata, which is empty while it does not serve.
func imageOf(n *clustertest.Node) *meta.Image {
	if server := n.Server(); server != nil {
		return server.Image()
	}
	return meta.Empty()
}

func (r *run) nodesWhere(keep func(*clustertest.Node) bool) []*clustertest.Node {
	return slices.DeleteFunc(slices.Clone(r.cluster.Nodes), func(n *clustertest.Node) bool { return !keep(n) })
}

func (r *run) isRetired(n *clustertest.Node) bool { return n == r.retired.Load() }

// brokers leaves out one that never returns, and so does replicas.
func (r *run) brokers() []*clustertest.Node {
	return r.nodesWhere(func(n *clustertest.Node) bool {
		return n.Roles != clustertest.Controller && !r.isRetired(n)
	})
}

func (r *run) replicas(topic string) []*clustertest.Node {
	return slices.DeleteFunc(r.nodesOf(r.partition(topic).Replicas...), r.isRetired)
}

func (r *run) nodesOf(ids ...meta.NodeID) (nodes []*clustertest.Node) {
	for _, id := range ids {
		nodes = append(nodes, r.nodesWhere(func(n *clustertest.Node) bool { return meta.NodeID(n.ID) == id })...)
	}
	return nodes
}

// partition returns the newest state of a topic's partition that any running node knows.
func (r *run) partition(topic string) *meta.Partition {
	newest := &meta.Partition{Leader: meta.NoNode, LeaderEpoch: -1}
	for _, n := range r.cluster.Nodes {
		t := imageOf(n).Topic(topic)
		p := t.Partition(0)
		if p != nil {
			r.leaderEpochs.note(t.ID, p.LeaderEpoch)
		}
		if p != nil && (p.LeaderEpoch > newest.LeaderEpoch ||
			p.LeaderEpoch == newest.LeaderEpoch && p.PartitionEpoch > newest.PartitionEpoch) {
			newest = p
		}
	}
	return newest
}

// topicID returns the id of a topic that is never recreated, if any running broker knows it.
func (r *run) topicID(topic string) (id meta.UUID, known bool) {
	for _, n := range r.brokers() {
		if t := imageOf(n).Topic(topic); t != nil {
			return t.ID, true
		}
	}
	return id, false
}

// highestEpochs holds the highest leader epoch that was seen for each topic, also on nodes that are down.
type highestEpochs struct {
	mu      sync.Mutex
	byTopic map[meta.UUID]int32
}

// note records an epoch, and returns the highest so far.
func (h *highestEpochs) note(topic meta.UUID, epoch int32) int32 {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byTopic == nil {
		h.byTopic = map[meta.UUID]int32{}
	}
	h.byTopic[topic] = max(h.byTopic[topic], epoch)
	return h.byTopic[topic]
}

// hasDeposedLeader reports whether a broker still takes itself for a partition's leader after it was
// replaced. As in Apache Kafka, it can refuse a producer's request because of its outdated state.
func (r *run) hasDeposedLeader() bool {
	for _, topic := range r.topicNames() {
		r.partition(topic) // This notes the epochs of the running nodes.
		for _, n := range r.brokers() {
			t := imageOf(n).Topic(topic)
			p := t.Partition(0)
			if p != nil && p.Leader == meta.NodeID(n.ID) && p.LeaderEpoch < r.leaderEpochs.note(t.ID, p.LeaderEpoch) {
				return true
			}
		}
	}
	return false
}

// selectNodes resolves a comma-separated list of selectors, which may match no node: an id, all, brokers,
// controller, down, adding, leader:TOPIC, isr:TOPIC, followers:TOPIC, follower1:TOPIC or follower2:TOPIC.
func (r *run) selectNodes(selectors []string) (nodes []*clustertest.Node) {
	for _, selector := range selectors {
		for _, n := range r.resolve(selector) {
			if !slices.Contains(nodes, n) {
				nodes = append(nodes, n)
			}
		}
	}
	return nodes
}

func (r *run) resolve(selector string) []*clustertest.Node {
	role, topic, _ := strings.Cut(selector, ":")
	p := r.partition(topicName(topic))
	followers := r.nodesOf(slices.DeleteFunc(slices.Clone(p.Replicas), func(id meta.NodeID) bool {
		return id == p.Leader
	})...)
	switch role {
	case "all":
		return r.cluster.Nodes
	case "brokers":
		return r.brokers()
	case "controller":
		return r.nodesWhere(func(n *clustertest.Node) bool {
			server := n.Server()
			return server != nil && server.IsActiveController()
		})
	case "down":
		return r.nodesWhere(func(n *clustertest.Node) bool { return n.Server() == nil && !r.isRetired(n) })
	case "adding":
		destinations := r.destinations()
		return destinations[:min(1, len(destinations))]
	case "leader":
		return r.nodesOf(p.Leader)
	case "isr":
		return r.nodesOf(p.ISR...)
	case "followers":
		return followers
	case "follower1":
		return followers[:min(1, len(followers))]
	case "follower2":
		return followers[max(0, len(followers)-1):]
	}
	id, _ := strconv.Atoi(role)
	return r.nodesOf(meta.NodeID(id))
}

// unhealthyBrokers returns nil if all nodes serve, and every broker knows that all brokers are active.
func (r *run) unhealthyBrokers() error {
	if down := r.resolve("down"); len(down) > 0 {
		return fmt.Errorf("%s does not serve", down[0].Host)
	}
	for _, n := range r.brokers() {
		for _, other := range r.brokers() {
			if !imageOf(n).Broker(meta.NodeID(other.ID)).Active() {
				return fmt.Errorf("%s does not see %s as active", n.Host, other.Host)
			}
		}
	}
	return nil
}

// unhealthy returns nil if, in addition, all brokers agree that each partition is led and fully in sync.
func (r *run) unhealthy() error {
	if err := r.unhealthyBrokers(); err != nil {
		return err
	}
	for _, topic := range r.topicNames() {
		newest := r.partition(topic)
		for _, n := range r.brokers() {
			p := imageOf(n).Topic(topic).Partition(0)
			if p == nil && r.policy(topic) == "recreated" && newest.LeaderEpoch < 0 {
				continue // The operator gave up between the deletion and the creation.
			}
			if p == nil && r.isCopy(topic) && newest.LeaderEpoch < 0 {
				continue // No copier has created it yet.
			}
			if second := imageOf(n).Topic(topic).Partition(1); second != nil && !r.hasFullISR(second) {
				return fmt.Errorf("%s has for partition 1 of %s: %s", n.Host, topic, describe(second))
			}
			if p == nil || p.Leader == meta.NoNode || p.Leader != newest.Leader || p.Recovering ||
				!r.hasFullISR(p) || len(p.Adding)+len(p.Removing) > 0 {
				return fmt.Errorf("%s has for %s: %s", n.Host, topic, describe(p))
			}
		}
	}
	return nil
}

// hasFullISR reports whether the ISR consists of the replicas that have not been retired.
func (r *run) hasFullISR(p *meta.Partition) bool {
	return every(r.nodesOf(p.Replicas...), func(n *clustertest.Node) bool {
		return slices.Contains(p.ISR, meta.NodeID(n.ID)) != r.isRetired(n)
	})
}

func describe(p *meta.Partition) string {
	if p == nil {
		return "nothing"
	}
	return fmt.Sprintf("leader %d in epoch %d, replicas %v, ISR %v, ELR %v, last ELR %v, recovering %v",
		p.Leader, p.LeaderEpoch, p.Replicas, p.ISR, p.ELR, p.LastKnownELR, p.Recovering)
}
