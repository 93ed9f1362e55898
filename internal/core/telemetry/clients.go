package telemetry

import (
	"container/list"
	"time"

	"github.com/kalda/kalda/internal/format/kerr"
)

// Clients tracks a bounded number of client instances. At the bound, it evicts the one that has been silent
// longest, which then starts over as a new instance.
type Clients struct {
	max     int
	byID    map[[16]byte]*list.Element
	order   list.List // of *instance, the most recently seen first
	onEvict func(id [16]byte)
}

type instance struct {
	client      Client
	generation  uint64 // the Set.Generation that plan was computed from
	plan        Plan
	asked       time.Time // when it last asked for its plan
	pushed      time.Time
	seen        time.Time
	stale       bool // a push was refused with UNKNOWN_SUBSCRIPTION_ID, so it must ask again
	terminating bool
}

// NewClients returns Clients that track at most limit instances, but at least one. onEvict, if not nil, is
// called for each instance that is removed.
func NewClients(limit int, onEvict func(id [16]byte)) *Clients {
	return &Clients{max: max(limit, 1), byID: map[[16]byte]*list.Element{}, onEvict: onEvict}
}

// Knows reports whether an instance is tracked.
func (c *Clients) Knows(id [16]byte) bool { return c.byID[id] != nil }

// maxSilentIntervals is how many push intervals a client may be silent before it is removed.
const maxSilentIntervals = 3

// Expire removes the instances that have been silent for maxSilentIntervals.
func (c *Clients) Expire(now time.Time) {
	for e := c.order.Back(); e != nil; e = c.order.Back() {
		if i := e.Value.(*instance); now.Sub(i.seen) < maxSilentIntervals*max(i.plan.Interval, time.Second) {
			return
		}
		c.evict(e)
	}
}

func (c *Clients) evict(e *list.Element) {
	id := e.Value.(*instance).client.Instance
	c.order.Remove(e)
	delete(c.byID, id)
	if c.onEvict != nil {
		c.onEvict(id)
	}
}

// touch finds or creates a client's instance, marks it as seen, and brings its plan up to date with set.
func (c *Clients) touch(now time.Time, client *Client, set *Set) *instance {
	e := c.byID[client.Instance]
	if e == nil {
		for len(c.byID) >= c.max {
			c.evict(c.order.Back())
		}
		i := &instance{client: *client, generation: set.Generation, plan: set.Plan(client)}
		e = c.order.PushFront(i)
		c.byID[client.Instance] = e
	}
	i := e.Value.(*instance)
	if i.generation != set.Generation {
		i.generation, i.plan = set.Generation, set.Plan(&i.client)
	}
	i.seen = now
	c.order.MoveToFront(e)
	return i
}

// Subscribe handles GetTelemetrySubscriptions, and returns what the client should push. A client that asks
// again within its interval is refused, unless its last push had an outdated subscription id.
func (c *Clients) Subscribe(now time.Time, client *Client, set *Set) (Plan, kerr.Code) {
	i := c.touch(now, client, set)
	last := i.asked
	if i.pushed.After(last) {
		last = i.pushed
	}
	if !last.IsZero() && now.Sub(last) < i.plan.Interval && !i.stale {
		return Plan{}, kerr.ThrottlingQuotaExceeded
	}
	i.asked, i.stale = now, false
	return i.plan, kerr.None
}

// Push decides whether a PushTelemetry request is accepted, before its payload is decoded.
func (c *Clients) Push(now time.Time, client *Client, set *Set, id int32, terminating bool) kerr.Code {
	i := c.touch(now, client, set)
	switch {
	case i.terminating:
		return kerr.InvalidRequest // Its previous push was marked as the last.
	case id != i.plan.ID:
		i.stale = true
		return kerr.UnknownSubscriptionID
	case !i.pushed.IsZero() && now.Sub(i.pushed) < i.plan.Interval && !terminating && !i.stale:
		return kerr.ThrottlingQuotaExceeded
	}
	i.pushed, i.terminating = now, terminating
	return kerr.None
}
