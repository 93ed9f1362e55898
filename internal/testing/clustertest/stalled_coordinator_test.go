//go:build long

package clustertest

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

// createOnTwoReplicas creates the offsets topic, which needs both of the brokers 2 and 3, and t on broker 4.
func createOnTwoReplicas(c *Cluster) {
	c.CreateTopicOn(offsetsTopic, []int32{2, 3}, "min.insync.replicas=2")
	c.CreateTopicOn("t", []int32{4})
}

func commitOnTwoReplicas(c *Cluster, offset int64) {
	createOnTwoReplicas(c)
	commitOffset(c, "", -1, offset)
}

func joinOnTwoReplicas(c *Cluster, sessionTimeoutMillis int32) *kmsg.JoinGroupResponse {
	createOnTwoReplicas(c)
	return askLeader(c, offsetsTopic, &kmsg.JoinGroupRequest{
		Version: 3, Group: "g", SessionTimeoutMillis: sessionTimeoutMillis, RebalanceTimeoutMillis: 300_000,
		ProtocolType: "test", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p"}},
	}, func(r *kmsg.JoinGroupResponse) int16 { return r.ErrorCode })
}

// commitRequest commits an offset of t-0, in a version that all modes accept.
func commitRequest(group, member string, generation int32, offset int64) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{
		Version: 7, Group: group, MemberID: member, Generation: generation,
		Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}},
		},
	}
}

// attemptCommit waits for any answer, also an error.
func attemptCommit(c *Cluster, req *kmsg.OffsetCommitRequest) {
	askLeader(c, offsetsTopic, req, func(*kmsg.OffsetCommitResponse) int16 { return 0 })
}

// fetchOffset reads the group g's offset of t-0, without asking for a stable one.
func fetchOffset(c *Cluster) int64 {
	return askLeader(c, offsetsTopic, &kmsg.OffsetFetchRequest{
		Version: 7, Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}},
	}, func(r *kmsg.OffsetFetchResponse) int16 { return r.ErrorCode }).Topics[0].Partitions[0].Offset
}

func TestGroupsCanBeReadBelowMinISR(t *testing.T) {
	t.Parallel()
	Run(t, coordinatorCluster, func(t *testing.T, c *Cluster) {
		placeCoordinators(c)
		commitOffset(c, "", -1, 7)
		time.Sleep(time.Second)
		c.Isolate(c.Node(3), c.Node(4))
		attemptCommit(c, commitRequest("g", "", -1, 8))
		c.AwaitISR(offsetsTopic, 0, 2)

		listed := askLeader(c, offsetsTopic, &kmsg.ListGroupsRequest{},
			func(r *kmsg.ListGroupsResponse) int16 { return r.ErrorCode })
		if len(listed.Groups) != 1 {
			t.Errorf("listed %+v", listed.Groups)
		}
		askLeader(c, offsetsTopic, &kmsg.DescribeGroupsRequest{Groups: []string{"g"}},
			func(r *kmsg.DescribeGroupsResponse) int16 { return r.Groups[0].ErrorCode })
		if got := fetchOffset(c); got != 7 {
			t.Errorf("fetched offset %d, want the committed 7", got)
		}
		c.Net.Heal()
		wantCommitted(t, c, 8)
	})
}

func TestTransactionsCanBeReadBelowMinISR(t *testing.T) {
	t.Parallel()
	Run(t, coordinatorCluster, func(t *testing.T, c *Cluster) {
		placeCoordinators(c)
		p := newTxnProducer(t, c, true)
		p.write(1)
		c.Isolate(c.Node(4), c.Node(5))
		if resp, err := p.endRequest(true).RequestWith(t.Context(), c.Node(3)); err != nil || resp.ErrorCode == 0 {
			t.Fatalf("a commit that cannot be replicated: %+v, %v", resp, err)
		}
		// The transaction ages beyond its timeout, and reading it aborts nothing.
		for _, age := range []time.Duration{0, 2 * time.Minute} {
			time.Sleep(age)
			listed := askLeader(c, txnStateTopic, &kmsg.ListTransactionsRequest{DurationFilterMillis: age.Milliseconds()},
				func(r *kmsg.ListTransactionsResponse) int16 { return r.ErrorCode }).TransactionStates
			if len(listed) != 1 || listed[0].TransactionState != "Ongoing" {
				t.Errorf("older than %v: listed %+v, want the committed state Ongoing", age, listed)
			}
			described := askLeader(c, txnStateTopic, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"x"}},
				func(r *kmsg.DescribeTransactionsResponse) int16 { return r.TransactionStates[0].ErrorCode })
			if got := described.TransactionStates[0]; got.State != "Ongoing" || len(got.Topics) != 2 {
				t.Errorf("described %+v", got)
			}
		}
		c.Net.Heal()
		p.wantOutcome(1)
	})
}

