package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/core/meta"
)

// originCannotCall reports whether the observer is a node whose link to a broker is broken. The fault may
// then be the observer's own.
func (e *evaluation) originCannotCall(b *Broker) bool {
	if !e.OriginObserves || e.Origin == nil {
		return false
	}
	unreachable := b.Contact == WrongAddress || b.Contact == NoConnection && e.isRunning(b.ID)
	return unreachable || b.LoginFailed && e.nodeFaults[b.ID] == nil
}

// collectLinks combines the brokers' replication traffic with the observing node's own calls.
func (e *evaluation) collectLinks() *linkGraph {
	g := newLinkGraph()
	for _, b := range e.Brokers {
		if r := e.reports[b.ID]; r != nil {
			for _, leader := range r.FetchesFrom {
				g.addSuccess(b.ID, leader)
			}
		}
		if e.originCannotCall(b) {
			link := BrokenLink{To: b.ID, Addr: b.Addr, Failure: b.Failure, LoginFailed: b.LoginFailed}
			g.addFailure(meta.NodeID(e.Origin.ID), link)
		}
		if b.Report == nil {
			continue
		}
		for _, link := range b.Report.BrokenLinks {
			if e.nodeFaults[link.To] == nil { // Otherwise that fault explains it.
				g.addFailure(b.ID, link)
			}
		}
	}
	e.addFailedCallBacks(g)
	return g
}

// addFailedCallBacks adds the failures that brokers report of calls to themselves, unless fetches show them.
func (e *evaluation) addFailedCallBacks(g *linkGraph) {
	for _, b := range e.Brokers {
		r := e.reports[b.ID]
		isShown := slices.ContainsFunc(g.failures, func(c failedCall) bool { return c.To == b.ID })
		if r == nil || isShown || e.nodeFaults[b.ID] != nil {
			continue
		}
		for _, caller := range slices.Sorted(maps.Keys(r.FailedCallBacks)) {
			if addr, failure, hasDialed := strings.Cut(r.FailedCallBacks[caller], ": "); hasDialed {
				g.addFailure(caller, BrokenLink{To: b.ID, Addr: addr, Failure: failure})
			}
		}
	}
}

// checkLinks reports the brokers that cannot call each other, although clients may reach them all. A broker
// that is to blame gets one finding for its connections, and one for its logins.
func (e *evaluation) checkLinks() {
	type fault struct {
		node  meta.NodeID
		login bool
	}
	g := e.collectLinks()
	reported := map[fault]bool{}
	for _, call := range g.failures {
		end := g.blame(call)
		node := call.from
		if end == atListener {
			node = call.To
		}
		if reported[fault{node, call.LoginFailed}] {
			continue
		}
		reported[fault{node, call.LoginFailed}] = true
		var f *Finding
		if call.LoginFailed {
			f = e.failingLogin(node, call)
		} else {
			f = e.failingConnection(end, call)
		}
		e.add(f)
		e.nodeFaults[node] = cmp.Or(e.nodeFaults[node], f)
	}
}

func (e *evaluation) failingConnection(end linkEnd, c failedCall) *Finding {
	caller, listener := brokerSubject(c.from), brokerSubject(c.To)
	if end == atListener {
		f := listener.finding(AddressUnreachable, Error,
			fmt.Sprintf("%s advertises %s, at which %s cannot reach it: %s", listener, c.Addr, caller, c.Failure),
			"Correct DNS or the firewall. Only a wrong inter-broker address in its `advertised.listeners` needs a restart."+
				e.restartWarning(c.To))
		f.Effect = "The partitions that it leads are not replicated there."
		return f
	}
	place := fmt.Sprintf("on the machine of %s", caller)
	if end == inBetween {
		place = "between these two, which both work with other brokers"
	}
	f := caller.finding(AddressUnreachable, Error,
		fmt.Sprintf("%s cannot reach %s at %s: %s", caller, listener, c.Addr, c.Failure),
		fmt.Sprintf("Check DNS, the firewall, `ip route` and the MTU %s. Keep the other brokers running.", place))
	f.Effect = "Its replicas fall behind the leaders that it cannot reach."
	return f
}

func (e *evaluation) failingLogin(blamed meta.NodeID, c failedCall) *Finding {
	node := brokerSubject(blamed)
	return node.finding(BrokerLoginFailing, Error,
		fmt.Sprintf("broker %d cannot log in to broker %d at %s: %s", c.from, c.To, c.Addr, c.Failure),
		fmt.Sprintf("Compare the inter-broker listener's `sasl.jaas.config` and TLS settings on %s with the others'. ", node)+
			"A change of server.properties needs a restart."+e.restartWarning(blamed))
}

// restartWarning returns a sentence to append to advice that may lead to a broker's restart. It is empty
// unless some partition has lost in-sync replicas, and cannot spare this one too.
func (e *evaluation) restartWarning(id meta.NodeID) string {
	var needed examples
	for _, t := range e.Topics {
		for i, p := range t.Partitions {
			isDegraded := len(p.ISR) < len(p.Replicas)
			hasSpare := len(p.ISR) > max(1, p.EffectiveMinISR(t.MinISR))
			if isDegraded && !hasSpare && slices.Contains(p.ISR, id) {
				needed.add(e.partitionName(PartitionID{t.Name, int32(i)}))
			}
		}
	}
	if needed.count == 0 {
		return ""
	}
	return fmt.Sprintf(" Try everything else before you stop broker %d: there is no in-sync replica to spare for %s.",
		id, &needed)
}

// ConnectionCount is how many connections a broker has, and how many it accepts.
type ConnectionCount struct{ Open, Max int64 }

// checkRelayedLimits finds the brokers that are too full to send the observer a report.
func (e *evaluation) checkRelayedLimits() {
	for _, b := range e.Brokers {
		if b.Connections != nil && e.reports[b.ID] == nil {
			r := &Report{Connections: b.Connections.Open, MaxConnections: b.Connections.Max}
			e.nodeFaults[b.ID] = e.checkLimits(brokerSubject(b.ID), r)
		}
	}
}
