package kraft

import (
	"slices"
	"time"
)

// maxFetchBytes caps what one response carries.
const maxFetchBytes = 8 << 20

// maxParked caps the fetches that wait; beyond it they are answered empty at once.
const maxParked = 4096

// parkedFetch waits for records, a larger high watermark, or the end of its patience.
type parkedFetch struct {
	in    Received
	req   *FetchRequest
	until time.Time
}

// onFetch serves the log to a replica.
func (c *Core) onFetch(in Received, r *FetchRequest) {
	if code := c.checkFetch(r); code != None {
		c.reply(in, &FetchResponse{Status: c.status(in, code), HighWatermark: NoOffset, LogStart: NoOffset})
		return
	}
	diverging, snapshot := c.log.position(r.Offset, r.LastEpoch)
	if diverging == nil && snapshot == nil && r.From.ID != NoID {
		c.progress(r.From, r.Offset)
		c.commit()
	}
	wait := diverging == nil && snapshot == nil && r.MaxWait > 0 && !c.news(r)
	if wait && len(c.lead.parked) < maxParked {
		c.lead.parked = append(c.lead.parked, parkedFetch{in, r, c.now.Add(r.MaxWait)})
		return
	}
	c.answerFetch(in, r)
}

func (c *Core) checkFetch(r *FetchRequest) Code {
	switch {
	case r.MaxWait < 0 || r.Offset < 0 || r.LastEpoch < 0 || r.LastEpoch > r.Epoch && r.From.ID != NoID:
		return InvalidRequest
	case r.From.ID == c.cfg.Self.ID:
		if r.From.Dir != c.cfg.Self.Dir {
			c.warn("another node fetches under this node's id; node.id must be unique")
		}
		return InvalidRequest
	}
	return c.checkLeader(r.Epoch)
}

// checkLeader is for requests that only this epoch's leader serves.
func (c *Core) checkLeader(e Epoch) Code {
	switch {
	case e < c.epoch:
		return FencedEpoch
	case e > c.epoch:
		return UnknownEpoch
	case c.role != Leader:
		return NotLeader
	}
	return None
}

// news says that there is something to tell: records, or a high watermark that the follower doesn't have.
func (c *Core) news(r *FetchRequest) bool {
	urgent := c.cfg.CommitNoticeDelay == 0 || r.HighWatermark < c.lead.readOffset // A read may wait for it.
	return c.log.End > r.Offset || urgent && c.hasOldHighWatermark(r)
}

func (c *Core) hasOldHighWatermark(r *FetchRequest) bool {
	return r.HighWatermark != NoHighWatermark && c.reportedHW() > r.HighWatermark
}

func (c *Core) answerFetch(in Received, r *FetchRequest) {
	diverging, snapshot := c.log.position(r.Offset, r.LastEpoch)
	resp := &FetchResponse{
		Status: c.status(in, None), HighWatermark: c.reportedHW(), LogStart: c.log.Start,
		Diverging: diverging, Snapshot: snapshot,
	}
	if diverging == nil && snapshot == nil && c.log.End > r.Offset {
		resp.Read, resp.ReadFrom, resp.MaxBytes = true, r.Offset, maxFetchBytes
		if r.MaxBytes > 0 {
			resp.MaxBytes = min(r.MaxBytes, maxFetchBytes)
		}
	}
	c.reply(in, resp)
}

// unpark answers those that waited long enough or for something that is there now.
func (c *Core) unpark() {
	noticeAt := c.now.Add(c.cfg.CommitNoticeDelay)
	for i := range c.lead.parked {
		if p := &c.lead.parked[i]; c.hasOldHighWatermark(p.req) && noticeAt.Before(p.until) {
			p.until = noticeAt
		}
	}
	c.lead.parked = slices.DeleteFunc(c.lead.parked, func(p parkedFetch) bool {
		if !c.news(p.req) && c.now.Before(p.until) {
			return false
		}
		c.answerFetch(p.in, p.req)
		return true
	})
}

// failParked is for a leader that stops leading; c.epoch may be the next one already.
func (c *Core) failParked() {
	for _, p := range c.lead.parked {
		c.reply(p.in, &FetchResponse{
			Status: c.status(p.in, NotLeader), HighWatermark: NoOffset, LogStart: NoOffset,
		})
	}
	c.lead.parked = nil
}

// fetchFromLeader asks the leader for more, or anybody while the leader doesn't answer. Not before everything
// that came is on disk: a fetch acknowledges what precedes it.
func (c *Core) fetchFromLeader() {
	if !c.mayFetch() {
		return
	}
	if c.download != nil {
		c.fetchSnapshot()
		return
	}
	if c.ready(c.leader) {
		c.sendFetch(c.leader, c.leaderEndpoint())
		return
	}
	c.fetchFromAnybody()
}

func (c *Core) mayFetch() bool {
	return c.fetching == 0 && (c.synced >= c.log.End || c.cfg.Canary == CanaryEarlyFetch) && !c.installing()
}

func (c *Core) sendFetch(to ID, at Endpoint) {
	sent := c.send(to, at, &FetchRequest{
		From: c.cfg.Self, Epoch: c.epoch, Offset: c.log.End, LastEpoch: c.log.lastEpoch(), HighWatermark: c.hw,
		MaxWait: c.cfg.FetchWait, MaxBytes: c.cfg.FetchMaxBytes,
	})
	if sent {
		c.fetching, c.unanswered = c.lastTag, Endpoint{}
	}
}
