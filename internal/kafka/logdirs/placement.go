package logdirs

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/startup"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// topicIDTimeout is how long reading the topic id of a folder is retried after a transient error, such as a
// lack of file descriptors or memory.
const topicIDTimeout = 30 * time.Second

// placementLock is a mutex that may be held across a sleep, as happens when readTopicID retries. It is a
// channel for the sake of tests with a virtual clock (testing/synctest). That clock does not advance while a
// goroutine waits for a sync.Mutex, so the sleep would never end.
type placementLock chan struct{}

func (l placementLock) Lock()   { l <- struct{}{} }
func (l placementLock) Unlock() { <-l }

// WithPlacementLock calls fn under the placement lock, so that no folder is renamed to a stray meanwhile. fn
// may call OpenLogs and AnnounceDeletion, and publish a new partition table.
func (s *Set) WithPlacementLock(fn func()) {
	s.placementMu.Lock()
	defer s.placementMu.Unlock()
	fn()
}

// OpenLogs opens or creates the logs of newly hosted partitions. threads is the number of goroutines that do
// so in each directory. A partition whose log cannot be opened is offline, and after a transient error its
// log is retried by OpenPostponed. isNew identifies the replicas that cannot have had a log before, and may
// be nil.
func (s *Set) OpenLogs(parts []*partition.Partition, threads int, isNew func(*partition.Partition) bool) {
	if len(parts) == 0 {
		return
	}
	byDir := map[*Dir][]*partition.Partition{}
	candidates := s.suitableDirs()
	deadline := time.Now().Add(topicIDTimeout)
	for _, p := range parts {
		if s.KeepsOffline(p) {
			continue
		}
		s.forgetOffline(nameOf(p)) // of an earlier topic with this name
		s.renameFuturesOfOlderTopic(p)
		s.renameFormerReplica(p)
		d, err := s.chooseDir(p, candidates, s.metadataCurrent.Load() || isNew != nil && isNew(p), deadline)
		if err != nil {
			s.log.Error("a partition is offline", "partition", p.String(), "error", err)
			continue
		}
		d.partitionCount.Add(1)
		byDir[d] = append(byDir[d], p)
	}
	var wg sync.WaitGroup
	for d, parts := range byDir {
		wg.Go(func() { d.openLogs(parts, threads) })
	}
	wg.Wait()
	for _, p := range parts {
		if p.Log() == nil && len(s.deletions.of(nameOf(p))) == 0 && s.hasInterruptedMove(p) {
			s.interruptedMoves.Store(p, true)
		}
	}
	s.finishOpening(parts)
}

// suitableDirs returns the directories for new logs.
func (s *Set) suitableDirs() []*Dir {
	return excludeIfPossible(excludeIfPossible(s.onlineDirs(), (*Dir).Cordoned), (*Dir).Degraded)
}

// excludeIfPossible returns the directories that are not unsuitable, or all of them if that leaves none.
func excludeIfPossible(dirs []*Dir, unsuitable func(*Dir) bool) []*Dir {
	if rest := slices.DeleteFunc(slices.Clone(dirs), unsuitable); len(rest) > 0 {
		return rest
	}
	return dirs
}

// hasInterruptedMove reports whether a move of p may have been interrupted. The signs are a future log, or a
// folder with the marker file that a move writes before its final renames (see seglog.Dir.MayBeStale).
func (s *Set) hasInterruptedMove(p *partition.Partition) bool {
	return s.mayHaveFuture(p) || slices.ContainsFunc(s.onlineDirs(), func(d *Dir) bool {
		if d.Stalled() {
			return d.disk.Has(p.Topic(), p.Number())
		}
		return d.disk.MayBeStale(p.Topic(), p.Number())
	})
}

// finishOpening resumes the moves of logs that were just opened, and queues the creation of their folders.
func (s *Set) finishOpening(parts []*partition.Partition) {
	s.resumeMoves(parts)
	byDir := map[*Dir][]*partition.Partition{}
	for _, p := range parts {
		if d := DirOf(p); d != nil {
			byDir[d] = append(byDir[d], p)
		} else if len(s.dirs) > 1 {
			s.ScheduleAssignmentReport()
		}
	}
	for d, parts := range byDir {
		select {
		case d.pendingFolders <- parts:
		default:
			d.pendingFoldersOverflowed.Store(true)
		}
	}
}

