package seglog

import (
	"encoding/binary"
	"fmt"
	"math"
	"os"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// A log of its own (OpenLog) has no replica to fetch from what a cut takes, and all that the node knows hangs
// on it: only what an append left torn may be cut off. Whole batches behind the damage say that it is none.

// damaged says, before anything is cut at pos, that whole batches would go with it.
func (l *Log) damaged(h *handle, c *scan, pos int64) error {
	if !l.dir.standalone {
		return nil
	}
	at, err := nextWhole(h, pos, c.s.size.Load())
	if err != nil {
		return err
	}
	file, found := c.s.name(suffixLog), c.s.name(suffixLog)
	segs := l.segments()
	for i := floorSegment(segs, c.s.base) + 1; at < 0 && i < len(segs); i++ {
		found = segs[i].name(suffixLog)
		if at, err = l.firstWhole(segs[i]); err != nil {
			return err
		}
	}
	if at < 0 {
		return nil
	}
	if c.back && c.gapPos >= 0 { // the jump forward was the damage
		pos = c.gapPos
	}
	return fmt.Errorf("%s: %w: no good batch at position %d, but a whole one at position %d of %s: not cutting what isn't a torn end", file, ErrCorrupt, pos, at, found)
}

// firstWhole is nextWhole from the start of a segment.
func (l *Log) firstWhole(s *segment) (int64, error) {
	h, err := s.open()
	if err != nil {
		return -1, err
	}
	defer h.release()
	info, err := h.Stat()
	if err != nil {
		return -1, err
	}
	return nextWhole(h, 0, info.Size())
}

// nextWhole finds the first position from pos on where an entry of any format passes its checksum; -1
// if there is none. It tries every byte: the damage may be in a length.
func nextWhole(f vfs.File, pos, size int64) (int64, error) {
	buf := make([]byte, readAhead)
	for size-pos >= batch.LogOverhead+legacyMin {
		b := buf[:min(readAhead, size-pos)]
		if err := readFull(f, b, pos); err != nil {
			return -1, err
		}
		tries := len(b) - batch.HeaderSize + 1
		if pos+int64(len(b)) == size {
			tries = len(b) // a legacy message can be shorter than a batch header
		}
		for i := range tries {
			h, ok := parseHeader(b[i:], pos+int64(i), size)
			if !ok || h.size > math.MaxInt32 || h.magic < 2 && !hasLegacyLengths(f, &h) {
				continue
			}
			whole := b[i:]
			if int64(len(whole)) < h.size {
				whole = make([]byte, h.size)
				if err := readFull(f, whole, h.pos); err != nil {
					return -1, err
				}
			}
			if batch.VerifyEntry(whole[:h.size]) == nil {
				return h.pos, nil
			}
		}
		pos += int64(tries)
	}
	return -1, nil
}

// hasLegacyLengths reports whether key and value fill a supposed message exactly. Many bytes look like the
// header of one, and this rules them out without reading all that they claim to cover.
func hasLegacyLengths(f vfs.File, h *header) bool {
	pos, end := h.pos+batch.LogOverhead+6+8*int64(h.magic), h.pos+h.size
	var length [4]byte
	for range 2 {
		if pos+4 > end {
			return false
		}
		if readFull(f, length[:], pos) != nil {
			return true // the caller reads the message next, and reports the error
		}
		pos += 4 + max(int64(int32(binary.BigEndian.Uint32(length[:]))), 0)
	}
	return pos == end
}

// ReadBatches calls fn with each verified batch of a file that nobody writes to; the bytes are valid during
// the call. It reports a torn tail as torn, and damage that a valid batch follows as ErrCorrupt.
func ReadBatches(fsys vfs.FS, name string, fn func(v batch.View) error) (torn bool, err error) {
	f, err := fsys.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return false, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return false, err
	}
	var stop error
	pos, err := walkBatches(f, 0, info.Size(), func(_ *header, b []byte) bool {
		if batch.Verify(b) != nil {
			return false
		}
		stop = fn(b)
		return stop == nil
	})
	if stop != nil {
		return false, fmt.Errorf("batch at position %d: %w", pos, stop)
	}
	if err != nil || pos == info.Size() {
		return false, err
	}
	at, err := nextWhole(f, pos, info.Size())
	if at >= 0 {
		err = fmt.Errorf("%w: no valid batch at position %d, but one follows at position %d", ErrCorrupt, pos, at)
	}
	return err == nil, err
}
