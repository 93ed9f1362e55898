package seglog

import (
	"errors"

	"github.com/kalda/kalda/internal/disk/segscan"
	"github.com/kalda/kalda/internal/format/batch"
)

// Scrub verifies about maxBytes of batches, starting at offset from, and adds any damage to Holes. It returns
// the offset at which to continue, even after an error, and how many bytes it read.
func (l *Log) Scrub(from batch.Offset, maxBytes int64) (next batch.Offset, read int64, err error) {
	return l.scrubFrom(from, maxBytes, l.LocalStart)
}

// ScrubDeleted is Scrub for the batches before the start of the log. They stay in their segment, where a
// replay or a rebuild of the indexes still reads them, so a wrong base offset there must be corrected too.
// next is at most the start of the log.
func (l *Log) ScrubDeleted(from batch.Offset, maxBytes int64) (next batch.Offset, read int64, err error) {
	next, read, err = l.scrubFrom(from, maxBytes, l.FirstSegmentBase)
	return min(next, l.LocalStart()), read, err
}

// scrubFrom skips the offsets before lowest, which is known only once the log is loaded.
func (l *Log) scrubFrom(
	from batch.Offset, maxBytes int64, lowest func() batch.Offset,
) (next batch.Offset, read int64, err error) {
	err = l.ensureLoaded()
	end, segs := l.EndOffset(), l.segments()
	from = max(from, lowest())
	i := floorSegment(segs, from)
	if err != nil || from >= end || i < 0 {
		return max(from, end), 0, err
	}
	if hole := l.HoleAt(from); hole != nil {
		return hole.Next, 0, nil
	}
	s := segs[i]
	if i+1 < len(segs) {
		end = segs[i+1].base
	}
	r, err := s.readerAt(from)
	if err == nil {
		defer r.close()
		r.verifyAll(min(maxBytes, scrubChunkBytes))
		for read < maxBytes && r.Next() {
			read += r.Header.Size
		}
		err = r.err()
		readFailed := err != nil && r.Stop == segscan.NoDamage
		if read > 0 && !r.atEnd() && !readFailed { // If damage stopped the reader, the next call begins with it.
			return r.End, read, nil
		}
	}
	if damage, ok := errors.AsType[*damageError](err); ok {
		read, err = s.size.Load()-damage.pos, s.rescan(damage.pos)
	}
	return end, read, l.wrapErr("verify checksums", err)
}

// ScrubRange verifies the batches in the offsets [from, to), and possibly some after them.
func (l *Log) ScrubRange(from, to batch.Offset) (err error) {
	for from < to && err == nil {
		var next batch.Offset
		if next, _, err = l.Scrub(from, scrubChunkBytes); next <= from { // The log was truncated meanwhile.
			break
		}
		from = next
	}
	return err
}

// scrubChunkBytes is how much Scrub reads at once.
const scrubChunkBytes = 128 << 10
