package remotelog

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/segscan"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/partition"
)

const (
	maxManifestBytes = 16 << 20
	maxIndexesBytes  = 256 << 20
	// layoutEstimate is the size that the cache assumes for a layout until it is loaded.
	layoutEstimate = 16 << 10
	// bytesPerBlock is the memory that a layout needs for each block.
	bytesPerBlock = 64
	// minBlockBytes is the size of the smallest blocks. A slow reader keeps one block in the cache, so small
	// blocks let many readers share it.
	minBlockBytes = 32 << 10
)

// layout is what readers need of a segment's manifest and indexes: a few bytes for each block, and the
// aborts.
type layout struct {
	chunks   tiering.Chunks
	blocks   []tiering.Block
	checksum bool // The blocks have checksums.
	times    []tiering.TimeEntry
	aborted  []seglog.AbortedTxn
	// firstOpen is the first offset of the transactions that are open at the segment's end, or math.MaxInt64.
	firstOpen batch.Offset
	// summaries let readers skip the blocks that have been loaded before, without loading them again.
	summaries []atomic.Pointer[blockSummary]

	// subdivided is set if the blocks are smaller than those that the manifest has checksums for. They are then
	// verified by matchesMetadata. If one fails, readers change to the manifest's blocks.
	subdivided bool
}

func (l *layout) keyOf(s *tiering.Segment, i int) blockKey {
	e := extentOf(s, l.blocks, i)
	return blockKey{segment: s.ID, from: e.from, to: e.to}
}

// blocksBefore counts the blocks that end by a position.
func (l *layout) blocksBefore(s *tiering.Segment, pos int64) int {
	return sort.Search(len(l.blocks), func(i int) bool { return extentOf(s, l.blocks, i).to > pos })
}

func (l *layout) compressed() bool { return l.chunks.Size() > 0 }

// chunkEnd rounds a position in a compressed segment up to the end of a chunk.
func (l *layout) chunkEnd(s *tiering.Segment, pos int64) int64 {
	size := l.chunks.Size()
	return min((pos+size-1)/size*size, s.Size)
}

// headKeyOf names the head of a block that begins inside a compressed chunk and ends in a later one: its
// bytes in the first chunk. Caching the head saves reading that chunk twice.
func (l *layout) headKeyOf(s *tiering.Segment, i int) (key blockKey, ok bool) {
	if !l.compressed() || i == len(l.blocks) {
		return key, false
	}
	whole := l.keyOf(s, i)
	key = blockKey{segment: s.ID, from: whole.from, to: l.chunkEnd(s, whole.from), head: true}
	return key, key.from < key.to && key.to < whole.to
}

type blockSummary struct {
	end          batch.Offset // follows its last batch
	maxTimestamp int64
}

// layoutOf returns a segment's layout from the cache.
func (rd reader) layoutOf(s *tiering.Segment, ahead bool) (*layout, error) {
	t := rd.t
	return t.layouts.getOrLoad(rd.r, &loader[[16]byte, *layout]{
		keys: [][16]byte{s.ID}, sizes: []int64{layoutEstimate}, ahead: ahead,
		load: func(int) []cached[*layout] {
			blockSize := max(minBlockBytes, s.Size/t.settings.Load().blocksPerSegment)
			if rd.r.needsChecksums(s) {
				blockSize = largeBlocks
			}
			l, err := t.loadLayout(s, blockSize)
			if err != nil {
				return []cached[*layout]{{err: t.readFailure(rd.r, s, err)}}
			}
			size := bytesPerBlock*len(l.blocks) + 32*len(l.aborted) + l.chunks.Memory()
			return []cached[*layout]{{value: l, size: int64(size)}}
		},
	}, rd.mayLoad)
}

// maxIrregular bounds replica.irregular.
const maxIrregular = 2 * maxSegmentsAhead

// needsChecksums reports whether a block of a segment has lately failed matchesMetadata.
func (r *replica) needsChecksums(s *tiering.Segment) bool {
	ids := r.irregular.Load()
	return ids != nil && slices.Contains(*ids, s.ID)
}

// useChecksums replaces a segment's subdivided layout. Of two concurrent calls one may be lost, and is then
// repeated after the next load.
func (t *Tier) useChecksums(r *replica, s *tiering.Segment) {
	if !r.needsChecksums(s) {
		ids := [][16]byte{s.ID}
		if old := r.irregular.Load(); old != nil {
			ids = append(ids, (*old)[:min(len(*old), maxIrregular-1)]...)
		}
		r.irregular.Store(&ids)
	}
	t.layouts.forget(s.ID)
}

// readFailure logs and counts the failure of a load, and returns the error for readers.
func (t *Tier) readFailure(r *replica, s *tiering.Segment, err error) error {
	if t.ctx.Err() == nil && s.End > r.LogStart() { // Otherwise retention has deleted it meanwhile.
		t.count(r, func(c *Counters) { c.FetchErrors.Inc() })
		t.limitedLog.Error("reading a remote segment failed", "partition", r.String(), "segment", s.Key(t.prefix),
			"error", err)
	}
	return fmt.Errorf("%w: %w", partition.ErrRemote, err)
}

// readObjects fetches a segment's manifest and indexes concurrently.
func (t *Tier) readObjects(s *tiering.Segment) (*tiering.Manifest, *tiering.Indexes, error) {
	var (
		key         = s.Key(t.prefix)
		manifest    []byte
		manifestErr error
		wg          sync.WaitGroup
	)
	wg.Go(func() {
		manifest, manifestErr = t.store.ReadAll(t.ctx, key+tiering.SuffixManifest, maxManifestBytes)
	})
	indexes, err := t.store.ReadAll(t.ctx, key+tiering.SuffixIndexes, maxIndexesBytes)
	wg.Wait()
	t.fetchQuota.Record(len(indexes) + len(manifest))
	if manifestErr != nil {
		err = manifestErr
	}
	if err != nil {
		return nil, nil, err
	}
	return tiering.DecodeObjects(s, indexes, manifest)
}

