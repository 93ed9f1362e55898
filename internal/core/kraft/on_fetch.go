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
	pipeline *servedPipeline // nil for an ordinary Fetch.
	arrived  time.Time
	noticeAt time.Time // When it is answered only to report the high watermark, or zero.
	deadline time.Time
}

// onFetch serves the log to a replica.
func (c *Core) onFetch(in IncomingRequest, r *FetchRequest) {
	if code := c.checkFetch(r); code != kerr.None {
		c.reply(in, &FetchResponse{Status: c.responseStatus(in, code), HighWatermark: NoOffset, LogStart: NoOffset})
		return
	}
	diverging, snapshot := c.log.validateFetchPosition(r.Offset, r.LastEpoch)
	f := parkedFetch{in: in, req: r, arrived: c.now, deadline: c.now.Add(r.MaxWait)}
	if diverging == nil && snapshot == nil && r.From.ID != NoID {
		f.pipeline = c.updateReplica(r).pipeline
		c.advanceHighWatermark()
	}
	wait := diverging == nil && snapshot == nil && r.MaxWait > 0 && !c.hasUpdateFor(&f)
	if wait && len(c.leaderState.parkedFetches) < maxParkedFetches {
		c.leaderState.parkedFetches = append(c.leaderState.parkedFetches, f)
		return
	}
	c.answerFetch(&f)
}

func (c *Core) checkFetch(r *FetchRequest) kerr.Code {
	hasNegativeField := r.MaxWait < 0 || r.Offset < 0 || r.LastEpoch < 0
	logIsAheadOfEpoch := r.LastEpoch > r.Epoch && r.From.ID != NoID
	switch {
	case hasNegativeField || logIsAheadOfEpoch:
		return kerr.InvalidRequest
	case r.From.ID == c.cfg.Self.ID:
		if r.From.Dir != c.cfg.Self.Dir {
			c.warn("another node fetches under this node's id; %s must be unique", c.wording("node.id", "Config.ID"))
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
func (c *Core) hasUpdateFor(f *parkedFetch) bool {
	// A linearizable read on the follower may be waiting until the follower's high watermark reaches
	// lastReadIndex, so a follower below it gets the new high watermark without delay.
	urgent := c.cfg.CommitNoticeDelay == 0 || f.knownHighWatermark() < c.leaderState.lastReadIndex
	from, to := c.rangeFor(f)
	return to > from || urgent && c.reportedHW() > f.knownHighWatermark()
}

// knownHighWatermark returns the high watermark that the sender has, or that is on its way there. No high
// watermark exceeds HighWatermarkNotSupported.
func (f *parkedFetch) knownHighWatermark() Offset {
	if f.pipeline != nil {
		return f.pipeline.sentHW
	}
	return f.req.HighWatermark
}

// rangeFor returns the part of the log from which a fetch would be answered now.
func (c *Core) rangeFor(f *parkedFetch) (from, to Offset) {
	if f.pipeline != nil {
		return f.pipeline.sent, f.pipeline.nextEnd(c.leaderState.recent)
	}
	return f.req.Offset, c.log.End
}

func (c *Core) answerFetch(f *parkedFetch) {
	r := f.req
	resp := &FetchResponse{
		Status: c.responseStatus(f.in, kerr.None), HighWatermark: c.reportedHW(), LogStart: c.log.Start,
	}
	resp.Diverging, resp.Snapshot = c.log.validateFetchPosition(r.Offset, r.LastEpoch)
	if resp.Diverging != nil || resp.Snapshot != nil {
		c.reply(f.in, resp)
		return
	}
	resp.ReadFrom, resp.ReadTo = c.rangeFor(f)
	resp.NeedsLogRead, resp.MaxBytes = resp.ReadTo > resp.ReadFrom, maxFetchBytes
	if f.pipeline != nil {
		f.pipeline.sent, f.pipeline.sentHW = resp.ReadTo, resp.HighWatermark
	} else if r.MaxBytes > 0 {
		resp.MaxBytes = min(r.MaxBytes, maxFetchBytes)
	}
	if c.canPipeline(r) {
		resp.Pipeline = &PipelineResponse{From: resp.ReadFrom, Parked: c.now.Sub(f.arrived)}
	}
	c.reply(f.in, resp)
}

// completeParkedFetches answers the parked fetches that have an update or have reached their deadline. A new
// high watermark alone is reported after Config.CommitNoticeDelay, and only once to each pipeline.
func (c *Core) completeParkedFetches() {
	parked := c.leaderState.parkedFetches
	kept := 0
	for i := range parked {
		f := &parked[i]
		if c.reportedHW() <= f.knownHighWatermark() {
			f.noticeAt = time.Time{}
		} else if f.noticeAt.IsZero() {
			f.noticeAt = c.now.Add(c.cfg.CommitNoticeDelay)
		}
		noticeDue := !f.noticeAt.IsZero() && !c.now.Before(f.noticeAt)
		if noticeDue || !c.now.Before(f.deadline) || c.hasUpdateFor(f) {
			c.answerFetch(f)
			continue
		}
		parked[kept] = *f
		kept++
	}
	c.leaderState.parkedFetches = slices.Delete(parked, kept, len(parked))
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
	if c.pipeline != nil {
		c.pollPipeline()
	}
	if c.pipeline != nil {
		return
	}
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
	return c.syncedEnd < c.log.End
}

func (c *Core) sendFetch(to ID, at Endpoint) {
	r := &FetchRequest{
		From: c.cfg.Self, Epoch: c.epoch, Offset: c.log.End, LastEpoch: c.log.LastEpoch(), HighWatermark: c.hw,
		MaxWait: c.cfg.FetchWait, MaxBytes: c.cfg.FetchMaxBytes,
	}
	if c.cfg.MaxFetches > 1 {
		r.Pipeline = &PipelineRequest{}
	}
	if c.send(to, at, r) {
		c.inFlightFetchID, c.lastFailedFetchEndpoint = c.lastRequestID, Endpoint{}
	}
}
