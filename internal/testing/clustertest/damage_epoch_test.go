//go:build long

package clustertest

import (
	"crypto/rand"
	"strings"
	"testing"
	"time"
)

// damageEpoch flips a bit in the leader epoch of the batch at offset 1, which no checksum covers.
func damageEpoch(log []byte) []byte {
	batchAt(log, 1)[13] ^= 1
	return log
}

// damageEpochAndRecord also damages that batch's record, so that a scrub finds it.
func damageEpochAndRecord(log []byte) []byte { return corruptText("second")(damageEpoch(log)) }

func TestDamage_ToAnEpochDoesNotKeepARestartedFollowerOut(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*Node){"stopped": (*Node).Stop, "killed": (*Node).Kill} {
		t.Run(name, func(t *testing.T) {
			runWithTwoReplicas(t, func(t *testing.T, c *Cluster) {
				time.Sleep(2 * time.Minute) // past a checkpoint
				end(c.Node(3))
				c.AwaitISR("t", 0, 2)
				editSegment(t, c.Node(3), firstSegment, damageEpoch)
				c.Node(3).Start()
				c.AwaitISR("t", 0, 2, 3)
			})
		})
	}
}

// The leader finds the damage while the follower, which has the only intact copy, is down.
func TestDamage_ToTheLeadersEpochIsRepaired(t *testing.T) {
	t.Parallel()
	runOnControlPlanes(t, []string{currentKRaft, oldKRaft, zooKeeperMode}, func(t *testing.T, c *Cluster) {
		c.Node(3).Stop()
		editSegment(t, c.Node(2), firstSegment, damageEpochAndRecord)
		time.Sleep(95 * time.Second) // past a scrub
		c.Node(3).Start()
		time.Sleep(time.Minute)
		if strings.Contains(c.Node(3).Log(), "truncating committed records") {
			t.Error("the follower has truncated committed records")
		}
		if !(compactedTopic{c}).onDisk(3, "second") {
			t.Fatal("the only intact copy of an acknowledged record is gone")
		}
		awaitAllReplicasHold(t, c, damageValues)
	})
}

// produceInTwoEpochs leaves topic t with a record in each of two epochs, and node 2 as its leader.
func produceInTwoEpochs(c *Cluster) {
	c.CreateTopicOn("t", []int32{3, 2})
	c.Produce("t", 0, "first")
	c.Node(3).Stop()
	c.Node(3).Start()
	c.AwaitISR("t", 0, 3, 2)
	c.Produce("t", 0, "second") // in epoch 1
}

// Only the epoch file shows that the batch's epoch has existed, and the follower's log ends in it.
func TestDamage_ToTheOnlyBatchOfAnEpochIsRepairedAfterARestart(t *testing.T) {
	t.Parallel()
	for name, epochByte := range map[string]int{"raised": 13, "lowered": 15} {
		t.Run(name, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
				produceInTwoEpochs(c)
				c.Node(3).Stop()
				c.Node(2).Stop()
				editSegment(t, c.Node(2), firstSegment, func(log []byte) []byte {
					batchAt(log, 1)[epochByte] ^= 1
					return corruptText("second")(log)
				})
				c.Start(c.Node(2), c.Node(3))
				time.Sleep(2 * time.Minute)
				if !(compactedTopic{c}).onDisk(3, "second") {
					t.Fatal("the only intact copy of an acknowledged record is gone")
				}
				awaitAllReplicasHold(t, c, []string{"first", "second"})
			})
		})
	}
}

// The leader's epoch file is right, and one bit raises the base offset of the first batch of an earlier
// epoch. The follower has part of that epoch, which is longer than one fetch.
func TestDamage_ToABaseOffsetKeepsItsEpoch(t *testing.T) {
	t.Parallel()
	for name, bit := range map[string]byte{"intact": 0, "damaged": 1} {
		t.Run(name, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
				produceInTwoEpochs(c)
				c.Produce("t", 0, "third")
				time.Sleep(2 * time.Second) // until the follower knows the high watermark
				c.Node(3).Stop()
				for range 4 {
					filler := make([]byte, 400_000)
					rand.Read(filler)
					c.Produce("t", 0, string(filler))
				}
				c.Node(2).Stop()
				c.Node(2).Start()
				c.Produce("t", 0, "last") // in a later epoch
				c.Node(2).Stop()
				editSegment(t, c.Node(2), firstSegment, func(log []byte) []byte {
					batchAt(log, 1)[5] ^= bit
					return log
				})
				c.Start(c.Node(2), c.Node(3))
				for range 60 {
					time.Sleep(time.Second)
					if n := strings.Count(c.Node(3).Log(), "truncating committed records"); n > 0 {
						t.Errorf("the follower has truncated committed records %d times", n)
						break
					}
				}
				c.AwaitISR("t", 0, 3, 2)
			})
		})
	}
}
