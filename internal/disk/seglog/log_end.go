package seglog

import (
	"sync/atomic"

	"github.com/kalda/kalda/internal/format/batch"
)

// logEnd is where a log ends, and what may still lie beyond that end on disk.
//
// Invariant: before batches are written at the end, no bytes of a failed write follow it in the active
// segment, and no checkpoint on disk names a later offset. write ensures the first, and
// Log.invalidateBeyondEnd the second. The target of a Replacement is exempt from the second, because the
// checkpoints describe the old log until the swap.
//
// Readers need no lock for the atomic fields. Log.mu guards the others.
type logEnd struct {
	// next is the offset that the next record gets. An append raises it after its bytes have become readable.
	next atomic.Int64
	// lastEmpty is the end of the last empty batch that was appended since the log was loaded, or 0.
	lastEmpty atomic.Int64
	// truncations counts how often the end was lowered or reset.
	truncations atomic.Int64

	// checkpointsWithin is set once no checkpoint on disk names an offset after the end. A truncation clears
	// it.
	checkpointsWithin bool
	// hasPartialWrite is set if a failed write may have left bytes after the end of the active segment.
	hasPartialWrite bool
}

func (e *logEnd) offset() batch.Offset { return batch.Offset(e.next.Load()) }

// publish shows readers a new end. A truncation calls beginTruncation first.
func (e *logEnd) publish(o batch.Offset) { e.next.Store(int64(o)) }

// beginTruncation records that the end is about to be lowered or reset. The truncation of the files also
// removes any partial write.
func (e *logEnd) beginTruncation() {
	e.truncations.Add(1)
	e.checkpointsWithin, e.hasPartialWrite = false, false
}

func (e *logEnd) truncationCount() int64 { return e.truncations.Load() }

// write writes b at position size, the end of the active segment s. If the write fails, it truncates whatever
// was written. If the truncation fails too, the next write, roll or close repeats it.
func (e *logEnd) write(s *segment, b []byte, size int64) error {
	if err := e.removePartialWrite(s); err != nil {
		return err
	}
	h, err := s.open()
	if err != nil {
		return err
	}
	defer h.Release()
	// The byte count of WriteAt does not show whether anything was written: os.File reports 0 for a write that
	// filled the disk with a part of b.
	_, err = h.WriteAt(b, size)
	e.hasPartialWrite = err != nil && h.Truncate(size) != nil
	return err
}

func (e *logEnd) needsTruncation() bool { return e.hasPartialWrite }

// removePartialWrite truncates the bytes that a failed write may have left in the active segment s.
func (e *logEnd) removePartialWrite(s *segment) error {
	if !e.hasPartialWrite {
		return nil
	}
	h, err := s.open()
	if err != nil {
		return err
	}
	defer h.Release()
	if err := h.Truncate(s.size.Load()); err != nil {
		return err
	}
	e.hasPartialWrite = false
	return nil
}

// noteEmptyBatch records that an appended batch without records ends before offset end.
func (e *logEnd) noteEmptyBatch(end batch.Offset) { e.lastEmpty.Store(int64(end)) }

// emptyBatchAppendedFrom reports whether an empty batch was appended at or after offset o since the load.
func (e *logEnd) emptyBatchAppendedFrom(o batch.Offset) bool { return int64(o) < e.lastEmpty.Load() }

// checkpointsAreWithin reports whether it is known that no checkpoint on disk names an offset after the end.
func (e *logEnd) checkpointsAreWithin() bool { return e.checkpointsWithin }

func (e *logEnd) setCheckpointsWithin(known bool) { e.checkpointsWithin = known }
