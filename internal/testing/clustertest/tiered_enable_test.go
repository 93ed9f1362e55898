//go:build long

package clustertest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/objectstore/storetest"
)

// The store is down after the kill, so no listing can correct a log start that has fallen.
func TestTiered_LogStartSurvivesAKillAroundEnabling(t *testing.T) {
	t.Parallel()
	for _, deletedBy := range []string{"retention", "disabling"} {
		for _, enabled := range []string{"before", "after"} {
			for _, survivor := range []int32{2, 3} {
				t.Run(fmt.Sprint(deletedBy, "/", enabled, "/", survivor), func(t *testing.T) {
					runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
						c.createWithoutFirstRecord(deletedBy)
						c.Store.SetFault(storetest.Down)
						if enabled == "before" {
							c.must(c.alter("remote.storage.enable=true"))
						}
						c.Node(2).Kill()
						c.Node(3).Kill()
						time.Sleep(20 * time.Second)
						c.must(c.alter("remote.storage.enable=true", "unclean.leader.election.enable=true"))
						c.Node(survivor).Start()
						c.AwaitISR("t", 0, survivor)
						c.wantOffset(partition.Earliest, 1)
						c.Produce("t", 0, "b")
						wantValues(t, c.Consume("t", 0), "b")
					})
				})
			}
		}
	}
}

// createWithoutFirstRecord leaves t on the brokers 2 and 3, not tiered, and with the log start 1.
func (c tieredCluster) createWithoutFirstRecord(deletedBy string) {
	c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
	c.CreateTopicOn("t", []int32{2, 3})
	c.Produce("t", 0, "a")
	time.Sleep(10 * time.Second) // A checkpoint writes the leader epochs.
	if deletedBy == "retention" {
		c.must(c.alter("retention.ms=1000"))
	} else {
		c.must(c.alter("remote.storage.enable=true", "local.retention.ms=1000"))
		c.awaitRemote()
		c.must(c.alter("remote.storage.enable=false", "remote.log.delete.on.disable=true"))
		c.awaitSegments()
	}
	c.awaitOffset(partition.Earliest, 1)
	c.must(c.alter("retention.ms=-1"))
	time.Sleep(time.Second) // The follower learns the log start.
}

// The checkpoint of this leader still holds the lower log start of the previous one.
func TestTiered_EnablingSavesTheLogStartOfALeaderWhoseRetentionWasAhead(t *testing.T) {
	t.Parallel()
	runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
		c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1") // A new log would cause a checkpoint.
		c.CreateTopicOn("t", []int32{2, 3})
		c.setBrokerConfig("log.retention.ms", "1000", 3)
		c.Produce("t", 0, "a")
		time.Sleep(11 * time.Second)
		c.Node(2).Stop()
		c.awaitOffset(partition.Earliest, 1)
		c.Store.SetFault(storetest.Down)
		c.must(c.alter("remote.storage.enable=true"))
		time.Sleep(100 * time.Millisecond)
		c.Node(3).Kill()
		c.Node(3).Start()
		c.wantOffset(partition.Earliest, 1)
	})
}

// The deletion cannot even be recorded, because the metadata topic's broker is down.
func TestTiered_EnablingBeforeTheDeletionBringsNoRecordBack(t *testing.T) {
	for name, meanwhile := range map[string]func(leader *Node){
		"nothing":  func(*Node) {},
		"handover": func(leader *Node) { leader.Stop() },
		"failover": func(leader *Node) { leader.Kill() },
		"restart":  func(leader *Node) { leader.Kill(); leader.Start() },
	} {
		t.Run(name, func(t *testing.T) {
			runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
				c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
				c.CreateTopicOn("t", []int32{2, 3}, "remote.storage.enable=true", "local.retention.ms=1000")
				c.addSegments("a")
				c.Node(4).Stop()
				c.must(c.alter("remote.storage.enable=false", "remote.log.delete.on.disable=true"))
				c.awaitOffset(partition.Earliest, 1)
				meanwhile(c.Node(2))
				c.Eventually(func(context.Context) error { return c.alter("remote.storage.enable=true") })
				c.Node(4).Start()
				c.addSegments("b")
				wantValues(t, c.Consume("t", 0), "b")
			})
		})
	}
}
