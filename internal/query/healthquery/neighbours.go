package healthquery

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
)

// Prometheus scrapes every node, so the nodes divide the work among them. Each examines itself and the next
// few brokers by id, in a ring, and the groups that it coordinates. Together they cover the cluster, and
// several of them see each broker from outside.

// neighbours is how many other brokers a scrape examines while all calls work.
const neighbours = 4

// observeBrokers asks the running brokers, or only this node's share of them. It returns those whose groups
// are this collector's to examine, or nil for all groups.
func (k *Collector) observeBrokers(ctx context.Context, c *health.Cluster) map[meta.NodeID]bool {
	led := ledPartitions(c.Topics)
	observe := func(brokers []*health.Broker) {
		var calls sync.WaitGroup
		for _, b := range brokers {
			calls.Go(func() { k.observeBroker(ctx, b, led[b.ID]) })
		}
		calls.Wait()
	}
	ring := ringFrom(k.Self, c.Brokers)
	if !k.OwnShare {
		observe(ring)
		return nil
	}
	k.examineShare(ring, observe)
	self := c.Broker(k.Self)
	k.missesSelf.Store(self != nil && !hasAnswered(self))
	return coveredCoordinators(k.Self, ring)
}

// ringFrom returns the brokers that can be called, by id, beginning at self or at the first after it.
func ringFrom(self meta.NodeID, brokers []*health.Broker) []*health.Broker {
	var before, after []*health.Broker
	for _, b := range slices.SortedFunc(slices.Values(brokers), compareIDs) {
		switch {
		case b.Fenced || b.Addr == "":
		case b.ID < self:
			before = append(before, b)
		default:
			after = append(after, b)
		}
	}
	return append(after, before...)
}

func compareIDs(a, b *health.Broker) int { return cmp.Compare(a.ID, b.ID) }

// examineShare observes this node's part of the ring, and marks the other brokers.
func (k *Collector) examineShare(ring []*health.Broker, observe func([]*health.Broker)) {
	count := min(len(ring), 1+neighbours)
	near, far := ring[:count], ring[count:]
	observe(near)
	continuesRing := func(b *health.Broker) bool { return b.ID != k.Self && exportsFindings(b) }
	endsRing := !slices.ContainsFunc(near, continuesRing) // They are down, or Apache's.
	// Which end of a broken link is to blame depends on the links of all brokers. The survey of the groups
	// calls brokers that are no neighbours too.
	if endsRing || slices.ContainsFunc(near, hasFailedCall) || k.groups.hadFailedCall() {
		observe(far)
		return
	}
	for _, b := range far {
		b.Contact = health.LeftToOthers
	}
}

// hasFailedCall reports whether a call to a broker, or one of its own, has failed.
func hasFailedCall(b *health.Broker) bool {
	return b.Failure != "" || b.Report != nil && len(b.Report.BrokenLinks) > 0
}

func exportsFindings(b *health.Broker) bool { return b.Report != nil && b.Report.ExportsFindings }

// coveredCoordinators returns this node, and the brokers after it that do not report on their own groups.
func coveredCoordinators(self meta.NodeID, ring []*health.Broker) map[meta.NodeID]bool {
	covered := map[meta.NodeID]bool{}
	for _, b := range ring {
		if b.ID != self && exportsFindings(b) {
			break
		}
		covered[b.ID] = true
	}
	return covered
}

// isUsable reports whether a request to a broker is worth its timeout.
func isUsable(b *health.Broker) bool {
	return b.Contact == health.Answered || b.Contact == health.LeftToOthers
}
