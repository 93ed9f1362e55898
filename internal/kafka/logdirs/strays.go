package logdirs

import (
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/startup"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// RenameStrays renames to strays the logs that the metadata does not assign to this broker, and cleans up
// after interrupted moves. Call it once, when the metadata is current: with older metadata, newer logs would
// be mistaken for strays. Only an administrator deletes a stray, because it may be the only copy.
func (s *Set) RenameStrays() {
	// This runs after the unlock below, because the controller's answer may cause a metadata update that takes
	// the placement lock.
	defer s.ReportAssignments()
	s.placementMu.Lock()
	defer s.placementMu.Unlock()
	s.metadataCurrent.Store(true)
	s.cleanUpUnhostedFutures()
	offline := s.offlineNames()
	for _, d := range s.onlineDirs() {
		for _, name := range d.disk.UnopenedLogs() {
			switch p := s.hostedPartition(name); {
			case offline[name]:
			case p == nil:
				d.renameToStray(name, "renamed a partition folder to -stray: the metadata does not assign it to this broker", d.disk.RenameToStray)
			case p.Log() != nil:
				d.renameDuplicate(p)
			}
		}
	}
}

// RenameCaseVariantsToStrays is the part of RenameStrays that cannot wait until the logs are open. On a
// case-insensitive file system, the log of a deleted topic "Orders" would keep the log of a new topic
// "orders" from opening.
func (s *Set) RenameCaseVariantsToStrays(img *meta.Image) {
	s.placementMu.Lock()
	defer s.placementMu.Unlock()
	for _, d := range s.onlineDirs() {
		if !d.disk.IgnoresCase() {
			continue
		}
		assigned, folded := map[ident.TopicPartition]bool{}, map[string]bool{}
		for t := range img.Topics() {
			for n, p := range t.Partitions {
				if slices.Contains(p.Replicas, s.cfg.NodeID) {
					name := ident.TopicPartition{Topic: t.Name, Partition: int32(n)}
					assigned[name], folded[strings.ToLower(name.String())] = true, true
				}
			}
		}
		for _, name := range d.disk.UnopenedLogs() {
			if !assigned[name] && folded[strings.ToLower(name.String())] {
				d.renameToStray(name, "renamed a partition folder to -stray: it is not assigned to this broker, and its name differs only in case from that of an assigned partition", d.disk.RenameToStray)
			}
		}
	}
}

// RenameUnopenedToStray renames a log to a stray. The log's partition must not be hosted.
func (s *Set) RenameUnopenedToStray(name ident.TopicPartition) error {
	s.placementMu.Lock()
	defer s.placementMu.Unlock()
	for _, d := range s.onlineDirs() {
		if !d.disk.Has(name.Topic, name.Partition) {
			continue
		}
		to, err := d.disk.RenameToStray(name.Topic, name.Partition)
		if err != nil {
			return err
		}
		delete(d.loadedHW, name)
		s.log.Warn("renamed a partition folder to -stray: its topic id is unreadable, or is that of another topic with the same name", "log", name.String(), "renamedTo", to)
	}
	return nil
}

func (s *Set) hostedPartition(name ident.TopicPartition) *partition.Partition {
	return s.cfg.Table().Topic(name.Topic).Partition(name.Partition)
}

// cleanUpUnhostedFutures handles the future logs of partitions that are no longer hosted. It deletes those
// whose source still exists, and renames the others to strays.
func (s *Set) cleanUpUnhostedFutures() {
	for _, d := range s.onlineDirs() {
		for _, name := range d.disk.UnopenedFutures() {
			if s.hostedPartition(name) != nil {
				continue
			}
			if !s.hasSourceOfFuture(d, name) {
				d.renameToStray(name, "renamed a future log to -stray: the metadata does not assign it to this broker", d.disk.RenameFutureToStray)
			} else if err := d.disk.DeleteFuture(name.Topic, name.Partition); err != nil {
				s.log.Error("cannot delete a future log", "path", d.path, "log", name.String(), "error", err)
			}
		}
	}
}

// renameFuturesOfOlderTopic renames to strays the future logs of an older topic with p's name. Otherwise such
// a future log would be taken for an interrupted move of p and resumed, or would stay unnoticed beside p's
// log.
func (s *Set) renameFuturesOfOlderTopic(p *partition.Partition) {
	for _, d := range s.onlineDirs() {
		if id, err := d.disk.FutureTopicID(p.Topic(), p.Number()); err == nil && startup.IsOtherTopic(id, p.ID()) {
			d.renameToStray(nameOf(p), "renamed a future log to -stray: it belongs to another topic with the same name", d.disk.RenameFutureToStray)
		}
	}
}

// hasSourceOfFuture reports whether the log from which a future log in d was copied still exists.
func (s *Set) hasSourceOfFuture(d *Dir, name ident.TopicPartition) bool {
	id, err := d.disk.FutureTopicID(name.Topic, name.Partition)
	return err == nil && slices.ContainsFunc(s.onlineDirs(), func(other *Dir) bool {
		if !other.disk.Has(name.Topic, name.Partition) {
			return false
		}
		found, err := other.disk.TopicIDOnDisk(name.Topic, name.Partition)
		return err == nil && found == id
	})
}

// renameDuplicatesOf renames the duplicate folders of a log that was opened only after RenameStrays.
func (s *Set) renameDuplicatesOf(p *partition.Partition) {
	for _, d := range s.onlineDirs() {
		if s.metadataCurrent.Load() && d != DirOf(p) && d.disk.Has(p.Topic(), p.Number()) &&
			!d.isDeleting(nameOf(p)) {
			d.renameDuplicate(p)
		}
	}
}

// renameDuplicate renames p's folder in d to a stray, because the log in use is in another directory. A
// crash in the last step of a move leaves both folders. The duplicate is never deleted, because it may have
// the only intact copy of a batch.
func (d *Dir) renameDuplicate(p *partition.Partition) {
	const message = "renamed a duplicate partition folder, which may have records that the one in use lacks"
	d.renameToStray(nameOf(p), message, d.disk.RenameToStray)
}

func (d *Dir) renameToStray(
	name ident.TopicPartition, message string, rename func(string, int32) (string, error),
) {
	to, err := rename(name.Topic, name.Partition)
	if err != nil {
		d.set.log.Error("cannot rename a partition folder to -stray", "path", d.path, "log", name.String(), "error", err)
		return
	}
	d.set.log.Warn(message, "path", d.path, "log", name.String(), "renamedTo", to)
}