// A commit waits for a follower that has died, and the ISR shrinks below the minimum.
func TestCoordinatorOutlastsAnISRBelowTheMinimum(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		commitOnTwoReplicas(c, 7)
		c.PowerOff(LoseUnsynced, c.Node(3))
		attemptCommit(c, commitRequest("g", "", -1, 8))
		c.AwaitISR(offsetsTopic, 0, 2)
		time.Sleep(time.Minute)
		fetchOffset(c)
		c.Node(3).Start()
		c.AwaitISR(offsetsTopic, 0, 2, 3)
		commitOffset(c, "", -1, 9)
		wantCommitted(t, c, 9)
	})
}

// In ZooKeeper mode Apache Kafka answers heartbeats and OffsetFetch from memory, so consumers keep reading.
func TestZKConsumersKeepReadingBelowMinISR(t *testing.T) {
	t.Parallel()
	runInMode(t, modeZooKeeper, func(t *testing.T, c *Cluster) {
		joined := joinOnTwoReplicas(c, 45_000)
		askLeader(c, offsetsTopic,
			&kmsg.SyncGroupRequest{Version: 3, Group: "g", MemberID: joined.MemberID, Generation: joined.Generation},
			func(r *kmsg.SyncGroupResponse) int16 { return r.ErrorCode })
		c.PowerOff(LoseUnsynced, c.Node(3))
		attemptCommit(c, commitRequest("g", joined.MemberID, joined.Generation, 8))
		var codes []int16
		for range 30 {
			time.Sleep(3 * time.Second)
			if code := askLeader(c, offsetsTopic, &kmsg.HeartbeatRequest{
				Version: 3, Group: "g", MemberID: joined.MemberID, Generation: joined.Generation,
			}, func(*kmsg.HeartbeatResponse) int16 { return 0 }).ErrorCode; code != 0 {
				codes = append(codes, code)
			}
		}
		if len(codes) > 1 { // One may meet the new leader epoch.
			t.Errorf("%d of 30 heartbeats failed: %v", len(codes), codes)
		}
		stable := askLeader(c, offsetsTopic, &kmsg.OffsetFetchRequest{
			Version: 7, Group: "other", RequireStable: true,
			Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}},
		}, func(*kmsg.OffsetFetchResponse) int16 { return 0 })
		if stable.ErrorCode != 0 {
			t.Errorf("a request for stable offsets failed: %d", stable.ErrorCode)
		}
	})
}

// A member that was expelled keeps reading its former partitions until a heartbeat tells it so.
func TestZKExpelledMemberIsToldBelowMinISR(t *testing.T) {
	t.Parallel()
	runInMode(t, modeZooKeeper, func(t *testing.T, c *Cluster) {
		joined := joinOnTwoReplicas(c, 10_000)
		time.Sleep(20 * time.Second) // The session ends, and that is committed.
		c.PowerOff(LoseUnsynced, c.Node(3))
		attemptCommit(c, commitRequest("other", "", -1, 8))
		c.AwaitISR(offsetsTopic, 0, 2)
		for range 3 {
			time.Sleep(time.Minute)
			if code := kerr.Code(askLeader(c, offsetsTopic, &kmsg.HeartbeatRequest{
				Version: 3, Group: "g", MemberID: joined.MemberID, Generation: joined.Generation,
			}, func(*kmsg.HeartbeatResponse) int16 { return 0 }).ErrorCode); code != kerr.UnknownMemberID {
				t.Errorf("heartbeat: %v, want %v", code, kerr.UnknownMemberID)
			}
		}
	})
}
