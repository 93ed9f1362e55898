package seglog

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
