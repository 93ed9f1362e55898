package seglog

import (
	"io/fs"
	"slices"
)

// RelistOffline finds out again whether a log of DirOptions.Offline has a folder, which an operator may have
// restored or removed since the directory was opened.
func (d *Dir) RelistOffline(tp TopicPartition) error {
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

// ForgetOffline takes a log out of DirOptions.Offline, once its replica has been removed from the broker.
func (d *Dir) ForgetOffline(tp TopicPartition) {
	d.checkpointMu.Lock()
	defer d.checkpointMu.Unlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.opts.Offline, tp)
	if !d.unopened[tp] && d.unopenedFutures[tp] == "" {
		d.dropCheckpointEntries(tp)
	}
}
