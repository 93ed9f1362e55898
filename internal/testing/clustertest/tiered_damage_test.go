//go:build long

package clustertest

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/objectstore/storetest"
)

// copyAfterDamage writes while the store is down, damages a file of the leader alone, and has it copy its log.
// The other replica then leads.
func (c tieredCluster) copyAfterDamage(write, damage func()) {
	c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
	c.CreateTopicOn("t", []int32{2, 3}, "remote.storage.enable=true", "segment.ms=5000")
	c.Store.SetFault(storetest.Down)
	write()
	damage()
	c.Store.SetFault(storetest.Healthy)
	c.Start()
	c.must(c.alter("local.retention.ms=1000"))
	c.awaitRemote()
	time.Sleep(time.Minute)
	c.Node(2).Stop()
}

func TestTiered_DamagedBaseOffsetIsNotCopied(t *testing.T) {
	t.Parallel()
	for _, bit := range []byte{1, 2, 4} {
		t.Run(fmt.Sprint(bit), func(t *testing.T) {
			runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
				c.copyAfterDamage(func() {
					for _, values := range [][]string{{"a", "b"}, {"c", "d", "e", "f"}, {"g"}, {"h"}} {
						if c.Produce("t", 0, values...); values[0] != "c" {
							time.Sleep(6 * time.Second)
						}
					}
				}, func() {
					editSegment(t, c.Node(2), "/data/t-0/00000000000000000002.log",
						func(b []byte) []byte { b[7] ^= bit; return b })
				})
				var got []string
				consumer := c.Client(kgo.ConsumeTopics("t"))
				for len(got) < 8 && (len(got) == 0 || got[len(got)-1] != "7h") {
					for _, r := range consumer.PollFetches(t.Context()).Records() {
						got = append(got, fmt.Sprint(r.Offset, string(r.Value)))
					}
				}
				wantValues(t, got, "0a", "1b", "2c", "3d", "4e", "5f", "6g", "7h")
			})
		})
	}
}

func TestTiered_DamagedTransactionIndexIsNotCopied(t *testing.T) {
	t.Parallel()
	const entryBytes = 34
	for name, edit := range map[string]func([]byte) []byte{
		"producer of a middle entry": func(b []byte) []byte { b[entryBytes+9] ^= 16; return b },
		"emptied":                    func([]byte) []byte { return nil },
	} {
		t.Run(name, func(t *testing.T) {
			runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
				c.copyAfterDamage(func() {
					c.Produce("t", 0, "a")
					for _, id := range []string{"x", "y", "z"} {
						p := c.begin(id)
						c.transact(p, "aborted")
						c.must(p.EndTransaction(t.Context(), kgo.TryAbort))
					}
					time.Sleep(6 * time.Second)
					c.Produce("t", 0, "b")
				}, func() {
					c.Node(3).Stop()
					c.Node(2).Stop()
					editSegment(t, c.Node(2), "/data/t-0/00000000000000000000.txnindex", edit)
				})
				wantValues(t, c.Consume("t", 0), "a", "b")
			})
		})
	}
}

// One bit turns the local marker of remote records into a commit, while the intact replica is down.
func TestTiered_DamagedMarkerHoldsBackRemoteRecords(t *testing.T) {
	t.Parallel()
	runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
		c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
		c.CreateTopicOn("__transaction_state", []int32{4})
		c.CreateTopicOn("t", []int32{2, 3}, "remote.storage.enable=true", "segment.ms=5000")
		p := c.begin("x")
		c.transact(p, "aborted")
		time.Sleep(7 * time.Second)
		c.Produce("t", 0, "a")
		c.must(c.alter("segment.ms=3600000"))
		c.must(p.EndTransaction(t.Context(), kgo.TryAbort))
		time.Sleep(time.Second)
		c.Produce("t", 0, "b")
		c.must(c.alter("local.retention.bytes=1"))
		c.awaitOffset(partition.EarliestLocal, 1)
		time.Sleep(3 * time.Second)
		c.Node(3).Stop()
		c.AwaitISR("t", 0, 2)
		n := c.Node(2)
		n.Kill()
		c.must(n.Disk.Remove("/data/t-0/00000000000000000001.txnindex"))
		editSegment(t, n, "/data/t-0/00000000000000000001.log", func(b []byte) []byte {
			b[bytes.LastIndex(b, []byte{8, 0, 0, 0, 0, 12})+4] ^= 1
			return b
		})
		n.Start()
		for range 60 {
			time.Sleep(time.Second)
			if answers, _ := c.fetch(n, "t"); len(answers[0].RecordBatches) > 0 && len(answers[0].AbortedTransactions) == 0 {
				t.Fatal("a read_committed fetch got the record without its abort")
			}
		}
		c.Node(3).Start()
		time.Sleep(time.Minute)
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}

