package kraft

import (
	"cmp"
	"slices"
	"time"
)

// This file is a follower's side of a pipeline for the log. The follower keeps several Fetch requests parked
// at the leader, which answers each with the batches that follow those of its previous answer. A request's
// offset is still the durable end of the follower's log, and only that offset counts toward a commit.

const (
	// A pipeline starts if the round trip takes at least distantRoundTrip, and ends below half of that. On a
	// shorter link, its smaller batches would only cost more syncs.
	distantRoundTrip = 3 * time.Millisecond
	// roundTripPerFetch is how much of the round trip justifies one request in flight.
	roundTripPerFetch = time.Millisecond
	// minPipelineWidth leaves a request at the leader while the response to another is on its way.
	minPipelineWidth = 2
	// If the leader parks a request for so many round trips before it has records, it has requests to spare.
	spareRoundTrips = 2
	// If the log has not been busy for so many fetch timeouts, a pipeline ends and frees its connections.
	idleFetchTimeouts = 5
)

// logPipeline holds the responses that are not yet replaced by a new request. That request has to wait until
// it can acknowledge the response's batches.
type logPipeline struct {
	id           uint64
	early        []earlyFetch // The responses that begin beyond the log's end, in the log's order.
	unsynced     []Offset     // The end offsets of the responses that are being synced.
	acknowledged Offset       // The offset of the latest request.
	leaderHW     Offset       // The highest high watermark in any response.
	wantedWidth  int          // The pipeline grows to this width with its next acknowledgement.
	lastAddedID  uint64       // The latest request that made it grow.
}

type earlyFetch struct {
	*FetchResponse
	sentAt time.Time
}

// roundTrips holds the durations of the latest fetches, without the time for which the leader parked them.
type roundTrips struct {
	samples [16]time.Duration
	next    int
}

func (r *roundTrips) add(d time.Duration) {
	r.samples[r.next] = d
	r.next = (r.next + 1) % len(r.samples)
}

// shortest is zero until all samples are taken.
func (r *roundTrips) shortest() time.Duration { return slices.Min(r.samples[:]) }

// logActivity tells a busy log from one that gets an occasional record, as an idle controller's does.
type logActivity struct {
	recordsAt time.Time // When a response last had records.
	busyAt    time.Time // When such a response last followed another closely.
}

// noteActivity reports whether r shows that the log is busy.
func (c *Core) noteActivity(r *FetchResponse) bool {
	if len(r.Batches) == 0 {
		return false
	}
	busy := c.now.Sub(c.activity.recordsAt) < c.roundTrips.shortest()+c.cfg.FetchWait/2
	c.activity.recordsAt = c.now
	if busy {
		c.activity.busyAt = c.now
	}
	return busy
}

// maybePipelineLog is called when the batches of an ordinary Fetch have been appended. The leader has thereby
// confirmed that this log is a prefix of its own.
func (c *Core) maybePipelineLog(from *peer, r *FetchResponse) {
	if r.Pipeline == nil {
		return
	}
	c.roundTrips.add(c.now.Sub(from.sentAt) - r.Pipeline.Parked)
	busy := c.noteActivity(r)
	worthwhile := busy && r.Pipeline.Parked < distantRoundTrip && c.roundTrips.shortest() >= distantRoundTrip
	healthy := from.id == c.leader && !r.HasInvalidData && c.lost == EpochEnd{}
	if !worthwhile || !healthy || !c.mayStartPipeline() {
		return
	}
	c.info("pipelining fetches of the log, because a round trip to the leader takes %v", c.roundTrips.shortest())
	c.startPipeline(&pipeline{width: minPipelineWidth, log: &logPipeline{
		id: max(c.rng.Uint64(), 1), acknowledged: c.syncedEnd, leaderHW: r.HighWatermark,
		wantedWidth: minPipelineWidth,
		// The leader begins at the first request's offset, so all requests wait for the sync.
		unsynced: slices.Repeat([]Offset{c.log.End}, minPipelineWidth),
	}})
}

