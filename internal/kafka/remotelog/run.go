package remotelog

import (
	"bytes"
	"errors"
	"io"

	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/platform/garbage"
)

// run is a range of a segment's blocks that one request reads.
type run struct {
	s          *tiering.Segment
	l          *layout
	first, end int
	head       []byte // the start of the first block, if the previous run's last chunk held that
}

func (r run) from() int64 { return r.l.blocks[r.first].Position }
func (r run) to() int64   { return extentOf(r.s, r.l.blocks, r.end-1).to }

// prefix returns at most the first n blocks.
func (r run) prefix(n int) run {
	r.end = min(r.end, r.first+n)
	return r
}

// storedBytes is what reading the run takes from the store.
func (r run) storedBytes() int {
	_, n := r.l.chunks.Locate(r.from()+int64(len(r.head)), r.to())
	return int(n)
}

// readRun returns the bytes of each block, followed by the next block's head if it has one. Each has its own
// buffer, so that evicting it frees its memory.
func (t *Tier) readRun(r run) ([][]byte, error) {
	garbage.Pace(int(r.to() - r.from()))
	var buffers [][]byte
	for i := r.first; i < r.end; i++ {
		key := r.l.keyOf(r.s, i)
		buffers = append(buffers, make([]byte, key.to-key.from))
	}
	if !r.l.compressed() {
		return buffers, t.store.ReadRange(t.ctx, r.s.Key(t.prefix)+tiering.SuffixLog, r.from(), buffers...)
	}
	if key, ok := r.l.headKeyOf(r.s, r.end); ok {
		buffers = append(buffers, make([]byte, key.to-key.from))
	}
	data, err := t.readRange(r.s, r.l, r.from()+int64(len(r.head)), r.l.chunkEnd(r.s, r.to()))
	content := io.MultiReader(bytes.NewReader(r.head), bytes.NewReader(data))
	for i := 0; i < len(buffers) && err == nil; i++ {
		_, err = io.ReadFull(content, buffers[i])
	}
	return buffers, err
}

// loadEntries reads and verifies a run, and returns its n entries for the cache.
func (t *Tier) loadEntries(of *replica, r run, n int) []cached[*block] {
	buffers, err := t.readRun(r)
	if err != nil {
		err = t.readFailure(of, r.s, err)
	}
	entries := make([]cached[*block], n)
	for i := range entries {
		switch {
		case err != nil:
			entries[i].err = err
		case r.first+i == r.end: // A head is verified with the rest of its block.
			entries[i] = cached[*block]{value: &block{data: buffers[i]}, size: int64(len(buffers[i]))}
		default:
			entries[i] = t.verifyEntry(of, r, r.first+i, buffers[i])
		}
	}
	return entries
}

func (t *Tier) verifyEntry(of *replica, r run, i int, data []byte) cached[*block] {
	b, err := verifyBlock(r.s, r.l, i, data)
	if errors.Is(err, errNeedsChecksum) {
		t.useChecksums(of, r.s)
		return cached[*block]{err: partition.ErrRemotePending}
	}
	if err != nil {
		return cached[*block]{err: t.readFailure(of, r.s, err)}
	}
	if b.damage != nil { // The cache keeps a damaged block only briefly: the next read may be intact.
		b.damage = t.readFailure(of, r.s, b.damage)
		if !r.l.checksum { // The fault may also be in what earlier requests have read.
			t.layouts.forget(r.s.ID)
			if key, ok := r.l.headKeyOf(r.s, i); ok {
				t.blocks.forget(key)
			}
		}
	}
	const refBytes = 64
	return cached[*block]{value: b, size: int64(len(data) + refBytes*cap(b.batches)), err: b.damage}
}

// loadBlock reads one block, bypassing the cache.
func (t *Tier) loadBlock(s *tiering.Segment, l *layout, i int) (*block, error) {
	r := run{s: s, l: l, first: i, end: i + 1}
	t.fetchQuota.Record(r.storedBytes())
	buffers, err := t.readRun(r)
	if err != nil {
		return nil, err
	}
	return verifyBlock(s, l, i, buffers[0])
}
