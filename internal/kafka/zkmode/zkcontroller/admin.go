package zkcontroller

import (
	"cmp"
	"context"
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/zkmeta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/zkclient"
)

// readRequests serves the requests that old tools and brokers leave as znodes. Each is removed only after its
// effect is stored, so a successor repeats it at worst.
func (l *leader) readRequests(ctx context.Context, changed pathSet) error {
	return runHandlers(ctx, []watchHandler{
		{len(l.handled) > 0, l.removeHandledRequests}, // A stale marker must not hit a topic of this round.
		{changed[znode.FeaturesPath], l.enableFeatures},
		{changed[znode.ReassignmentsPath], l.readReassignments},
		{changed[znode.PreferredElectionPath], l.readPreferredElection},
		{changed[znode.LogDirEventsPath], l.readLogDirEvents},
	})
}

// tryWrite makes a write that the image does not depend on, so that a refusal needs no reload.
func (l *leader) tryWrite(ctx context.Context, w zkmeta.Write) error {
	err := l.zk.write(ctx, w)
	if !isRefused(err) {
		return err
	}
	if ignoreLostRace(err) != nil && !isAbsent(err) {
		l.skip(w.Path, err)
	}
	return nil
}

func (l *leader) removeHandledRequests(ctx context.Context) error {
	for _, w := range l.handled {
		if err := l.tryWrite(ctx, w); err != nil {
			return err
		}
	}
	l.handled = nil
	return nil
}

// enableFeatures keeps /feature as Apache's brokers expect it from version 2.7 on (KIP-584).
func (l *leader) enableFeatures(ctx context.Context) error {
	r, err := l.zk.watch(ctx, zkclient.GetOp(znode.FeaturesPath, false))
	if err != nil {
		return err
	}
	switch features, err := znode.DecodeFeatures(r.Data); {
	case isAbsent(r.Err), err == nil && !features.Enabled:
		enabled := znode.Features{Enabled: true}
		return l.tryWrite(ctx, zkmeta.Write{Kind: zkmeta.Put, Path: znode.FeaturesPath, Data: enabled.Encode()})
	case err != nil:
		l.skip(znode.FeaturesPath, cmp.Or(r.Err, err))
	}
	return nil
}

// requestedReassignments is the content of /admin/reassign_partitions. Tools read their progress from it.
type requestedReassignments struct {
	exists  bool
	czxid   jute.Zxid
	version int32
	list    znode.Reassignments
}

func (l *leader) readReassignments(ctx context.Context) error {
	r, err := l.zk.watch(ctx, zkclient.GetOp(znode.ReassignmentsPath, false))
	if err != nil {
		return err
	}
	list, err := znode.DecodeReassignments(r.Data)
	old := l.reassignments
	l.reassignments = requestedReassignments{err == nil, r.Stat.Czxid, r.Stat.Version, list}
	if err != nil && !isAbsent(r.Err) {
		l.skip(znode.ReassignmentsPath, cmp.Or(r.Err, err))
	}
	if old.czxid == r.Stat.Czxid && old.version == r.Stat.Version && len(old.list) == len(list) {
		return nil // The controller wrote this itself.
	}
	p, seen := l.planner(), map[ident.TopicPartition]bool{}
	var recs [][]byte
	for _, want := range list {
		key := ident.TopicPartition{Topic: want.Topic, Partition: want.Partition}
		if !seen[key] && !isUnderway(p.Image, want) {
			// Nobody would learn of a rejection here: to its writer, an entry that disappears is complete.
			more, f := p.Reassign(&meta.Reassignment{
				Topic: want.Topic, Partition: want.Partition, Replicas: want.Replicas, AllowDown: true,
			})
			l.logRejection(znode.ReassignmentsPath, key, f)
			recs = append(recs, more...)
		}
		seen[key] = true
	}
	return l.append(recs)
}

func isUnderway(img *meta.Image, want znode.Reassignment) bool {
	return hasTarget(img, want) && img.Topic(want.Topic).Partition(want.Partition).Reassigning()
}

