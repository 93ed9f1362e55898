package kraft

import (
	"slices"
	"time"

	"github.com/kalda/kalda/internal/format/kerr"
)

// maxFetchBytes limits the data in one Fetch or FetchSnapshot response.
const maxFetchBytes = 8 << 20

// maxParkedFetches limits the fetches that wait. Further ones get an empty response at once.
const maxParkedFetches = 4096

// parkedFetch is a Fetch that waits for new records, a higher high watermark, or its deadline.
type parkedFetch struct {
	in       IncomingRequest
	req      *FetchRequest
	deadline time.Time
}

// onFetch serves the log to a replica.
func (c *Core) onFetch(in IncomingRequest, r *FetchRequest) {
	if code := c.checkFetch(r); code != kerr.None {
		c.reply(in, &FetchResponse{Status: c.responseStatus(in, code), HighWatermark: NoOffset, LogStart: NoOffset})
		return
	}
	diverging, snapshot := c.log.validateFetchPosition(r.Offset, r.LastEpoch)
	if diverging == nil && snapshot == nil && r.From.ID != NoID {
		c.updateReplica(r.From, r.Offset)
		c.advanceHighWatermark()
	}
	wait := diverging == nil && snapshot == nil && r.MaxWait > 0 && !c.hasUpdateFor(r)
	if wait && len(c.leaderState.parkedFetches) < maxParkedFetches {
		c.leaderState.parkedFetches = append(c.leaderState.parkedFetches, parkedFetch{in, r, c.now.Add(r.MaxWait)})
		return
	}
	c.answerFetch(in, r)
}

func (c *Core) checkFetch(r *FetchRequest) kerr.Code {
	switch {
	case r.MaxWait < 0 || r.Offset < 0 || r.LastEpoch < 0 || r.LastEpoch > r.Epoch && r.From.ID != NoID:
		return kerr.InvalidRequest
	case r.From.ID == c.cfg.Self.ID:
		if r.From.Dir != c.cfg.Self.Dir {
			c.warn("another node fetches under this node's id; node.id must be unique")
		}
		return kerr.InvalidRequest
	}
	return c.checkLeader(r.Epoch)
}

// checkLeader returns kerr.None if this node is the leader of epoch e, and otherwise the error for a request.
func (c *Core) checkLeader(e Epoch) kerr.Code {
	switch {
	case e < c.epoch:
		return kerr.FencedLeaderEpoch
	case e > c.epoch:
		return kerr.UnknownLeaderEpoch
	case c.role != Leader:
		return kerr.NotLeaderOrFollower
	}
	return kerr.None
}

// hasUpdateFor reports whether a fetch should be answered now, because there are new records, or a new high
// watermark that must not wait for Config.CommitNoticeDelay.
func (c *Core) hasUpdateFor(r *FetchRequest) bool {
	// A linearizable read on the follower may be waiting until the follower's high watermark reaches
	// lastReadIndex, so a follower below it gets the new high watermark without delay.
	urgent := c.cfg.CommitNoticeDelay == 0 || r.HighWatermark < c.leaderState.lastReadIndex
	return c.log.End > r.Offset || urgent && c.hasOldHighWatermark(r)
}

func (c *Core) hasOldHighWatermark(r *FetchRequest) bool {
	return r.HighWatermark != HighWatermarkNotSupported && c.reportedHW() > r.HighWatermark
}

func (c *Core) answerFetch(in IncomingRequest, r *FetchRequest) {
	diverging, snapshot := c.log.validateFetchPosition(r.Offset, r.LastEpoch)
	resp := &FetchResponse{
		Status: c.responseStatus(in, kerr.None), HighWatermark: c.reportedHW(), LogStart: c.log.Start,
		Diverging: diverging, Snapshot: snapshot,
	}
	if diverging == nil && snapshot == nil && c.log.End > r.Offset {
		resp.NeedsLogRead, resp.ReadFrom, resp.MaxBytes = true, r.Offset, maxFetchBytes
		if r.MaxBytes > 0 {
			resp.MaxBytes = min(r.MaxBytes, maxFetchBytes)
		}
	}
	c.reply(in, resp)
}

// completeParkedFetches answers the parked fetches that have an update or have reached their deadline. A new
// high watermark alone brings the deadline forward to Config.CommitNoticeDelay from now.
func (c *Core) completeParkedFetches() {
	noticeAt := c.now.Add(c.cfg.CommitNoticeDelay)
	for i := range c.leaderState.parkedFetches {
		if p := &c.leaderState.parkedFetches[i]; c.hasOldHighWatermark(p.req) && noticeAt.Before(p.deadline) {
			p.deadline = noticeAt
		}
	}
	c.leaderState.parkedFetches = slices.DeleteFunc(c.leaderState.parkedFetches, func(p parkedFetch) bool {
		if !c.hasUpdateFor(p.req) && c.now.Before(p.deadline) {
			return false
		}
		c.answerFetch(p.in, p.req)
		return true
	})
}

// failParkedFetches answers all parked fetches with NotLeaderOrFollower. c.epoch may already be the next
// epoch.
func (c *Core) failParkedFetches() {
	for _, p := range c.leaderState.parkedFetches {
		c.reply(p.in, &FetchResponse{
			Status: c.responseStatus(p.in, kerr.NotLeaderOrFollower), HighWatermark: NoOffset, LogStart: NoOffset,
		})
	}
	c.leaderState.parkedFetches = nil
}

// fetchFromLeader sends the next Fetch or FetchSnapshot to the leader. While it backs off from the leader
// after a failure, it sends the Fetch to the other voters and configured controllers, which may know of a new
// leader.
func (c *Core) fetchFromLeader() {
	if c.awaitsSync() {
		c.sendKeepAlive()
		return
	}
	if !c.mayFetch() {
		return
	}
	if c.download != nil {
		c.fetchSnapshot()
		return
	}
	if c.canSendTo(c.leader) {
		c.sendFetch(c.leader, c.leaderEndpoint())
		return
	}
	c.fetchFromAnyContact()
}

// mayFetch is false until everything that was fetched is synced, because a Fetch acknowledges all that
// precedes its offset.
func (c *Core) mayFetch() bool {
	return c.inFlightFetchID == 0 && !c.awaitsSync() && !c.isInstallingSnapshot()
}

func (c *Core) awaitsSync() bool {
	return c.syncedEnd < c.log.End && c.cfg.InjectedBug != BugFetchBeforeSync
}

func (c *Core) sendFetch(to ID, at Endpoint) {
	sent := c.send(to, at, &FetchRequest{
		From: c.cfg.Self, Epoch: c.epoch, Offset: c.log.End, LastEpoch: c.log.LastEpoch(), HighWatermark: c.hw,
		MaxWait: c.cfg.FetchWait, MaxBytes: c.cfg.FetchMaxBytes,
	})
	if sent {
		c.inFlightFetchID, c.lastFailedFetchEndpoint = c.lastRequestID, Endpoint{}
	}
}
