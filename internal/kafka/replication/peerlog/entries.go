package peerlog

import (
	"errors"
	"fmt"

	"github.com/kalda/kalda/internal/format/batch"
)

// ErrUncommitted means that a replica's log, or the part that it serves, ends at the fetched offset.
var ErrUncommitted = errors.New("the replica sent no committed records")

// EntriesBefore returns the whole entries of a response that lie before end, and the next offset to fetch.
func EntriesBefore(records []byte, at, end batch.Offset) (entries []byte, next batch.Offset, err error) {
	size := 0
	for next = at; next < end; {
		entry, _, err := batch.NextEntry(records[size:])
		if errors.Is(err, batch.ErrShort) {
			break
		}
		if err == nil {
			err = batch.VerifyEntry(entry)
		}
		if err != nil {
			return nil, at, err
		}
		last := batch.View(entry).BaseOffset()
		if last >= end { // Compaction has removed the rest of the range.
			return records[:size], end, checkOrder(records[size:])
		}
		if !batch.IsLegacy(entry) {
			last = batch.View(entry).LastOffset()
		}
		size, next = size+len(entry), last+1
	}
	if next <= at {
		return nil, at, fmt.Errorf("%w at offset %d", ErrUncommitted, at)
	}
	return records[:size], next, nil
}

// checkOrder fails if the first entry begins after the second. No checksum covers a base offset, and one that
// damage has raised would pass for a gap that compaction left.
func checkOrder(records []byte) error {
	first, rest, _ := batch.NextEntry(records)
	second, _, err := batch.NextEntry(rest)
	if err == nil && batch.View(second).BaseOffset() <= batch.View(first).BaseOffset() {
		return fmt.Errorf("%w: base offset %d is out of order", batch.ErrCorrupt, batch.View(first).BaseOffset())
	}
	return nil
}
