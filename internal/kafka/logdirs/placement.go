package logdirs

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// topicIDTimeout is how long placement waits for descriptors or memory to read the topic ids of folders.
const topicIDTimeout = 30 * time.Second

// placementLock is a mutex that may be held across a sleep, as readTopicID does after an error. A
// goroutine that waited for a sync.Mutex would stop the virtual clock of a test, and with it the sleep.
type placementLock chan struct{}

func (l placementLock) Lock()   { l <- struct{}{} }
func (l placementLock) Unlock() { <-l }

// WithPlacement calls fn, which may call OpenLogs and DeleteLog and publish a new table, while no move starts
// and no log is set aside.
func (s *Set) WithPlacement(fn func()) {
	s.placement.Lock()
	defer s.placement.Unlock()
	fn()
}

// OpenLogs opens or creates the logs of newly hosted partitions, on threads goroutines for each directory. A
// partition whose log cannot be opened is offline, and may be postponed. isNew may be nil.
func (s *Set) OpenLogs(parts []*partition.Partition, threads int, isNew func(*partition.Partition) bool) {
	if len(parts) == 0 {
		return
	}
	byDir := map[*Dir][]*partition.Partition{}
	open := avoiding(avoiding(s.online(), (*Dir).Cordoned), (*Dir).Degraded)
	deadline := time.Now().Add(topicIDTimeout)
	for _, p := range parts {
		s.setOlderCopiesAside(p)
		d := s.place(p, open, s.caughtUp.Load() || isNew != nil && isNew(p), deadline)
		if d == nil {
			s.log.Error("a partition is offline with its log directory", "partition", p.String())
			continue
		}
		d.count.Add(1)
		byDir[d] = append(byDir[d], p)
	}
	var wg sync.WaitGroup
	for d, parts := range byDir {
		wg.Go(func() { d.openLogs(parts, threads) })
	}
	wg.Wait()
	for _, p := range parts {
		if p.Log() == nil && s.hasInterruptedMove(p) {
			s.interruptedMoves.Store(p, true)
		}
	}
	s.finishOpening(parts)
}

// avoiding returns the directories that are not unsuitable, or all of them if that leaves none.
func avoiding(dirs []*Dir, unsuitable func(*Dir) bool) []*Dir {
	if rest := slices.DeleteFunc(slices.Clone(dirs), unsuitable); len(rest) > 0 {
		return rest
	}
	return dirs
}

// hasInterruptedMove reports whether a move may have left a copy of p's log, or its mark on a folder.
func (s *Set) hasInterruptedMove(p *partition.Partition) bool {
	return s.mayHaveCopyOf(p) || slices.ContainsFunc(s.online(), func(d *Dir) bool {
		return d.disk.MayBeStale(p.Topic(), p.Number())
	})
}

// finishOpening resumes the moves of logs that were just opened, and has their folders created.
func (s *Set) finishOpening(parts []*partition.Partition) {
	s.resumeMoves(parts)
	byDir := map[*Dir][]*partition.Partition{}
	for _, p := range parts {
		if d := DirOf(p); d != nil {
			byDir[d] = append(byDir[d], p)
		} else if len(s.dirs) > 1 {
			s.ScheduleAssignments()
		}
	}
	for d, parts := range byDir {
		select {
		case d.created <- parts:
		default:
			d.createdOverflow.Store(true)
		}
	}
}

