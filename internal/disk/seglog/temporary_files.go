package seglog

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/disk/segscan"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// folderCleanup completes or undoes the deletions, truncations and segment swaps that a crash has
// interrupted. It works on the files alone, before the log has any segments in memory.
type folderCleanup struct {
	fs     vfs.FS
	folder *logFolder
}

// run removes .deleted and .cleaned files, completes committed segment swaps, and returns
// the remaining names. A .swap file is committed unless a .cleaned file with the same or a lower base offset
// exists. See Rewriting.swapSegments.
func (c folderCleanup) run(names []string) ([]string, error) {
	if err := c.revokeOutdatedSwap(names); err != nil {
		return nil, err
	}
	firstCleaned := batch.Offset(math.MaxInt64)
	for _, name := range names {
		if base, _, ok := logdir.ParseSegmentName(name); ok && strings.HasSuffix(name, logdir.SuffixCleaned) {
			firstCleaned = min(firstCleaned, base)
		}
	}
	var keep, swaps, uncommitted, leftovers []string
	for _, name := range names {
		base, _, ok := logdir.ParseSegmentName(name)
		isSwap := ok && strings.HasSuffix(name, logdir.SuffixSwap)
		switch {
		case !isTemporaryFile(name), name == logdir.FileResetMarker && !slices.ContainsFunc(names, isSegment):
			keep = append(keep, name)
		case isSwap && base < firstCleaned:
			swaps = append(swaps, name)
		case isSwap:
			uncommitted = append(uncommitted, name)
		default: // a .deleted or .cleaned file
			leftovers = append(leftovers, name)
		}
	}
	lo, hi, err := c.swapRange(keep, swaps)
	if err != nil {
		return nil, err
	}
	// As in Apache Kafka, the .cleaned files go last. A .swap file that outlived them would count as committed.
	for _, name := range slices.Concat(uncommitted, leftovers) {
		if err := c.syncInterruptedTruncation(name); err != nil {
			return nil, err
		}
		if err := c.fs.Remove(c.folder.file(name)); err != nil {
			return nil, err
		}
	}
	if len(swaps) == 0 {
		return keep, nil
	}
	return c.finishSwaps(keep, swaps, lo, hi)
}

// revokeOutdatedSwap renames the first .swap segment back to .cleaned, on disk and in names, if a segment
// covers more than it does. Either the swap has not removed any old segment yet, or it is left from an
// earlier pass of a copy, and would replace the result of a later compaction.
func (c folderCleanup) revokeOutdatedSwap(names []string) error {
	i := slices.IndexFunc(names, func(name string) bool {
		return isTemporaryFile(name) && strings.HasSuffix(name, logdir.SuffixLog+logdir.SuffixSwap)
	})
	base := lastSegmentBase(names[:max(i, 0)])
	if base == NoOffset {
		return nil
	}
	swapBase, _, _ := logdir.ParseSegmentName(names[i])
	swapEnd, swapErr := c.endOffsetOfFile(names[i], swapBase)
	end, err := c.endOffsetOfFile(logdir.SegmentName(base)+logdir.SuffixLog, base)
	if err := errors.Join(swapErr, err); err != nil || end <= swapEnd {
		return err
	}
	swap := names[i]
	names[i] = logdir.SegmentName(swapBase) + logdir.SuffixLog + logdir.SuffixSwap + logdir.SuffixCleaned
	return c.fs.Rename(c.folder.file(swap), c.folder.file(names[i]))
}

// swapRange returns the offsets [lo, hi) that the committed .swap files span. swaps are their names, and keep
// those of the folder's other files.
//
// The files are trusted, as in Apache Kafka. If damage has raised the last base offset, but not past the
// active segment, the segments in between are deleted. That takes a crash during the swap as well.
func (c folderCleanup) swapRange(keep, swaps []string) (lo, hi batch.Offset, _ error) {
	lo, hi = math.MaxInt64, -1
	for _, name := range swaps {
		base, suffix, _ := logdir.ParseSegmentName(name)
		if suffix != logdir.SuffixLog+logdir.SuffixSwap {
			continue
		}
		end, err := c.endOffsetOfFile(name, base)
		if err != nil {
			return 0, 0, err
		}
		lo, hi = min(lo, base), max(hi, end)
	}
	// No checksum covers a batch's base offset. But no swap merges the active segment into an earlier one.
	if active := lastSegmentBase(keep); lo < active && active < hi {
		swap := c.folder.file(logdir.SegmentName(lo) + logdir.SuffixLog + logdir.SuffixSwap)
		return 0, 0, fmt.Errorf("%s: %w: an interrupted compaction claims the offsets up to %d, but the active segment starts at %d",
			swap, ErrCorrupt, hi-1, active)
	}
	return lo, hi, nil
}

// finishSwaps completes a committed segment swap. It removes the segments that start in its swapRange,
// renames the .swap files to their final names, and syncs the folder. It returns the resulting names.
func (c folderCleanup) finishSwaps(keep, swaps []string, lo, hi batch.Offset) ([]string, error) {
	replaced := func(name string) bool {
		base, suffix, ok := logdir.ParseSegmentName(name)
		return ok && suffix != logdir.SuffixSnapshot && base >= lo && base < hi
	}
	for _, name := range keep {
		if replaced(name) {
			if err := c.fs.Remove(c.folder.file(name)); err != nil {
				return nil, err
			}
		}
	}
	keep = slices.DeleteFunc(keep, replaced)
	for _, name := range swaps {
		to := strings.TrimSuffix(name, logdir.SuffixSwap)
		if err := c.fs.Rename(c.folder.file(name), c.folder.file(to)); err != nil {
			return nil, err
		}
		keep = append(keep, to)
	}
	slices.Sort(keep)
	// An empty .swap segment spans no offsets, so the old file of its name was not dropped from keep. That name
	// is now listed twice.
	keep = slices.Compact(keep)
	return keep, c.fs.SyncDir(c.folder.path())
}

// lastSegmentBase returns the base offset of the last segment in the sorted file names, or NoOffset.
func lastSegmentBase(names []string) batch.Offset {
	for _, name := range slices.Backward(names) {
		if base, suffix, ok := logdir.ParseSegmentName(name); ok && suffix == logdir.SuffixLog {
			return base
		}
	}
	return NoOffset
}

// endOffsetOfFile returns the offset after the last batch of a log file, or base if the file is empty.
func (c folderCleanup) endOffsetOfFile(name string, base batch.Offset) (batch.Offset, error) {
	f, err := c.fs.OpenFile(c.folder.file(name), 0, 0)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	end := base
	_, err = segscan.Walk(f, 0, info.Size(), func(h *segscan.Header) bool { end = h.Last + 1; return true })
	return end, err
}

// syncInterruptedTruncation syncs a segment's log file if name is the marker file that an interrupted
// truncateAndSync has left for that segment.
func (c folderCleanup) syncInterruptedTruncation(name string) error {
	base, suffix, _ := logdir.ParseSegmentName(name)
	if suffix != suffixTruncating {
		return nil
	}
	return c.folder.syncFile(c.fs, logdir.SegmentName(base)+logdir.SuffixLog)
}
