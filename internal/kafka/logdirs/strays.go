package logdirs

import (
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// SetStraysAside renames the logs that the metadata does not place on this broker, and cleans up after
// interrupted moves. Call it once, when the metadata is current: older metadata would make strays of newer
// logs. Only an administrator deletes a stray, because it may be the only copy.
func (s *Set) SetStraysAside() {
	defer s.ReportAssignments() // After the unlock: the controller's answer may change the placement.
	s.placement.Lock()
	defer s.placement.Unlock()
	s.caughtUp.Store(true)
	s.setFuturesAside()
	for _, d := range s.online() {
		for _, name := range d.disk.Found() {
			switch p := s.hosted(name); {
			case p == nil:
				d.setAside(name, "put a log aside that metadata doesn't place here", d.disk.SetAside)
			case p.Log() != nil:
				d.renameSecondCopy(p)
			}
		}
	}
}

// SetCaseVariantsAside is the part of SetStraysAside that cannot wait until the logs are open. Where names
// ignore case, the log of a deleted topic "Orders" would keep that of a new topic "orders" from opening.
func (s *Set) SetCaseVariantsAside(img *meta.Image) {
	s.placement.Lock()
	defer s.placement.Unlock()
	for _, d := range s.online() {
		if !d.disk.IgnoresCase() {
			continue
		}
		assigned, folded := map[seglog.TopicPartition]bool{}, map[string]bool{}
		for t := range img.Topics() {
			for n, p := range t.Partitions {
				if slices.Contains(p.Replicas, s.cfg.NodeID) {
					name := seglog.TopicPartition{Topic: t.Name, Partition: int32(n)}
					assigned[name], folded[strings.ToLower(name.String())] = true, true
				}
			}
		}
		for _, name := range d.disk.Found() {
			if !assigned[name] && folded[strings.ToLower(name.String())] {
				d.setAside(name, "renamed a stray log whose name differs only in case from a replica's", d.disk.SetAside)
			}
		}
	}
}

// SetUnopenedAside renames the log of a partition that is not hosted to a stray.
func (s *Set) SetUnopenedAside(name seglog.TopicPartition) error {
	s.placement.Lock()
	defer s.placement.Unlock()
	for _, d := range s.online() {
		if !d.disk.Has(name.Topic, name.Partition) {
			continue
		}
		to, err := d.disk.SetAside(name.Topic, name.Partition)
		if err != nil {
			return err
		}
		delete(d.loadedHW, name)
		s.log.Warn("renamed the log of another topic with the same name", "log", name.String(), "now", to)
	}
	return nil
}

func (s *Set) hosted(name seglog.TopicPartition) *partition.Partition {
	return s.cfg.Table().Topic(name.Topic).Partition(name.Partition)
}

// setFuturesAside handles the copies that moves left of partitions that are no longer hosted.
func (s *Set) setFuturesAside() {
	for _, d := range s.online() {
		for _, name := range d.disk.Futures() {
			if s.hosted(name) != nil {
				continue
			}
			if !s.hasOriginal(d, name) {
				d.setAside(name, "put the copy of a log aside that metadata doesn't place here", d.disk.SetFutureAside)
			} else if err := d.disk.DiscardFuture(name.Topic, name.Partition); err != nil {
				s.log.Error("the copy of a log can't be removed", "path", d.path, "log", name.String(), "error", err)
			}
		}
	}
}

// setOlderCopiesAside renames the copies that moves left of an older topic with p's name. They would
// otherwise start a move of p, or stay unnoticed beside its log.
func (s *Set) setOlderCopiesAside(p *partition.Partition) {
	for _, d := range s.online() {
		if id, err := d.disk.FutureID(p.Topic(), p.Number()); err == nil && isOtherTopic(id, p.ID()) {
			d.setAside(nameOf(p), "set aside the copy of another topic with the same name", d.disk.SetFutureAside)
		}
	}
}

// hasOriginal reports whether the log that a copy in d was made from still exists.
func (s *Set) hasOriginal(d *Dir, name seglog.TopicPartition) bool {
	id, err := d.disk.FutureID(name.Topic, name.Partition)
	return err == nil && slices.ContainsFunc(s.online(), func(other *Dir) bool {
		if !other.disk.Has(name.Topic, name.Partition) {
			return false
		}
		found, err := other.disk.FoundID(name.Topic, name.Partition)
		return err == nil && found == id
	})
}

// renameSecondCopiesOf calls renameSecondCopy for a log that was not open when the others were cleaned up.
func (s *Set) renameSecondCopiesOf(p *partition.Partition) {
	for _, d := range s.online() {
		if s.caughtUp.Load() && d != DirOf(p) && d.disk.Has(p.Topic(), p.Number()) {
			d.renameSecondCopy(p)
		}
	}
}

// renameSecondCopy renames p's folder in d to a stray, while the log in use is in another directory. A crash
// in the last step of a move leaves both. It is never deleted: it may have the only intact copy of a batch.
func (d *Dir) renameSecondCopy(p *partition.Partition) {
	const message = "renamed a duplicate partition folder, which may have records that the one in use lacks"
	d.setAside(nameOf(p), message, d.disk.SetAside)
}

func (d *Dir) setAside(
	name seglog.TopicPartition, message string, rename func(string, int32) (string, error),
) {
	to, err := rename(name.Topic, name.Partition)
	if err != nil {
		d.set.log.Error("a log can't be put aside", "path", d.path, "log", name.String(), "error", err)
		return
	}
	d.set.log.Warn(message, "path", d.path, "log", name.String(), "now", to)
}
