package logdirs

import (
	"maps"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// Doubt is written to disk before its evidence goes: before a log is opened, which lets the directory note
// this boot, and before a missing folder is created. It is removed lazily. Every directory holds the whole
// list, so that the doubt follows a log that is moved. Set.placement guards the list, and Set.doubtFiles
// the files.

// loadDoubts adds what a directory that was just opened says about its logs.
func (d *Dir) loadDoubts() (err error) {
	var all bool
	if d.savedDoubts, all, err = seglog.LoadDoubts(d.watch, d.path); err != nil {
		return err
	}
	for name, level := range d.savedDoubts {
		d.set.raiseDoubt(name, min(replica.Doubt(level), replica.DoubtLost))
	}
	level := replica.NoDoubt
	if clean, _ := d.disk.Clean(); all || d.disk.MayHaveLostWrites() {
		level = replica.DoubtLost
	} else if !clean {
		level = replica.DoubtCrashed
	}
	for _, name := range slices.Concat(d.disk.Found(), d.disk.Futures()) {
		d.set.raiseDoubt(name, level)
	}
	if all {
		d.savedDoubts = nil
	}
	return nil
}

func (s *Set) raiseDoubt(name seglog.TopicPartition, level replica.Doubt) {
	if uint8(level) > s.doubts[name] {
		s.doubts[name] = uint8(level)
	}
}

// AssignDoubts gives newly hosted partitions their doubt, and makes it durable. Call it inside WithPlacement,
// before OpenLogs. isNew tells the replicas that cannot have had a log before; all others get at least floor.
func (s *Set) AssignDoubts(
	parts []*partition.Partition, floor replica.Doubt, isNew func(*partition.Partition) bool,
) {
	raised, deadline := false, time.Now().Add(topicIDTimeout)
	for _, p := range parts {
		name := nameOf(p)
		switch {
		case s.onDisk(name, p.ID(), deadline):
		case isNew(p):
			continue
		default:
			s.raiseDoubt(name, replica.DoubtLost)
			raised = true
		}
		p.SetDoubt(max(replica.Doubt(s.doubts[name]), floor))
	}
	if raised {
		s.doubtFiles.Lock()
		defer s.doubtFiles.Unlock()
		s.saveDoubts(s.doubts)
	}
}

// onDisk reports whether an online directory has the log. Unless id is zero, the folder of an older topic of
// the same name does not count, nor one whose topic id cannot be read. A transient error is retried until the
// deadline, because a needless doubt makes a leader wait for all other replicas.
func (s *Set) onDisk(name seglog.TopicPartition, id meta.UUID, deadline time.Time) bool {
	return slices.ContainsFunc(s.dirs, func(d *Dir) bool {
		if has := !d.Failed() && d.disk.Has(name.Topic, name.Partition); !has || id == (meta.UUID{}) {
			return has
		}
		found, err := s.readTopicID(d.disk.FoundID, name, deadline)
		return err == nil && !isOtherTopic(found, id)
	})
}

// forgetSettledDoubts drops the entries of replicas that have caught up, and of logs that are gone.
func (s *Set) forgetSettledDoubts() {
	s.placement.Lock()
	maps.DeleteFunc(s.doubts, func(name seglog.TopicPartition, _ uint8) bool {
		if p := s.hosted(name); p != nil {
			return p.Doubt() == replica.NoDoubt
		}
		return !s.onDisk(name, meta.UUID{}, time.Time{})
	})
	doubts := maps.Clone(s.doubts)
	s.doubtFiles.Lock()
	defer s.doubtFiles.Unlock()
	s.placement.Unlock() // A stalled disk must not hold up the metadata.
	s.saveDoubts(doubts)
}

// saveDoubts writes the list to the directories that have another one. The caller holds doubtFiles.
func (s *Set) saveDoubts(doubts seglog.Doubts) {
	for _, d := range s.online() {
		if d.savedDoubts != nil && maps.Equal(d.savedDoubts, doubts) {
			continue
		}
		err := d.reserve().Use(func() error { return seglog.SaveDoubts(d.watch, d.path, doubts) })
		if err == nil {
			d.savedDoubts = maps.Clone(doubts)
			continue
		}
		if d.onCheckpointError(err); !d.Failed() && d.lacksLoss(doubts) {
			d.savedDoubts = nil
			if err := seglog.DoubtAll(d.watch, d.path); err != nil {
				d.onCheckpointError(err)
			}
		}
	}
}

// lacksLoss reports whether doubts has a replica.DoubtLost that is not on this disk.
func (d *Dir) lacksLoss(doubts seglog.Doubts) bool {
	for name, level := range doubts {
		if replica.Doubt(level) == replica.DoubtLost && d.savedDoubts[name] < level {
			return true
		}
	}
	return false
}
