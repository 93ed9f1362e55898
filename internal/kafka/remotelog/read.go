package remotelog

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/kalda/kalda/internal/core/tier"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/platform/garbage"
)

// reader is one attempt to answer a request from the caches.
type reader struct {
	t *Tier
	r *replica
	*tier.Lineage
	claim
	unthrottled bool
}

func (t *Tier) newReader(p *partition.Partition, client any, o batch.Offset, maxBytes int) (reader, error) {
	r := t.replicaOf(p)
	l, err := t.lineage(r)
	if err != nil {
		return reader{}, err
	}
	c, jumped := t.streams.begin(streamKey{client, r}, o, int64(maxBytes))
	if jumped {
		t.blocks.release(c.streamKey)
	}
	return reader{t: t, r: r, Lineage: l, claim: c}, nil
}

// end gives up the stream's part of the cache.
func (rd reader) end() {
	rd.t.streams.end(rd.streamKey)
	rd.t.blocks.release(rd.streamKey)
}

// blockOf returns the ith block of a segment if it is cached.
func (rd reader) blockOf(s *tiering.Segment, l *layout, i int) (*block, error) {
	state, _ := rd.t.blocks.get(l.keyOf(s, i), &rd.claim)
	if state.value == nil {
		return nil, state.err
	}
	l.summaries[i].Store(state.value.summary) // The block may have been loaded with an earlier layout.
	return state.value, nil
}

// spanAt returns the span for an offset before the local start.
func (rd reader) spanAt(o batch.Offset) (tier.Span, error) {
	span, found := rd.SpanAt(o)
	switch {
	case found:
		return span, nil
	case o < rd.r.LogStart():
		return span, seglog.ErrOffsetOutOfRange
	case len(rd.MissingEpochs()) > 0: // The next round restores them.
		return span, partition.ErrRemotePending
	}
	// OFFSET_OUT_OF_RANGE would make consumers skip records that the store may still have.
	rd.t.count(rd.r, func(c *Counters) { c.FetchErrors.Inc() })
	rd.t.limitedLog.Warn("remote log metadata has no segment for an offset", "partition", rd.r.String(),
		"offset", o)
	return span, fmt.Errorf("%w: no segment holds offset %d", partition.ErrRemote, o)
}

// answer collects the batches for a read. From, MaxBytes and MinOne describe what is left of the read.
type answer struct {
	partition.RemoteRead
	parts   [][]byte
	aborted []seglog.AbortedTxn
	used    []blockKey // the blocks that have no more batches for the reader
	full    bool       // The next batch is too large, or beyond the bound.
}

// Read implements partition.RemoteTier. It returns the batches that are cached, also across segments.
func (t *Tier) Read(
	p *partition.Partition, read *partition.RemoteRead,
) (got partition.RemoteRecords, err error) {
	rd, err := t.newReader(p, read.Reader, read.From, read.MaxBytes)
	if err != nil {
		return got, err
	}
	a, err := rd.collect(read)
	for _, key := range a.used {
		t.blocks.finish(key, rd.streamKey)
	}
	if len(a.parts) == 0 {
		if err == nil && !a.full && a.From < read.Bound {
			got.LocalFrom = a.From
		}
		span, found := rd.SpanAt(a.From)
		if found && errors.Is(err, partition.ErrRemotePending) && (read.MaxBytes > 0 || read.MinOne) {
			rd.prefetch(span, max(rd.Needed, rd.Ahead), false)
		}
		return got, err
	}
	got.Batches = a.parts[0]
	if len(a.parts) > 1 {
		garbage.Pace(read.MaxBytes - a.MaxBytes)
		got.Batches = bytes.Join(a.parts, nil)
	}
	seglog.SortAborted(a.aborted)
	got.Aborted = slices.Compact(a.aborted)
	t.count(rd.r, func(c *Counters) {
		c.FetchRequests.Inc()
		c.FetchBytes.Add(int64(len(got.Batches)))
	})
	t.streams.served(rd.streamKey, a.From, int64(len(got.Batches)))
	if a.From >= rd.LocalStart {
		rd.end()
	} else if span, found := rd.SpanAt(a.From); found && rd.Ahead > 0 {
		rd.prefetch(span, rd.Ahead, true)
	}
	return got, nil // If an error has ended the answer, the next read gets it.
}

// collect gathers batches until the read is full, or an error stops it. The answer is valid in either case.
func (rd reader) collect(read *partition.RemoteRead) (answer, error) {
	a := answer{RemoteRead: *read}
	for n := 0; a.From < min(rd.LocalStart, a.Bound) && !a.full; n++ {
		if len(a.parts) > 0 && n >= maxSegmentsAhead {
			break
		}
		span, err := rd.spanAt(a.From)
		if err != nil {
			return a, err
		}
		l, err := rd.layoutOf(&span.Segment.Segment, len(a.parts) > 0)
		if err != nil {
			return a, err
		}
		before := a
		err = rd.collectSpan(&a, span, l)
		if a.Committed && len(a.parts) > len(before.parts) {
			aborted, err := rd.aborted(span, l, a.From)
			if err != nil {
				return before, err
			}
			a.aborted = append(a.aborted, aborted...)
		}
		if err != nil || a.full {
			return a, err
		}
		a.From = span.To // Compaction may have removed the rest of the segment.
	}
	return a, nil
}

// collectSpan adds the batches of a span to an answer.
func (rd reader) collectSpan(a *answer, span tier.Span, l *layout) error {
	s, first := &span.Segment.Segment, l.firstBlock(span.From)
	if first > 0 { // It was loaded for this reader if the index could not tell which block has the offset.
		a.used = append(a.used, l.keyOf(s, first-1))
	}
	for i := first; i < len(l.blocks) && a.From < span.To && !a.full; {
		b, err := rd.blockOf(s, l, i)
		if err != nil {
			return err
		}
		batches, err := b.from(a.From)
		if err != nil {
			return err
		}
		n := countFitting(batches, &a.RemoteRead, min(span.To, a.Bound))
		if n > 0 {
			part := b.data[batches[0].pos:batches[n-1].end()]
			a.parts = append(a.parts, part)
			a.From, a.MaxBytes, a.MinOne = batches[n-1].Last+1, a.MaxBytes-len(part), false
		}
		switch {
		case n < len(batches) && batches[n].Last < span.To:
			a.full = true
		case n < len(batches):
			a.used = append(a.used, l.keyOf(s, i))
			return nil
		case n == 0 || b.damage == nil: // Otherwise the next turn finds out whether damage follows.
			a.used = append(a.used, l.keyOf(s, i))
			i++
		}
	}
	return nil
}
