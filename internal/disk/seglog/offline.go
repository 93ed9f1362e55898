package seglog

import (
	"io/fs"
	"slices"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
)

// RelistOffline finds out again whether a log of DirOptions.Offline has a folder, which an operator may have
// restored or removed since the directory was opened.
func (d *Dir) RelistOffline(tp ident.TopicPartition) error {
	entries, err := d.fs.ReadDir(d.path) // Stat could find a log whose name differs in case.
	if err != nil {
		return err
	}
	name := tp.String()
	exists := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.IsDir() && e.Name() == name })
	d.mu.Lock()
	defer d.mu.Unlock()
	if exists {
		d.unopened[tp] = true
	} else {
		delete(d.unopened, tp)
	}
	return nil
}

// Readmit lets the owner open logs of DirOptions.Offline after all. Open verifies all their batches. starts
// has their entries for the checkpoint of start offsets.
func (d *Dir) Readmit(logs []ident.TopicPartition, starts map[ident.TopicPartition]batch.Offset) error {
	entries, err := d.fs.ReadDir(d.path)
	if err != nil {
		return err
	}
	isFolder := map[string]bool{}
	for _, e := range entries {
		isFolder[e.Name()] = e.IsDir()
	}
	d.checkpointMu.Lock()
	d.mu.Lock()
	for _, tp := range logs {
		if !d.opts.Offline[tp] { // Its replica was removed meanwhile.
			continue
		}
		if !isFolder[d.unopenedFutures[tp]] {
			delete(d.unopenedFutures, tp)
		}
		d.recoveryPoints.drop(tp)
		if !isFolder[tp.String()] {
			delete(d.unopened, tp)
			delete(d.opts.Offline, tp)
			d.dropCheckpointEntries(tp)
			continue
		}
		d.unopened[tp] = true
		if start, listed := starts[tp]; listed {
			d.startOffsets.set(tp, start)
		}
	}
	d.mu.Unlock()
	d.checkpointMu.Unlock()
	return d.saveCheckpoints()
}

// ForgetOffline takes a log out of DirOptions.Offline, once its replica has been removed from the broker.
func (d *Dir) ForgetOffline(tp ident.TopicPartition) {
	d.checkpointMu.Lock()
	defer d.checkpointMu.Unlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.opts.Offline, tp)
	if !d.unopened[tp] && d.unopenedFutures[tp] == "" {
		d.dropCheckpointEntries(tp)
	}
}

// isOffline reports whether a log is in DirOptions.Offline. The way in which the last run ended says nothing
// about such a log, which may not have been open then.
func (d *Dir) isOffline(tp ident.TopicPartition) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.opts.Offline[tp]
}
