package seglog

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// A move ends with two renames on two disks, so a crash or a failing disk can leave two folders with the
// partition's name. Both get the marker file fileSwitching before the first rename, and the marker is removed
// only from the folder that will take the next records. So a folder without the marker is never stale. A
// folder with the marker is current only if the partition has no unmarked folder, which a startup can know
// only if it can read all log directories.

// markSwitching durably marks the log's folder as one that another folder may supersede.
func (l *Log) markSwitching() error {
	l.switchMarked.Store(true)
	err := l.RetryIfDiskFull(func() error {
		if err := l.CreateOnDisk(); err != nil {
			return err
		}
		return createIfMissing(l.dir.fs, l.filePath(fileSwitching))
	})
	if err == nil {
		err = l.dir.fs.SyncDir(l.Path())
	}
	return l.wrapErr("write the marker of a move", err)
}

// MarkSwitching durably creates the marker fileSwitching in a folder whose log is not open.
func (f *Folder) MarkSwitching(fsys vfs.FS) error {
	if err := createIfMissing(fsys, filepath.Join(f.Path, fileSwitching)); err != nil {
		return err
	}
	return fsys.SyncDir(f.Path)
}

// MarkCurrent removes the marker from the folder that will take the next records. A failure is only logged,
// because a leftover marker can keep the log offline but cannot make a stale folder current.
func (l *Log) MarkCurrent() {
	if !l.switchMarked.Swap(false) {
		return
	}
	err := l.dir.fs.Remove(l.filePath(fileSwitching))
	if err == nil {
		err = l.dir.fs.SyncDir(l.Path())
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		l.dir.warn("cannot remove the marker file of a move between log directories", "file", l.filePath(fileSwitching),
			"error", err)
	}
}

// MayBeStale reports whether the folder of a log has the marker of a move, or cannot be examined.
func (d *Dir) MayBeStale(topic string, partition int32) bool {
	absent, _ := isMissing(d.fs, filepath.Join(d.path, logName(topic, partition), fileSwitching))
	return !absent
}
