package meta

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// zooKeeperPlanner returns a planner whose image has the brokers 1 to 3, at epoch 10, and the topic t with
// the given partition.
func zooKeeperPlanner(part Partition) *Planner {
	p := &Planner{Image: Empty(), Rules: &Rules{ZooKeeper: true, NoLeaderRecovery: true}}
	o := &planOutput{metadataVersion: mvDirectories}
	o.add(&record.FeatureLevel{Name: FeatureMetadata, Level: mvDirectories})
	for id := range NodeID(3) {
		o.add(&record.RegisterBroker{BrokerID: id + 1, BrokerEpoch: 10})
	}
	o.add(&record.Topic{Name: "t", TopicID: UUID{1}})
	o.add(part.record(UUID{1}, 0))
	return p.afterApplying(o.recs)
}

// zooKeeperState prints the leader, the ISR, the leader epoch and the partition epoch.
func zooKeeperState(p *Planner) string {
	part := p.Image.Topic("t").Partitions[0]
	return fmt.Sprint(part.Leader, part.ISR, part.LeaderEpoch, part.PartitionEpoch)
}

func TestReconcile(t *testing.T) {
	type ids = []NodeID
	for name, tc := range map[string]struct {
		part      Partition
		restarted ids
		unclean   bool
		want      string
	}{
		"healthy":          {part: Partition{Leader: 2, ISR: ids{1, 2}}, want: "2 [1 2] 0 0"},
		"dead follower":    {part: Partition{Leader: 2, ISR: ids{2, 9}}, want: "2 [2] 1 1"},
		"dead leader":      {part: Partition{Leader: 9, ISR: ids{9, 2}}, want: "2 [2] 1 1"},
		"last member":      {part: Partition{Leader: 9, ISR: ids{9}}, want: "-1 [9] 1 1"},
		"unclean":          {part: Partition{Leader: 9, ISR: ids{9}}, unclean: true, want: "1 [1] 1 1"},
		"not a replica":    {part: Partition{Leader: 3, ISR: ids{3, 2}}, want: "2 [2] 1 1"},
		"restarted leader": {part: Partition{Leader: 1, ISR: ids{1, 2}}, restarted: ids{1}, want: "2 [2] 1 1"},
		"all restarted":    {part: Partition{Leader: 1, ISR: ids{1, 2}}, restarted: ids{1, 2}, want: "1 [1 2] 1 1"},
		"no state": {
			part: Partition{Leader: -1, ISR: ids{1, 2, 9}, LeaderEpoch: -1, PartitionEpoch: NoState},
			want: "1 [1 2] 0 0",
		},
		"unreadable state": {
			part: Partition{Leader: -1, PartitionEpoch: UnreadableState}, unclean: true, want: "-1 [] 0 -2",
		},
	} {
		tc.part.Replicas = ids{1, 2, 9}
		p := zooKeeperPlanner(tc.part)
		p.Rules.Unclean = tc.unclean
		restarted := func(_ int32, id NodeID) bool { return slices.Contains(tc.restarted, id) }
		p = p.afterApplying(p.Reconcile(p.Image.Topic("t"), restarted))
		if got := zooKeeperState(p); got != tc.want || p.Reconcile(p.Image.Topic("t"), nil) != nil {
			t.Errorf("%s: got %s, want %s and no further change", name, got, tc.want)
		}
	}
}

