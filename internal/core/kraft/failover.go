package kraft

import "time"

// Fast failover: when the leader that a follower has been fetching from refuses a connection, its process has
// most likely died, and the follower does not wait out the fetch timeout. Only timers change. If the guess is
// wrong, the voters that still hear the leader reject the pre-vote and the leader stays.

// suspectLeader stops protecting the leader from pre-votes, and stands for election after delay at the
// latest.
func (c *Core) suspectLeader(delay time.Duration) {
	c.heard, c.leaderGone = false, true
	if at := c.now.Add(delay); at.Before(c.fetchAt) {
		c.fetchAt = at
	}
}

// failoverDelay spaces the surviving voters out by id. They all notice at once and would split the vote.
func (c *Core) failoverDelay() (delay time.Duration) {
	for _, v := range c.voters() {
		if v.ID != c.leader && v.ID < c.cfg.Self.ID {
			delay += c.cfg.ElectionTimeout / 10
		}
	}
	return delay
}

func (c *Core) onRefused(p *peer) {
	switch {
	case c.role == Resigned && c.stopped:
		c.ended[p.id] = true // It is down, so a shutdown need not wait to tell it.
	case c.cfg.FastFailover && c.role == Follower && c.heard && p.id == c.leader:
		c.note("leader %d refuses connections", c.leader)
		c.suspectLeader(c.failoverDelay())
	}
}
