package group

import (
	"testing"
)

// A load reads a's first assignment. Compaction then removes the record in which a revoked the partition.
func TestLoadDuringCompactionKeepsPartitionOwners(t *testing.T) {
	s := newScaleHarness(1, 1)
	p := Partition{UUID(s.image.Topic("t0").ID), 0}
	g := &group{id: "g", consumer: newConsumerGroup()}
	a, b := &consumerMember{id: "a", topics: s.topics}, &consumerMember{id: "b", topics: s.topics}
	s.core.writeMemberMetadata(g, a)
	s.core.writeCurrentAssignment(g, &consumerMember{id: "a", epoch: 2, assigned: assignedSet{{p, 2}}})
	s.core.writeMemberMetadata(g, b)
	s.core.writeCurrentAssignment(g, &consumerMember{id: "b", epoch: 3, assigned: assignedSet{{p, 3}}})
	s.core.writeMemberMetadata(g, a)
	s.core.writeCurrentAssignment(g, &consumerMember{id: "a", epoch: 4})
	g.consumer.epoch, g.consumer.assignmentEpoch = 5, 5
	g.consumer.metadataHash, g.consumer.target["a"] = metadataHash(s.image, s.topics), partitionSet{p}
	s.core.writeConsumerEpoch(g)
	s.core.writeMemberTarget(g, "a")
	s.core.writeAssignmentEpoch(g)
	for i, r := range s.core.Drain().Append {
		if err := s.core.Replay(int64(i), -1, 0, r.Key, r.Value); err != nil {
			t.Fatal(err)
		}
	}
	s.core.Loaded(s.now)
	out := s.step(&ConsumerHeartbeat{Group: "g", Member: "a", Epoch: 4, RebalanceTimeout: -1, Image: s.image})
	if beat := out.(*ConsumerHeartbeatReply); beat.Code != 0 || len(beat.Assignment) > 0 {
		t.Errorf("b still has the partition, but a got the reply %+v", beat)
	}
}
