//go:build long

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

var damageValues = []string{"first", "second", "third"}

// runWithTwoReplicas puts t on the brokers 2 and 3, with one batch for each of damageValues.
func runWithTwoReplicas(t *testing.T, test func(*testing.T, *Cluster)) {
	t.Helper()
	Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		fillTwoReplicas(c)
		test(t, c)
	})
}

func fillTwoReplicas(c *Cluster) {
	c.CreateTopicOn("t", []int32{2, 3}, "min.insync.replicas=2")
	for _, v := range damageValues {
		c.Produce("t", 0, v)
	}
	time.Sleep(2 * time.Second) // until the follower knows the high watermark
}

// awaitReadError waits until a consumer of t gets this error from a node.
func awaitReadError(n *Node, want kerr.Code) {
	n.cluster.t.Helper()
	n.cluster.Eventually(func(ctx context.Context) error {
		if _, err := n.read(ctx, "t", 0); err == nil || !strings.Contains(err.Error(), want.String()) {
			return errors.Join(errors.New("want "+want.String()), err)
		}
		return nil
	})
}

// The brokers cannot reach each other, so the repair has to wait. An idle follower does not lag meanwhile.
func TestDamage_ReplicaLeavesTheISRUntilItIsRepaired(t *testing.T) {
	t.Parallel()
	for name, damaged := range map[string]int32{"leader": 2, "follower": 3} {
		t.Run(name, func(t *testing.T) {
			runWithTwoReplicas(t, func(t *testing.T, c *Cluster) {
				healthy := c.Except(c.Node(1), c.Node(damaged))[0]
				c.Net.Partition("node2", "node3")
				editSegment(t, c.Node(damaged), firstSegment, corruptText("second"))
				c.AwaitISR("t", 0, healthy.ID)
				wantOutcome(t, produceOnce(t, healthy, -1, "refused"), kerr.NotEnoughReplicas)

				_, err := c.Admin().AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"t": {0: {damaged}}})
				c.must(err)
				time.Sleep(15 * time.Second)
				wantValues(t, c.Consume("t", 0), damageValues...)
				c.Net.Heal()
				c.AwaitISR("t", 0, damaged)
				wantValues(t, c.Consume("t", 0), damageValues...)
			})
		})
	}
}

func TestDamage_DifferentRangesOnAllReplicasLoseNothing(t *testing.T) {
	t.Parallel()
	runWithTwoReplicas(t, func(t *testing.T, c *Cluster) {
		c.Net.Partition("node2", "node3")
		editSegment(t, c.Node(2), firstSegment, corruptText("first"))
		editSegment(t, c.Node(3), firstSegment, corruptText("third"))
		c.AwaitPartition("t", 0, func(p Partition) bool { return len(p.ISR) == 1 && len(p.OfflineReplicas) == 1 })
		c.Net.Heal()
		awaitAllReplicasHold(t, c, damageValues)
	})
}

func TestDamage_SameRangeOnAllReplicasDoesNotStopWrites(t *testing.T) {
	t.Parallel()
	runWithTwoReplicas(t, func(t *testing.T, c *Cluster) {
		for _, n := range c.Nodes[1:] {
			editSegment(t, n, firstSegment, corruptText("second"))
		}
		time.Sleep(90 * time.Second) // past a scrub
		before := c.AwaitPartition("t", 0, func(p Partition) bool { return len(p.ISR) == 2 })
		awaitReadError(c.Node(before.LeaderID), kerr.CorruptMessage)
		for range 25 {
			time.Sleep(time.Second)
			wantOutcome(t, produceOnce(t, c.Node(before.LeaderID), -1, "more"), kerr.None)
		}
	})
}

func TestDamage_LastReplicaLeadsAndConsumersRetry(t *testing.T) {
	t.Parallel()
	runWithTwoReplicas(t, func(t *testing.T, c *Cluster) {
		c.Net.Partition("node2", "node3")
		editSegment(t, c.Node(3), firstSegment, corruptText("third"))
		c.AwaitISR("t", 0, 2)
		time.Sleep(time.Minute) // The fetcher reconnects, and must not cut the damaged end off.
		c.Node(2).Stop()
		c.AwaitISR("t", 0, 3)
		awaitReadError(c.Node(3), kerr.KafkaStorageError)
		c.Net.Heal()
		c.Node(2).Start()
		awaitAllReplicasHold(t, c, damageValues)
	})
}

