package seglog

import (
	"errors"

	"github.com/kalda/kalda/internal/disk/segscan"
	"github.com/kalda/kalda/internal/format/batch"
)

// ReadForConsumer is like Read, but omits batches from which compaction has removed all records, because some
// clients fail on them. Compaction keeps such an empty batch at the start of each leader epoch above 0. The
// slice skips leading empty batches, and ends before the next empty batch that starts an epoch. If only empty
// batches remain, the slice holds the last of them, so that the consumer's position advances.
//
// The slice also ends before what endBeforeUnreadable finds. That check reads every header, and is skipped
// for batches that this process has appended after its last empty one, which most fetches ask for.
func (l *Log) ReadForConsumer(from, bound batch.Offset, maxBytes int, minOne bool) (Slice, error) {
	mayHaveFillers := l.end.emptyBatchAppendedFrom(from)
	s, err := l.Read(from, bound, maxBytes, minOne)
	for err == nil && s.length > 0 {
		epochs := l.epochs.startingIn(from, bound)
		// Skip the header scan if the first batch has records (a batch without records has the size of a header)
		// and no epoch starts in the range. firstBatchSize is 0 (unknown) only for a recent append, which was
		// located in memory. After the last empty batch, it is known to have records without a disk read.
		mayBeginEmpty := s.firstBatchSize == batch.HeaderSize || s.firstBatchSize == 0 && mayHaveFillers
		if !mayBeginEmpty && len(epochs) == 0 {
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
		from = last.Last + 1
		next, nextErr := l.Read(from, bound, maxBytes, minOne)
		nothingFollows := next.length == 0 && (minOne || from >= bound)
		if nextErr != nil || nothingFollows { // The next fetch will report nextErr.
			next.Release()
			s.pos, s.length, s.endsEarly = last.Pos, batch.HeaderSize, true
			break
		}
		s.Release()
		s = next
	}
	if err == nil && s.length > 0 && (s.predatesLoad() || mayHaveFillers) {
		err = l.wrapErr("read", s.endBeforeUnreadable())
	}
	return s, err
}

// predatesLoad reports whether the slice begins in bytes that were not appended since the log was loaded.
func (s *Slice) predatesLoad() bool {
	ring := s.seg.recentAppends.Load()
	return ring == nil || s.pos < ring.firstPos
}

func isEmptyBatch(h *segscan.Header) bool { return h.Size == batch.HeaderSize && h.Magic == 2 }

// endBeforeUnreadable ends the slice before a damaged base offset, which no client can detect, or before two
// empty batches in a row, on which kafka-go panics. A mirror makes such pairs when it fills the gaps around
// its source's empty batches. Each cut costs a fetch, so two that both have a producer are sent, as Apache
// does. After an error the slice is released.
func (s *Slice) endBeforeUnreadable() error {
	sc := s.scan(nil)
	defer sc.Close()
	var wasEmpty, wasFiller bool
	for h := &sc.Header; sc.Next(); {
		isEmpty := isEmptyBatch(h)
		isFiller := isEmpty && sc.HeaderBytes().ProducerID() < 0
		if (wasEmpty && isFiller) || (wasFiller && isEmpty) {
			beforePair := int(h.Pos-s.pos) - batch.HeaderSize
			s.length, s.endsEarly = max(beforePair, batch.HeaderSize), true // The slice must keep a batch.
			return nil
		}
		wasEmpty, wasFiller = isEmpty, isFiller
	}
	return s.endAtUsableLen(sc)
}

// lastEmptyBatch returns the last of the consecutive empty batches that start at file position pos and end
// before offset bound. It verifies each batch's checksum and offset order, because the client never sees the
// batches that are skipped.
func (s *Slice) lastEmptyBatch(pos int64, bound batch.Offset) (last segscan.Header, found bool, err error) {
	sc := segscan.New(s.seg.scanRange(s.file))
	defer sc.Close()
	sc.Pos, sc.End, sc.Holes = pos, s.firstOffset, nil
	for h := &sc.Header; sc.Peek() && isEmptyBatch(h) && h.Last < bound; {
		if !sc.Next() || !sc.Verify() {
			return last, found, nil
		}
		last, found = *h, true
	}
	return last, found, sc.Err()
}

// endBeforeEmptyEpochStart shortens the slice so that it ends before the first empty batch that starts one of
// the epochs. The slice must not begin with an empty batch.
func (s *Slice) endBeforeEmptyEpochStart(epochs []EpochEntry, bound batch.Offset) error {
	for _, e := range epochs {
		pos, err := s.seg.positionOf(e.Start)
		switch {
		case errors.Is(err, ErrCorrupt): // The batches before the damage must stay readable.
			return nil
		case err != nil || pos >= s.pos+int64(s.length):
			return err
		case pos <= s.pos:
			continue
		}
		if _, empty, err := s.lastEmptyBatch(pos, bound); err != nil {
			return err
		} else if empty {
			s.length, s.endsEarly = int(pos-s.pos), true
			return nil
		}
	}
	return nil
}
