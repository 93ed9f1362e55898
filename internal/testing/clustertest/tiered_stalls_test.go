//go:build long

package clustertest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// An empty leader deletes the remote tier and copies segments of its own. Then the first leader returns.
func TestTiered_DeleteRecordsEndsTheWaitAfterASecondUncleanElection(t *testing.T) {
	t.Parallel()
	for _, check := range []string{"consumer", "follower"} {
		t.Run(check, func(t *testing.T) {
			runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
				c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
				c.CreateTopicOn("t", []int32{2, 3}, "remote.storage.enable=true", "local.retention.ms=1000",
					"retention.ms=-1", "unclean.leader.election.enable=true")
				c.Node(3).Stop()
				c.addSegments("a", "b")
				c.Node(2).Kill()
				c.Node(3).Start()
				c.addSegments("x", "y", "z")
				c.awaitSegments(0, 1, 2)
				c.Node(3).Kill()
				c.Node(2).Start()
				if check == "follower" { // The partition stays idle.
					c.Leader("t", 0)
					time.Sleep(30 * time.Second)
					c.Node(3).Start()
				} else {
					c.addSegments("c")
				}
				time.Sleep(2 * time.Minute)
				if !strings.Contains(c.Node(2).Log(), "records before offset 2 are not needed") {
					t.Error("the leader has not named the remedy")
				}
				_, err := c.Admin().DeleteRecords(t.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: 2}}})
				c.must(err)
				if check == "follower" {
					c.AwaitISR("t", 0, 2, 3)
				} else {
					wantValues(t, c.Consume("t", 0), "c")
				}
				c.wantOffset(partition.Earliest, 2)
			})
		})
	}
}

// Two consumers each read a remote partition and a local one with a backlog, and take a while between fetches.
func TestTiered_SlowConsumersGetRemoteRecords(t *testing.T) {
	t.Parallel()
	for _, pause := range []time.Duration{2 * time.Second, 6 * time.Second} {
		t.Run(fmt.Sprint(pause), func(t *testing.T) {
			runTiered(t, []int32{2}, "", func(t *testing.T, c tieredCluster) {
				c.CreateTopicOn("u", []int32{2}, "remote.storage.enable=true", "local.retention.ms=1000")
				c.CreateTopicOn("local", []int32{2})
				c.Produce("local", 0, "l")
				c.Produce("u", 0, "u")
				c.addSegments("t")
				time.Sleep(5 * time.Second)
				for range 25 {
					for _, topic := range []string{"t", "u"} {
						if answers, _ := c.fetch(c.Node(2), topic, "local"); len(answers[0].RecordBatches) > 0 {
							return
						}
						time.Sleep(pause)
					}
				}
				t.Errorf("50 fetches got no remote record, although the store served %d blocks",
					c.Store.Reads(tiering.SuffixLog))
			})
		})
	}
}

// The same with consumers that keep their connections, and pause for longer than the cache keeps a block.
func TestTiered_SlowClientsGetRemoteRecords(t *testing.T) {
	t.Parallel()
	runTiered(t, []int32{2}, "", func(t *testing.T, c tieredCluster) {
		c.CreateTopicOn("u", []int32{2}, "remote.storage.enable=true", "local.retention.ms=1000")
		c.CreateTopicOn("local", []int32{2})
		for range 40 {
			c.Produce("local", 0, incompressible(2000))
		}
		c.Produce("u", 0, "u")
		c.addSegments("t")
		time.Sleep(5 * time.Second)
		var clients []*kgo.Client
		for _, topic := range []string{"t", "u"} {
			clients = append(clients, c.Client(kgo.ConsumeTopics(topic, "local"), kgo.FetchMaxPartitionBytes(3000),
				kgo.ConnIdleTimeout(9*time.Minute)))
		}
		local := 0
		for range 5 {
			for _, client := range clients {
				for _, r := range client.PollFetches(t.Context()).Records() {
					if r.Topic != "local" {
						return
					}
					local++
				}
			}
			time.Sleep(90 * time.Second)
		}
		t.Errorf("the consumers got %d local records and no remote one", local)
	})
}

// A consumer pauses once while the quota of remote reads is used up. Afterwards it fetches without a pause.
func TestTiered_OnePauseDoesNotSlowLocalRecordsForGood(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ waitMs, pause int }{{10000, 0}, {4000, 6}, {10000, 6}} {
		t.Run(fmt.Sprintf("wait=%d,pause=%d", test.waitMs, test.pause), func(t *testing.T) {
			properties := append(slices.Clone(tieringProperties), fmt.Sprint("remote.fetch.max.wait.ms=", test.waitMs),
				"remote.log.manager.fetch.max.bytes.per.second=1", "remote.log.manager.fetch.quota.window.size.seconds=60")
			Run(t, Config{Controllers: 1, Brokers: 3, Properties: properties}, func(t *testing.T, cluster *Cluster) {
				c := tieredCluster{cluster}
				c.CreateTopicOn("t", []int32{2}, "remote.storage.enable=true", "local.retention.ms=1000")
				c.CreateTopicOn("local", []int32{2})
				for range 40 {
					c.Produce("local", 0, incompressible(2000))
				}
				c.addSegments(incompressible(20000))
				c.fetch(c.Node(2), "t") // The segment's indexes use up the quota.
				client := c.Client(kgo.ConsumeTopics("t", "local"), kgo.FetchMaxPartitionBytes(3000),
					kgo.FetchMaxWait(500*time.Millisecond), kgo.RequestTimeoutOverhead(30*time.Second))
				got := client.PollFetches(t.Context()).NumRecords()
				time.Sleep(time.Duration(test.pause) * time.Second)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				for got < 40 && ctx.Err() == nil {
					got += client.PollFetches(ctx).NumRecords()
				}
				if got < 40 {
					t.Errorf("a minute of polling without a pause got %d of 40 local records", got)
				}
			})
		})
	}
}

// The leader of the metadata topic falls silent while broker 2 is reading from it.
func TestTiered_CopiesResumeOnceASilentMetadataLeaderIsFenced(t *testing.T) {
	t.Parallel()
	properties := append(slices.Clone(tieringProperties),
		"broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=500")
	Run(t, Config{Controllers: 1, Brokers: 3, Properties: properties}, func(t *testing.T, cluster *Cluster) {
		c := tieredCluster{cluster}
		c.CreateTopicOn(tiering.MetadataTopic, []int32{4, 3}, "retention.ms=-1")
		c.CreateTopicOn("t", []int32{2}, "remote.storage.enable=true", "local.retention.ms=1000")
		c.addSegments("a")
		silentSince := time.Now()
		c.Isolate(c.Node(4))
		c.Produce("t", 0, "b")
		c.awaitSegments(0, 1)
		if took := time.Since(silentSince); took > 7*time.Second {
			t.Errorf("the next copy took %v, as if the call to the fenced broker had timed out", took)
		}
	})
}
