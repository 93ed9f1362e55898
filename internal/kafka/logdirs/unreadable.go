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

// An error in one of a log's files does not prove that the log is damaged. Most missing files, for example,
// are harmless. So a log becomes unreadable in two steps. The error leaves a suspicion in Dir.suspicions, and
// checkSuspicions later either drops it, or confirms it with a finding in Set.findings. A caller that has
// seen the damage itself stores a finding directly. UnreadableLogs returns the findings that still apply.

// symptom is the reason for a suspicion.
type symptom int8

const (
	fileMissing symptom = iota // A file of the log was not found.
	dataCorrupt                // An operation met corrupt data, so the log may be impossible to load.
	readFailed                 // The disk could not read a range of a file.
)

// suspicion is an error in a log's files that checkSuspicions has to check.
type suspicion struct {
	symptom symptom

	// For readFailed, these give the read to repeat. Otherwise they are zero, and the check repeats none.
	file string // the name within the log's folder
	pos  int64
	size int
}

// evidence says how the damage of a finding became known.
type evidence int8

const (
	noEvidence       evidence = iota // The log has no finding.
	openFailed                       // The log cannot be opened because of its own files.
	markedByCaller                   // MarkUnreadable has reported the damage.
	confirmedByCheck                 // A suspicion has been confirmed. The finding ends when a check passes.
)

// finding is the known damage of a partition's log.
type finding struct {
	Unreadable
	evidence    evidence
	log         *seglog.Log // the damaged log; nil for openFailed, like the partition's own
	confirmedAt time.Time   // for confirmedByCheck, the time of the latest check
}

// Unreadable describes a log that cannot be read in full, and cannot be repaired in place.
type Unreadable struct {
	seglog.Unreadable
	Dir *Dir
}

// rereadInterval is how often a failed read is repeated. A bad sector can block a disk for seconds.
const rereadInterval = 30 * time.Second

// onFileError suspects the log to which a file belongs, if there is one.
func (d *Dir) onFileError(e *diskwatch.FileError) {
	name, ofLog := seglog.LogOfFile(e.Path)
	switch {
	case !ofLog:
	case e.IsMissing():
		d.suspect(name, suspicion{symptom: fileMissing})
	default:
		d.suspect(name, suspicion{symptom: readFailed, file: filepath.Base(e.Path), pos: e.Pos, size: e.Size})
	}
}

// suspect stores a log's suspicion. Only a failed read replaces an earlier one, because its check includes
// the checks of the other symptoms.
func (d *Dir) suspect(name ident.TopicPartition, sus suspicion) {
	if sus.symptom == readFailed {
		d.suspicions.Store(name, sus)
	} else {
		d.suspicions.LoadOrStore(name, sus)
	}
}

// MarkUnreadable has UnreadableLogs return p's log, until it is replaced or the offset is deleted.
func (s *Set) MarkUnreadable(p *partition.Partition, log *seglog.Log, offset batch.Offset, err error) {
	damage := seglog.Unreadable{Err: err, Range: logdir.Range{First: offset, Next: offset + 1}}
	if !log.Loaded() {
		damage = seglog.Unreadable{Err: err, Unwritable: true}
	}
	marked := finding{Unreadable: Unreadable{damage, DirOf(p)}, evidence: markedByCaller, log: log}
	s.findings.LoadOrStore(p, marked)
}

// noteOpenError has UnreadableLogs return a log that cannot be opened because of its own files.
func (d *Dir) noteOpenError(p *partition.Partition, err error) {
	if errors.Is(err, seglog.ErrCorrupt) || scopeOf(err) == scopeReplica {
		damage := seglog.Unreadable{Err: err, Unwritable: true}
		d.set.findings.Store(p, finding{Unreadable: Unreadable{damage, d}, evidence: openFailed})
	}
}

