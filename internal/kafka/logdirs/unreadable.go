package logdirs

import (
	"errors"
	"path/filepath"
	"time"

	"github.com/kalda/kalda/internal/disk/diskwatch"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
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

// Unreadable describes a log that cannot be read in full, and cannot be repaired in place.
type Unreadable struct {
	seglog.Unreadable
	Dir *Dir

	log       *seglog.Log // nil if it could not be opened
	checkedAt time.Time   // when a file's error was last confirmed; zero for other damage
}

// rereadInterval is how often a failed read is repeated. A bad sector can block a disk for seconds.
const rereadInterval = 30 * time.Second

// MarkUnreadable has UnreadableLogs return p's log, until it is replaced or the offset is deleted.
func (s *Set) MarkUnreadable(p *partition.Partition, log *seglog.Log, offset batch.Offset, err error) {
	damage := seglog.Unreadable{Err: err, Range: logdir.Range{First: offset, Next: offset + 1}}
	if !log.Loaded() {
		damage = seglog.Unreadable{Err: err, Unwritable: true}
	}
	s.unreadable.LoadOrStore(p, Unreadable{Unreadable: damage, Dir: DirOf(p), log: log})
}

// noteOpenError has UnreadableLogs return a log that cannot be opened because of its own files.
func (d *Dir) noteOpenError(p *partition.Partition, err error) {
	if errors.Is(err, seglog.ErrCorrupt) || scopeOf(err) == scopeReplica {
		d.set.unreadable.Store(p, Unreadable{Unreadable: seglog.Unreadable{Err: err, Unwritable: true}, Dir: d})
	}
}

// UnreadableLogs returns the logs in which the error of a file persists, the marked logs, and those with a
// hole of which no identical copy was found.
func (s *Set) UnreadableLogs() map[*partition.Partition]Unreadable {
	for _, d := range s.onlineDirs() {
		d.checkFileErrors()
	}
	found := map[*partition.Partition]Unreadable{}
	anyDamaged := false
	for p := range s.cfg.Table().Replicated {
		holes := p.Log().Holes()
		anyDamaged = anyDamaged || len(holes) > 0 || len(p.Gaps()) > 0
		for _, hole := range holes {
			if p.Damage.FailedRepairs()[hole].CopyDiffers {
				offsets := logdir.Range{First: hole.First, Next: hole.Next}
				found[p] = Unreadable{Unreadable: seglog.Unreadable{Err: hole, Range: offsets}, Dir: DirOf(p)}
			}
		}
	}
	for key, value := range s.unreadable.Range {
		p, u := key.(*partition.Partition), value.(Unreadable)
		deleted := u.Range.First < u.Range.Next && u.Range.Next <= p.LocalStart() && !u.Unwritable
		hosted := s.hostedPartition(nameOf(p)) == p
		switch {
		case deleted, p.Log() != u.log, u.Dir.Failed(), u.log != nil && !hosted:
			s.unreadable.Delete(p)
		case hosted: // A log is opened before its partition is published.
			found[p] = u
		}
	}
	s.anyUnreadable.Store(len(found) > 0)
	s.anyDamaged.Store(anyDamaged || len(found) > 0)
	return found
}

// checkFileErrors checks the logs that have had an error, and keeps checking those in which it persists.
func (d *Dir) checkFileErrors() {
	s := d.set
	for name, value := range d.fileErrors.Range {
		p, e := s.hostedPartition(name.(ident.TopicPartition)), value.(*diskwatch.FileError)
		stored, _ := s.unreadable.Load(p)
		known, _ := stored.(Unreadable)
		if d.Stalled() || e.Size > 0 && time.Since(known.checkedAt) < rereadInterval {
			continue
		}
		d.fileErrors.Delete(name)
		if p == nil || DirOf(p) != d {
			continue
		}
		log := p.Log()
		if damage := log.FindUnreadable(filepath.Base(e.Path), e.Pos, e.Size); damage.Err != nil {
			d.failIfRemoved()
			d.fileErrors.LoadOrStore(name, e)
			s.unreadable.Store(p, Unreadable{damage, d, log, time.Now()})
		} else if !known.checkedAt.IsZero() {
			s.unreadable.Delete(p)
		}
	}
}

// DropMissingSegments has a log go on without the segments that are gone, which are gaps from then on. It
// reports whether there were any. It waits for a move, whose copy may have them.
func (d *Dir) DropMissingSegments(p *partition.Partition) (dropped bool, err error) {
	if d.isLeftBy(p) {
		return false, nil
	}
	if dropped, err = p.DropMissingSegments(); dropped {
		d.set.unreadable.Delete(p) // Any other damage is found again.
		d.set.ResumeCleaning(p)
	}
	return dropped, err
}

// HasUnreadableLogs reports whether the last call of UnreadableLogs found any.
func (s *Set) HasUnreadableLogs() bool { return s.anyUnreadable.Load() }

// HasDamagedLogs is like HasUnreadableLogs, and also counts the replicated logs with a hole or a gap.
func (s *Set) HasDamagedLogs() bool { return s.anyDamaged.Load() }
