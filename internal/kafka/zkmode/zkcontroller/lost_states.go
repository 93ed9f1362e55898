package zkcontroller

import (
	"context"
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/zkmeta"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/zkclient"
)

// restoreLostStates writes the state znodes of t that somebody has deleted, and adds them to t. Afterwards a
// partition without a state is one that never had a leader.
func (l *leader) restoreLostStates(ctx context.Context, t *topicZnode) error {
	rules := meta.Planner{Image: l.image(), Rules: &l.cfg.Controller.Rules}
	isMarked := slices.Contains(l.markers, t.name)
	if isMarked && !l.cfg.Controller.TopicDeletionDisabled && !rules.Protects(t.name) {
		return nil // An earlier controller has begun to remove the topic's znodes.
	}
	var unknown []int32
	for index := range t.assignment.Partitions {
		if _, ok := t.states[index]; ok || int(index) < t.known {
			continue
		}
		announced := l.brokers.announced.Topic(t.name)
		p := announced.Partition(index)
		if p == nil || announced.ID != t.assignment.TopicID || !zkmeta.HasState(p) {
			unknown = append(unknown, index)
			continue
		}
		if err := l.restoreState(ctx, t, index, zkmeta.RememberedState(p, l.zk.epoch)); err != nil {
			return err
		}
		// The state is as old as the announcement: a broker that has registered since then has restarted.
		for b := range l.brokers.announced.Brokers() {
			t.writtenAt[index] = max(t.writtenAt[index], b.Epoch)
		}
	}
	if len(unknown) == 0 {
		return nil
	}
	return l.restoreUnknownStates(ctx, t, unknown)
}

func (l *leader) restoreUnknownStates(ctx context.Context, t *topicZnode, absent []int32) error {
	lost, floor, err := l.findLostStates(ctx, t.name, absent)
	if err != nil || len(lost) == 0 {
		return err
	}
	claim, err := floor.Claim(t.name)
	if err != nil {
		for _, index := range lost {
			l.skip(znode.PartitionStatePath(t.name, index), err)
			t.states[index] = zkmeta.State{
				Leader: meta.NoNode, Version: meta.UnreadableState,
			}
		}
		return nil
	}
	if err := l.zk.write(ctx, claim); err != nil {
		return err
	}
	for _, index := range lost {
		state := floor.State(t.assignment.Partitions[index], l.zk.epoch)
		if err := l.restoreState(ctx, t, index, state); err != nil {
			return err
		}
	}
	return nil
}

// findLostStates returns those partitions without a state znode that may have had one. No controller deletes
// a znode of a topic that stays, so any deletion under one of the state's three ancestors counts.
func (l *leader) findLostStates(ctx context.Context, topic string, absent []int32) (
	lost []int32, floor zkmeta.EpochFloor, err error,
) {
	paths := []string{znode.TopicPath(topic), znode.PartitionsPath(topic)}
	for _, index := range absent {
		paths = append(paths, znode.PartitionPath(topic, index))
	}
	stats := make([]jute.Stat, len(paths))
	err = l.zk.read(ctx, len(paths),
		func(i int) zkclient.Op { return zkclient.ExistsOp(paths[i], false) },
		func(i int, r *zkclient.Result) { stats[i] = r.Stat })
	for i, index := range absent {
		if stats[0].HadChildDeleted() || stats[1].HadChildDeleted() || stats[2+i].HadChildDeleted() {
			lost = append(lost, index)
		}
	}
	return lost, zkmeta.EpochFloor(stats[0].Cversion), err
}

func (l *leader) restoreState(ctx context.Context, t *topicZnode, index int32, s zkmeta.State) error {
	if err := l.zk.write(ctx, zkmeta.RestoreWrites(t.name, index, s)...); err != nil {
		return err
	}
	l.log.Warn("restored a deleted state znode; if the ISR is empty, the partition needs all its replicas running or an unclean election",
		"path", znode.PartitionStatePath(t.name, index), "leader_epoch", s.LeaderEpoch, "isr", s.ISR)
	t.states[index] = s
	return nil
}
