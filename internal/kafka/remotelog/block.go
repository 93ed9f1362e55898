package remotelog

import (
	"errors"
	"fmt"
	"sort"

	"github.com/kalda/kalda/internal/core/tier"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/segscan"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// extent is the place of a block in its segment.
type extent struct {
	from, to int64 // positions
	// Its batches begin at or after offset minBase. They end at or after offset minLast, and before limit.
	minBase, minLast, limit batch.Offset
}

func extentOf(s *tiering.Segment, blocks []tiering.Block, i int) extent {
	e := extent{from: blocks[i].Position, to: s.Size, minBase: s.Start, minLast: s.Start, limit: s.End}
	if i > 0 {
		e.minLast = blocks[i-1].Offset
	}
	if i+1 < len(blocks) {
		e.to, e.limit = blocks[i+1].Position, blocks[i+1].Offset
	}
	return e
}

type blockKey struct {
	segment  [16]byte
	from, to int64
	head     bool // The key names only the block's bytes in its first compressed chunk.
}

// block is a verified run of batches from a remote segment.
type block struct {
	data    []byte
	batches []batchRef // the intact ones
	// damage is set if data also holds bytes that are not intact batches. Readers get it in place of those
	// bytes.
	damage  error
	summary *blockSummary // nil if there is damage
}

type batchRef struct {
	segscan.Header
	pos int
}

func (b batchRef) end() int { return b.pos + int(b.Size) }

// visitIntact calls fn for the batches that pass their checksums and are in order, and reports whether those
// batches make up all of data. No checksum covers a base offset, so if two batches overlap, both are skipped.
func visitIntact(data []byte, e extent, fn func(batchRef)) (intact bool) {
	var held *batchRef // the previous intact batch, until its successor has been seen
	intact = true
	for pos := 0; pos < len(data); {
		info, ok := segscan.ParseHeader(data[pos:], 0, int64(len(data)-pos))
		if !ok {
			intact = false
			break
		}
		ref := batchRef{info, pos}
		switch pos = ref.end(); {
		case info.Base < e.minBase || info.Last < e.minLast || info.Last >= e.limit ||
			batch.VerifyEntry(data[ref.pos:pos]) != nil:
			intact = false
		case held != nil && info.Base <= held.Last:
			intact, held = false, nil
		case held == nil:
			held = new(ref)
		default:
			fn(*held)
			*held, e.minLast = ref, held.Last+1
		}
	}
	if held != nil {
		fn(*held)
	}
	return intact
}

// errNeedsChecksum means that only the manifest's checksums can tell whether a block is intact.
var errNeedsChecksum = errors.New("the block has gaps or damage")

// matchesMetadata verifies what the batches' own checksums leave out: the offsets have no gap and agree with
// the index, and the leader epochs are those of the segment's metadata. b is the ith of blocks.
func (b *block) matchesMetadata(s *tiering.Segment, blocks []tiering.Block, i int) (anchored bool) {
	for k, ref := range b.batches {
		if k > 0 && ref.Base != b.batches[k-1].Last+1 || ref.Epoch != tier.EpochAt(s.Epochs, ref.Base) {
			return false
		}
		beginsSegment := i == 0 && ref.Base == s.Start
		matchesIndex := i > 0 && ref.Last == blocks[i].Offset
		anchored = anchored || beginsSegment || matchesIndex
	}
	return anchored
}

// verifyBlock finds the intact batches in the bytes of the ith block.
func verifyBlock(s *tiering.Segment, l *layout, i int, data []byte) (*block, error) {
	e := extentOf(s, l.blocks, i)
	if l.checksum && tiering.BlockChecksum(data) != l.blocks[i].Checksum {
		return nil, fmt.Errorf("%w: the bytes from position %d to %d fail their checksum", tiering.ErrCorrupt,
			e.from, e.to)
	}
	b, summary := &block{data: data}, &blockSummary{maxTimestamp: -1}
	intact := visitIntact(data, e, func(ref batchRef) {
		b.batches = append(b.batches, ref)
		summary.end, summary.maxTimestamp = ref.Last+1, max(summary.maxTimestamp, ref.MaxTimestamp)
	})
	if l.subdivided && !(intact && b.matchesMetadata(s, l.blocks, i)) {
		return nil, errNeedsChecksum
	}
	if intact {
		b.summary = summary
		l.summaries[i].Store(summary)
		return b, nil
	}
	cause := tiering.ErrCorrupt
	if l.checksum { // The damage predates the copy, so reading the store again will not help a repair.
		cause = seglog.ErrCorrupt
	}
	b.damage = fmt.Errorf("%w: a batch between position %d and %d is damaged", cause, e.from, e.to)
	return b, nil
}

// from returns the batches that begin with the one that holds offset o, up to any damage. It returns b.damage
// if the damaged bytes may have held o, and nothing if the block ends before o.
func (b *block) from(o batch.Offset) ([]batchRef, error) {
	first := sort.Search(len(b.batches), func(i int) bool { return b.batches[i].Last >= o })
	if b.damage == nil {
		return b.batches[first:], nil
	}
	intactTo, next := 0, len(b.data)
	if first > 0 {
		intactTo = b.batches[first-1].end()
	}
	if first < len(b.batches) {
		next = b.batches[first].pos
	}
	if intactTo != next && (first == len(b.batches) || b.batches[first].Base > o) {
		return nil, b.damage
	}
	end := min(first+1, len(b.batches))
	for end < len(b.batches) && b.batches[end].pos == b.batches[end-1].end() {
		end++
	}
	return b.batches[first:end], nil
}

// visit calls fn for the block's batches in a span. done is true if the span's end was reached or fn returned
// false. Damage causes an error only if the damaged bytes may have held a batch of the span.
func (b *block) visit(span tier.Span, fn func(batchRef, []byte) (more bool)) (done bool, err error) {
	for at := span.From; at < span.To; {
		batches, err := b.from(at)
		if err != nil || len(batches) == 0 {
			return false, err
		}
		for _, ref := range batches {
			at = ref.Last + 1
			if at > span.To || !fn(ref, b.data[ref.pos:ref.end()]) {
				return true, nil
			}
		}
	}
	return true, nil
}

// countFitting returns how many of the batches end before bound and fit into the read's size limit.
func countFitting(batches []batchRef, r *partition.RemoteRead, bound batch.Offset) (n int) {
	for n < len(batches) && batches[n].Last < bound {
		fits := batches[n].end()-batches[0].pos <= r.MaxBytes
		mayExceedLimit := n == 0 && r.MinOne
		if !fits && !mayExceedLimit {
			break
		}
		n++
	}
	return n
}
