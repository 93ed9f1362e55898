package remotelog

import (
	"github.com/kalda/kalda/internal/core/tier"
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/partition"
)

const (
	// requestBytes is about the most that one request reads of an uncompressed segment.
	requestBytes = tiering.BlockSize
	// maxSegmentsAhead bounds the work of one read over tiny segments.
	maxSegmentsAhead = 32
)

// mayLoad reports whether the quota lets the reader start a load.
func (rd reader) mayLoad() bool { return rd.unthrottled || !rd.t.fetchQuota.Record(0) }

// prefetch starts to load window bytes from the start of a span on, also of later segments. Layouts are
// loaded twice as far ahead, because a segment's blocks can be requested only once its layout is there.
// Unless ahead is set, the reader waits for the first block.
func (rd reader) prefetch(span tier.Span, window int64, ahead bool) {
	var covered int64
	for range maxSegmentsAhead {
		s := &span.Segment.Segment
		l, _ := rd.layoutOf(s, ahead)
		if l == nil {
			covered += s.Size
		} else if first := l.firstBlock(span.From); first < len(l.blocks) {
			rd.prefetchBlocks(s, l, first, window-covered, ahead)
			covered += s.Size - l.blocks[first].Position
		}
		next, found := rd.SpanAt(span.To)
		if !found || next.From >= rd.LocalStart || covered >= 2*window {
			return
		}
		span, ahead = next, true
	}
}

// prefetchBlocks reserves the blocks that fit into window bytes, from block first on. It loads each run of
// missing ones with one request.
func (rd reader) prefetchBlocks(s *tiering.Segment, l *layout, first int, window int64, ahead bool) {
	end := l.blocksBefore(s, l.blocks[first].Position+window)
	// A small segment that a few fetches will use up is worth only one request.
	whole := !ahead && first == 0 && s.Size <= min(requestBytes, rd.Share, 3*window)
	if whole {
		end = len(l.blocks)
	} else if !ahead {
		end = max(end, first+1)
	}
	for i := first; i < end; {
		state, present := rd.t.blocks.get(l.keyOf(s, i), &rd.claim)
		if present && state.value == nil && l.compressed() {
			return // The next run needs the rest of this one's last chunk.
		}
		if present {
			i++
			continue
		}
		r := rd.missingRun(run{s: s, l: l, first: i, end: i + 1}, end)
		early := ahead || i > first
		// As the window advances, a short run at its end grows. Waiting for that saves requests.
		growing := r.end == end && end < len(l.blocks) && r.to()-r.from() < min(window/2, requestBytes)
		if early && growing || !rd.startRun(r, early, whole) || l.compressed() {
			return
		}
		i = r.end
	}
}

// missingRun extends a run over the following blocks before end that are not cached. In a compressed segment,
// it takes all those that the same chunks hold.
func (rd reader) missingRun(r run, end int) run {
	limit := int64(requestBytes)
	if r.l.compressed() {
		wanted := min(extentOf(r.s, r.l.blocks, end-1).to, r.from()+requestBytes)
		end, limit = r.l.blocksBefore(r.s, r.l.chunkEnd(r.s, max(wanted, r.to()))), r.s.Size
	}
	for r.end < end && r.to()-r.from() < limit {
		if _, present := rd.t.blocks.get(r.l.keyOf(r.s, r.end), nil); present {
			break
		}
		r.end++
	}
	return r
}

// startRun starts to load a run, and reports whether there was room and quota for all of it.
func (rd reader) startRun(r run, ahead, whole bool) bool {
	if !rd.mayLoad() {
		return false
	}
	t := rd.t
	l := &loader[blockKey, *block]{ahead: ahead, whole: whole || r.l.compressed()}
	for i := r.first; i < r.end; i++ {
		key := r.l.keyOf(r.s, i)
		l.keys, l.sizes = append(l.keys, key), append(l.sizes, key.to-key.from)
	}
	headKey, hasHead := r.l.headKeyOf(r.s, r.first)
	if head, _ := t.blocks.get(headKey, nil); hasHead && head.value != nil {
		r.head = head.value.data
		t.blocks.finish(headKey, rd.streamKey)
	}
	if key, ok := r.l.headKeyOf(r.s, r.end); ok {
		t.blocks.forget(key)
		l.keys, l.sizes = append(l.keys, key), append(l.sizes, key.to-key.from)
	}
	l.sizes[0] += r.l.chunks.Size() // the buffers for decompression
	l.load = func(n int) []cached[*block] {
		entries := t.loadEntries(rd.r, r.prefix(n), n)
		if r.l.subdivided && rd.r.needsChecksums(r.s) { // Nobody will read this layout's blocks.
			rd.end()
			t.layouts.forget(r.s.ID)
			for i := range entries {
				entries[i] = cached[*block]{err: partition.ErrRemotePending}
			}
		}
		return entries
	}
	n := t.blocks.start(&rd.claim, l)
	if n > 0 { // Counting before the load keeps other readers from overrunning the quota meanwhile.
		t.fetchQuota.Record(r.prefix(n).storedBytes())
	}
	return n == len(l.keys)
}