// hasTarget reports whether the partition has the wanted replicas, or is being reassigned to them.
func hasTarget(img *meta.Image, want znode.Reassignment) bool {
	p := img.Topic(want.Topic).Partition(want.Partition)
	if p == nil {
		return false
	}
	removed := func(id meta.NodeID) bool { return slices.Contains(p.Removing, id) }
	return slices.Equal(slices.DeleteFunc(slices.Clone(p.Replicas), removed), want.Replicas)
}

// dropOverriddenReassignments drops the entries that were rejected, or overridden through the API. It runs
// before the commit, because a successor that found such an entry would undo the acknowledged override.
func (l *leader) dropOverriddenReassignments(ctx context.Context) error {
	img := l.image()
	return l.trimReassignments(ctx, func(want znode.Reassignment) bool { return !hasTarget(img, want) })
}

// dropCompletedReassignments drops the entries whose final assignment is stored.
func (l *leader) dropCompletedReassignments(ctx context.Context) error {
	img := l.image()
	return l.trimReassignments(ctx, func(want znode.Reassignment) bool {
		return !isUnderway(img, want) && !l.store.IsLeaving(want.Topic, want.Partition)
	})
}

func (l *leader) trimReassignments(ctx context.Context, drop func(znode.Reassignment) bool) error {
	r := &l.reassignments
	before := len(r.list)
	r.list = slices.DeleteFunc(r.list, drop)
	switch {
	case r.exists && len(r.list) == 0:
		r.exists = false
		return l.tryWrite(ctx, deleteWrite(znode.ReassignmentsPath, r.version))
	case len(r.list) < before:
		r.version++
		return l.tryWrite(ctx, zkmeta.Write{
			Kind: zkmeta.Set, Path: znode.ReassignmentsPath, Data: r.list.Encode(), Version: r.version - 1,
		})
	}
	return nil
}

func (l *leader) readPreferredElection(ctx context.Context) error {
	r, err := l.zk.watch(ctx, zkclient.GetOp(znode.PreferredElectionPath, false))
	if err != nil || isAbsent(r.Err) {
		return err
	}
	list, err := znode.DecodePartitionList(r.Data)
	if err != nil {
		l.skip(znode.PreferredElectionPath, cmp.Or(r.Err, err))
		return nil
	}
	p, seen := l.planner(), map[ident.TopicPartition]bool{}
	var recs [][]byte
	for _, key := range list {
		if !seen[key] {
			more, f := p.ElectLeader(key.Topic, key.Partition, false)
			l.logRejection(znode.PreferredElectionPath, key, f)
			seen[key], recs = true, append(recs, more...)
		}
	}
	l.handled = append(l.handled, deleteWrite(znode.PreferredElectionPath, r.Stat.Version))
	return l.append(recs)
}

func (l *leader) logRejection(path string, p ident.TopicPartition, f meta.Failure) {
	if !f.OK() && f.Code != kerr.ElectionNotNeeded {
		l.log.Warn("rejecting a partition's entry in an admin znode", "path", path, "topic", p.Topic,
			"partition", p.Partition, "reason", f.Message)
	}
}

// readLogDirEvents repeats the roles of a broker with a failed directory. Its reply names the lost replicas.
func (l *leader) readLogDirEvents(ctx context.Context) error {
	names, err := l.zk.watchChildren(ctx, znode.LogDirEventsPath)
	if err != nil {
		return err
	}
	return l.zk.getChildren(ctx, znode.LogDirEventsPath, names, false, func(name string, r *zkclient.Result) {
		path := znode.LogDirEventsPath + "/" + name
		switch id, err := znode.DecodeLogDirEvent(r.Data); {
		case isAbsent(r.Err):
		case err != nil:
			l.skip(path, cmp.Or(r.Err, err))
		default:
			l.log.Warn("broker reported a log directory event, which usually means that a directory has failed", "broker", id)
			l.brokers.resend(id)
			l.handled = append(l.handled, deleteWrite(path, zkmeta.AnyVersion))
		}
	})
}
