package remotelog

import (
	"errors"
	"math"

	"github.com/kalda/kalda/internal/core/tier"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// OffsetForTime implements partition.RemoteTier. Its reads count for the quota, but do not wait for it.
func (t *Tier) OffsetForTime(p *partition.Partition, ts int64) (_ seglog.TimedOffset, _ bool, err error) {
	rd, err := t.newReader(p, timeLookup(ts), 0, math.MaxInt32)
	if err != nil {
		return seglog.TimedOffset{}, false, err
	}
	rd.unthrottled = true
	defer func() {
		if !errors.Is(err, partition.ErrRemotePending) {
			rd.end()
		}
	}()
	for at := rd.LogStart; at < rd.LocalStart; {
		span, err := rd.spanAt(at)
		if errors.Is(err, seglog.ErrOffsetOutOfRange) { // The log start has moved.
			return t.OffsetForTime(p, ts)
		} else if err != nil {
			return seglog.TimedOffset{}, false, err
		}
		if span.MaxTimestamp >= ts {
			if result, found, err := rd.findTime(span, ts); found || err != nil {
				return result, found, err
			}
		}
		at = span.To
	}
	return seglog.TimedOffset{}, false, nil
}

// timeLookup is the client of all look-ups for one timestamp.
type timeLookup int64

// findTime searches a span. The time index narrows that to two blocks, unless timestamps repeat or go back.
// Each further load is as large as all before it.
func (rd reader) findTime(span tier.Span, ts int64) (result seglog.TimedOffset, found bool, err error) {
	t, s := rd.t, &span.Segment.Segment
	l, err := rd.layoutOf(s, false)
	if err != nil {
		return result, false, err
	}
	first := l.firstBlock(max(span.From, l.firstOffsetFor(ts)))
	for i := first; i < len(l.blocks); i++ {
		if summary := l.summaries[i].Load(); summary != nil && summary.maxTimestamp < ts {
			t.blocks.finish(l.keyOf(s, i), rd.streamKey)
			continue
		}
		b, err := rd.blockOf(s, l, i)
		if err != nil {
			scanned := l.keyOf(s, min(i+1, len(l.blocks)-1)).to - l.blocks[first].Position
			rd.prefetchBlocks(s, l, i, min(scanned, rd.Needed), false)
			return result, false, err
		}
		done, damage := b.visit(span, func(_ batchRef, data []byte) bool {
			result, found, err = seglog.FindTimeInBatch(data, ts, span.From, &rd.r.Config().Codec)
			return !found && err == nil
		})
		if err != nil {
			return result, false, t.readFailure(rd.r, s, err)
		} else if done || damage != nil {
			return result, found, damage
		}
		t.blocks.finish(l.keyOf(s, i), rd.streamKey)
	}
	return result, false, nil
}
