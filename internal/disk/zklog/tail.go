package zklog

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// endsAt reports whether the zeros at pos are the regular end of the file. A note there settles it, because a
// later batch that was synced would have overwritten the note.
func (w *window) endsAt(pos int64) (bool, error) {
	b, err := w.at(pos, noteZeros+noteSize)
	if _, ok := parseNote(b); ok || err != nil {
		return ok, err
	}
	end, err := w.dataEnd(pos)
	return end == pos, err
}

// checkTorn returns an error unless an unreadable record is a torn tail: a write that was never synced, and
// so never acknowledged.
//
//   - If the file ends in a note (see appendNote), the record is torn if it lies beyond what was synced.
//     The pages of that last batch reach the disk in any order, so valid records may follow; they are saved.
//   - Otherwise (Apache writes no notes) it is torn only if no valid record follows it.
func (w *window) checkTorn(c *cut) error {
	end, err := w.dataEnd(c.at)
	if err != nil || end <= headerSize {
		return err
	}
	synced, noted, err := w.note(end)
	if err != nil {
		return err
	}
	next, err := w.findFrame(max(c.at+1, headerSize), end)
	switch {
	case err != nil:
		return err
	case noted && c.at < synced, !noted && c.at < headerSize:
		return corrupt(c.file.path, c.at, "%s", c.reason)
	case !noted && next >= 0:
		return corrupt(c.file.path, c.at, "%s, and valid records follow at offset %d", c.reason, next)
	case next >= 0:
		c.recordsEnd = end
	}
	return nil
}

// note looks for the note that the file's last data is. Its checksum may end in zeros.
func (w *window) note(end int64) (synced int64, ok bool, err error) {
	for at := max(headerSize, end-noteZeros-noteSize); at <= end-noteZeros-noteSize+3; at++ {
		b, err := w.at(at, noteZeros+noteSize)
		if err != nil {
			return 0, false, err
		}
		if synced, ok := parseNote(b); ok {
			return synced, true, nil
		}
	}
	return 0, false, nil
}

// findFrame looks for a valid record between pos and end, at any byte; -1 when there is none.
func (w *window) findFrame(pos, end int64) (int64, error) {
	for pos+frameHead+txnHeader < end {
		b, err := w.at(pos, windowSize)
		if err != nil {
			return 0, err
		}
		b = bytes.Clone(b) // what follows moves the window
		for i := 0; i+frameHead <= len(b); i++ {
			at := pos + int64(i)
			n := plausible(b[i:], end-at)
			if n == 0 || w.byteAt(at+frameHead+n) != endMark {
				continue
			}
			data, err := w.frame(at)
			if bad := (*damage)(nil); err != nil && !errors.As(err, &bad) {
				return 0, err
			}
			if data != nil {
				return at, nil
			}
		}
		pos += int64(max(1, len(b)-frameHead+1))
	}
	return -1, nil
}

// plausible is a quick look at a record's header: the length of its transaction, or 0.
func plausible(b []byte, left int64) int64 {
	n := int64(int32(binary.BigEndian.Uint32(b[8:])))
	if b[0]|b[1]|b[2]|b[3] != 0 || n < txnHeader || frameHead+n+frameEnd > left {
		return 0
	}
	return n
}

// byteAt reads one byte without moving the window. If that fails it returns the end mark, so that the caller
// reads the whole record and meets the error.
func (w *window) byteAt(pos int64) byte {
	if pos >= w.base && pos < w.base+int64(len(w.buf)) {
		return w.buf[pos-w.base]
	}
	var one [1]byte
	if n, _ := w.f.ReadAt(one[:], pos); n == 0 {
		return endMark
	}
	return one[0]
}

// dataEnd returns where the zeros at the end of the file begin, at pos or later.
func (w *window) dataEnd(pos int64) (int64, error) {
	end := pos
	for ; pos < w.size; pos = w.skipHole(pos + windowSize) {
		b, err := w.at(pos, windowSize)
		if err != nil {
			return 0, err
		}
		if bytes.Count(b, []byte{0}) < len(b) {
			end = pos + int64(len(bytes.TrimRight(b, "\x00")))
		}
	}
	return end, nil
}

// skipHole returns the first offset from pos on that may hold data. Most of a preallocated log is a hole.
func (w *window) skipHole(pos int64) int64 { return vfs.SkipHole(w.f, pos, w.size) }