func TestLeaderEpochsInZooKeeperMode(t *testing.T) {
	p := zooKeeperPlanner(Partition{Replicas: []NodeID{1, 2, 9}, ISR: []NodeID{1, 2}, Leader: 1})
	apply := func(recs [][]byte, want string) {
		t.Helper()
		if p = p.afterApplying(recs); zooKeeperState(p) != want {
			t.Fatalf("got %s, want %s", zooKeeperState(p), want)
		}
	}
	alter := func(leaderEpoch, partitionEpoch int32, want kerr.Code, isr ...NodeID) [][]byte {
		t.Helper()
		recs, res := p.AlterPartition(1, &ISRChange{
			Topic: UUID{1}, LeaderEpoch: leaderEpoch, PartitionEpoch: partitionEpoch,
			ISR: isr, Epochs: []int64{-1, -1},
		})
		if res.Code != want || want == kerr.None && res.Partition.LeaderEpoch != leaderEpoch {
			t.Fatalf("got %v and %+v, want %v in leader epoch %d", res.Code, res.Partition, want, leaderEpoch)
		}
		return recs
	}
	apply(alter(0, 0, kerr.None, 1), "1 [1] 0 1")
	apply(alter(0, 0, kerr.None, 1), "1 [1] 0 1") // a retry
	apply(alter(0, 0, kerr.InvalidUpdateVersion, 1, 2), "1 [1] 1 2")
	apply(alter(1, 2, kerr.IneligibleReplica, 1, 9), "1 [1] 2 3")
	apply(alter(1, 2, kerr.FencedLeaderEpoch, 1, 9), "1 [1] 2 3")
	apply(p.ResumeReassignments(), "1 [1] 2 3")
	recs, _ := p.Reassign(&Reassignment{Topic: "t", Replicas: []NodeID{3}})
	apply(recs, "1 [1] 3 4")
	apply(p.ResumeReassignments(), "1 [1] 4 5")
	recs, _ = p.ControlledShutdown(1, 10)
	apply(recs, "1 [1] 4 5")
	apply(alter(4, 5, kerr.None, 1, 3), "3 [3] 5 7")
	for id, want := range map[NodeID]kerr.Code{2: kerr.StaleBrokerEpoch, 9: kerr.BrokerNotAvailable} {
		if _, f := p.ControlledShutdown(id, 9); f.Code != want {
			t.Errorf("shutting down broker %d: got %v, want %v", id, f.Code, want)
		}
	}
}

func TestReassignmentToABrokerThatIsDown(t *testing.T) {
	p := zooKeeperPlanner(Partition{Replicas: []NodeID{1}, ISR: []NodeID{1}, Leader: 1})
	for _, c := range []struct {
		target    NodeID
		allowDown bool
		accepted  bool
	}{{9, false, false}, {9, true, true}, {-1, true, false}} {
		_, f := p.Reassign(&Reassignment{Topic: "t", Replicas: []NodeID{c.target}, AllowDown: c.allowDown})
		if f.OK() != c.accepted {
			t.Errorf("%+v: got %v", c, f)
		}
	}
}

func TestLostISRNeedsAllReplicas(t *testing.T) {
	type ids = []NodeID
	for name, tc := range map[string]struct {
		replicas, adding ids
		oldProtocol      bool
		want             string
	}{
		"all running":  {replicas: ids{1, 2}, want: "1 [1] 1 1"},
		"one down":     {replicas: ids{1, 9}, want: "-1 [] 0 0"},
		"one is new":   {replicas: ids{1, 2}, adding: ids{1}, want: "-1 [] 0 0"},
		"old protocol": {replicas: ids{1, 2}, oldProtocol: true, want: "-1 [] 0 0"},
	} {
		p := zooKeeperPlanner(Partition{Replicas: tc.replicas, Adding: tc.adding, Leader: NoNode})
		p.Rules.NoLeaderRecovery = tc.oldProtocol
		if got := zooKeeperState(p.afterApplying(p.Reconcile(p.Image.Topic("t"), nil))); got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}

func TestReassignmentInKRaftModeWaitsForALeaderThatCatchesUp(t *testing.T) {
	type ids = []NodeID
	for name, tc := range map[string]struct {
		recovering bool
		catchUp    int16
		want       ids
	}{
		"catching up":     {true, 1, ids{1, 9}},
		"serving":         {false, 1, ids{1}},
		"Apache's broker": {true, 0, ids{1}},
	} {
		p := zooKeeperPlanner(Partition{Replicas: ids{1, 9}, ISR: ids{1}, Leader: 1, Recovering: tc.recovering})
		p.Rules = &Rules{}
		p.Image.Broker(1).Features = map[string]FeatureRange{FeatureCatchUp: {Max: tc.catchUp}}
		recs, f := p.Reassign(&Reassignment{Topic: "t", Replicas: ids{1}})
		if got := p.afterApplying(recs).Image.Topic("t").Partitions[0].Replicas; !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %v (%v), want %v", name, got, f, tc.want)
		}
	}
}

