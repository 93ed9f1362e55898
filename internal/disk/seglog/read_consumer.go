package seglog

import (
	"errors"
	"sort"

	"github.com/kalda/kalda/internal/format/batch"
)

// ReadForConsumer is Read for clients that cannot handle the emptied batches of a compacted log, above all
// those that stay at the starts of leader epochs. The slice begins after any emptied batches, and ends before
// an emptied epoch start. If nothing follows them, it is the last one alone, so that the consumer advances.
func (l *Log) ReadForConsumer(from, bound batch.Offset, maxBytes int, minOne bool) (Slice, error) {
	s, err := l.Read(from, bound, maxBytes, minOne)
	for err == nil && s.n > 0 {
		epochs := l.epochsStartingIn(from, bound)
		// The size of the first batch is unknown only among the latest appends, whose reads stay free of I/O.
		if s.firstBatchSize != batch.HeaderSize && len(epochs) == 0 {
			break
		}
		last, found, readErr := s.lastEmptyBatch(s.pos, bound)
		if readErr == nil && !found {
			readErr = s.endBeforeEmptyEpochStart(epochs, bound)
		}
		if readErr != nil {
			s.Release()
			return Slice{}, l.wrapErr("read", readErr)
		}
		if !found {
			break
		}
		from = last.last + 1
		next, nextErr := l.Read(from, bound, maxBytes, minOne)
		if nextErr != nil || next.n == 0 && (minOne || from >= bound) { // The next fetch gets the error.
			next.Release()
			s.pos, s.n, s.endsEarly = last.pos, batch.HeaderSize, true
			break
		}
		s.Release()
		s = next
	}
	return s, err
}

func (l *Log) epochsStartingIn(from, bound batch.Offset) []EpochEntry {
	all := l.epochs.entries()
	if len(all) > 0 && all[0].Epoch == 0 { // Compaction does not keep its first batch.
		all = all[1:]
	}
	all = all[sort.Search(len(all), func(i int) bool { return all[i].Start >= from }):]
	return all[:sort.Search(len(all), func(i int) bool { return all[i].Start >= bound })]
}

// lastEmptyBatch returns the last of the emptied batches that follow each other from pos on, below bound. No
// client checks a skipped batch, so it must be intact and in order.
func (s *Slice) lastEmptyBatch(pos int64, bound batch.Offset) (last header, found bool, err error) {
	_, err = walkHeaders(s.h, pos, s.seg.size.Load(), func(hd *header, b []byte) bool {
		if found && hd.base <= last.last {
			found = false
			return false
		}
		if hd.size != batch.HeaderSize || hd.magic != 2 || hd.last >= bound || batch.Verify(b) != nil {
			return false
		}
		last, found = *hd, true
		return true
	})
	return last, found, err
}

// endBeforeEmptyEpochStart shortens a slice that does not begin with an emptied batch.
func (s *Slice) endBeforeEmptyEpochStart(epochs []EpochEntry, bound batch.Offset) error {
	for _, e := range epochs {
		pos, err := s.seg.positionOf(e.Start)
		switch {
		case errors.Is(err, ErrCorrupt): // The batches before the damage must stay readable.
			return nil
		case err != nil || pos >= s.pos+int64(s.n):
			return err
		case pos <= s.pos:
			continue
		}
		if _, empty, err := s.lastEmptyBatch(pos, bound); err != nil {
			return err
		} else if empty {
			s.n, s.endsEarly = int(pos-s.pos), true
			return nil
		}
	}
	return nil
}
