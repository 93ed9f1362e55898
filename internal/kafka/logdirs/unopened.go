package logdirs

import (
	"errors"
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// In ZooKeeper mode a broker never knows whether the controller has named all of its replicas. Logs that the
// controller has not named stay unopened, and RenameStrays is not called.

// UnopenedTopicIDs returns the topic ids in the folders of a log that is on disk but not hosted, in the order
// of the directories. A folder without an id adds none.
func (s *Set) UnopenedTopicIDs(name seglog.TopicPartition) (ids []meta.UUID, err error) {
	for _, d := range s.online() {
		if !d.disk.Has(name.Topic, name.Partition) {
			continue
		}
		id, err := d.disk.TopicIDOnDisk(name.Topic, name.Partition)
		if err != nil {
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
func (s *Set) DeleteUnopened(name seglog.TopicPartition) (err error) {
	s.placement.Lock()
	defer s.placement.Unlock()
	found := false
	for _, d := range s.online() {
		if slices.Contains(d.disk.UnopenedFutures(), name) {
			err = errors.Join(err, d.disk.DeleteFuture(name.Topic, name.Partition))
		}
		if d.disk.Has(name.Topic, name.Partition) {
			found, err = true, errors.Join(err, d.disk.DeleteUnopened(name.Topic, name.Partition))
			delete(d.loadedHW, name)
		}
	}
	if !found && s.anyFailed.Load() {
		return partition.ErrOffline
	}
	return err
}

// RenameDuplicateFolders renames to strays the second folders that interrupted moves have left behind for
// hosted partitions. It is first called after the controller has sent its list of this broker's replicas.
// That first call also runs crash recovery on the logs that are not on the list, and so stay unopened.
func (s *Set) RenameDuplicateFolders() {
	s.placement.Lock()
	defer s.placement.Unlock()
	for _, d := range s.online() {
		for _, name := range d.disk.UnopenedLogs() {
			if p := s.hostedPartition(name); p != nil && p.Log() != nil {
				d.renameDuplicate(p)
			}
		}
	}
	s.recoverOnce.Do(s.recoverUnopened)
}

func (s *Set) recoverUnopened() {
	hosted := func(name seglog.TopicPartition) bool { return s.hostedPartition(name) != nil }
	for _, d := range s.online() {
		if err := d.disk.RecoverUnopened(hosted); err != nil {
			s.log.Error("cannot recover a log that is not in use; until its folder is repaired or moved away, every shutdown of this broker is treated as a power loss at the next start", "path", d.path, "error", err)
		}
	}
}

// unopenedHighWatermarks returns the checkpoint entries of the logs that may still be opened.
func (d *Dir) unopenedHighWatermarks() (entries []seglog.PartitionOffset) {
	if d.set.metadataCurrent.Load() && d.postponedCount.Load() == 0 {
		return nil
	}
	d.set.placement.Lock()
	defer d.set.placement.Unlock()
	for name, offset := range d.loadedHW {
		if d.disk.Has(name.Topic, name.Partition) {
			entries = append(entries, seglog.PartitionOffset{TopicPartition: name, Offset: offset})
		}
	}
	return entries
}
