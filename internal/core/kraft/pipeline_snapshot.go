package kraft

import "cmp"

// This file is a pipeline for a snapshot. Each FetchSnapshot request names its position, and a snapshot never
// changes, so the leader needs no support for this.

// maxSnapshotWidth bounds the chunks in flight.
const maxSnapshotWidth = 8

type snapshotPipeline struct {
	size  int64            // Of the whole snapshot.
	next  int64            // The first byte that no request has asked for.
	early map[int64][]byte // The chunks that have arrived before an earlier one, by position.
}

// maybePipelineSnapshot is called when the chunk of an ordinary FetchSnapshot has been written. If that chunk
// was slow to arrive, the link is already full.
func (c *Core) maybePipelineSnapshot(from *peer, size int64) {
	if c.download.complete || !c.mayStartPipeline() || c.now.Sub(from.sentAt) > 2*c.promptFetch() {
		return
	}
	c.info("pipelining fetches of the snapshot, which has %d bytes", size)
	c.startPipeline(&pipeline{
		width:    min(c.cfg.MaxFetches, maxSnapshotWidth),
		snapshot: &snapshotPipeline{size: size, next: c.download.position, early: map[int64][]byte{}},
	})
}

// fillSnapshotPipeline divides the window among the requests. Its limit also bounds the early chunks.
func (c *Core) fillSnapshotPipeline() {
	p, s := c.pipeline, c.pipeline.snapshot
	window := cmp.Or(c.cfg.FetchSnapshotMaxBytes, p.window.size)
	chunk := min(max(int64(window)/int64(p.width), 1), maxFetchBytes)
	end := min(s.size, c.download.position+int64(p.window.limit))
	for len(p.inFlight) < p.width && s.next < end {
		bytes := min(chunk, s.size-s.next)
		c.sendPipelined(&FetchSnapshotRequest{
			From: c.cfg.Self, Epoch: c.epoch, ID: c.download.id, Position: s.next, MaxBytes: int32(bytes),
		})
		s.next += bytes
	}
}

// onPipelinedChunk reports whether the response is the chunk that was asked for.
func (c *Core) onPipelinedChunk(request pipelinedRequest, r *FetchSnapshotResponse) bool {
	s, d := c.pipeline.snapshot, c.download
	asked := request.body.(*FetchSnapshotRequest)
	if r.ID != d.id || r.Size != s.size || r.Position != asked.Position || len(r.Data) != int(asked.MaxBytes) {
		return false
	}
	c.adaptWindow(request.id, len(r.Data), c.now.Sub(request.sentAt))
	c.pipeline.stallAt = c.now.Add(c.cfg.FetchWait)
	s.early[r.Position] = r.Data
	for s.early[d.position] != nil {
		data := s.early[d.position]
		delete(s.early, d.position)
		c.writeSnapshotChunk(data, s.size)
	}
	if d.complete {
		c.pipeline = nil
	}
	return true
}
