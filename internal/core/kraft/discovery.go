package kraft

import (
	"errors"
	"slices"
	"time"
)

// How long a node waits for names to be corrected before it gives up on another cluster's controllers. A log
// shows that its cluster id was right before, so it outlasts the 30 s for which Kubernetes caches a name.
const (
	foreignGraceWhenNew = 5 * time.Second
	foreignGrace        = 40 * time.Second
)

// ErrForeignCluster is the fatal error of a node whose contacts belong to another cluster.
var ErrForeignCluster = errors.New("INCONSISTENT_CLUSTER_ID")

// contact is a controller that can be asked who leads.
type contact struct {
	id ID
	at Endpoint
}

func sameAddress(a, b Endpoint) bool { return a.Host == b.Host && a.Port == b.Port }

// contacts returns the voters and the configured controllers, each address once. Either may be out of date.
func (c *Core) contacts() []contact {
	var all []contact
	for _, v := range c.voters() {
		if at, ok := endpointOf(v.Endpoints, c.cfg.Listener); ok {
			all = append(all, contact{v.ID, at})
		}
	}
	configured := slices.Clip(c.cfg.Bootstrap)
	for _, v := range c.cfg.Static {
		configured = append(configured, v.Endpoints...)
	}
	for i, at := range configured {
		if !slices.ContainsFunc(all, func(o contact) bool { return sameAddress(o.at, at) }) {
			all = append(all, contact{NoID - 1 - ID(i), at})
		}
	}
	return all
}

func (c *Core) isSelf(o contact) bool {
	return o.id == c.cfg.Self.ID || hasAddress(c.cfg.Endpoints, o.at)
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

// onForeignCluster notes a controller with another cluster id. Either side may be the misconfigured one, or
// a name may still have an address that has gone to another cluster. So this node stops only if it has never
// heard a leader, and most of its contacts keep disagreeing with it.
func (c *Core) onForeignCluster(at Endpoint) {
	if !hasAddress(c.foreign, at) {
		c.warn("the controller at %s:%d has another cluster id than this node", at.Host, at.Port)
		c.foreign, c.foreignSince = append(c.foreign, at), c.now
	}
	grace := foreignGraceWhenNew
	if c.log.End > 0 {
		grace = foreignGrace
	}
	if c.learned == NoOffset && len(c.foreign) > len(c.contacts())/2 && c.now.Sub(c.foreignSince) >= grace {
		c.fatal("the controllers have another cluster id than this node's meta.properties (%w); "+
			"check controller.quorum.* and the id that the node was formatted with", ErrForeignCluster)
	}
}
