package mirror

import (
	"context"
	"errors"
	"fmt"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/destination"
	"github.com/kalda/kalda/internal/transfer/source"
)

// transfer is one partition's part of a response, on its way to the destination.
type transfer struct {
	source.Fetched
	to         *partition
	assignment int
	settings   mirror.Settings
	result     destination.Result // begins with the copy's known bounds
}

func newTransfer(f source.Fetched, p *partition) *transfer {
	return &transfer{
		Fetched: f, to: p, assignment: p.assignments, settings: p.topic.settings,
		result: destination.Result{End: p.end, LogStart: p.logStart},
	}
}

// store is the reader's sink. It compares what the copy holds already, and appends the rest.
func (c *copier) store(ctx context.Context, response []source.Fetched) {
	transfers := c.beginTransfers(response)
	var starts, appends []destination.Append
	var appended []*transfer
	var unreadable error // After one failure, the others do not wait in their turn.
	for _, t := range transfers {
		end := t.result.End
		if t.Stop != nil { // An empty append shows whether another process has copied what this one has missed.
			t.Stop = &mirror.Stop{Cause: t.Stop.Cause, Message: t.Stop.Message, CopyEnd: end}
			appended = append(appended, t)
			appends = append(appends, destination.Append{Target: t.to.Target, End: end})
			continue
		}
		if t.From < end {
			t.result.Err = unreadable
			if unreadable == nil {
				t.Stop, unreadable = c.compare(ctx, t)
				t.result.Err = unreadable
			}
			t.Batches = mirror.BatchesFrom(t.Batches, end)
		}
		hasNews := t.Next.Offset > end || t.Next.Offset == end && t.LogStart > t.result.LogStart
		if hasNews && t.Stop == nil && t.result.Err == nil {
			appended = append(appended, t)
			appends = append(appends, destination.Append{
				Target: t.to.Target, End: end, Batches: t.Batches, FillTo: t.Next.Offset, LogStart: t.LogStart,
			})
			if t.Next.Offset > end && min(t.LogStart, end) > t.result.LogStart {
				starts = append(starts, destination.Append{Target: t.to.Target, End: end, LogStart: t.LogStart})
			}
		}
	}
	// Only the log start frees a copy's space, so it must not wait for batches that a full disk refuses. The
	// appends repeat it, and report any failure.
	c.writer.Append(ctx, starts)
	for i, result := range c.writer.Append(ctx, appends) {
		appended[i].result = result
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range transfers {
		switch {
		case !t.to.assigned || t.to.assignments != t.assignment:
		case t.result.Err != nil && ctx.Err() != nil:
			c.unassign(t.to, nil)
		default:
			c.endTransfer(t)
		}
	}
}

func (c *copier) beginTransfers(response []source.Fetched) (transfers []*transfer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range response {
		switch p := c.find(f.Partition); {
		case p == nil || !p.assigned:
		case f.Stop != nil && f.Stop.Cause.Acceptable():
			transfers = append(transfers, newTransfer(f, p))
		case f.Stop != nil:
			c.halt(f.Stop, p)
		case f.From != p.position.Offset: // Two assignments have overlapped.
			c.unassign(p, nil)
		default:
			p.sourceEnd = f.HighWatermark
			transfers = append(transfers, newTransfer(f, p))
		}
	}
	return transfers
}

// compare checks the batches that were copied after the checkpoint, or by another process. The source may
// have replaced them since.
func (c *copier) compare(ctx context.Context, t *transfer) (*mirror.Stop, error) {
	from, to := max(t.From, t.LogStart), min(t.result.End, t.Next.Offset)
	if from >= to {
		return nil, nil
	}
	copied, logStart, err := source.ReadRange(ctx, c.to, t.Partition, from, to)
	if err != nil {
		return nil, err
	}
	return mirror.CompareBatches(t.Batches, copied, mirror.Comparison{
		From: max(from, logStart), To: to, ProducerShift: tags.ProducerIDShift,
		Compacted: mirror.RetentionOf(t.Partition.Topic, t.settings).Compacted,
	}), nil
}

func (c *copier) endTransfer(t *transfer) {
	switch p, err := t.to, t.result.Err; {
	case t.Stop != nil && err == nil:
		c.halt(t.Stop, p)
	case err == nil:
		if t.Skipped > 0 {
			c.noticef("Passed over %d offsets of %s, which the source had deleted.", t.Skipped, p.Partition)
		}
		p.advance(t.Next, t.HighWatermark)
		p.end, p.logStart = t.result.End, t.result.LogStart
		p.confirmed, p.err = true, nil
		c.bytes += int64(len(t.Batches))
	case errors.Is(err, destination.ErrEndMoved):
		p.end, p.confirmed = t.result.End, true
		c.unassign(p, nil)
	case errors.Is(err, destination.ErrStraddle):
		c.halt(&mirror.Stop{Cause: mirror.CauseDiffers, Message: err.Error()}, p)
	case errors.Is(err, destination.ErrCorrupt), errors.Is(err, destination.ErrProducerID),
		errors.Is(err, destination.ErrOldFormat):
		p.end = max(p.end, t.result.End)
		c.halt(&mirror.Stop{Cause: mirror.CauseRefused, Message: err.Error()}, p)
	default: // If the topic has been sealed or deleted, compareTopics finds that.
		c.unassign(p, fmt.Errorf("writing to the destination: %w", err))
	}
}