// UnreadableLogs returns the logs in which the error of a file persists, the marked logs, and those with a
// hole of which no identical copy was found.
func (s *Set) UnreadableLogs() map[*partition.Partition]Unreadable {
	for _, d := range s.onlineDirs() {
		d.checkSuspicions()
	}
	found := map[*partition.Partition]Unreadable{}
	anyDamaged := false
	for p := range s.cfg.Table().Replicated {
		holes := p.Log().Holes()
		anyDamaged = anyDamaged || len(holes) > 0 || len(p.Gaps()) > 0
		for _, hole := range holes {
			if p.Damage.FailedRepairs()[hole].CopyDiffers {
				offsets := logdir.Range{First: hole.First, Next: hole.Next}
				found[p] = Unreadable{seglog.Unreadable{Err: hole, Range: offsets}, DirOf(p)}
			}
		}
	}
	for key, value := range s.findings.Range {
		p, f := key.(*partition.Partition), value.(finding)
		deleted := f.isDeletedFrom(p)
		hosted := s.hostedPartition(nameOf(p)) == p
		switch {
		case deleted:
			s.findings.Delete(p)
		case p.Log() != f.log, f.Dir.Failed(): // The log has been opened or replaced, or is offline anyway.
			s.findings.Delete(p)
		case hosted:
			found[p] = f.Unreadable
		case f.evidence == openFailed:
			// The finding stays, because a log is opened before its partition is published.
		default: // The partition is no longer hosted.
			s.findings.Delete(p)
		}
	}
	s.anyUnreadable.Store(len(found) > 0)
	s.anyDamaged.Store(anyDamaged || len(found) > 0)
	return found
}

// isDeletedFrom reports whether the damage has ended because its offsets have been deleted from p's log.
func (f *finding) isDeletedFrom(p *partition.Partition) bool {
	hasOffsets := f.Range.First < f.Range.Next
	return hasOffsets && f.Range.Next <= p.LocalStart() && !f.Unwritable
}

// isRecentlyConfirmed reports whether a check has confirmed the damage within rereadInterval.
func (f *finding) isRecentlyConfirmed() bool {
	return f.evidence == confirmedByCheck && time.Since(f.confirmedAt) < rereadInterval
}

// findingOf returns p's finding, or one with noEvidence. p may be nil.
func (s *Set) findingOf(p *partition.Partition) finding {
	if f, ok := s.findings.Load(p); ok {
		return f.(finding)
	}
	return finding{evidence: noEvidence}
}

// checkSuspicions checks the suspected logs. A log stays suspected for as long as the checks find damage.
func (d *Dir) checkSuspicions() {
	s := d.set
	for key, value := range d.suspicions.Range {
		name, sus := key.(ident.TopicPartition), value.(suspicion)
		p := s.hostedPartition(name)
		known := s.findingOf(p)
		if d.Stalled() || (sus.symptom == readFailed && known.isRecentlyConfirmed()) {
			continue
		}
		d.suspicions.Delete(name)
		if p == nil || DirOf(p) != d {
			continue
		}
		log := p.Log()
		damage := log.FindUnreadable(sus.file, sus.pos, sus.size)
		switch {
		case damage.Err != nil:
			d.failIfRemoved()
			d.suspicions.LoadOrStore(name, sus) // A suspicion that arose during the check is newer.
			s.findings.Store(p, finding{
				Unreadable: Unreadable{damage, d}, log: log,
				evidence: confirmedByCheck, confirmedAt: time.Now(),
			})
		case known.evidence == confirmedByCheck: // This check cannot disprove the other kinds of evidence.
			s.findings.Delete(p)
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
		d.set.findings.Delete(p) // Any other damage is found again.
		d.set.ResumeCleaning(p)
	}
	return dropped, err
}

// HasUnreadableLogs reports whether the last call of UnreadableLogs found any.
func (s *Set) HasUnreadableLogs() bool { return s.anyUnreadable.Load() }

// HasDamagedLogs is like HasUnreadableLogs, and also counts the replicated logs with a hole or a gap.
func (s *Set) HasDamagedLogs() bool { return s.anyDamaged.Load() }
