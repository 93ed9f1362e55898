package logdirs

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/core/startup"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// A replica is in doubt if it may lack records that it once had. If such a replica is elected, it catches up
// with the other replicas before it leads (see replica.Doubt). There are two kinds of evidence for a doubt:
// the directory was not shut down cleanly, or the log's folder is missing. The doubt must be on disk before
// its evidence disappears. The first kind disappears after the logs are opened, when the directory records
// the id of the machine's current boot. The second disappears when the folder is created again. Doubts that
// have ended are removed later, by the periodic task forgetSettledDoubts.
//
// Every directory stores the doubts of all logs of the broker, so that a log keeps its doubt when it moves to
// another directory. Set.placementMu guards Set.doubts, and Dir.doubtFileMu guards each file.

// doubtList is what the files of doubts are to hold.
type doubtList struct {
	doubts seglog.Doubts
	raises int // how often saveDoubts has been called; a file that has missed a call may lack a doubt
}

// doubtWrite is the result of writing a doubtList to one directory.
type doubtWrite struct {
	raises int
	err    error
}

// loadDoubts adds the doubts of a directory that was just opened to Set.doubts: those in the directory's
// file, and those that follow from how the broker's last run ended.
func (d *Dir) loadDoubts() (err error) {
	var allInDoubt bool
	if d.savedDoubts, allInDoubt, err = seglog.LoadDoubts(d.watchedFS, d.path); err != nil {
		return err
	}
	for name, level := range d.savedDoubts {
		d.set.raiseDoubt(name, replica.StoredDoubt(level))
	}
	level := replica.NoDoubt
	switch clean, _ := d.disk.CleanShutdown(); {
	case allInDoubt, d.disk.MayHaveLostWrites() && !d.disk.LastRunSyncedAllLogs():
		level = replica.DoubtLost
	case d.disk.MayHaveLostWrites():
		level = replica.DoubtSynced
	case !clean:
		level = replica.DoubtCrashed
	}
	for _, name := range slices.Concat(d.disk.UnopenedLogs(), d.disk.UnopenedFutures()) {
		d.set.raiseDoubt(name, level)
	}
	if allInDoubt {
		d.savedDoubts, d.mustSaveDoubts = nil, true
	}
	return nil
}

func (s *Set) raiseDoubt(name ident.TopicPartition, level replica.Doubt) {
	if level > s.doubts[name] {
		s.doubts[name] = level
	}
}

// storedDoubts returns Set.doubts in the form that the files have.
func (s *Set) storedDoubts() seglog.Doubts {
	stored := make(seglog.Doubts, len(s.doubts))
	for name, level := range s.doubts {
		stored[name] = level.Stored()
	}
	return stored
}

// AssignDoubts sets the doubt of newly hosted partitions. Call it inside WithPlacementLock, before OpenLogs.
// isNew identifies the replicas that cannot have had a log before. Such a replica is not in doubt if it has
// no log on disk, whereas any other replica without a log gets DoubtLost, which is saved to disk at once.
// Except for those new replicas, every replica gets at least the level minLevel, which is kept only in
// memory.
func (s *Set) AssignDoubts(
	parts []*partition.Partition, minLevel replica.Doubt, isNew func(*partition.Partition) bool,
) {
	raised, deadline := false, time.Now().Add(topicIDTimeout)
	for _, p := range parts {
		name := nameOf(p)
		switch {
		case s.hasLogOnDisk(name, p.ID(), deadline):
		case isNew(p):
			continue
		default:
			s.raiseDoubt(name, replica.DoubtLost)
			raised = true
		}
		p.SetDoubt(max(s.doubts[name], minLevel))
	}
	if raised {
		s.saveDoubts(s.storedDoubts())
	}
}

// hasLogOnDisk reports whether an online directory has the log. Unless id is zero, two kinds of folder do not
// count: that of an older topic of the same name, and a folder whose topic id cannot be read. A transient
// error is retried until the deadline, because a replica that is needlessly in doubt must wait for all other
// replicas before it can lead.
func (s *Set) hasLogOnDisk(name ident.TopicPartition, id meta.UUID, deadline time.Time) bool {
	return slices.ContainsFunc(s.dirs, func(d *Dir) bool {
		if has := !d.Failed() && d.disk.Has(name.Topic, name.Partition); !has || id == (meta.UUID{}) {
			return has
		}
		if d.isDeleting(name) {
			return false
		}
		found, err := s.readTopicID(d.disk.TopicIDOnDisk, name, deadline)
		return err == nil && !startup.IsOtherTopic(found, id)
	})
}