// largeBlocks is the block size that selects the manifest's blocks, if it has any.
const largeBlocks = 0

// loadLayout divides a segment into blocks of about blockSize bytes.
func (t *Tier) loadLayout(s *tiering.Segment, blockSize int64) (*layout, error) {
	manifest, indexes, err := t.readObjects(s)
	if err != nil {
		return nil, err
	}
	l := &layout{chunks: manifest.Chunks}
	largeSize := max(tiering.BlockSize, l.chunks.Size())
	l.blocks = tiering.SplitBlocks(s, indexes.Offsets, cmp.Or(blockSize, largeSize))
	switch {
	case len(manifest.Blocks) == 0:
		if l.blocks, err = t.splitLargeBlocks(s, l, largeSize); err != nil {
			return nil, err
		}
	case blockSize == largeBlocks || len(l.blocks) <= len(manifest.Blocks):
		l.blocks, l.checksum = manifest.Blocks, true
	default:
		l.subdivided = true
	}
	l.times = tiering.ThinTimeIndex(s, indexes.Times, l.blocks)
	l.summaries = make([]atomic.Pointer[blockSummary], len(l.blocks))
	return l, l.readTransactions(s, indexes)
}

func (l *layout) readTransactions(s *tiering.Segment, x *tiering.Indexes) (err error) {
	if l.aborted, err = seglog.DecodeAborted(x.Aborts); err != nil {
		return err
	}
	if n := len(l.aborted); n > 0 && (l.aborted[0].Last < s.Start || l.aborted[n-1].Last >= s.End) {
		return fmt.Errorf("%w: the transaction index names abort markers outside the segment", tiering.ErrCorrupt)
	}
	if len(x.Producers) == 0 { // Any transaction may be open.
		return nil
	}
	producers, err := batch.DecodeProducers(x.Producers)
	l.firstOpen = math.MaxInt64
	for _, p := range producers {
		if p.TxnFirstOffset >= 0 {
			l.firstOpen = min(l.firstOpen, p.TxnFirstOffset)
		}
	}
	return err
}

// splitLargeBlocks reads the batch headers where the offset index is too sparse, as after a large
// index.interval.bytes. A reader would otherwise need a whole segment in memory.
func (t *Tier) splitLargeBlocks(
	s *tiering.Segment, l *layout, blockSize int64,
) (split []tiering.Block, err error) {
	const tolerated = 4 // times the block size
	for i, b := range l.blocks {
		split = append(split, b)
		for end := extentOf(s, l.blocks, i).to; end-b.Position > tolerated*blockSize; {
			to := b.Position + blockSize + batch.HeaderSize
			_, stored := l.chunks.Locate(b.Position, to)
			t.fetchQuota.Record(int(stored))
			data, err := t.readRange(s, l, b.Position, to)
			if err != nil {
				return nil, err
			}
			next, err := followHeaders(data, b.Position, end)
			if err != nil {
				return nil, err
			}
			if next.Position == end {
				break
			}
			if next.Offset <= b.Offset || next.Offset >= s.End {
				return nil, fmt.Errorf("%w: the batch at position %d is out of order", tiering.ErrCorrupt, b.Position)
			}
			b, split = next, append(split, next)
		}
	}
	return split, nil
}

// followHeaders follows the headers in data, which begins at position pos, and returns the place after the
// last batch whose header it holds. No batch may reach beyond position end.
func followHeaders(data []byte, pos, end int64) (next tiering.Block, err error) {
	for next.Position = pos; next.Position-pos+batch.HeaderSize <= int64(len(data)); {
		info, ok := segscan.ParseHeader(data[next.Position-pos:], 0, end-next.Position)
		if !ok {
			return next, fmt.Errorf("%w: no valid batch header at position %d", tiering.ErrCorrupt, next.Position)
		}
		next = tiering.Block{Position: next.Position + info.Size, Offset: info.Last + 1}
	}
	return next, nil
}

// readRange returns the bytes of a segment between two positions. The caller counts them for the quota.
func (t *Tier) readRange(s *tiering.Segment, l *layout, from, to int64) ([]byte, error) {
	pos, n := l.chunks.Locate(from, to)
	if n <= 0 || n > math.MaxInt32 {
		return nil, fmt.Errorf("%w: the chunk index gives an invalid range of %d bytes", tiering.ErrCorrupt, n)
	}
	stored := make([]byte, n)
	if err := t.store.ReadRange(t.ctx, s.Key(t.prefix)+tiering.SuffixLog, pos, stored); err != nil {
		return nil, err
	}
	return l.chunks.Extract(stored, from, to)
}

// firstBlock returns the index of the first block that may have records from offset o on.
func (l *layout) firstBlock(o batch.Offset) int {
	i := max(sort.Search(len(l.blocks), func(i int) bool { return l.blocks[i].Offset > o })-1, 0)
	for ; i < len(l.blocks); i++ {
		if summary := l.summaries[i].Load(); summary == nil || summary.end > o {
			break
		}
	}
	return i
}

// firstOffsetFor returns an offset before which the segment has no record with a timestamp of ts or later.
func (l *layout) firstOffsetFor(ts int64) (o batch.Offset) {
	for _, e := range l.times {
		if e.Timestamp >= ts {
			break
		}
		o = e.Offset
	}
	return o
}
