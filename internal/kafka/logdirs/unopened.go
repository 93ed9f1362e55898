package logdirs

import (
	"errors"
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// This file handles the logs that are on disk but not open. They matter mostly in ZooKeeper mode, where a
// broker never knows whether the controller has told it about all of its replicas. The logs that no
// LeaderAndIsr request has mentioned stay unopened there, and RenameStrays is not called.

// UnopenedTopicIDs returns the topic ids in the folders of a log that is on disk but not hosted, in the order
// of the directories. A folder without an id adds none.
func (s *Set) UnopenedTopicIDs(name ident.TopicPartition) (ids []meta.UUID, err error) {
	for _, d := range s.onlineDirs() {
		if !d.disk.Has(name.Topic, name.Partition) || d.isDeleting(name) {
			continue
		}
		id, err := d.disk.TopicIDOnDisk(name.Topic, name.Partition)
		if err != nil {
			d.noteTopicIDError(name, err)
			return nil, err
		}
		if id != [16]byte{} {
			ids = append(ids, id)
		}
	}
	return ids, nil
}

// DeleteUnopened deletes the log and the future log of a partition that is not hosted. It fails if it finds
// no log while a directory is offline, because the log may be there.
func (s *Set) DeleteUnopened(name ident.TopicPartition) (err error) {
	if err := s.AwaitDeletion(name); err != nil {
		return err
	}
	_, isOffline := s.offlineReplicas()[name] // forgetOffline then lists every directory.
	hangs := func(d *Dir) bool { return d.Stalled() && (isOffline || d.disk.Has(name.Topic, name.Partition)) }
	if slices.ContainsFunc(s.onlineDirs(), hangs) {
		return partition.ErrStalled
	}
	s.placementMu.Lock()
	defer s.placementMu.Unlock()
	found := false
	for _, d := range s.onlineDirs() {
		if slices.Contains(d.disk.UnopenedFutures(), name) {
			err = errors.Join(err, d.disk.DeleteFuture(name.Topic, name.Partition))
		}
		if d.disk.Has(name.Topic, name.Partition) {
			found, err = true, errors.Join(err, d.disk.DeleteUnopened(name.Topic, name.Partition))
			delete(d.loadedHW, name)
		}
	}
	s.forgetOffline(name)
	if !found && s.anyFailed.Load() {
		return partition.ErrOffline
	}
	return err
}

// RenameDuplicateFolders renames to strays the duplicate folders that interrupted moves have left behind for
// hosted partitions. It is first called after the controller has sent its list of this broker's replicas.
// It also runs crash recovery, once, on the logs that are not on the list and therefore stay unopened.
func (s *Set) RenameDuplicateFolders() {
	s.placementMu.Lock()
	defer s.placementMu.Unlock()
	for _, d := range s.onlineDirs() {
		for _, name := range d.disk.UnopenedLogs() {
			if p := s.hostedPartition(name); p != nil && p.Log() != nil {
				d.renameDuplicate(p)
			}
		}
	}
	s.recoverUnopened()
}

func (s *Set) recoverUnopened() {
	hosted := func(name ident.TopicPartition) bool { return s.hostedPartition(name) != nil }
	for _, d := range s.onlineDirs() {
		if d.unopenedRecovered || d.checkDoubtsSaved() != nil {
			continue
		}
		d.unopenedRecovered = true
		if err := d.disk.RecoverUnopened(hosted); err != nil {
			s.log.Error("cannot recover a log that is not in use; until its folder is repaired or moved away, every shutdown of this broker is treated as a power loss at the next start", "path", d.path, "error", err)
		}
	}
}

// unopenedHighWatermarks returns the high watermarks that were loaded at the start for the logs that are not
// open but may still be opened, so that the next checkpoint file keeps them.
func (d *Dir) unopenedHighWatermarks() map[ident.TopicPartition]batch.Offset {
	offline := d.set.offlineNames()
	if d.set.metadataCurrent.Load() && d.postponedCount.Load() == 0 && len(offline) == 0 {
		return nil
	}
	d.set.placementMu.Lock()
	defer d.set.placementMu.Unlock()
	entries := map[ident.TopicPartition]batch.Offset{}
	for name, offset := range d.loadedHW {
		if offline[name] || d.disk.Has(name.Topic, name.Partition) {
			entries[name] = offset
		}
	}
	return entries
}