// chooseDir returns the directory for p's log. In order of preference, that is:
//  1. the directory of the folder that startup.Choose picks;
//  2. the directory requested with AlterReplicaLogDirs;
//  3. the directory that the metadata assigns;
//  4. the one of suitable with the fewest partitions.
//
// isNew means that the replica cannot have had a log before.
func (s *Set) chooseDir(
	p *partition.Partition, suitable []*Dir, isNew bool, deadline time.Time,
) (*Dir, error) {
	name := nameOf(p)
	folders, dirs := s.foldersOf(p, deadline)
	chosen, err := startup.Choose(startup.Wanted{
		TopicID: p.ID(), IsNew: isNew, AnyDirFailed: s.anyFailed.Load(),
		Replaceable:            s.isReplaceable(p),
		CompactedAndReplicated: p.Config().Log.Compact && len(p.Role().Replicas) > 1,
	}, folders)
	if err != nil {
		return nil, err
	}
	if chosen != startup.NoFolder {
		if folders[chosen].Future { // Dir.openLog promotes it.
			dirs[chosen].adoptedFutures.Store(p, true)
			s.log.Warn("the source of an interrupted move is missing: using the future log in its place", "partition", p.String(), "path", dirs[chosen].path)
		}
		return dirs[chosen], nil
	}
	for i, d := range dirs {
		if folders[i].Future && !isNew { // Its move would resume, and truncate it to match the empty log.
			d.renameToStray(name, "renamed a future log to -stray: the source of its move is missing", d.disk.RenameFutureToStray)
		}
	}
	if d := s.preferredDirs[name]; d != nil && !d.Failed() {
		delete(s.preferredDirs, name)
		return d, nil
	}
	for _, d := range s.onlineDirs() {
		if d.isAssigned(p) {
			return d, nil
		}
	}
	if len(suitable) == 0 {
		return nil, errors.New("every log directory is unavailable")
	}
	suitable = excludeIfPossible(suitable, func(d *Dir) bool { return d.isDeleting(name) })
	return slices.MinFunc(suitable, func(a, b *Dir) int {
		return cmp.Compare(a.partitionCount.Load(), b.partitionCount.Load())
	}), nil
}

// isReplaceable returns startup.Wanted.Replaceable for p.
func (s *Set) isReplaceable(p *partition.Partition) bool {
	id, _ := s.assignedDirID(p)
	inOnlineDir := slices.ContainsFunc(s.onlineDirs(), func(d *Dir) bool { return d.isAssigned(p) })
	return (id == meta.DirUnassigned || inOnlineDir) && startup.IsDispensable(p.Role().Partition, s.cfg.NodeID)
}

// isAssigned reports whether the metadata places this broker's replica of p in d.
func (d *Dir) isAssigned(p *partition.Partition) bool {
	id, _ := d.set.assignedDirID(p)
	return d.id == id && id != meta.UUID{}
}

// foldersOf returns the logs and future logs with p's name, and the directory of each.
func (s *Set) foldersOf(
	p *partition.Partition, deadline time.Time,
) (folders []startup.Candidate, dirs []*Dir) {
	name := nameOf(p)
	for _, d := range s.onlineDirs() {
		live := d.disk.Has(name.Topic, name.Partition)
		if (live || d.disk.HasUnopenedFuture(name)) && !d.isDeleting(name) {
			folders = append(folders, startup.Candidate{Future: !live, Assigned: d.isAssigned(p)})
			dirs = append(dirs, d)
		}
	}
	for i, d := range dirs {
		switch f := &folders[i]; {
		case f.Future:
			f.TopicID, f.Err = s.readTopicID(d.disk.FutureTopicID, name, deadline)
		case len(folders) > 1 || s.anyFailed.Load(): // Otherwise there is no choice, and a start saves the reads.
			f.TopicID, f.Err = s.readTopicID(d.disk.TopicIDOnDisk, name, deadline)
			f.Marked = d.disk.MayBeStale(name.Topic, name.Partition)
		}
	}
	return folders, dirs
}

// mayHaveFuture reports whether an interrupted move has left a future log of p, or one with p's name whose
// topic id cannot be read.
func (s *Set) mayHaveFuture(p *partition.Partition) bool {
	return slices.ContainsFunc(s.onlineDirs(), func(d *Dir) bool {
		id, err := d.disk.FutureTopicID(p.Topic(), p.Number())
		return err != nil || id == p.ID() && id != [16]byte{}
	})
}

// readTopicID calls read, which returns the topic id in the folder of a log or a future log. It retries a
// transient error until the deadline.
func (s *Set) readTopicID(
	read func(string, int32) ([16]byte, error), name ident.TopicPartition, deadline time.Time,
) (meta.UUID, error) {
	found, err := read(name.Topic, name.Partition)
	for isTransient(err) && time.Now().Before(deadline) && clock.Sleep(s.stop, healthInterval) {
		found, err = read(name.Topic, name.Partition)
	}
	return found, err
}

// Replica is a partition's log or future log, as DescribeLogDirs reports it.
type Replica struct {
	*partition.Partition
	DiskLog *seglog.Log
	Lag     int64 // by how many offsets a log trails the high watermark, or a future log trails its source
	Future  bool
}

// Size returns the bytes of DiskLog. It does not wait for a directory that hangs.
func (r Replica) Size() (int64, error) {
	if r.DiskLog.Loaded() { // A future log always is.
		return r.DiskLog.Size()
	}
	return r.Partition.Size()
}

// Replicas lists the logs of the wanted partitions by directory.
func (s *Set) Replicas(wanted func(*partition.Partition) bool) map[*Dir][]Replica {
	found := make(map[*Dir][]Replica)
	s.forEachPartition(func(p *partition.Partition) {
		if !wanted(p) {
			return
		}
		m, d := s.moves.lookup(p), DirOf(p)
		found[d] = append(found[d], Replica{p, p.Log(), int64(max(p.HW()-p.LEO(), 0)), false})
		if m != nil && m.to != d {
			found[m.to] = append(found[m.to], Replica{p, m.future.Target(), int64(m.future.Lag()), true})
		}
	})
	return found
}
