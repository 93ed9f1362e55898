package kraft

import (
	"errors"
	"slices"
)

// ErrForeignCluster is the fatal error of a node whose contacts belong to another cluster.
var ErrForeignCluster = errors.New("INCONSISTENT_CLUSTER_ID")

// contact is a controller that can be asked who leads.
type contact struct {
	id ID
	at Endpoint
}

func sameAddress(a, b Endpoint) bool { return a.Host == b.Host && a.Port == b.Port }

// contacts returns the voters and the bootstrap servers, each address once. Either list may be out of date.
func (c *Core) contacts() []contact {
	var all []contact
	for _, v := range c.voters() {
		if at, ok := endpointOf(v.Endpoints, c.cfg.Listener); ok {
			all = append(all, contact{v.ID, at})
		}
	}
	for i, at := range c.cfg.Bootstrap {
		if !slices.ContainsFunc(all, func(o contact) bool { return sameAddress(o.at, at) }) {
			all = append(all, contact{NoID - 1 - ID(i), at})
		}
	}
	return all
}

func (c *Core) isSelf(o contact) bool {
	return o.id == c.cfg.Self.ID ||
		slices.ContainsFunc(c.cfg.Endpoints, func(e Endpoint) bool { return sameAddress(e, o.at) })
}

// fetchFromAnybody asks the contacts in turn: one that does not lead answers with the leader it knows.
func (c *Core) fetchFromAnybody() {
	if !c.mayFetch() || c.download != nil {
		return
	}
	others := slices.DeleteFunc(c.contacts(), c.isSelf)
	for range others {
		o := others[c.nextContact%len(others)]
		c.nextContact++
		// Asking a silent node twice in a row would cost another request timeout.
		if c.ready(o.id) && (len(others) == 1 || !sameAddress(o.at, c.unanswered)) {
			c.sendFetch(o.id, o.at)
			return
		}
	}
}

// leaderEndpoint is where a Follower reaches its leader.
func (c *Core) leaderEndpoint() Endpoint {
	if at, ok := endpointOf(c.at, c.cfg.Listener); ok {
		return at
	}
	return c.at[0]
}

// onForeignCluster notes a controller with another cluster id. Either side may be the misconfigured one, so
// this node stops only if most of its contacts disagree with it and it has never heard a leader.
func (c *Core) onForeignCluster(at Endpoint) {
	if slices.ContainsFunc(c.foreign, func(e Endpoint) bool { return sameAddress(e, at) }) {
		return
	}
	c.foreign = append(c.foreign, at)
	c.warn("the controller at %s:%d has another cluster id than this node", at.Host, at.Port)
	if c.learned == NoOffset && len(c.foreign) > len(c.contacts())/2 {
		c.fatal("the controllers have another cluster id than this node's meta.properties "+
			"(%w); check controller.quorum.* and the id that the node was formatted with", ErrForeignCluster)
	}
}
