package node

import (
	"slices"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/query/healthquery"
)

// answeringLeaders returns the brokers that answer this broker's fetches.
func (n *Node) answeringLeaders() (leaders []meta.NodeID) {
	for id, link := range n.broker.Host().Fetchers().Links() {
		if link.Works {
			leaders = append(leaders, id)
		}
	}
	slices.Sort(leaders)
	return leaders
}

// brokenLinks returns the leaders that this broker cannot fetch from. A fetch can take half a minute to time
// out, so a silent leader is also suspected as soon as a replica is out of sync.
func (n *Node) brokenLinks() []health.BrokenLink {
	if n.observer.collector.Brokers.Client.Network == nil {
		return nil
	}
	img, self := n.image.Load(), meta.NodeID(n.cfg.NodeID)
	lagsBehind := map[meta.NodeID]bool{}
	for t := range img.Topics() {
		for _, p := range t.Partitions {
			if slices.Contains(p.Replicas, self) && !slices.Contains(p.ISR, self) {
				lagsBehind[p.Leader] = true
			}
		}
	}
	links := n.broker.Host().Fetchers().Links()
	suspects := map[meta.NodeID]healthquery.SuspectLink{}
	for b := range img.Brokers() {
		link := links[b.ID]
		isSuspect := link.Failure != nil || lagsBehind[b.ID] && !link.Works
		if e, err := n.endpointToCall(b); err == nil && isSuspect {
			suspects[b.ID] = healthquery.SuspectLink{Addr: endpointAddr(e), FetchError: link.Failure}
		}
	}
	return n.observer.collector.BrokenLinks(n.running, suspects)
}

// connectionsOf asks another broker for its number of connections. It returns nil if that fails.
func (n *Node) connectionsOf(id meta.NodeID) *health.ConnectionCount {
	b := n.image.Load().Broker(id)
	if b == nil {
		return nil
	}
	listener, known := n.brokerListener(b)
	if !known {
		return nil
	}
	return n.observer.collector.CountConnections(n.running, id, listener.Addr)
}
