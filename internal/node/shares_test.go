package node

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// shareKeys make one small share coordinator that cleans up all the time.
var shareKeys = []string{
	"share.coordinator.state.topic.num.partitions=1", "share.coordinator.state.topic.prune.interval.ms=5",
	"share.coordinator.cold.partition.snapshot.interval.ms=5",
	"share.coordinator.snapshot.update.records.per.snapshot=10",
}

// topicID is a topic's id.
func (r *rig) topicID(topic string) [16]byte {
	r.t.Helper()
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 12
	req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	resp, err := ask[*kmsg.MetadataResponse](r, req)
	if err != nil || resp.Topics[0].ErrorCode != 0 {
		r.t.Fatalf("Metadata for %s = %+v, %v; want no error", topic, resp, err)
	}
	return resp.Topics[0].TopicID
}

// shareCoordinator waits for the coordinator of a share partition of group g.
func (r *rig) shareCoordinator(topic [16]byte) {
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.Version, find.CoordinatorType = 6, 2
	find.CoordinatorKeys = []string{"g:" + record.UUID(topic).String() + ":0"}
	await(r.t, "the share coordinator", func() bool {
		resp, err := ask[*kmsg.FindCoordinatorResponse](r, find)
		return err == nil && resp.Coordinators[0].ErrorCode == 0
	})
}

func (r *rig) initShare(topic [16]byte, n, epoch int32, start int64) error {
	req := kmsg.NewPtrInitializeShareGroupStateRequest()
	req.GroupID = "g"
	req.Topics = []kmsg.InitializeShareGroupStateRequestTopic{{
		TopicID:    topic,
		Partitions: []kmsg.InitializeShareGroupStateRequestTopicPartition{{Partition: n, StateEpoch: epoch, StartOffset: start}},
	}}
	resp, err := ask[*kmsg.InitializeShareGroupStateResponse](r, req)
	if err != nil {
		return err
	}
	return codeOf(resp.Topics[0].Partitions[0].ErrorCode)
}

// writeShare notes one record as acknowledged.
func (r *rig) writeShare(topic [16]byte, n int32, at int64) error {
	req := kmsg.NewPtrWriteShareGroupStateRequest()
	req.Version, req.GroupID = 1, "g"
	req.Topics = []kmsg.WriteShareGroupStateRequestTopic{{
		TopicID: topic,
		Partitions: []kmsg.WriteShareGroupStateRequestTopicPartition{{
			Partition: n, StateEpoch: 1, LeaderEpoch: 3, StartOffset: -1, DeliveryCompleteCount: int32(at),
			StateBatches: []kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch{
				{FirstOffset: at, LastOffset: at, DeliveryState: 2, DeliveryCount: 1},
			},
		}},
	}}
	resp, err := ask[*kmsg.WriteShareGroupStateResponse](r, req)
	if err != nil {
		return err
	}
	return codeOf(resp.Topics[0].Partitions[0].ErrorCode)
}

// shareState is what is remembered, for a leader of an epoch.
func (r *rig) shareState(topic [16]byte, n, epoch int32) (*kmsg.ReadShareGroupStateResponseTopicPartition, error) {
	req := kmsg.NewPtrReadShareGroupStateRequest()
	req.GroupID = "g"
	req.Topics = []kmsg.ReadShareGroupStateRequestTopic{{
		TopicID:    topic,
		Partitions: []kmsg.ReadShareGroupStateRequestTopicPartition{{Partition: n, LeaderEpoch: epoch}},
	}}
	resp, err := ask[*kmsg.ReadShareGroupStateResponse](r, req)
	if err != nil {
		return nil, err
	}
	return &resp.Topics[0].Partitions[0], nil
}

// readShare returns shareState as text.
func (r *rig) readShare(topic [16]byte, n, epoch int32) string {
	p, err := r.shareState(topic, n, epoch)
	if err != nil {
		return err.Error()
	}
	out := fmt.Sprint(kerr.Code(p.ErrorCode), " ", p.StateEpoch, " ", p.StartOffset)
	for _, b := range p.StateBatches {
		out += fmt.Sprintf(" %d-%d:%d*%d", b.FirstOffset, b.LastOffset, b.DeliveryState, b.DeliveryCount)
	}
	return out
}

// What was acknowledged to a leader is there after the coordinator was killed, though its log is pruned all
// the time; older leaders stay fenced, and state of deleted topics goes.
func TestShareState_KeptOverKills(t *testing.T) {
	disk := emptyDisk(t)
	var topic [16]byte
	for round := range int64(5) {
		faults := vfstest.NewFaults(disk)
		r := mustBoot(t, faults, shareKeys...)
		if round == 0 {
			if err := r.create("s", 2); err != nil {
				t.Fatal(err)
			}
			topic = r.topicID("s")
			r.shareCoordinator(topic)
			for n := range int32(2) {
				if err := r.initShare(topic, n, 1, 0); err != nil {
					t.Fatal(err)
				}
			}
			_ = r.readShare(topic, 0, 3)
		}
		for i := range int64(40) {
			if err := r.writeShare(topic, 0, round*40+i); err != nil {
				t.Fatal(round, i, err)
			}
		}
		p := r.n.broker.Partition("__share_group_state", 0)
		await(t, "old state to be deleted", func() bool { return p.LogStart() > p.LEO()-30 })
		r.kill(faults)
		disk = disk.AfterKill()
	}
	r := mustBoot(t, disk, shareKeys...)
	defer r.end()
	for epoch, want := range map[int32]string{2: "FENCED_LEADER_EPOCH 0 0", 3: "NONE 1 0 0-199:2*1"} {
		if got := r.readShare(topic, 0, epoch); got != want {
			t.Errorf("epoch %d: %s, want %s", epoch, got, want)
		}
	}
	if got := r.readShare(topic, 1, 0); got != "NONE 1 0" {
		t.Error(got)
	}
	if err := r.drop("s"); err != nil {
		t.Fatal(err)
	}
	await(t, "the state of a deleted topic to go", func() bool {
		return r.readShare(topic, 0, 9) == "INVALID_REQUEST 0 0"
	})
}