func TestReassignmentKeepsReplicasThatAreAllDown(t *testing.T) {
	p := zooKeeperPlanner(Partition{Replicas: []NodeID{8, 9}, Leader: NoNode})
	recs, f := p.Reassign(&Reassignment{Topic: "t", Replicas: []NodeID{9}})
	if got := p.afterApplying(recs).Image.Topic("t").Partitions[0].Replicas; !slices.Equal(got, []NodeID{9, 8}) {
		t.Errorf("got %v (%v), want [9 8]", got, f)
	}
}

// The partition is being reassigned from [1] to [2 9]. Only replica 2 has caught up.
func TestReplacedReassignmentInZooKeeperMode(t *testing.T) {
	type ids = []NodeID
	for want, target := range map[string]ids{
		"[2 9 1] adding [2 9] removing [1]":     {2, 9},
		"[2 9 3 1] adding [2 3 9] removing [1]": {2, 9, 3},
		"[2 3 1] adding [2 3] removing [1]":     {2, 3},
		"[3 1 2] adding [3] removing [1 2]":     {3},
		"[1] adding [] removing []":             {1},
	} {
		p := zooKeeperPlanner(Partition{
			Replicas: ids{2, 9, 1}, Adding: ids{2, 9}, Removing: ids{1}, ISR: ids{1, 2}, Leader: 1,
		})
		recs, f := p.Reassign(&Reassignment{Topic: "t", Replicas: target})
		part := p.afterApplying(recs).Image.Topic("t").Partitions[0]
		if got := fmt.Sprint(part.Replicas, " adding ", part.Adding, " removing ", part.Removing); got != want {
			t.Errorf("to %v: got %s (%v), want %s", target, got, f, want)
		}
	}
}

func TestReplacedReassignmentKeepsAllReplicasIfTheISRIsUnknown(t *testing.T) {
	type ids = []NodeID
	p := zooKeeperPlanner(Partition{Replicas: ids{2, 1}, Adding: ids{2}, Removing: ids{1}, Leader: NoNode})
	recs, f := p.Reassign(&Reassignment{Topic: "t", Replicas: ids{1}})
	if part := p.afterApplying(recs).Image.Topic("t").Partitions[0]; !slices.Equal(part.Replicas, ids{1, 2}) {
		t.Errorf("got %+v (%v), want the replicas [1 2]", part, f)
	}
}

func TestReassignmentKeepsTheSourcesOfARecoveringLeader(t *testing.T) {
	type ids = []NodeID
	p := zooKeeperPlanner(Partition{
		Replicas: ids{2, 1}, Adding: ids{2}, Removing: ids{1}, ISR: ids{2}, Leader: 2, Recovering: true,
	})
	p.Rules.NoLeaderRecovery = false
	part := p.afterApplying(p.Reconcile(p.Image.Topic("t"), nil)).Image.Topic("t").Partitions[0]
	if !part.Reassigning() {
		t.Errorf("the reassignment has ended: %+v", part)
	}
}

func TestAbandonedReassignmentKeepsTheSourcesOfARecoveringLeader(t *testing.T) {
	type ids = []NodeID
	p := zooKeeperPlanner(Partition{
		Replicas: ids{1, 2}, Adding: ids{2}, ISR: ids{1}, Leader: 1, Recovering: true,
	})
	p.Rules.NoLeaderRecovery = false
	if recs, f := p.Reassign(&Reassignment{Topic: "t", Cancel: true}); f.OK() || len(recs) > 0 {
		t.Errorf("the cancellation: %d records (%v), want a refusal", len(recs), f)
	}
	recs, f := p.Reassign(&Reassignment{Topic: "t", Replicas: ids{1}})
	if part := p.afterApplying(recs).Image.Topic("t").Partitions[0]; !slices.Equal(part.Removing, ids{2}) {
		t.Errorf("got %+v (%v), want replica 2 to be kept as a removing one", part, f)
	}
}
