package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/tool/cli"
)

// runOnZooKeeper is kafka-reassign-partitions --zookeeper.
func (r *reassignRun) runOnZooKeeper(ctx context.Context, zk zkAdmin) error {
	r.zk = &zk
	brokers, err := zk.liveBrokers(ctx)
	if err != nil {
		return err
	}
	if r.Has("generate") {
		return r.generateOnZooKeeper(ctx, brokers)
	}
	target, err := r.readAssignment()
	if err != nil {
		return err
	}
	if len(target.explicitLogDirs()) > 0 {
		return errors.New("bootstrap-server needs to be provided when replica reassignments are present.")
	}
	current, err := zk.currentAssignment(ctx, target.topics())
	active, activeErr := r.activeReassignmentsInZooKeeper(ctx)
	switch {
	case err != nil || activeErr != nil:
		return cmp.Or(err, activeErr)
	case r.Has("verify"):
		fmt.Fprintln(r.Out, "Warning: because you are using the deprecated --zookeeper option, the results may be incomplete. "+
			" Use --bootstrap-server instead for more accurate results.")
		r.printStatus(target, current, active, "complete")
		if len(active) > 0 || r.Has("preserve-throttles") {
			return nil
		}
		return r.clearThrottlesOn(ctx, brokerIDs(brokers), target)
	}
	if err := cmp.Or(target.validate(), checkTargetExists(target, current, brokerIDs(brokers))); err != nil {
		return err
	}
	if len(active) > 0 {
		return errReassignmentInProgress
	}
	return r.executeOnZooKeeper(ctx, target, current)
}

func (a *assignment) topics() (names []string) {
	for _, p := range a.sorted() {
		names = append(names, p.Topic)
	}
	return slices.Compact(names)
}

// activeReassignmentsInZooKeeper returns the reassignments in the znode /admin/reassign_partitions.
func (r *reassignRun) activeReassignmentsInZooKeeper(ctx context.Context) (reassignments, error) {
	tree, err := r.zk.ReadZnodes(ctx, znode.ReassignmentsPath)
	if err != nil || len(tree) == 0 {
		return nil, err
	}
	pending, err := znode.DecodeReassignments(tree[znode.ReassignmentsPath].Data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", znode.ReassignmentsPath, err)
	}
	active := reassignments{}
	for _, entry := range pending {
		tp := ident.TopicPartition{Topic: entry.Topic, Partition: entry.Partition}
		active[tp] = reassignment{Replicas: convertIDs[int32](entry.Replicas)}
	}
	return active, nil
}

// checkTargetExists fails if the target names an unknown partition, or needs a broker that is not live.
func checkTargetExists(target, current *assignment, live []int32) error {
	exists := func(p ident.TopicPartition) bool { return current.replicas[p] != nil }
	missing := slices.DeleteFunc(target.sorted(), exists)
	if len(missing) > 0 {
		return fmt.Errorf("The proposed assignment contains non-existent partitions: List(%s)", cli.Join(missing, ", "))
	}
	ids := target.destinations(current)
	ids = slices.DeleteFunc(ids, func(id int32) bool { return slices.Contains(live, id) })
	slices.Sort(ids)
	if len(ids) > 0 {
		return fmt.Errorf("The proposed assignment contains non-existent brokerIDs: %s",
			cli.Join(slices.Compact(ids), ","))
	}
	return nil
}

func (r *reassignRun) executeOnZooKeeper(ctx context.Context, target, current *assignment) error {
	notInTarget := func(p ident.TopicPartition, _ []int32) bool { return target.replicas[p] == nil }
	maps.DeleteFunc(current.replicas, notInTarget)
	fmt.Fprintf(r.Out, rollbackFormat, current)
	if err := r.setThrottles(ctx, target, current, nil); err != nil {
		return err
	}
	var request znode.Reassignments
	for _, p := range target.sorted() {
		replicas := convertIDs[meta.NodeID](target.replicas[p])
		request = append(request, znode.Reassignment{Topic: p.Topic, Partition: p.Partition, Replicas: replicas})
	}
	if err := r.zk.CreateWithParents(ctx, znode.ReassignmentsPath, request.Encode()); err != nil {
		return err
	}
	fmt.Fprintf(r.Out, startedFormat, pluralSuffix(len(request)), cli.Join(target.sorted(), ","))
	return nil
}

func (r *reassignRun) generateOnZooKeeper(ctx context.Context, brokers []*meta.Broker) error {
	ids, topics, err := r.parseGenerateArgs()
	if err != nil {
		return err
	}
	current, err := r.zk.currentAssignment(ctx, topics)
	if err != nil {
		return err
	}
	brokers = slices.DeleteFunc(brokers, func(b *meta.Broker) bool { return !slices.Contains(ids, int32(b.ID)) })
	for _, replicas := range current.replicas {
		if err := checkPlacement(r.Options, brokers, 1, len(replicas)); err != nil {
			return err
		}
	}
	return r.printProposal(current, brokers)
}
