package logdirs

import (
	"errors"
	"fmt"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/server/partition"
)

// A log that cannot be opened for lack of space, descriptors or memory is postponed: its replica is offline
// until OpenPostponed succeeds. Its directory is not chosen again, because once the metadata is current,
// place takes every replica for a new one. Set.placement guards Dir.postponed.

// progressInterval is how often a long recovery logs its progress.
const progressInterval = 5 * time.Second

func (d *Dir) openLogs(parts []*partition.Partition, threads int) {
	specs := make([]seglog.Spec, len(parts))
	for i, p := range parts {
		specs[i] = p.LogSpec()
	}
	last := time.Now()
	clean, _ := d.disk.Clean()
	logs := d.disk.OpenAll(specs, threads, func(done, total int, _ *seglog.Log, _ error) {
		if now := time.Now(); !clean && now.Sub(last) > progressInterval {
			last = now
			d.set.log.Info("recovering logs after an unclean stop", "path", d.path, "done", done, "of", total)
		}
	})
	for i, p := range parts {
		if logs[i] != nil {
			d.attach(p, logs[i])
		} else if err := d.openAgain(p); isTransient(err) {
			d.postponed[p] = true
		}
	}
	d.postponedCount.Store(int32(len(d.postponed)))
}

func (d *Dir) attach(p *partition.Partition, l *seglog.Log) {
	l.MarkCurrent()
	p.AttachLog(d, l, d.loadedHW[nameOf(p)])
	delete(d.loadedHW, nameOf(p))
}

// openAgain opens a log after a failed attempt, and logs a failure.
func (d *Dir) openAgain(p *partition.Partition) error {
	l, err := d.disk.Open(p.LogSpec())
	if errors.Is(err, seglog.ErrTopicID) {
		l, err = d.replaceOlderTopic(p.LogSpec())
	}
	switch {
	case err == nil:
		d.attach(p, l)
	case !isTransient(err):
		d.set.log.Error("a log can't be opened: its partition is offline",
			"partition", p.String(), "path", d.path, "error", err)
	case d.shouldLogTransient():
		d.set.log.Error("cannot open a log yet: its partition is offline until a retry succeeds",
			"partition", p.String(), "path", d.path, "error", err)
	}
	return err
}

// replaceOlderTopic sets aside a log that belongs to another topic of the same name, and starts a new one.
func (d *Dir) replaceOlderTopic(spec seglog.Spec) (*seglog.Log, error) {
	id, err := d.disk.FoundID(spec.Topic, spec.Partition)
	if err != nil {
		return nil, err
	}
	if !isOtherTopic(id, spec.ID) {
		return nil, seglog.ErrTopicID
	}
	to, err := d.disk.SetAside(spec.Topic, spec.Partition)
	if err != nil {
		return nil, fmt.Errorf("renaming the log of an older topic: %w", err)
	}
	d.set.log.Warn("put a log aside whose partition.metadata names another topic of that name",
		"path", d.path, "log", fmt.Sprintf("%s-%d", spec.Topic, spec.Partition),
		"itsID", meta.UUID(id).String(), "metadataHasID", meta.UUID(spec.ID).String(), "now", to)
	return d.disk.Open(spec)
}

// OpenPostponed tries again to open the postponed logs, and returns the partitions that now have one. The
// caller gives them their roles. An attempt may read a whole segment, so each directory's attempts end with
// the first one that must be repeated. The order is random, so no log holds up the others for ever.
func (s *Set) OpenPostponed() (opened []*partition.Partition) {
	for _, d := range s.online() {
		if d.postponedCount.Load() > 0 && !d.stalled.Load() {
			opened = append(opened, d.openPostponed()...)
		}
	}
	return opened
}

func (d *Dir) openPostponed() (opened []*partition.Partition) {
	s := d.set
	s.placement.Lock()
	defer s.placement.Unlock()
	for p := range d.postponed {
		err := d.openAgain(p)
		if isTransient(err) {
			break
		}
		delete(d.postponed, p)
		if err == nil {
			s.log.Info("opened a log after a retry", "partition", p.String(), "path", d.path)
			opened = append(opened, p)
		}
	}
	d.postponedCount.Store(int32(len(d.postponed)))
	if len(opened) > 0 {
		for _, p := range opened {
			s.dropSecondCopies(p)
		}
		s.finishOpening(opened)
		s.openedLate.Add(int64(len(opened)))
		s.ScheduleAssignments()
	}
	return opened
}

// OpenedLate counts the logs that OpenPostponed has opened.
func (s *Set) OpenedLate() int64 { return s.openedLate.Load() }