// place chooses a partition's directory: where its log is, else where an administrator or the metadata wants
// it, else the emptiest of open. It returns nil if the log may be in a failed directory.
// That holds even if the metadata names a healthy one: it names a move's destination while the source
// still takes records. A folder's topic id is read again after a transient error until the deadline.
func (s *Set) place(p *partition.Partition, open []*Dir, isNew bool, deadline time.Time) *Dir {
	name := nameOf(p)
	assignedID, _ := s.assignedDirID(p)
	var assigned *Dir
	var holders []*Dir
	for _, d := range s.online() {
		if d.id == assignedID && d.id != (meta.UUID{}) {
			assigned = d
		}
		if d.disk.Has(name.Topic, name.Partition) {
			holders = append(holders, d)
		}
	}
	// An older topic's folder does not show where this log is.
	var withoutID []*Dir
	if len(holders) > 1 || s.anyFailed.Load() || s.mayHaveCopyOf(p) {
		var err error
		if holders, withoutID, err = s.withoutOtherTopics(p, holders, deadline); err != nil {
			s.log.Error("cannot tell which folder is the log", "partition", p.String(), "error", err)
			return nil
		}
	}
	if len(holders) > 0 {
		d := s.currentHolder(name, holders, assigned)
		// Opening a folder gives it p's topic id, after which no start could tell it from the log.
		if slices.Contains(withoutID, d) && (len(withoutID) < len(holders) || s.anyFailed.Load() && !isNew) {
			s.log.Error("a folder without partition.metadata is not used, because the log may be in another log directory", "partition", p.String(), "path", d.path)
			return nil
		}
		return d
	}
	if len(open) == 0 || s.anyFailed.Load() && !isNew {
		return nil
	}
	if d, err := s.rescueCopy(p, assigned, isNew, deadline); err != nil {
		s.log.Error("a moved log can't be used", "partition", p.String(), "error", err)
		return nil
	} else if d != nil {
		return d
	}
	if d := s.preferredDirs[name]; d != nil && !d.Failed() {
		delete(s.preferredDirs, name)
		return d
	}
	if assigned == nil {
		if !assignedID.Reserved() && len(p.Role().Replicas) == 1 && !isNew {
			s.log.Error("the only replica was in a log directory that this node no longer has: it starts empty",
				"partition", p.String(), "directory.id", assignedID.String())
		}
		return slices.MinFunc(open, func(a, b *Dir) int { return cmp.Compare(a.count.Load(), b.count.Load()) })
	}
	return assigned
}

// mayHaveCopyOf reports whether an interrupted move has left a copy of p's log, or one whose topic id cannot
// be read.
func (s *Set) mayHaveCopyOf(p *partition.Partition) bool {
	return slices.ContainsFunc(s.online(), func(d *Dir) bool {
		id, err := d.disk.FutureID(p.Topic(), p.Number())
		return err != nil || id == p.ID() && id != [16]byte{}
	})
}

// withoutOtherTopics leaves out the holders whose folder has another topic id than p. It fails if an id
// cannot be read, even that of the only holder: an older topic's folder would be replaced by an empty log.
// withoutID lists the remaining holders whose folder has no id although p has one.
func (s *Set) withoutOtherTopics(
	p *partition.Partition, holders []*Dir, deadline time.Time,
) (remaining, withoutID []*Dir, unreadable error) {
	remaining = slices.DeleteFunc(holders, func(d *Dir) bool {
		found, err := s.readTopicID(d.disk.FoundID, nameOf(p), deadline)
		unreadable = errors.Join(unreadable, err)
		if found == (meta.UUID{}) && found != p.ID() {
			withoutID = append(withoutID, d)
		}
		return err == nil && isOtherTopic(found, p.ID())
	})
	return remaining, withoutID, unreadable
}

// readTopicID calls read, a directory's FoundID or FutureID. It retries a transient error until the deadline.
func (s *Set) readTopicID(
	read func(string, int32) ([16]byte, error), name seglog.TopicPartition, deadline time.Time,
) (meta.UUID, error) {
	found, err := read(name.Topic, name.Partition)
	for isTransient(err) && time.Now().Before(deadline) && clock.Sleep(s.stop, healthInterval) {
		found, err = read(name.Topic, name.Partition)
	}
	return found, err
}

// isOtherTopic reports whether both ids are known, and differ.
func isOtherTopic(found, want meta.UUID) bool {
	return found != want && found != (meta.UUID{}) && want != (meta.UUID{})
}

// currentHolder chooses among the directories that have a folder of a log; SetStraysAside deals with the
// others. It returns nil if a move may have left the current folder in a failed directory.
func (s *Set) currentHolder(name seglog.TopicPartition, holders []*Dir, assigned *Dir) *Dir {
	if failed := s.anyFailed.Load(); failed || len(holders) > 1 {
		current := slices.DeleteFunc(slices.Clone(holders), func(d *Dir) bool {
			return d.disk.MayBeStale(name.Topic, name.Partition)
		})
		if len(current) > 0 {
			holders = current
		} else if failed {
			return nil
		}
	}
	return holders[max(slices.Index(holders, assigned), 0)]
}

