package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/znode"
)

// runOnZooKeeper is kafka-reassign-partitions --zookeeper.
func (r *reassign) runOnZooKeeper(ctx context.Context, zk zkAdmin) error {
	r.zk = &zk
	brokers, err := zk.brokers(ctx)
	if err != nil {
		return err
	}
	if r.Has("generate") {
		return r.generateOnZooKeeper(ctx, brokers)
	}
	want, err := r.readAssignment()
	if err != nil {
		return err
	}
	if len(want.logDirs()) > 0 {
		return errors.New("bootstrap-server needs to be provided when replica reassignments are present.")
	}
	now, err := zk.assignment(ctx, want.topics())
	moving, movingErr := r.movingOnZooKeeper(ctx)
	switch {
	case err != nil || movingErr != nil:
		return cmp.Or(err, movingErr)
	case r.Has("verify"):
		fmt.Fprintln(r.Out, "Warning: because you are using the deprecated --zookeeper option, the results may be incomplete. "+
			" Use --bootstrap-server instead for more accurate results.")
		if r.printStatus(want, now, moving, "complete"); len(moving) > 0 || r.Has("preserve-throttles") {
			return nil
		}
		return r.clearThrottlesOn(ctx, idsOf(brokers), want)
	}
	if err := cmp.Or(want.check(), checkExists(want, now, idsOf(brokers))); err != nil {
		return err
	}
	if len(moving) > 0 {
		return errReassigning
	}
	return r.executeOnZooKeeper(ctx, want, now)
}

func (a *assignment) topics() (names []string) {
	for _, p := range a.sorted() {
		names = append(names, p.topic)
	}
	return slices.Compact(names)
}

func (r *reassign) movingOnZooKeeper(ctx context.Context) (movements, error) {
	tree, err := r.zk.Read(ctx, znode.ReassignmentsPath)
	if err != nil || len(tree) == 0 {
		return nil, err
	}
	pending, err := znode.DecodeReassignments(tree[znode.ReassignmentsPath].Data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", znode.ReassignmentsPath, err)
	}
	moving := movements{}
	for _, entry := range pending {
		moving[partition{entry.Topic, entry.Partition}] = movement{Replicas: convertIDs[int32](entry.Replicas)}
	}
	return moving, nil
}

func checkExists(want, now *assignment, live []int32) error {
	missing := slices.DeleteFunc(want.sorted(), func(p partition) bool { return now.replicas[p] != nil })
	if len(missing) > 0 {
		return fmt.Errorf("The proposed assignment contains non-existent partitions: List(%s)", join(missing, ", "))
	}
	ids := slices.Concat(slices.Collect(maps.Values(want.replicas))...)
	ids = slices.DeleteFunc(ids, func(id int32) bool { return slices.Contains(live, id) })
	if slices.Sort(ids); len(ids) > 0 {
		return fmt.Errorf("The proposed assignment contains non-existent brokerIDs: %s",
			join(slices.Compact(ids), ","))
	}
	return nil
}

func (r *reassign) executeOnZooKeeper(ctx context.Context, want, now *assignment) error {
	maps.DeleteFunc(now.replicas, func(p partition, _ []int32) bool { return want.replicas[p] == nil })
	fmt.Fprintf(r.Out, rollbackFormat, now)
	if err := r.throttle(ctx, want, now, nil); err != nil {
		return err
	}
	var request znode.Reassignments
	for _, p := range want.sorted() {
		replicas := convertIDs[meta.NodeID](want.replicas[p])
		request = append(request, znode.Reassignment{Topic: p.topic, Partition: p.number, Replicas: replicas})
	}
	if err := r.zk.CreateWithParents(ctx, znode.ReassignmentsPath, request.Encode()); err != nil {
		return err
	}
	fmt.Fprintf(r.Out, startedFormat, plural(len(request)), join(want.sorted(), ","))
	return nil
}

func (r *reassign) generateOnZooKeeper(ctx context.Context, brokers []*meta.Broker) error {
	ids, topics, err := r.generateArgs()
	if err != nil {
		return err
	}
	now, err := r.zk.assignment(ctx, topics)
	if err != nil {
		return err
	}
	brokers = slices.DeleteFunc(brokers, func(b *meta.Broker) bool { return !slices.Contains(ids, int32(b.ID)) })
	for _, replicas := range now.replicas {
		if err := checkPlacement(r.Options, brokers, 1, len(replicas)); err != nil {
			return err
		}
	}
	return r.propose(now, brokers)
}