// A power cut takes a follower's snapshot. It rebuilds it before it deletes a damaged segment, and then leads.
func TestTiered_DamagedHeaderDoesNotReachASnapshot(t *testing.T) {
	t.Parallel()
	runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
		c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
		c.CreateTopicOn("t", []int32{2, 3}, "remote.storage.enable=true", "segment.ms=5000")
		p := c.Producer(kgo.TransactionalID("x"), kgo.ProducerBatchCompression(kgo.NoCompression()))
		c.must(p.BeginTransaction())
		c.transact(p, "aborted, and larger than a marker"+strings.Repeat("!", 20))
		time.Sleep(7 * time.Second)
		c.Produce("t", 0, "a")
		c.must(p.EndTransaction(t.Context(), kgo.TryAbort))
		c.awaitOffset(partition.LatestTiered, 0)
		c.must(c.alter("segment.ms=3600000"))
		time.Sleep(2 * time.Minute)
		n := c.Node(3)
		c.PowerOff(LoseUnsynced, n)
		n.Start()
		c.AwaitISR("t", 0, 2, 3)
		time.Sleep(20 * time.Second)
		editSegment(t, n, "/data/t-0/00000000000000000000.log",
			func(b []byte) []byte { b[22] ^= 0x10; return b }) // the transactional flag
		c.must(c.alter("local.retention.bytes=1"))
		time.Sleep(3 * time.Minute)
		c.Node(2).Stop()
		c.must(c.alter("local.retention.ms=1000"))
		c.awaitRemote()
		wantValues(t, c.Consume("t", 0), "a")
	})
}

// After a power cut, a follower loads its producers from a damaged marker, and saves them at once.
func TestTiered_DamagedMarkerIsRepairedBeforeItsSegmentIsDeleted(t *testing.T) {
	t.Parallel()
	runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
		c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
		c.CreateTopicOn("__transaction_state", []int32{4})
		c.CreateTopicOn("t", []int32{2, 3}, "remote.storage.enable=true", "local.retention.ms=150000")
		p := c.begin("x")
		c.transact(p, "aborted")
		c.must(p.EndTransaction(t.Context(), kgo.TryAbort))
		time.Sleep(300 * time.Millisecond)
		values := slices.Repeat([]string{"a"}, partition.MaxReplay+1)
		c.Produce("t", 0, values...)
		end := c.offset(partition.Latest)
		time.Sleep(2 * time.Minute)
		n := c.Node(3)
		c.PowerOff(LoseUnsynced, n)
		editSegment(t, n, "/data/t-0/00000000000000000000.log", func(b []byte) []byte {
			marker := bytes.LastIndex(b, []byte{8, 0, 0, 0, 0, 12}) - 65
			b[marker+49] ^= 1 // its producer id
			return b
		})
		c.awaitOffset(partition.EarliestLocal, end)
		n.Start()
		c.AwaitISR("t", 0, 2, 3)
		time.Sleep(time.Minute)
		c.Node(2).Stop()
		c.Produce("t", 0, "b")
		wantValues(t, c.Consume("t", 0), append(values, "b")...)
	})
}

func TestTiered_DamageBeforeTheLogStartStopsNoCopyOrLookUp(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func([]byte) []byte{
		"header": func(b []byte) []byte { clear(b[:40]); return b }, "value": corruptText("deleted"),
	} {
		t.Run(name, func(t *testing.T) {
			runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
				c.copyAfterDamage(func() {
					for _, v := range []string{"deleted", "b", "c"} {
						c.Produce("t", 0, v)
					}
					time.Sleep(6 * time.Second)
					c.Produce("t", 0, "d")
					deleteBeforeOffset(c.Cluster, 1)
				}, func() { editSegment(t, c.Node(2), "/data/t-0/00000000000000000000.log", edit) })
				wantValues(t, c.Consume("t", 0), "b", "c", "d")
				c.wantOffset(1, 1)
			})
		})
	}
}