// rescueCopy handles what a move copied of a log that is gone, and returns the directory if the copy has
// become the log. If it were left, the move would resume and truncate it to match a new, empty log.
//
// A copy that the metadata does not name may be old. If the topic is compacted it may then hold keys that the
// other replicas have deleted, so it is set aside. A copy whose topic id cannot be read is not adopted: an
// older topic's would be replaced by an empty log.
func (s *Set) rescueCopy(
	p *partition.Partition, assigned *Dir, isNew bool, deadline time.Time,
) (*Dir, error) {
	name, unreadable := nameOf(p), map[*Dir]error{}
	holders := slices.DeleteFunc(s.online(), func(d *Dir) bool {
		id, err := s.readTopicID(d.disk.FutureID, name, deadline)
		unreadable[d] = err
		return !slices.Contains(d.disk.Futures(), name) || err == nil && isOtherTopic(id, p.ID())
	})
	d := assigned
	switch {
	case slices.Contains(holders, assigned):
	case len(holders) == 0 || isNew:
		return nil, nil
	case p.Config().Log.Compact && len(p.Role().Replicas) > 1:
		for _, d := range holders {
			d.setAside(name, "set aside the copy of a compacted log whose original is gone", d.disk.SetFutureAside)
		}
		return nil, nil
	default:
		d = holders[0]
	}
	if err := unreadable[d]; err != nil {
		return nil, err
	}
	if err := d.disk.Adopt(name.Topic, name.Partition); err != nil {
		return nil, err
	}
	s.log.Warn("the original of a moved log is gone: using the copy", "partition", p.String(), "path", d.path)
	return d, nil
}

// DeleteLog deletes the log of a partition that was removed from this broker.
func (s *Set) DeleteLog(p *partition.Partition) {
	if m := s.moves.of(p); m != nil {
		m.cancel()
	}
	s.cleaner.forget(p)
	s.interruptedMoves.Delete(p)
	for _, d := range s.dirs {
		if d.endPostponement(p) && p.Log() == nil {
			d.count.Add(-1)
		}
	}
	if p.Log() == nil {
		s.discardUnopened(p)
		return
	}
	DirOf(p).count.Add(-1)
	if err := p.Log().Delete(); err != nil {
		s.log.Error("a log can't be removed", "partition", p.String(), "error", err)
	}
}

// discardUnopened deletes the folder of a removed partition whose log could not be opened, as on a full disk.
func (s *Set) discardUnopened(p *partition.Partition) {
	for _, d := range s.online() {
		if !d.disk.Has(p.Topic(), p.Number()) {
			continue
		}
		id, err := d.disk.FoundID(p.Topic(), p.Number())
		if err == nil && id == p.ID() {
			err = d.disk.Discard(p.Topic(), p.Number())
			delete(d.loadedHW, nameOf(p))
		}
		if err != nil {
			s.log.Error("a log can't be removed", "partition", p.String(), "error", err)
		}
	}
}

// Replica is a log in a directory, or the copy that a move is making of it.
type Replica struct {
	*partition.Partition
	Stored *seglog.Log
	Lag    int64 // offsets
	Future bool
}

// Replicas lists the logs of the wanted partitions by directory.
func (s *Set) Replicas(wanted func(*partition.Partition) bool) map[*Dir][]Replica {
	found := make(map[*Dir][]Replica)
	s.each(func(p *partition.Partition) {
		if !wanted(p) {
			return
		}
		m, d := s.moves.of(p), DirOf(p)
		found[d] = append(found[d], Replica{p, p.Log(), int64(max(p.HW()-p.LEO(), 0)), false})
		if m != nil && m.to != d {
			found[m.to] = append(found[m.to], Replica{p, m.copy.Target(), int64(m.copy.Lag()), true})
		}
	})
	return found
}
