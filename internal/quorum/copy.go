package quorum

import (
	"errors"
	"path/filepath"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// ReplacedDir holds the last log that a leader's snapshot replaced. It is named like a stray, which both
// Kalda and Apache Kafka leave alone. The name is fixed, so there is at most one such copy.
const ReplacedDir = partitionDir + ".00000000000000000000000000000000-stray"

// CopyLog durably copies the segments and snapshots of a metadata log into an empty folder. Opening the log
// derives the other files.
func CopyLog(fsys vfs.FS, from, to string) error {
	entries, err := fsys.ReadDir(from)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if ext := filepath.Ext(e.Name()); ext != ".log" && ext != checkpoint {
			continue
		}
		if err := vfs.CopyFile(fsys, filepath.Join(from, e.Name()), filepath.Join(to, e.Name()), 0); err != nil {
			return err
		}
	}
	return fsys.SyncDir(to)
}

// keepReplacedLog copies a log that a leader's snapshot is about to replace. Nothing shows whether the
// snapshot continues this log or stems from voters that have lost their disks, and then this may be the last
// good copy. A log without records is an earlier snapshot's result, and does not displace the copy. Nor does
// a failure stop the node: with a full disk, it needs the newer metadata to free space.
func (s *diskStore) keepReplacedLog() {
	if !s.keepReplaced || s.log.StartOffset() == s.log.EndOffset() {
		return
	}
	to := filepath.Join(s.parent, ReplacedDir)
	if err := s.copyTo(to); err != nil {
		s.logger.Warn("cannot keep a copy of the metadata log that the leader's snapshot replaces",
			"error", errors.Join(err, s.fs.RemoveAll(to)))
		return
	}
	s.logger.Info("kept a copy of the metadata log that the leader's snapshot replaces", "path", to)
}

func (s *diskStore) copyTo(folder string) error {
	if err := s.fs.RemoveAll(folder); err != nil {
		return err
	}
	if err := s.fs.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	return errors.Join(CopyLog(s.fs, s.dir, folder), s.fs.SyncDir(s.parent))
}
