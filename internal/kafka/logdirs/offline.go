package logdirs

import (
	"maps"

	"github.com/kalda/kalda/internal/core/startup"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// The replicas of Config.Offline are hosted without a log. Their folders and checkpoint entries stay as they
// are until the next start, unless the replica is removed from this broker, or reviewOffline admits it.

// KeepsOffline reports whether the start has found a loss or a conflict in p, which an operator must resolve.
// It takes no lock.
func (s *Set) KeepsOffline(p *partition.Partition) bool {
	return s.offlineReplicas().Has(nameOf(p), p.ID())
}

// offlineReplicas returns what is left of Config.Offline. The caller must not change it.
func (s *Set) offlineReplicas() startup.OfflineReplicas { return *s.offline.Load() }

func (s *Set) offlineNames() map[ident.TopicPartition]bool {
	names := map[ident.TopicPartition]bool{}
	for name := range s.offlineReplicas() {
		names[name] = true
	}
	return names
}

// forgetOffline frees the name of an offline replica that no longer exists, and was never hosted. The caller
// holds the placement lock. The deletion of a hosted replica takes the same steps, but waits for the disks
// without that lock.
func (s *Set) forgetOffline(name ident.TopicPartition) {
	if !s.unlistOffline(name) {
		return
	}
	for _, d := range s.onlineDirs() {
		d.clearOffline(name)
		delete(d.loadedHW, name)
	}
}

// unlistOffline takes a name out of the offline replicas, and reports whether it has done so. The caller
// holds the placement lock.
func (s *Set) unlistOffline(name ident.TopicPartition) bool {
	if r, listed := s.offlineReplicas()[name]; !listed || r.BlocksName {
		return false
	}
	rest := maps.Clone(s.offlineReplicas())
	delete(rest, name)
	s.offline.Store(&rest)
	return true
}

// clearOffline renames what an offline replica has left in d to a stray, and drops its checkpoint entries.
func (d *Dir) clearOffline(name ident.TopicPartition) {
	const message = "renamed a partition folder to -stray: its replica was offline, and has been removed"
	if err := d.disk.RelistOffline(name); err != nil {
		d.set.log.Error("cannot list a log directory", "path", d.path, "error", err)
	}
	if d.disk.Has(name.Topic, name.Partition) {
		d.renameToStray(name, message, d.disk.RenameToStray)
	} else if d.disk.HasUnopenedFuture(name) {
		d.renameToStray(name, message, d.disk.RenameFutureToStray)
	}
	d.disk.ForgetOffline(name)
}
