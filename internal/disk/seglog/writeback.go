package seglog

import (
	"sync"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// Linux slows writers smoothly, but only when about a fifth of the memory is dirty. On a large machine, a
// sync of that much would take so long that the directory counts as stalled. So for each chunk that an append
// completes, it hands the disk the chunk that the directory received maxDirtyBytes earlier. That costs
// nothing if the chunk is written already. Otherwise it waits while the disk's queue is full, which slows the
// writers to the disk's speed.
const (
	maxDirtyBytes = 3 << 30 // A disk of 125 MB/s writes this much within diskwatch.SyncLimit.
	chunkBytes    = 4 << 20
)

// chunk is chunkBytes of a segment's file.
type chunk struct {
	segment *segment
	pos     int64
}

// recentChunks is a ring of the chunks that a directory has received last. No other lock is taken while mu is
// held.
type recentChunks struct {
	mu     sync.Mutex
	ring   [maxDirtyBytes / chunkBytes]chunk
	oldest int
}

// replaceOldest returns the zero chunk until the ring is full.
func (r *recentChunks) replaceOldest(c chunk) chunk {
	r.mu.Lock()
	defer r.mu.Unlock()
	old := r.ring[r.oldest]
	r.ring[r.oldest] = c
	r.oldest = (r.oldest + 1) % len(r.ring)
	return old
}

// limitDirtyBytes is called after an append has grown s from one size to another.
func (d *Dir) limitDirtyBytes(s *segment, from, to int64) {
	for pos := from - from%chunkBytes; pos+chunkBytes <= to; pos += chunkBytes {
		if old := d.recentChunks.replaceOldest(chunk{s, pos}); old.segment != nil {
			old.segment.startWriteback(old.pos, old.pos+chunkBytes)
		}
	}
}

// StartWriteback has the kernel begin to write the active segment, so that the next flush is short. It makes
// nothing durable, and can wait for a busy disk.
func (l *Log) StartWriteback() {
	if s := l.active(); s != nil {
		s.startWriteback(0, s.size.Load())
	}
}

// startWriteback opens no file, because the log may have been closed meanwhile.
func (s *segment) startWriteback(start, end int64) {
	if h, err := s.logFile.Acquire(nil, func() (vfs.File, error) { return nil, ErrClosed }); err == nil {
		vfs.StartWriteback(h.File, start, end)
		h.Release()
	}
}
