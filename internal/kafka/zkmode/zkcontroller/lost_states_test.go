//go:build long

package zkcontroller_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/zkclient"
)

func (r *rig) deleteZnodes(paths ...string) {
	r.t.Helper()
	r.must(r.zk.DeleteAll(r.t.Context(), paths))
}

func (r *rig) wantEpochs(index int32, leaderEpoch, partitionEpoch int32) {
	r.t.Helper()
	p := r.settle().Topic("t").Partitions[index]
	r.equal("the epochs", fmt.Sprint(p.LeaderEpoch, p.PartitionEpoch), fmt.Sprint(leaderEpoch, partitionEpoch))
}

func TestLostStateIsWrittenBackByTheControllerThatRemembersIt(t *testing.T) {
	run(t, func(r *rig) {
		r.create("t", []int32{1, 2, 3})
		r.brokers[1].alterISR("t", 0, 1, 3)
		r.deleteZnodes(znode.PartitionStatePath("t", 0))
		r.brokers[1].stop()
		r.want("t-0", "leader 3 isr [3] of [1 2 3]")
		r.wantEpochs(0, 2, 1)
		r.verify()
	})
}

func TestLostStateResumesAtAHigherEpochEachTime(t *testing.T) {
	run(t, func(r *rig) {
		r.create("t", []int32{1})
		state, partition := znode.PartitionStatePath("t", 0), znode.PartitionPath("t", 0)
		for _, loss := range []struct {
			paths []string
			floor int32
		}{
			{[]string{state}, 1},
			{[]string{state}, 2},
			{[]string{state, partition}, 3},
			{[]string{state, partition, znode.PartitionsPath("t"), znode.EpochFloorPath("t", 3_000_000)}, 6},
		} {
			r.active().stop()
			r.deleteZnodes(loss.paths...)
			r.want("t-0", "leader 1 isr [1] of [1]")
			r.wantEpochs(0, loss.floor*1_000_000+1, 1)
			r.verify()
		}
		r.delete("t")
		r.AwaitNoZnode(znode.TopicPath("t"))
	})
}

// A controller has died after it created the parents of the state.
func TestLostStateIsNotAssumedForANewPartition(t *testing.T) {
	run(t, func(r *rig) {
		r.put(znode.TopicPath("t"), `{"version":1,"partitions":{"0":[1,9],"1":[2,9]}}`)
		r.put(znode.PartitionsPath("t"), "")
		r.put(znode.PartitionPath("t", 0), "")
		r.want("t-0", "leader 1 isr [1] of [1 9]")
		r.wantEpochs(0, 0, 0)
		r.wantEpochs(1, 0, 0)
	})
}

func TestLostStateFreezesItsPartitionIfNoEpochIsLeft(t *testing.T) {
	run(t, func(r *rig) {
		r.create("t", []int32{1}, []int32{2})
		r.active().stop()
		child := zkclient.Node{Path: znode.TopicPath("t") + "/x", ACL: worldACL(allPermissions)}
		for range 1073 {
			_, err := r.zk.Multi(r.t.Context(), zkclient.CreateOp(child), zkclient.DeleteOp(child.Path, 0))
			r.must(err)
		}
		r.deleteZnodes(znode.PartitionStatePath("t", 0))
		r.want("t-1", "leader 2 isr [2] of [2]")
		r.wantLogged("no safe leader epoch can be derived from the topic's cversion of 2147")
		r.equal("the state exists", r.exists(znode.PartitionStatePath("t", 0)), false)
	})
}

// The controller dies after it has written the assignment, and before it has created the first state.
func TestReassignedPartitionThatNeverHadALeaderElectsAnOldReplica(t *testing.T) {
	run(t, func(r *rig) {
		r.brokers[3].stop()
		r.put(znode.TopicPath("t"), `{"version":1,"partitions":{"0":[3]}}`)
		r.settle()
		c := r.active()
		c.crash.Store(true)
		c.writesLeft.Store(1)
		r.reassign("t", 1, 3)
		r.brokers[3].start()
		r.equal("the leader", r.settle().Topic("t").Partitions[0].Leader, 3)
		r.verify()
	})
}

// A copy of the tree has the child leader_epoch_2000000, and a cversion of 2 again.
func TestLostStateInACopiedTreeDoesNotStopTheController(t *testing.T) {
	run(t, func(r *rig) {
		r.put(znode.TopicPath("t"), `{"version":1,"partitions":{"0":[1]}}`)
		state := znode.PartitionStatePath("t", 0)
		for _, path := range []string{
			znode.EpochFloorPath("t", 2_000_000), znode.PartitionsPath("t"), znode.PartitionPath("t", 0), state,
		} {
			r.put(path, "")
		}
		r.deleteZnodes(state)
		r.create("other", []int32{2})
		r.want("other-0", "leader 2 isr [2] of [2]")
	})
}

func TestLostStateIsNotAssumedForACopyOfATopicZnode(t *testing.T) {
	run(t, func(r *rig) {
		r.create("t", []int32{1})
		id := r.settle().Topic("t").ID
		r.put(znode.TopicPath("copy"), fmt.Sprintf(`{"version":3,"topic_id":"%s","partitions":{"0":[2]}}`, id))
		r.settle()
		r.put(znode.TopicPath("copy"), `{"version":1,"partitions":{"0":[2]}}`)
		r.want("copy-0", "leader 2 isr [2] of [2]")
	})
}

// Apache's brokers repeat a request that got NOT_CONTROLLER forever, ahead of the ISR changes of all their
// other partitions.
func TestLostStateFencesAProposalWithAHigherPartitionEpoch(t *testing.T) {
	run(t, func(r *rig) {
		r.create("t", []int32{1, 2, 3})
		r.brokers[1].alterISR("t", 0, 1, 3)
		r.brokers[1].alterISR("t", 0, 1, 2, 3)
		r.settle()
		req := r.brokers[1].proposal("t", 0, 1, 2)
		r.deleteZnodes(znode.PartitionStatePath("t", 0))
		r.active().call(req) // The write fails, and the controller restores the state.
		r.wantEpochs(0, 1, 0)
		resp := r.active().call(req).(*kmsg.AlterPartitionResponse)
		if resp.ErrorCode != 0 {
			t.Fatalf("the whole request got %v", kerr.Code(resp.ErrorCode))
		}
		r.equal("the error", kerr.Code(resp.Topics[0].Partitions[0].ErrorCode), kerr.FencedLeaderEpoch)
	})
}