// The follower loads its producers from a damaged header, and its next roll saves them.
func TestTiered_DamagedHeaderDoesNotReachTheSnapshotOfARoll(t *testing.T) {
	t.Parallel()
	runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
		c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
		c.CreateTopicOn("__transaction_state", []int32{4})
		c.CreateTopicOn("t", []int32{2, 3}, "remote.storage.enable=true", "segment.ms=5000")
		p := c.Producer(kgo.TransactionalID("x"), kgo.TransactionTimeout(14*time.Minute),
			kgo.ProducerBatchCompression(kgo.NoCompression()))
		c.must(p.BeginTransaction())
		c.transact(p, "aborted, and larger than a marker"+strings.Repeat("!", 20))
		time.Sleep(7 * time.Second)
		c.Produce("t", 0, "a")
		time.Sleep(2 * time.Minute)
		n := c.Node(3)
		c.PowerOff(LoseUnsynced, n)
		n.Start()
		c.AwaitISR("t", 0, 2, 3)
		time.Sleep(7 * time.Second) // The scrub's first pass is over, and the producers are not loaded yet.
		editSegment(t, n, "/data/t-0/00000000000000000000.log", func(b []byte) []byte { b[22] ^= 0x10; return b })
		c.Produce("t", 0, "b")
		c.must(c.alter("segment.ms=3600000"))
		c.must(p.EndTransaction(t.Context(), kgo.TryAbort))
		c.must(c.alter("local.retention.bytes=1"))
		time.Sleep(3 * time.Minute)
		c.Node(2).Stop()
		c.must(c.alter("local.retention.ms=1000"))
		c.awaitRemote()
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}

// One bit turns the leader's first epoch from 0 into 1, so that a segment seems to precede its log.
func TestTiered_DamagedEpochFileDeletesNoSegment(t *testing.T) {
	t.Parallel()
	runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
		c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
		c.CreateTopicOn("t", []int32{2, 3}, "remote.storage.enable=true", "local.retention.ms=1000")
		c.addSegments("a")
		for _, id := range []int32{2, 3} {
			c.Node(id).Stop()
			c.Node(id).Start()
			c.AwaitISR("t", 0, 2, 3)
		}
		c.addSegments("b")
		c.Node(3).Stop()
		c.Node(2).Stop()
		editSegment(t, c.Node(2), "/data/t-0/leader-epoch-checkpoint", func(b []byte) []byte {
			return bytes.Replace(b, []byte("\n0 0\n"), []byte("\n1 0\n"), 1)
		})
		c.Start()
		time.Sleep(time.Minute)
		c.Node(2).Stop()
		wantValues(t, c.Consume("t", 0), "a", "b")

		c.must(c.Node(2).Disk.Remove("/data/t-0/leader-epoch-checkpoint"))
		c.Node(2).Start()
		c.AwaitISR("t", 0, 2, 3)
		c.Node(3).Stop()
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}

// Both replicas have the same damage, so it is copied. The follower is down while the leader deletes its segment.
func TestTiered_FollowerDoesNotWaitForARepairFromADamagedCopy(t *testing.T) {
	t.Parallel()
	runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
		c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
		c.CreateTopicOn("t", []int32{2, 3}, "remote.storage.enable=true", "segment.ms=5000", "retention.ms=-1")
		c.Store.SetFault(storetest.Down)
		for _, v := range []string{"a", "victim", "c"} {
			c.Produce("t", 0, v)
		}
		time.Sleep(6 * time.Second)
		c.Produce("t", 0, "d")
		const first = "/data/t-0/00000000000000000000.log"
		for _, id := range []int32{3, 2} {
			c.Node(id).Kill()
			editSegment(t, c.Node(id), first, corruptText("victim"))
		}
		c.Start()
		time.Sleep(time.Minute)
		c.Store.SetFault(storetest.Healthy)
		c.awaitOffset(partition.LatestTiered, 2)
		c.AwaitISR("t", 0, 2, 3)
		follower := c.Node(5 - c.Leader("t", 0).ID)
		follower.Stop()
		c.must(c.alter("local.retention.bytes=1"))
		c.awaitOffset(partition.EarliestLocal, 3)
		follower.Start()
		time.Sleep(10 * time.Minute)
		if _, err := follower.Disk.Stat(first); err == nil {
			t.Error("the follower still has the segment")
		}
		c.AwaitISR("t", 0, 2, 3)
	})
}
