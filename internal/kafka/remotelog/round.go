package remotelog

import (
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/tier"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/kafka/partition"
)

const (
	// minRoundPause bounds how often ScheduleRound causes a round.
	minRoundPause = 100 * time.Millisecond
	// metadataRetry is the longest pause before the metadata topic is tried again.
	metadataRetry = time.Second
)

// ScheduleRound brings the next round forward, as after a change of leaders or of topics' settings.
func (t *Tier) ScheduleRound() {
	clock.Wake(t.roundDue)
}

// ScheduleUploads implements partition.RemoteTier.
func (t *Tier) ScheduleUploads(p *partition.Partition) {
	if !t.replicaOf(p).retrying.Load() {
		t.ScheduleRound()
	}
}

func (t *Tier) runRounds() {
	for clock.Sleep(t.ctx.Done(), min(minRoundPause, t.interval)) {
		t.round()
		select {
		case <-t.ctx.Done():
		case <-t.roundDue:
		case <-time.After(t.interval - minRoundPause):
		}
	}
}

// round reviews each catalog on its own goroutine, so that a metadata partition without a leader does not
// delay the others.
func (t *Tier) round() {
	t.layouts.dropIdle()
	t.inherited.dropIdle()
	t.blocks.dropIdle()
	t.streams.sweep()
	t.dropRemovedReplicas()
	catalogs, byCatalog := t.catalogs(), map[*catalog][]*replica{}
	missing := false // the metadata topic
	for p := range t.cfg.Table().Partitions() {
		if tiering := p.Config().Tiering; !tiering.Enabled && (!tiering.DeleteOnDisable || len(catalogs) == 0) {
			continue
		}
		if len(catalogs) == 0 {
			t.countBlockedCopy(t.replicaOf(p))
			missing = true
			continue
		}
		r := t.replicaOf(p)
		r.led.Store(p.IsLeader())
		c := catalogs[r.id.MetadataPartition(len(catalogs))]
		byCatalog[c] = append(byCatalog[c], r)
	}
	if missing {
		t.cfg.CreateMetadataTopic()
		t.spawn(t.scheduleRetry)
	}
	for _, c := range catalogs {
		if (len(byCatalog[c]) > 0 || t.sweeps(c)) && c.inRound.CompareAndSwap(false, true) {
			t.spawn(func() {
				defer c.inRound.Store(false)
				t.reviewCatalog(c, byCatalog[c])
			})
		}
	}
}

func (t *Tier) scheduleRetry() {
	if clock.Sleep(t.ctx.Done(), metadataRetry) {
		t.ScheduleRound()
	}
}

// dropRemovedReplicas forgets the replicas that the broker no longer hosts.
func (t *Tier) dropRemovedReplicas() {
	var led []*replica
	t.mu.Lock()
	table := t.cfg.Table()
	for p, r := range t.replicas {
		if table.TopicByID(p.ID()).Partition(p.Number()) == p {
			continue
		}
		delete(t.replicas, p)
		if r.led.Load() {
			led = append(led, r)
		}
		if table.TopicByID(p.ID()) == nil {
			delete(t.topics, p.ID())
		}
	}
	t.mu.Unlock()
	for _, r := range led {
		if c := t.catalogOf(r.id); c != nil {
			c.mu.Lock()
			c.led[r.id] = true
			c.mu.Unlock()
		}
	}
}

func (t *Tier) reviewCatalog(c *catalog, replicas []*replica) {
	configs := make([]*partition.Config, len(replicas))
	for i, r := range replicas {
		configs[i] = r.Config()
	}
	if err := t.refresh(t.ctx, c); err != nil {
		if t.isFailure(err) && c.noteFailure() {
			t.limitedLog.Warn("remote log metadata is unavailable: no segments are copied or expired for the partitions that depend on it",
				"error", err)
		}
		for _, r := range replicas {
			t.countBlockedCopy(r)
		}
		t.spawn(t.scheduleRetry)
		return
	}
	c.failingSince = time.Time{}
	for i, r := range replicas {
		if r.reviewed.Swap(configs[i]) == nil {
			r.Fetches.OnRemoteProgress()
		}
	}
	t.startSweep(c)
	for _, r := range replicas {
		if err := t.review(c, r); t.isFailure(err) && !r.Offline() {
			t.limitedLog.Warn("checking a tiered partition for segments to copy or expire failed", "partition", r.String(), "error", err)
		}
	}
}

// noteFailure records that reading the catalog has failed, and reports whether it has been failing for longer
// than a leader election or a broker's start would explain.
func (c *catalog) noteFailure() bool {
	if c.failingSince.IsZero() {
		c.failingSince = time.Now()
	}
	return time.Since(c.failingSince) > callTimeout
}

// review does what needs no remote storage, and starts the tasks for the rest.
func (t *Tier) review(c *catalog, r *replica) error {
	role := r.Role()
	if r.Offline() || role.Leader == meta.NoNode {
		return nil
	}
	if !r.Config().Tiering.Enabled {
		r.usage.Store(nil)
		return t.deleteAfterDisabling(c, r, role)
	}
	// A roll fails on a full disk. The review continues, since only copies and expiry can free that disk.
	if err := t.rollIfExpired(r); t.isFailure(err) {
		t.limitedLog.Warn("rolling a segment that is past its local retention failed", "partition", r.String(), "error", err)
	}
	l, err := t.lineage(r)
	if err != nil {
		return err
	}
	if restored, err := t.restoreEpochs(r, l); restored || err != nil {
		t.ScheduleRound()
		return err
	}
	defer t.updateUsage(r)
	t.startCopying(c, r, l)
	t.startConfirming(r, l)
	if !role.Leading {
		return nil
	}
	return t.expire(c, r, role.LeaderEpoch, l)
}

// rollIfExpired rolls at most once in log.retention.check.interval.ms. The records of a backfill have expired
// when they arrive, and each roll costs three objects, and metadata that is never removed.
func (t *Tier) rollIfExpired(r *replica) error {
	interval := t.cfg.Node.Duration(setting.LogRetentionCheckIntervalMs)
	if last := r.rolledAt.Load(); last != nil && time.Since(*last) < interval {
		return nil
	}
	segments := r.Log().SegmentCount()
	err := r.RetentionAt(t.cfg.Now().UnixMilli()).RollIfExpired()
	if r.Log().SegmentCount() > segments {
		r.rolledAt.Store(new(time.Now()))
	}
	return err
}

// restoreEpochs gives the log the epochs of its remote segments, if it has lost them.
func (t *Tier) restoreEpochs(r *replica, l *tier.Lineage) (restored bool, err error) {
	missing := l.MissingEpochs()
	if len(missing) == 0 {
		return false, nil
	}
	entries := make([]seglog.EpochEntry, len(missing))
	for i, e := range missing {
		entries[i] = seglog.EpochEntry(e)
	}
	if err := r.Log().PrependEpochs(entries, seglog.EpochEntry(l.Epochs[0])); err != nil {
		return false, err
	}
	t.cfg.Log.Info("restored leader epochs from remote log metadata", "partition", r.String(),
		"from", missing[0].Start, "to", l.Epochs[0].Start)
	r.Fetches.OnRemoteProgress()
	return true, nil
}
