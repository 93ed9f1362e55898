package logdirs

import (
	"path/filepath"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/diskwatch"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// onFileError notes a log for UnreadableLogs to check. Most missing files are harmless.
func (d *Dir) onFileError(e *diskwatch.FileError) {
	switch name, ofLog := seglog.LogOfFile(e.Path); {
	case !ofLog:
	case e.Size == 0: // The check of a failed read also finds missing files.
		d.fileErrors.LoadOrStore(name, e)
	default:
		d.fileErrors.Store(name, e)
	}
}

// Unreadable describes a log with a segment that is missing or cannot be read.
type Unreadable struct {
	Offset batch.Offset // where that segment begins
	Err    error
}

// UnreadableLogs checks the logs that have had an error since the last call, and returns those in which it
// persists. The check itself then counts as such an error.
func (s *Set) UnreadableLogs() map[*partition.Partition]Unreadable {
	found := map[*partition.Partition]Unreadable{}
	for _, d := range s.onlineDirs() {
		for name, value := range d.fileErrors.Range {
			d.fileErrors.Delete(name)
			p, e := s.hostedPartition(name.(seglog.TopicPartition)), value.(*diskwatch.FileError)
			if p == nil || DirOf(p) != d || d.Stalled() {
				continue
			}
			if offset, err := p.Log().FindUnreadable(filepath.Base(e.Path), e.Pos, e.Size); err != nil {
				d.failIfRemoved()
				found[p] = Unreadable{offset, err}
			}
		}
	}
	s.anyUnreadable.Store(len(found) > 0)
	return found
}

// HasUnreadableLogs reports whether the last call of UnreadableLogs found any.
func (s *Set) HasUnreadableLogs() bool { return s.anyUnreadable.Load() }

// ForgetFileErrors keeps UnreadableLogs from checking p's log until its next error. A read of a bad sector
// can block a disk for seconds.
func (s *Set) ForgetFileErrors(p *partition.Partition) { DirOf(p).fileErrors.Delete(nameOf(p)) }

// HasRoomFor reports whether a tenth of the directory's file system stays free after that many more bytes.
func (d *Dir) HasRoomFor(bytes int64) bool {
	total, usable := d.watchedFS.Space(d.path)
	return usable < 0 || usable-bytes >= total/10
}

// SetAside replaces the log of a follower outside the ISR with an empty one, and returns the new path of the
// old folder. That is kept as a stray, because the leader's log may be damaged elsewhere. The steps are:
//
//  1. Durably record that the replica has lost records. This also shows that the device still works.
//  2. Rename the folder, and start a new log.
func (s *Set) SetAside(p *partition.Partition, leaderEpoch int32) (stray string, err error) {
	s.placementMu.Lock()
	defer s.placementMu.Unlock()
	d := DirOf(p)
	s.raiseDoubt(nameOf(p), replica.DoubtLost)
	s.saveCurrentDoubts()
	if err := d.checkDoubtsSaved(); err != nil {
		return "", err
	}
	if m := s.moves.lookup(p); m != nil {
		m.cancel()
	}
	err = p.ReplaceLog(leaderEpoch, func() (*seglog.Log, error) {
		if stray, err = d.disk.RenameToStray(p.Topic(), p.Number()); err != nil {
			return nil, err
		}
		return d.disk.Open(p.LogSpec())
	})
	if err != nil {
		d.failOnIOError(err)
		return "", err
	}
	s.cleaner.forget(p)
	s.createFolder(p)
	return stray, nil
}
