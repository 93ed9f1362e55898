package quorum

import (
	"fmt"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/format/batch"
)

// maxPassedBatches bounds snapshotCursor.passed.
const maxPassedBatches = 1024

// snapshotCursor is the batch in which the last served chunk ended. A snapshot is verified chunk by chunk,
// because reading a large one at once would silence the leader for longer than an election timeout.
type snapshotCursor struct {
	id kraft.SnapshotID
	batchStart
	passed     []batchStart // The batches before it, for the requests of a pipeline that were overtaken.
	buffer     []byte       // For a batch that is only partly in the chunk.
	unreadable bool         // The snapshot is about to be replaced.
}

type batchStart struct {
	position int64
	offset   kraft.Offset
}

// verify checks the batches that overlap a chunk, which was read from f at start.
func (c *snapshotCursor) verify(f SnapshotFile, start int64, chunk []byte) error {
	c.rewindTo(start)
	header := make(batch.View, batch.HeaderSize)
	for end := start + int64(len(chunk)); c.position < end; {
		_, err := f.ReadAt(header, c.position)
		if err != nil {
			return corruptIfShort(err)
		}
		size := int64(header.Size())
		next := c.position + size
		lacksFooter := next == f.Size() && (c.position == 0 || !header.Control())
		switch {
		case size < batch.HeaderSize || header.BaseOffset() != c.offset || lacksFooter:
			err = fmt.Errorf("%w at position %d", batch.ErrCorrupt, c.position)
		case c.position >= start && next <= end:
			err = batch.Verify(chunk[c.position-start : next-start])
		case next > start:
			c.buffer, err = readBatchAt(f, c.position, c.buffer)
		}
		if err != nil || next > end {
			return err
		}
		c.advanceTo(batchStart{next, header.LastOffset() + 1})
	}
	return nil
}

func (c *snapshotCursor) advanceTo(next batchStart) {
	if len(c.passed) == maxPassedBatches {
		c.passed = c.passed[1:]
	}
	c.passed = append(c.passed, c.batchStart)
	c.batchStart = next
}

// rewindTo moves the cursor to a batch that begins at or before position.
func (c *snapshotCursor) rewindTo(position int64) {
	for n := len(c.passed); n > 0 && c.position > position; n-- {
		c.batchStart, c.passed = c.passed[n-1], c.passed[:n-1]
	}
	if c.position > position {
		c.batchStart = batchStart{}
	}
}
