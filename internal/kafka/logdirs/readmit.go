package logdirs

import (
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/startup"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/storage"
)

// The start keeps a replica offline by its copy of the metadata, which may be old. The replica is judged
// again by the same rules when the answer can have changed: with the first current metadata, and when another
// replica has taken over. Files that an operator restores are no such occasion, because the broker cannot
// tell when the last of them has arrived.

// reviewOffline judges the offline replicas that are due, and has OpenPostponed open those that may now be
// used. It waits while a disk is stalled, which may hold their folders.
func (s *Set) reviewOffline() {
	if s.AnyStalled() {
		return
	}
	now := storage.Running{
		Image: s.cfg.Image(), AnyDirFailed: s.anyFailed.Load(), Offline: s.offlineReplicas(),
		Due: map[ident.TopicPartition]bool{},
	}
	due := s.dueForReview(now.Image)
	if len(due) == 0 {
		return
	}
	for p := range due {
		now.Due[nameOf(p)] = true
	}
	for _, d := range s.onlineDirs() {
		now.OnlineDirs = append(now.OnlineDirs, filepath.Clean(d.path))
	}
	review, err := s.cfg.Reviewer.Review(now)
	if err == nil {
		err = s.readmit(review, due)
	}
	if err != nil {
		s.limitedLog.Error("cannot check the offline replicas against the current metadata", "error", err)
	}
}

// dueForReview returns the offline replicas that are to be judged, each with the result of
// startup.IsTakenOver.
func (s *Set) dueForReview(image *meta.Image) map[*partition.Partition]bool {
	due := map[*partition.Partition]bool{}
	for name := range s.offlineReplicas() {
		p := s.hostedPartition(name)
		if p == nil || !s.KeepsOffline(p) {
			continue
		}
		state := image.Topic(name.Topic).Partition(name.Partition)
		takenOver := state != nil && startup.IsTakenOver(state, s.cfg.NodeID)
		wasTakenOver, reviewed := s.reviewed[name]
		if takenOver && !wasTakenOver || !reviewed && s.metadataCurrent.Load() {
			due[p] = takenOver
		}
	}
	return due
}

// readmit carries out a review. It changes the files without the placement lock, because a disk may hang.
func (s *Set) readmit(review *storage.Review, due map[*partition.Partition]bool) error {
	var admitted []*partition.Partition
	for p := range due {
		if review.Plan.Opens(nameOf(p)) {
			admitted = append(admitted, p)
		}
	}
	if len(admitted) > 0 {
		if err := s.correctFiles(review, admitted); err != nil {
			return err
		}
	}
	for p, takenOver := range due {
		s.reviewed[nameOf(p)] = takenOver
	}
	s.placementMu.Lock()
	defer s.placementMu.Unlock()
	wasRemoved := func(p *partition.Partition) bool { return s.hostedPartition(nameOf(p)) != p }
	admitted = slices.DeleteFunc(admitted, wasRemoved)
	s.offline.Store(new(s.offlineWithout(admitted)))
	suitable, deadline := s.suitableDirs(), time.Now().Add(topicIDTimeout)
	for _, p := range admitted {
		s.log.Info("opening a replica that was offline: by the current metadata it hides no record", "partition", p.String())
		p.Damage.SetMissing(review.Plan.Missing[nameOf(p)])
		d, err := s.chooseDir(p, suitable, false, deadline)
		if err != nil {
			s.log.Error("a partition is offline", "partition", p.String(), "error", err)
			continue
		}
		d.partitionCount.Add(1)
		d.postponed[p] = nil
		d.postponedCount.Store(int32(len(d.postponed)))
	}
	return nil
}

// correctFiles makes the changes that a start would make for the admitted replicas, and in the same order.
// Their doubts are on disk since the start.
func (s *Set) correctFiles(review *storage.Review, admitted []*partition.Partition) error {
	if err := review.CorrectFolders(); err != nil {
		return err
	}
	var names []ident.TopicPartition
	for _, p := range admitted {
		names = append(names, nameOf(p))
	}
	for _, planned := range review.Plan.Dirs {
		for _, d := range s.onlineDirs() {
			if filepath.Clean(d.path) != planned.Path {
				continue
			}
			if err := d.disk.Readmit(names, planned.StartOffsets); err != nil {
				return err
			}
		}
	}
	return review.SaveOffline(s.offlineWithout(admitted))
}

func (s *Set) offlineWithout(admitted []*partition.Partition) startup.OfflineReplicas {
	rest := maps.Clone(s.offlineReplicas())
	for _, p := range admitted {
		delete(rest, nameOf(p))
	}
	return rest
}
