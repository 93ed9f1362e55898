package explorer

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

// balancerMoves is a phrase of the line that the balancer logs before it requests a move.
const balancerMoves = "moving a partition"

// balancerQuietPeriod is longer than the balancer, with an interval of a second, takes to start a move.
const balancerQuietPeriod = 5 * time.Second

// enableBalancer restarts the controllers with the balancer on. The step's delay is that of a rebuild.
func (r *run) enableBalancer(s Step) {
	if r.zooKeeperMode() {
		r.t.Fatal("there is no balancer in ZooKeeper mode")
	}
	r.balancer = []string{
		"kalda.balancer.enable=true", "kalda.balancer.interval.ms=1000",
		"kalda.balancer.max.disk.percent=100", // Nodes report the space of this machine's /data, if any.
		fmt.Sprint("kalda.balancer.rebuild.delay.ms=", s.Duration("delay").Milliseconds()),
	}
	for _, n := range r.nodesWhere(func(n *clustertest.Node) bool { return n.Roles != clustertest.Broker }) {
		r.stop(step("stop node=%d", n.ID))
		n.Properties = slices.Concat(n.Properties, r.balancer)
		r.settle()
	}
}

// noteBalancerMove treats a logged move that copies like an operator's reassignment of the same size.
func (h *history) noteBalancerMove(line string) {
	if strings.Contains(line, balancerMoves) && !strings.Contains(line, " copies=0 ") {
		_, partition, _ := strings.Cut(line, " partition=")
		topic, _, _ := strings.Cut(partition, "-")
		h.noteReassignment(topic, 0)
		h.noteAssignment(topic, nil)
	}
}

// destinations returns the brokers to which replicas are being moved.
func (r *run) destinations() (nodes []*clustertest.Node) {
	for _, topic := range r.topicNames() {
		nodes = append(nodes, r.nodesOf(r.partition(topic).Adding...)...)
	}
	return nodes
}

// awaitMove looks more often than waitUntil, because a small partition is moved within milliseconds.
func (r *run) awaitMove(limit time.Duration) {
	for end := time.Now().Add(limit); r.ctx.Err() == nil && time.Now().Before(end); {
		r.wait(4 * time.Millisecond)
		if len(r.destinations()) > 0 {
			return
		}
	}
}

// checkReplicationFactors requires that no topic has fewer replicas than it was created with, or than the
// operator has asked for.
func (r *run) checkReplicationFactors() {
	if r.balancer == nil {
		return
	}
	for _, topic := range r.topicNames() {
		least := r.history.leastCopies(topic, len(r.topicStep(topic).List("replicas")))
		if p := r.partition(topic); p.LeaderEpoch >= 0 && len(p.Replicas)-len(p.Removing) < least {
			r.history.report(factorLowered, "%s needs %d replicas, and has %s", topic, least, describe(p))
		}
	}
}

// awaitBalancer requires that the balancer of a healed cluster comes to rest, and leaves no throttle.
func (r *run) awaitBalancer() {
	if r.balancer == nil {
		return
	}
	var left string
	quietSince := time.Now()
	if !r.waitUntil(recoveryLimit, func() bool {
		if throttle := r.anyThrottle(); throttle != "" {
			left, quietSince = throttle, time.Now()
		}
		return time.Since(quietSince) >= balancerQuietPeriod
	}) {
		r.history.report(throttleLeft, "%s", left)
	}
	r.settle()
}

func (r *run) anyThrottle() string {
	image := meta.Empty()
	for _, n := range r.brokers() {
		if other := imageOf(n); other.Offset > image.Offset {
			image = other
		}
	}
	for resource, values := range image.Configs() {
		for key, value := range values {
			if strings.Contains(key, ".replication.throttled.") && value != "" {
				return fmt.Sprintf("%s has %s=%s", resource.Name, key, value)
			}
		}
	}
	return ""
}