func (c *Core) fillLogPipeline() {
	p, l := c.pipeline, c.pipeline.log
	l.unsynced = slices.DeleteFunc(l.unsynced, func(end Offset) bool { return end <= c.syncedEnd })
	used := len(p.inFlight) + len(l.early) + len(l.unsynced)
	acknowledges := c.syncedEnd > l.acknowledged
	grows := acknowledges && l.wantedWidth > p.width
	if grows {
		// An added request that was sent earlier would take the idle connection. The acknowledgement would then
		// wait for a new one, which needs several round trips, or which the leader has no room for.
		p.width = l.wantedWidth
	}
	room := p.width - used
	if acknowledges && used < c.cfg.MaxFetches {
		room = max(room, 1) // The acknowledgement is due even if the width has shrunk.
	}
	for range room {
		l.acknowledged = c.syncedEnd
		c.sendPipelined(&FetchRequest{
			From: c.cfg.Self, Epoch: c.epoch, Offset: c.syncedEnd, LastEpoch: c.log.epochBefore(c.syncedEnd),
			HighWatermark: c.hw, MaxWait: c.cfg.FetchWait, MaxBytes: cmp.Or(c.cfg.FetchMaxBytes, p.window.size),
			Pipeline: &PipelineRequest{ID: l.id, Width: p.width},
		})
	}
	if grows {
		l.lastAddedID = c.lastRequestID
	}
}

// onPipelinedFetch reports whether the response was usable.
func (c *Core) onPipelinedFetch(request pipelinedRequest, r *FetchResponse) bool {
	if r.Pipeline == nil || r.Diverging != nil || r.Snapshot != nil || r.HasInvalidData {
		return false
	}
	p, l := c.pipeline, c.pipeline.log
	took := c.now.Sub(request.sentAt) - r.Pipeline.Parked
	c.roundTrips.add(took)
	c.adaptWindow(request.id, payloadBytes(r), took)
	c.adaptWidth(r)
	c.noteActivity(r)
	if len(l.early) == 0 { // Otherwise the timer runs until the missing response arrives.
		p.stallAt = c.now.Add(c.cfg.FetchWait)
	}
	l.leaderHW = max(l.leaderHW, r.HighWatermark)
	l.early = append(l.early, earlyFetch{r, request.sentAt})
	slices.SortFunc(l.early, func(a, b earlyFetch) int { return cmp.Compare(a.Pipeline.From, b.Pipeline.From) })
	for len(l.early) > 0 && l.early[0].Pipeline.From <= c.log.End {
		if !c.appendPipelined(l.early[0]) {
			return false
		}
		l.early = slices.Delete(l.early, 0, 1)
	}
	idle := c.now.Sub(c.activity.busyAt) >= idleFetchTimeouts*c.cfg.FetchTimeout
	if idle || c.roundTrips.shortest() < distantRoundTrip/2 {
		c.pipeline = nil
	}
	return true
}

// adaptWidth adds a request for each that has soon brought records, and removes each that the leader did not
// need. It removes none while an added one is unanswered. That may be in the leader's backlog of connections,
// and the pipeline must not be left with only such requests.
func (c *Core) adaptWidth(r *FetchResponse) {
	p, l, roundTrip := c.pipeline, c.pipeline.log, c.roundTrips.shortest()
	allConnected := len(p.inFlight) == 0 || p.inFlight[0].id > l.lastAddedID
	switch {
	case len(r.Batches) > 0 && r.Pipeline.Parked < spareRoundTrips*roundTrip:
		l.wantedWidth++
	case len(r.Batches) == 0 && r.Pipeline.Parked >= c.cfg.FetchWait/2 && allConnected:
		l.wantedWidth--
	}
	limit := min(c.cfg.MaxFetches, int(roundTrip/roundTripPerFetch))
	l.wantedWidth = max(min(l.wantedWidth, limit), minPipelineWidth)
	p.width = min(p.width, l.wantedWidth)
}

// appendPipelined reports whether the response continues the log. It skips the batches that the log already
// has, which the leader sends again if a delayed request has made it forget the pipeline.
func (c *Core) appendPipelined(r earlyFetch) bool {
	l, batches := c.pipeline.log, r.Batches
	for len(batches) > 0 && batches[0].Last < c.log.End {
		batches = batches[1:]
	}
	if !c.appendContinuation(batches) {
		return false
	}
	if len(batches) > 0 {
		l.unsynced = append(l.unsynced, c.log.End)
		c.pipeline.stallAt = c.now.Add(c.cfg.FetchWait)
	}
	c.followHighWatermark(l.leaderHW, r.sentAt)
	return true
}
