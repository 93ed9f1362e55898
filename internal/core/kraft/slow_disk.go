package kraft

import "time"

// A slow disk must not look like a dead node. This file has the two rules that tell them apart: a follower
// keeps fetching while it syncs, and an election's timers leave time for the writes of the quorum-state file.
// Neither changes what a vote or a fetch offset promises.

// maxElectionExtension bounds each of the two extensions of an election's timers.
const maxElectionExtension = 10 * time.Second

// electionWrites is how many durable writes may lie between a vote and the leader's announcement: a voter's
// epoch and its vote, and the winner's state and its first record.
const electionWrites = 4

// sendKeepAlive repeats the Fetch at the durable end of the log while later records are being synced. That
// acknowledges nothing new, but counts for the leader's check-quorum timer, and the response shows that the
// leader lives. The leader answers at once, with one batch that this node already has.
func (c *Core) sendKeepAlive() {
	if c.inFlightFetchID != 0 || c.now.Before(c.keepAliveAt()) {
		return
	}
	sent := c.send(c.leader, c.leaderEndpoint(), &FetchRequest{
		From: c.cfg.Self, Epoch: c.epoch, Offset: c.syncedEnd, LastEpoch: c.log.epochBefore(c.syncedEnd),
		HighWatermark: c.hw, MaxBytes: 1,
	})
	if sent {
		c.inFlightFetchID, c.keepAliveID = c.lastRequestID, c.lastRequestID
	}
}

func (c *Core) keepAliveAt() time.Time { return c.leaderHeardAt.Add(c.cfg.FetchWait) }

// onKeepAliveResponse ignores all but the status, because the rest describes an earlier end of the log.
func (c *Core) onKeepAliveResponse(p *peer, r *FetchResponse) {
	if c.applyResponseStatus(p, r) && c.role == Follower {
		c.markLeaderAlive()
	}
}

// onDiskWaited postpones the timers by the time in which this node could neither send nor receive. In an
// election, the next message follows similar writes of other nodes, so it adds time for those.
func (c *Core) onDiskWaited(waited time.Duration) {
	for _, p := range c.peers {
		if p.requestID != 0 {
			postpone(&p.busyUntil, waited)
		}
	}
	if c.pipeline != nil {
		c.pipeline.postponeTimers(waited)
	}
	allWrites := waited + min(electionWrites*waited, maxElectionExtension)
	switch {
	case c.role == Follower:
		postpone(&c.fetchDeadline, waited)
	case c.role == Leader:
		postpone(&c.leaderState.checkQuorumDeadline, allWrites)
	case c.votedFor.ID != NoID && c.leader == NoID:
		postpone(&c.electionDeadline, allWrites)
	default:
		postpone(&c.electionDeadline, waited)
	}
}

// electionBackoff returns the extra time for the election of this epoch. It doubles with each epoch that has
// passed without a record, so that an election also succeeds when only the other voters' disks are slow.
func (c *Core) electionBackoff() time.Duration {
	var backoff time.Duration
	for e := c.log.LastEpoch() + 1; e < c.epoch && backoff < maxElectionExtension; e++ {
		backoff = 2*backoff + c.cfg.ElectionTimeout
	}
	return min(backoff, maxElectionExtension)
}

// postpone moves a deadline, unless it is the zero time of a timer that does not run.
func postpone(deadline *time.Time, by time.Duration) {
	if !deadline.IsZero() {
		*deadline = deadline.Add(by)
	}
}