// The follower has the first damaged range, but cannot get past the second one and so never rejoins.
func TestDamage_RepairFromAReplicaThatIsOutOfSync(t *testing.T) {
	t.Parallel()
	runWithTwoReplicas(t, func(t *testing.T, c *Cluster) {
		c.Node(3).Stop()
		for _, v := range []string{"fourth", "fifth"} {
			wantOutcome(t, produceOnce(t, c.Node(2), 1, v), kerr.None)
		}
		c.Node(2).Stop()
		editSegment(t, c.Node(2), firstSegment, corruptText("first"))
		editSegment(t, c.Node(2), firstSegment, corruptText("fourth"))
		c.Node(2).Start()
		awaitLeader(c, 2)
		c.Node(3).Start()
		c.Eventually(func(context.Context) error {
			if log, err := c.Node(2).Segments("t", 0); !strings.Contains(string(log), "first") {
				return errors.Join(errors.New("not repaired"), err)
			}
			return nil
		})
	})
}

// No follower can copy the batch, so nothing after it could ever be committed.
func TestDamage_LeaderWithAnUnreplicatedBatchHandsOver(t *testing.T) {
	t.Parallel()
	runWithTwoReplicas(t, func(t *testing.T, c *Cluster) {
		c.Net.Partition("node2", "node3")
		time.Sleep(time.Second) // until the parked fetch is over
		wantOutcome(t, produceOnce(t, c.Node(2), 1, "uncommitted"), kerr.None)
		editSegment(t, c.Node(2), firstSegment, corruptText("uncommitted"))
		c.Net.Heal()
		awaitLeader(c, 3)
		c.Produce("t", 0, "next")
		awaitAllReplicasHold(t, c, append(slices.Clone(damageValues), "next"))
	})
}

// Broker 4 is cut off, so it lags on many partitions. Those must not delay the check for broker 3.
func TestDamage_HandOverIsNotDelayedByAFollowerThatIsCutOff(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 3}, func(t *testing.T, c *Cluster) {
		var records []*kgo.Record
		for i := range 400 {
			c.CreateTopicOn(fmt.Sprint("a", i), []int32{2, 4}, "min.insync.replicas=1")
			records = append(records, &kgo.Record{Topic: fmt.Sprint("a", i), Value: []byte("x")})
		}
		fillTwoReplicas(c)
		time.Sleep(3 * time.Second)
		c.Net.Partition("node2", "node4")
		c.Net.Partition("node2", "node3")
		time.Sleep(time.Second) // until the parked fetches are over
		client := c.Producer(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		defer client.Close()
		c.must(client.ProduceSync(t.Context(), records...).FirstErr())
		wantOutcome(t, produceOnce(t, c.Node(2), 1, "uncommitted"), kerr.None)
		editSegment(t, c.Node(2), firstSegment, corruptText("uncommitted"))
		c.Net.Heal()
		c.Net.Partition("node2", "node4")
		awaitLeader(c, 3)
	})
}

func TestDamage_RemovedFolderIsFetchedAgain(t *testing.T) {
	t.Parallel()
	runWithTwoReplicas(t, func(t *testing.T, c *Cluster) {
		c.Net.Partition("node2", "node3")
		editSegment(t, c.Node(3), firstSegment, corruptText("second"))
		c.AwaitISR("t", 0, 2)
		c.Node(3).Stop()
		c.must(c.Node(3).Disk.RemoveAll("/data/t-0"))
		c.Net.Heal()
		c.Node(3).Start()
		awaitAllReplicasHold(t, c, damageValues)
	})
}

func TestDamage_CoordinatorWaitsForAReplicaThatIsDown(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		whileDown func(*Node)
		want      int64
	}{"it has the commit": {func(*Node) {}, 7}, "it was wiped": {(*Node).Wipe, 6}} {
		t.Run(name, func(t *testing.T) {
			runWithTwoReplicas(t, func(t *testing.T, c *Cluster) {
				c.CreateTopicOn(offsetsTopic, []int32{2, 3})
				commitOffset(c, "", -1, 6)
				commitOffset(c, "", -1, 7)
				editSegment(t, c.Node(3), strings.Replace(firstSegment, "t-0", offsetsTopic+"-0", 1),
					func(b []byte) []byte { b[len(b)-2] ^= 1; return b })
				c.Node(2).Stop()
				time.Sleep(20 * time.Second)
				req := &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{{Group: "g", MemberEpoch: -1}}}
				if resp, err := req.RequestWith(t.Context(), c.Node(3)); err != nil || resp.Groups[0].ErrorCode == 0 {
					t.Fatalf("the coordinator serves without the commit: %+v, %v", resp, err)
				}
				tc.whileDown(c.Node(2))
				c.Node(2).Start()
				wantCommitted(t, c, tc.want)
			})
		})
	}
}
