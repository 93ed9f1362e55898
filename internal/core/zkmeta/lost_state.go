package zkmeta

import (
	"fmt"
	"math"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/znode"
)

// This file replaces state znodes that somebody has deleted. Apache's controller treats such a partition as
// new, so that its leader epoch begins again at 0. docs/departures.md has the argument.

const (
	// leaderEpochsPerLoss is more than a partition is assumed to use between two losses of its state.
	leaderEpochsPerLoss = 1_000_000
	// versionsPerLoss is the same for partition epochs. It is small, because each one takes a write.
	versionsPerLoss = 1000
	// maxRestoredVersion bounds the writes for one partition.
	maxRestoredVersion = 10_000
)

// RememberedState returns the state that follows p, which is the last one that brokers were told.
func RememberedState(p *meta.Partition, controllerEpoch int32) State {
	s := State{PartitionState(p, controllerEpoch), min(p.PartitionEpoch+1, maxRestoredVersion)}
	s.LeaderEpoch++
	return s
}

// EpochFloor is where the epochs of a topic's partitions resume if nobody remembers their states. It is the
// cversion of the topic's znode, which counts the creations and deletions of its children, and never falls.
type EpochFloor int32

// Claim returns the write that makes every later floor of the topic higher. It must precede any use of f.
func (f EpochFloor) Claim(topic string) (Write, error) {
	if f < 1 || f >= math.MaxInt32/leaderEpochsPerLoss {
		return Write{}, fmt.Errorf("the znode was deleted, and the topic's cversion of %d gives no leader epoch", f)
	}
	// The child can exist already if the tree was copied, which resets the cversion.
	return Write{Kind: Ensure, Path: znode.EpochFloorPath(topic, int32(f)*leaderEpochsPerLoss)}, nil
}

// State returns a state without a leader. Its ISR is empty, unless there is only one replica.
func (f EpochFloor) State(replicas []meta.NodeID, controllerEpoch int32) State {
	s := State{Version: min(int32(f)*versionsPerLoss, maxRestoredVersion)}
	s.ControllerEpoch, s.Leader, s.LeaderEpoch = controllerEpoch, meta.NoNode, int32(f)*leaderEpochsPerLoss
	if len(replicas) == 1 {
		s.ISR = replicas
	}
	return s
}

// RestoreWrites returns the writes that create a state znode and bring it to the version of s. Apache's
// brokers skip a state whose version is below the one that they know, whatever its leader epoch.
func RestoreWrites(topic string, index int32, s State) []Write {
	path, data := znode.PartitionStatePath(topic, index), s.Encode()
	out := []Write{
		{Kind: Ensure, Path: znode.PartitionsPath(topic)},
		{Kind: Ensure, Path: znode.PartitionPath(topic, index)},
		{Kind: Create, Path: path, Data: data},
	}
	for version := range s.Version {
		out = append(out, Write{Kind: Set, Path: path, Data: data, Version: version})
	}
	return out
}