// forgetSettledDoubts updates Set.doubts and its files, which list the replicas that are in doubt: those that
// may lack records that they once had. It removes the replicas that have since caught up, and the logs that
// no longer exist.
func (s *Set) forgetSettledDoubts() {
	s.placementMu.Lock()
	maps.DeleteFunc(s.doubts, func(name ident.TopicPartition, _ replica.Doubt) bool {
		if p := s.hostedPartition(name); p != nil {
			return p.DoubtSettled()
		}
		return !s.hasLogOnDisk(name, meta.UUID{}, time.Time{})
	})
	s.doubtsToSave.Store(&doubtList{s.storedDoubts(), s.doubtsToSave.Load().raises})
	s.placementMu.Unlock() // Unlock before writing, so that a stalled disk cannot block metadata updates.
	for _, d := range s.onlineDirs() {
		_ = d.writeDoubts()
	}
}

// saveDoubts writes a list that may have new doubts to each directory that responds. The others open no log
// until forgetSettledDoubts has written it there. The caller holds the placement lock.
func (s *Set) saveDoubts(doubts seglog.Doubts) {
	s.doubtsToSave.Store(&doubtList{doubts, s.doubtsToSave.Load().raises + 1})
	for _, d := range s.onlineDirs() {
		_, _ = partition.UnlessStalled(d.writeDoubts, d) // checkDoubtsSaved has the result.
	}
}

// writeDoubts writes Set.doubtsToSave, if the directory's file differs from it. It handles its error itself.
func (d *Dir) writeDoubts() error {
	d.doubtFileMu.Lock()
	defer d.doubtFileMu.Unlock()
	list := d.set.doubtsToSave.Load()
	err := d.saveDoubts(list.doubts)
	d.doubtWrite.Store(&doubtWrite{list.raises, err})
	if err != nil {
		d.onCheckpointError(err)
	}
	return err
}

// saveDoubts marks all logs of the directory as in doubt if a new DoubtLost cannot be written, as on a full
// disk. It returns an error only if that fails too.
func (d *Dir) saveDoubts(doubts seglog.Doubts) error {
	if !d.mustSaveDoubts && maps.Equal(d.savedDoubts, doubts) {
		return nil
	}
	err := d.spaceReserve().Use(func() error { return seglog.SaveDoubts(d.watchedFS, d.path, doubts) })
	d.mustSaveDoubts = err != nil
	if err == nil {
		d.savedDoubts = maps.Clone(doubts)
		return nil
	}
	for name, level := range d.savedDoubts { // The file may have been replaced before the error.
		d.savedDoubts[name] = min(replica.StoredDoubt(level), replica.StoredDoubt(doubts[name])).Stored()
	}
	d.onCheckpointError(err)
	if d.Failed() || !d.hasUnsavedLoss(doubts) {
		return nil
	}
	d.savedDoubts = nil
	return seglog.MarkAllInDoubt(d.watchedFS, d.path)
}

// checkDoubtsSaved returns an error while a DoubtLost is not on disk. No log may be opened or promoted
// then, because that would remove the evidence for the doubt.
func (d *Dir) checkDoubtsSaved() error {
	last := d.doubtWrite.Load()
	err := last.err
	if last.raises < d.set.doubtsToSave.Load().raises {
		err = partition.ErrStalled
	}
	if err != nil {
		return fmt.Errorf("recording which logs may lack records: %w", err)
	}
	return nil
}

// hasUnsavedLoss reports whether doubts has a DoubtTorn or DoubtLost that is not in this directory's file.
func (d *Dir) hasUnsavedLoss(doubts seglog.Doubts) bool {
	for name, number := range doubts {
		level, saved := replica.StoredDoubt(number), replica.StoredDoubt(d.savedDoubts[name])
		if level >= replica.DoubtTorn && saved < level {
			return true
		}
	}
	return false
}
