package seglog

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/logdir"
)

// A Move ends with two renames on two disks: the copy gets the partition's name, and the source is renamed
// for deletion. They cannot be atomic, so a crash or a failing disk can leave two folders with the
// partition's name. Both folders get the marker file logdir.FileSwitchMarker before the first rename, and the
// marker is removed only from the folder to which the next records will be appended. So a folder without the
// marker is never stale. A folder with the marker is current only if the partition has no unmarked folder,
// which a startup can know only if it can read all log directories.

// createSwitchMarker durably marks the log's folder as one that another folder may supersede.
func (l *Log) createSwitchMarker() error {
	l.folder.noteSwitchMarker()
	err := l.RetryIfDiskFull(func() error {
		if err := l.CreateOnDisk(); err != nil {
			return err
		}
		return vfs.CreateIfMissing(l.dir.fs, l.filePath(logdir.FileSwitchMarker))
	})
	if err == nil {
		err = l.dir.fs.SyncDir(l.Path())
	}
	return l.wrapErr("create the marker file .kalda_switching for a move between log directories", err)
}

// RemoveSwitchMarker removes logdir.FileSwitchMarker from the log's folder, which declares that this folder
// is the partition's current one. A failure is only logged, because a leftover marker can keep the log
// offline but cannot make a stale folder current.
func (l *Log) RemoveSwitchMarker() {
	err := l.folder.removeSwitchMarker(l.dir.fs)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		l.dir.warn("cannot remove the marker file of a move between log directories", "file", l.filePath(logdir.FileSwitchMarker),
			"error", err)
	}
}

// MayBeStale reports whether the folder of a log has the marker file logdir.FileSwitchMarker, or cannot be
// examined.
func (d *Dir) MayBeStale(topic string, partition int32) bool {
	marker := filepath.Join(d.path, logdir.LogName(topic, partition), logdir.FileSwitchMarker)
	absent, _ := isMissing(d.fs, marker)
	return !absent
}
