package remotelog

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sort"
	"sync"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/objectstore"
)

// export opens the segment of an upload and completes the upload's description. The remote copy will replace
// the segment on all replicas, so a damaged segment is copied only if no replica can repair it.
func (t *Tier) export(r *replica, u *upload) (*seglog.Export, *tiering.Indexes, error) {
	// The snapshot comes first, since that completes the transaction index. It may use a full disk's reserve,
	// because only the copy lets retention free that disk.
	var producers []byte
	err := r.Log().RetryIfDiskFull(func() (err error) {
		producers, err = r.ProducersAt(u.End)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	e, err := u.source.Export()
	if errors.Is(err, seglog.ErrCorrupt) {
		err = errors.Join(err, r.Log().ScrubRange(u.Start, u.End))
	}
	if err != nil {
		return nil, nil, err
	}
	var aborts []seglog.AbortedTxn
	err = t.completeMetadata(r, u, e)
	if err == nil {
		aborts, err = r.Replayer().AbortsIn(&u.source)
	}
	if err == nil {
		err = r.CheckRepaired(u.Start, u.End)
	}
	if err != nil {
		e.Data.Release()
		return nil, nil, err
	}
	u.NoAborts = len(aborts) == 0
	return e, &tiering.Indexes{
		Offsets: e.OffsetIndex, Times: e.TimeIndex, Producers: producers, Epochs: e.EpochFile,
		Aborts: seglog.EncodeAborted(aborts),
	}, nil
}

// completeMetadata sets an upload's epochs, timestamp and block checksums. If it meets a damaged batch, it
// has the log record that, for CheckRepaired.
func (t *Tier) completeMetadata(r *replica, u *upload, e *seglog.Export) (err error) {
	u.Epochs = toEpochStarts(e.Epochs)
	if len(u.Epochs) == 0 {
		return fmt.Errorf("the records before offset %d have a format without leader epochs, and cannot be tiered; delete them with kafka-delete-records", u.End)
	}
	if u.MaxTimestamp, err = u.source.RetentionTime(t.cfg.Now().UnixMilli()); err != nil {
		return err
	}
	u.MaxTimestamp = max(u.MaxTimestamp, e.MaxTimestamp)
	u.blocks = tiering.SplitBlocks(&u.Segment, e.OffsetIndex, tiering.BlockSize)
	damaged, err := checksumBlocks(&u.Segment, &e.Data, u.blocks)
	if err == nil && damaged {
		err = r.Log().ScrubRange(u.Start, u.End) // If that changes the file, checkedSegment fails this attempt.
	}
	return err
}

// checksumBlocks fills in the checksums, and reports whether any batch is damaged.
func checksumBlocks(
	s *tiering.Segment, data *seglog.Slice, blocks []tiering.Block,
) (damaged bool, err error) {
	var buffer []byte
	for i := range blocks {
		extent := extentOf(s, blocks, i)
		if buffer, err = data.AppendRange(buffer[:0], int(extent.from), int(extent.to-extent.from)); err != nil {
			return false, err
		}
		blocks[i].Checksum = tiering.BlockChecksum(buffer)
		damaged = damaged || !visitIntact(buffer, extent, func(batchRef) {})
	}
	return damaged, nil
}

// checkedSegment reads a segment block by block, and fails if a block differs from what was verified. It
// needs a lock because an HTTP client may still read from it after a failed request has returned.
type checkedSegment struct {
	blocks []tiering.Block

	mu     sync.Mutex
	data   seglog.Slice
	closed bool
	// buffers has one block for each part that is being uploaded, the least recently used first.
	buffers []blockBuffer
}

type blockBuffer struct {
	pos  int64
	data []byte
}

func (b blockBuffer) end() int64 { return b.pos + int64(len(b.data)) }

func (c *checkedSegment) ReadAt(b []byte, pos int64) (n int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for n < len(b) {
		at := pos + int64(n)
		buffer := c.takeBuffer(at)
		if at < buffer.pos || at >= buffer.end() {
			if buffer, err = c.load(at, buffer.data[:0]); err != nil {
				return n, err
			}
		}
		c.buffers = append(c.buffers, buffer)
		n += copy(b[n:], buffer.data[at-buffer.pos:])
	}
	return n, nil
}

// takeBuffer removes and returns the buffer that holds a position, or else one to reuse.
func (c *checkedSegment) takeBuffer(pos int64) blockBuffer {
	i := slices.IndexFunc(c.buffers, func(b blockBuffer) bool { return b.pos <= pos && pos < b.end() })
	if i < 0 {
		i = slices.IndexFunc(c.buffers, func(b blockBuffer) bool {
			return b.end() == pos || pos == 0 // The reader has left it behind, or begins again.
		})
	}
	if i < 0 && len(c.buffers) < objectstore.OverlappingParts {
		return blockBuffer{}
	}
	i = max(i, 0)
	buffer := c.buffers[i]
	c.buffers = slices.Delete(c.buffers, i, i+1)
	return buffer
}

func (c *checkedSegment) load(pos int64, into []byte) (blockBuffer, error) {
	if c.closed {
		return blockBuffer{}, fs.ErrClosed
	}
	end := int64(c.data.Len())
	if pos >= end {
		return blockBuffer{}, io.EOF
	}
	next := sort.Search(len(c.blocks), func(i int) bool { return c.blocks[i].Position > pos })
	if next < len(c.blocks) {
		end = c.blocks[next].Position
	}
	block := c.blocks[next-1]
	data, err := c.data.AppendRange(into, int(block.Position), int(end-block.Position))
	if err == nil && tiering.BlockChecksum(data) != block.Checksum {
		err = errors.New("the local segment has changed since it was verified")
	}
	return blockBuffer{block.Position, data}, err
}

func (c *checkedSegment) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.data.Release()
	c.closed = true
}
