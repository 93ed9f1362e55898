package zkmeta

import (
	"fmt"
	"math"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/znode"
)

// This file replaces state znodes that somebody has deleted. Apache's controller treats such a partition as
// new, so that its leader epoch begins again at 0. docs/dev/leader-changes.md has the argument.

// leaderEpochsPerLoss is more than a partition is assumed to use between two losses of its state.
const leaderEpochsPerLoss = 1_000_000

// RememberedState returns the state that follows p, which is the last one that brokers were told.
func RememberedState(p *meta.Partition, controllerEpoch int32) State {
	s := State{PartitionState: PartitionState(p, controllerEpoch)}
	s.LeaderEpoch++
	return s
}

// EpochFloor is where the epochs of a topic's partitions resume if their last states are unknown. It is the
// cversion of the topic's znode, which counts the creations and deletions of its children, and never falls.
type EpochFloor int32

// Claim returns the write that makes every later floor of the topic higher, unless a copy of the tree has
// reset the cversion. It must precede any use of f.
func (f EpochFloor) Claim(topic string) (Write, error) {
	if f < 1 || f >= math.MaxInt32/leaderEpochsPerLoss {
		return Write{}, fmt.Errorf("the znode was deleted, and no safe leader epoch can be derived from the topic's cversion of %d", f)
	}
	// The child can exist already if the tree was copied, which resets the cversion.
	return Write{Kind: Ensure, Path: znode.EpochFloorPath(topic, int32(f)*leaderEpochsPerLoss)}, nil
}

// State returns a state without a leader. Its ISR is empty, unless there is only one replica.
func (f EpochFloor) State(replicas []meta.NodeID, controllerEpoch int32) State {
	var s State
	s.ControllerEpoch, s.Leader, s.LeaderEpoch = controllerEpoch, meta.NoNode, int32(f)*leaderEpochsPerLoss
	if len(replicas) == 1 {
		s.ISR = replicas
	}
	return s
}

// RestoreWrites returns the writes that create a state znode. Its version, the partition epoch, is 0 again.
func RestoreWrites(topic string, index int32, s State) []Write {
	return []Write{
		{Kind: Ensure, Path: znode.PartitionsPath(topic)},
		{Kind: Ensure, Path: znode.PartitionPath(topic, index)},
		{Kind: Create, Path: znode.PartitionStatePath(topic, index), Data: s.Encode()},
	}
}

// MayHaveLostState reports whether a partition has no state znode, and a znode was deleted under one of the
// state's ancestors. It is for tools that read the tree while no controller can restore the state.
func MayHaveLostState(tree znode.Tree, topic string, index int32) bool {
	_, exists := tree[znode.PartitionStatePath(topic, index)]
	return !exists && (tree[znode.TopicPath(topic)].HadChildDeleted ||
		tree[znode.PartitionsPath(topic)].HadChildDeleted ||
		tree[znode.PartitionPath(topic, index)].HadChildDeleted)
}
