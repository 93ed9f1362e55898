package seglog

import (
	"slices"

	"github.com/kalda/kalda/internal/format/batch"
)

const (
	diskSectorBytes = 512  // A disk writes or loses at least this much at once.
	writebackBytes  = 4096 // The kernel writes files back in multiples of this.
)

// isUnwrittenTail reports whether the invalid bytes from pos to the end of a file show that an append never
// reached the disk in full, so that no sync can have covered it. There are two such signs:
//
//   - The bytes are zeros, and the batch's length field shares a sector with the valid batch before it. That
//     sector is intact, and older than the append.
//   - The file ends at a page boundary within the batch. Every sync leaves it at a batch boundary.
//
// Anything else may be a synced batch that was damaged later.
func isUnwrittenTail(h *handle, pos, size int64) (bool, error) {
	buf := make([]byte, min(size-pos, writebackBytes))
	if err := readFull(h.File, buf, pos); err != nil {
		return false, err
	}
	if size%writebackBytes == 0 && (len(buf) < batch.LogOverhead || int64(batch.View(buf).Size()) > size-pos) {
		intact, err := findIntactEntry(h, pos, size) // If there is one, the length is damaged.
		return err == nil && intact < 0, err
	}
	if inSector := pos % diskSectorBytes; inSector == 0 || inSector+batch.LogOverhead > diskSectorBytes {
		return false, nil
	}
	for ; pos < size; pos += int64(len(buf)) {
		buf = buf[:min(size-pos, writebackBytes)]
		if err := readFull(h.File, buf, pos); err != nil || slices.Max(buf) != 0 {
			return false, err
		}
	}
	return true, nil
}
