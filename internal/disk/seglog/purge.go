package seglog

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"slices"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// ErrNotRemoved means that a deleted file or folder is still on the disk. The next PurgeDeleted tries again.
var ErrNotRemoved = errors.New("deleted files remain")

// PurgeDeleted removes the deleted files and folders whose delay has passed, and retries the deletions of
// logs that failed for lack of space or descriptors. The owner calls it every few seconds.
// Once stop is closed, it leaves the remaining files to the next call.
func (d *Dir) PurgeDeleted(now int64, stop <-chan struct{}) error {
	_, err := d.removeDueFiles(now, stop)
	d.removalsMu.Lock()
	failedDeletes := d.failedDeletes
	d.failedDeletes = nil
	d.removalsMu.Unlock()
	for _, l := range failedDeletes {
		if retryErr := l.Delete(); !errors.Is(retryErr, ErrClosed) {
			err = errors.Join(err, retryErr)
		}
	}
	return err
}

// parallelRemovals returns how many files to remove at once. Where the file system discards blocks, a removal
// waits in the disk's queue. One at a time can then fall behind the producers, whereas many stall all syncs.
func parallelRemovals(overdueMs int64) int {
	const overdueMsPerRemoval = 15_000
	return int(min(1+overdueMs/overdueMsPerRemoval, vfs.ParallelSyncs))
}

// removeDueFiles removes the deleted files and folders whose delay has passed, and reports whether there were
// any.
func (d *Dir) removeDueFiles(now int64, stop <-chan struct{}) (found bool, err error) {
	d.removalsMu.Lock()
	var due []pendingRemoval
	var overdueMs int64
	d.pendingRemovals = slices.DeleteFunc(d.pendingRemovals, func(t pendingRemoval) bool {
		if t.dueMs > now {
			return false
		}
		due = append(due, t)
		overdueMs = max(overdueMs, now-t.dueMs)
		return true
	})
	d.removalsMu.Unlock()
	slices.SortStableFunc(due, func(a, b pendingRemoval) int { return cmp.Compare(a.dueMs, b.dueMs) })
	err = vfs.InParallel(parallelRemovals(overdueMs), due, func(t pendingRemoval) error {
		select {
		case <-stop:
			d.removalsMu.Lock()
			defer d.removalsMu.Unlock()
			d.pendingRemovals = append(d.pendingRemovals, t)
			return nil
		default:
		}
		err := d.fs.RemoveAll(t.path)
		if err != nil && !vfs.IsTransient(err) {
			err = d.removeOneByOne(t.path)
		}
		if err != nil {
			d.scheduleRemoval(t.path, 0)
			return fmt.Errorf("%w: %w", ErrNotRemoved, err)
		}
		return nil
	})
	return len(due) > 0, err
}

// removeOneByOne follows a failed RemoveAll. A file may have been created meanwhile, and some file systems on
// Windows lack the calls that os.RemoveAll uses. It follows no link, because only a real folder fails with
// "not empty".
func (d *Dir) removeOneByOne(path string) error {
	err := d.fs.Remove(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if !errors.Is(err, fs.ErrExist) {
		return err
	}
	entries, err := d.fs.ReadDir(path)
	for _, e := range entries {
		err = cmp.Or(err, d.removeOneByOne(filepath.Join(path, e.Name())))
	}
	return cmp.Or(err, d.fs.Remove(path))
}

// PurgeDeletedNow removes deleted files and folders without waiting for file.delete.delay.ms, and reports
// whether that freed anything. It is used when the disk is full. It takes no lock of a log, because its
// caller may hold one.
func (d *Dir) PurgeDeletedNow() bool {
	found, err := d.removeDueFiles(math.MaxInt64, nil)
	return found && err == nil // The next PurgeDeleted retries a failed removal, and reports the error.
}
