package kraft

import (
	"cmp"
	"slices"
)

// This file is the leader's side of a pipeline for the log. What the leader has sent decides only what it
// sends next, and never what is committed.

// maxRecentBatches bounds recentBatches. A follower that is further behind uses ordinary fetches.
const maxRecentBatches = 4096

// recentBatches lists the boundaries of the leader's newest batches, in ascending order. With them, the core
// knows where a response ends without reading the log.
type recentBatches []batchBoundary

type batchBoundary struct {
	offset Offset
	bytes  int64 // The size of this epoch's batches below offset.
}

func (r recentBatches) with(b *Batch) recentBatches {
	end := batchBoundary{offset: b.Last + 1, bytes: r[len(r)-1].bytes + int64(len(b.Data))}
	if len(r) == maxRecentBatches {
		r = r[1:]
	}
	return append(r, end)
}

// from returns the boundaries from o on, or nil if o is not one of them.
func (r recentBatches) from(o Offset) recentBatches {
	i, found := slices.BinarySearchFunc(r, o, func(b batchBoundary, o Offset) int {
		return cmp.Compare(b.offset, o)
	})
	if !found {
		return nil
	}
	return r[i:]
}

// servedPipeline is what the leader remembers of a replica's pipeline.
type servedPipeline struct {
	PipelineRequest        // As in the latest request.
	window          int64  // That request's MaxBytes, which bounds the batches from acknowledged to sent.
	acknowledged    Offset // The highest fetch offset. Requests can overtake each other.
	sent            Offset // The end of the batches in all responses.
	sentHW          Offset // The high watermark of the latest response.
}

// canPipeline reports whether the sender of r, which has a valid position, may run a pipeline from there.
func (c *Core) canPipeline(r *FetchRequest) bool {
	return r.Pipeline != nil && c.leaderState.recent.from(r.Offset) != nil
}

// trackPipeline updates replica.pipeline from a Fetch, and returns the offset that the replica has
// acknowledged. A replica never truncates its log during a pipeline, so its highest fetch offset holds.
func (c *Core) trackPipeline(replica *replicaState, r *FetchRequest) Offset {
	if !c.canPipeline(r) || r.Pipeline.ID == 0 {
		replica.pipeline = nil
		return r.Offset
	}
	if replica.pipeline == nil || replica.pipeline.ID != r.Pipeline.ID {
		replica.pipeline = &servedPipeline{sentHW: r.HighWatermark}
	}
	p := replica.pipeline
	p.PipelineRequest, p.window = *r.Pipeline, int64(r.MaxBytes)
	p.acknowledged = max(p.acknowledged, r.Offset)
	p.sent = max(p.sent, r.Offset)
	return p.acknowledged
}

// nextEnd returns where the pipeline's next response ends. That is p.sent if there is no new batch, or the
// window is full. A batch that exceeds the window is sent once all others are acknowledged.
func (p *servedPipeline) nextEnd(recent recentBatches) Offset {
	unacknowledged := recent.from(p.acknowledged)
	unsent := unacknowledged.from(p.sent)
	if unsent == nil {
		return p.sent
	}
	end := p.sent
	limit := min(unacknowledged[0].bytes+p.window, unsent[0].bytes+maxFetchBytes)
	for _, b := range unsent[1:] {
		if b.bytes > limit && end > p.acknowledged {
			break
		}
		end = b.offset
	}
	return end
}

// PipelineWidth returns how many responses a leader can have on their way to a majority of the voters. It is
// 1 unless a commit needs a follower that runs a pipeline. The nearest followers have the lowest widths.
func (c *Core) PipelineWidth() int {
	if c.role != Leader {
		return 1
	}
	widths := make([]int, 0, 8)
	for _, v := range c.leaderState.voters {
		switch {
		case v.key.ID == c.cfg.Self.ID || c.now.Sub(v.lastFetch) >= c.cfg.FetchTimeout:
		case v.pipeline != nil:
			widths = append(widths, min(v.pipeline.Width, c.cfg.MaxFetches))
		default:
			widths = append(widths, 1)
		}
	}
	needed := len(c.voters()) / 2
	if needed == 0 || len(widths) < needed {
		return 1
	}
	slices.Sort(widths)
	return max(widths[needed-1], 1)
}
