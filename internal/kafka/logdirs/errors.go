package logdirs

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"syscall"

	"github.com/kalda/kalda/internal/disk/diskwatch"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// errorScope is how much an error of the disk takes out of service.
//
//	scope           errors                                      remedy
//	scopeShortage   no space, descriptors or memory             The operation is retried.
//	scopeOperation  a closed log, damaged batches               It fails. Package repair replaces the batches.
//	scopeReplica    a missing file, a failed read               Package repair replaces the log.
//	scopeDirectory  a failed write or sync, any other errno     The directory is offline until the next start.
//
// A node whose last directory goes offline exits, so that its supervisor starts it again.
type errorScope uint8

const (
	scopeShortage errorScope = iota
	scopeOperation
	scopeReplica
	scopeDirectory
)

func scopeOf(err error) errorScope {
	switch {
	case errors.Is(err, seglog.ErrSync): // Whatever the cause, only a start can tell what is on the disk.
		return scopeDirectory
	case vfs.IsTransient(err), errors.Is(err, partition.ErrStalled), errors.Is(err, errDeletionPending):
		return scopeShortage
	case errors.Is(err, seglog.ErrNotRemoved) && !errors.Is(err, syscall.EIO) && !errors.Is(err, syscall.EROFS):
		return scopeShortage // Another program may hold a deleted file open. That costs only space.
	case errors.Is(err, fs.ErrNotExist), errors.As(err, new(*diskwatch.FileError)):
		return scopeReplica
	case errors.As(err, new(syscall.Errno)):
		return scopeDirectory
	}
	return scopeOperation
}

// isTransient reports whether a retry may succeed.
func isTransient(err error) bool { return scopeOf(err) == scopeShortage }

// ReportError implements partition.Dir.
func (d *Dir) ReportError(p *partition.Partition, operation string, err error) {
	if d.shouldLog(err) {
		d.set.log.Error(operation+" failed", "partition", p.String(), "error", err)
	}
	if errors.Is(err, seglog.ErrCorrupt) {
		d.suspect(nameOf(p), suspicion{symptom: dataCorrupt})
	}
	d.failOnIOError(err)
}

// repeatedLogIntervalMs limits how often an error is logged that clients keep running into, such as a full
// disk. The node's own log file may be on the same disk.
const repeatedLogIntervalMs = 60_000

func (d *Dir) shouldLog(err error) bool {
	if scope := scopeOf(err); scope != scopeShortage && scope != scopeReplica {
		return true
	}
	now, last := d.set.cfg.Now().UnixMilli(), d.errorLoggedMs.Load()
	due := last == 0 || now < last || now-last >= repeatedLogIntervalMs
	return due && d.errorLoggedMs.CompareAndSwap(last, now)
}

// failOnIOError takes the directory offline if err has that scope.
func (d *Dir) failOnIOError(err error) {
	if scopeOf(err) == scopeDirectory {
		d.TakeOffline(err)
	}
}

func (d *Dir) onCheckpointError(err error) {
	if d.shouldLog(err) {
		d.set.log.Error("checkpoint failed in a log directory", "path", d.path, "error", err)
	}
	d.failIfUnusable(err)
}

func (d *Dir) onRemovalError(err error) {
	if d.shouldLog(err) {
		d.set.log.Error("removing deleted files failed in a log directory", "path", d.path, "error", err)
	}
	d.failIfUnusable(err)
}

// failIfUnusable takes the directory offline if a background task's error concerns all of it.
func (d *Dir) failIfUnusable(err error) {
	switch scopeOf(err) {
	case scopeShortage:
	case scopeReplica:
		d.failIfRemoved()
	case scopeOperation, scopeDirectory:
		d.TakeOffline(err)
	}
}

// failIfRemoved takes the directory offline if files are missing because all of it was emptied or unmounted.
func (d *Dir) failIfRemoved() {
	if _, err := d.watchedFS.Stat(filepath.Join(d.path, "meta.properties")); err != nil && !isTransient(err) {
		d.TakeOffline(err)
	}
}

// TakeOffline marks the directory as failed until the next start, which verifies its logs. The next heartbeat
// reports the failure.
func (d *Dir) TakeOffline(cause error) {
	if d.failed.Swap(true) {
		return
	}
	d.set.reportOffline(d.path, cause)
	go d.disk.MarkFailed() // This runs on its own goroutine because the disk may hang.
	go func() {            // So does this, because the caller may hold a partition's mutex.
		for p := range d.set.cfg.Table().Partitions() {
			if DirOf(p) == d {
				p.FailWaiters()
			}
		}
	}()
	if onFatal := d.set.cfg.OnFatal; onFatal != nil && len(d.set.onlineDirs()) == 0 {
		onFatal(fmt.Errorf("no usable log directory is left: %s: %w", d.path, cause))
	}
}

func (s *Set) reportOffline(path string, cause error) {
	s.anyFailed.Store(true)
	s.cfg.Metrics.OfflineLogDirs.Add(1)
	s.log.Error("log directory is offline; its partitions stay offline until it is repaired and the node is restarted",
		"path", path, "error", cause)
}
