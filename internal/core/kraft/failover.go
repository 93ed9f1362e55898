package kraft

import "time"

// Fast failover: when the leader that a follower has been fetching from refuses a connection, the leader's
// process has most likely died, and the follower starts an election without waiting for the fetch timeout.
// The rules of the election are unchanged. If the leader is alive after all, the voters that still fetch from
// it reject the pre-vote, and it remains the leader.

// suspectLeader makes this node grant pre-votes from now on, and start an election after delay at the latest.
func (c *Core) suspectLeader(delay time.Duration) {
	c.pipeline = nil // Its responses in flight must not count as signs of life.
	c.fetchedFromLeader, c.leaderSuspected = false, true
	if at := c.now.Add(delay); at.Before(c.fetchDeadline) {
		c.fetchDeadline = at
	}
}

// suspectSilentLeader staggers the elections after a fetch timeout too. A leader answers its parked fetches
// together, so its followers' timers expire together.
func (c *Core) suspectSilentLeader() {
	if c.cfg.FastFailover && c.fetchedFromLeader && c.mayCampaign() && !c.now.Before(c.fetchDeadline) {
		c.fetchedFromLeader, c.leaderSuspected = false, true
		c.fetchDeadline = c.now.Add(c.failoverDelay())
	}
}

// failoverDelay staggers the surviving voters by id. They all notice the failure at once, and would otherwise
// split the vote.
func (c *Core) failoverDelay() (delay time.Duration) {
	for _, v := range c.voters() {
		if v.ID != c.leader && v.ID < c.cfg.Self.ID {
			delay += c.cfg.ElectionTimeout / 10
		}
	}
	return delay
}

func (c *Core) onConnectionRefused(p *peer) {
	switch {
	case c.role == Resigned && c.shuttingDown:
		c.resignationAcks[p.id] = true // That voter is down, so the shutdown need not wait to notify it.
	case c.cfg.FastFailover && c.role == Follower && c.fetchedFromLeader && p.id == c.leader:
		c.info("leader %d refuses connections and has probably stopped", c.leader)
		c.suspectLeader(c.failoverDelay())
	}
}
