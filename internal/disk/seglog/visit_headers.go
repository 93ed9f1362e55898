package seglog

import (
	"errors"
	"fmt"
	"math"

	"github.com/kalda/kalda/internal/format/batch"
)

// VisitHeaders is Visit, but what fn gets of a batch is its header alone, unless it is a control batch.
// It skips entries of formats 0 and 1, which have no producer.
func (l *Log) VisitHeaders(from batch.Offset, fn func(v batch.View) error) error {
	if err := l.wake(); err != nil {
		return err
	}
	segs := l.segments()
	for i := max(floorSegment(segs, from), 0); i < len(segs); i++ {
		limit := batch.Offset(math.MaxInt64)
		if i+1 < len(segs) {
			limit = segs[i+1].base
		}
		if err := l.visitSegmentHeaders(segs[i], from, limit, fn); err != nil {
			return l.fault("read", err)
		}
	}
	return nil
}

// visitSegmentHeaders turns damage that ends a walk into a hole, and continues after the last batch that it
// saw. Skipping the rest of the segment would lose producers and markers. limit is the next segment's base.
func (l *Log) visitSegmentHeaders(s *segment, from, limit batch.Offset, fn func(v batch.View) error) error {
	for rescanned := false; ; rescanned = true {
		w := headerWalk{limit: limit, end: min(limit, l.EndOffset()), visit: fn, damagedAt: math.MaxInt64}
		if pos, err := s.position(from); err == nil {
			if complete, err := w.run(s, pos); err != nil || complete {
				return err
			}
		} else if !errors.Is(err, ErrCorrupt) {
			return err
		}
		if rescanned && w.next() <= from {
			return fmt.Errorf("%s: %w: no batch at offset %d", s.name(suffixLog), ErrCorrupt, from)
		}
		if err := l.rescan(s, w.damagedAt); err != nil {
			return err
		}
		from = max(from, w.next())
	}
}

// headerWalk is one pass over a segment's headers. No checksum covers a batch's length, and one that damage
// has raised skips the batches after it. So wherever offsets are skipped, the batch before them is verified.
type headerWalk struct {
	limit batch.Offset // a batch that reaches it has a damaged header
	end   batch.Offset // follows the segment's last batch, unless there is a gap
	visit func(v batch.View) error

	last      header // the last batch visited; its size is 0 before the first
	damagedAt int64  // the position of a batch that failed its checksum, or math.MaxInt64
}

// next returns the offset after the last batch visited, or 0.
func (w *headerWalk) next() batch.Offset {
	if w.last.size == 0 {
		return 0
	}
	return w.last.last + 1
}

// run visits the batches from pos on, and reports whether it saw all of them.
func (w *headerWalk) run(s *segment, pos int64) (complete bool, err error) {
	size := s.size.Load()
	if pos >= size {
		return true, nil
	}
	h, err := s.open()
	if err != nil {
		return false, err
	}
	defer h.release()
	var ok bool
	var stop error
	pos, err = walkHeaders(h, pos, size, func(hd *header, b []byte) bool {
		if hd.last >= w.limit {
			return false
		}
		if ok, stop = w.canSkipTo(h, hd.base); !ok {
			return false
		}
		if w.last = *hd; hd.magic != 2 {
			return true
		}
		if batch.View(b).Control() {
			b = make([]byte, hd.size)
			if stop = readFull(h.File, b, hd.pos); stop != nil {
				return false
			}
		}
		stop = w.visit(b)
		return stop == nil
	})
	if err = errors.Join(stop, err); err != nil || w.next() == w.limit {
		return err == nil, err
	}
	// Less than a header holds no producer, and a rescan could not make a hole of it.
	switch {
	case size-pos >= batch.HeaderSize:
		return false, nil
	case size-w.last.pos < batch.HeaderSize:
		return true, nil
	}
	return w.canSkipTo(h, w.end)
}

// canSkipTo reports whether no batch can be hidden between the last one visited and an offset.
func (w *headerWalk) canSkipTo(h *handle, offset batch.Offset) (bool, error) {
	if w.last.size == 0 || offset <= w.next() {
		return true, nil
	}
	intact, err := whole(h, &w.last)
	if !intact {
		w.damagedAt = w.last.pos
	}
	return intact, err
}
