//go:build long

package clustertest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// Positions of the last byte of fields in a batch's header.
const (
	baseOffsetByte = 7
	lengthByte     = 11
	attributesByte = 22
	producerIDByte = 50
	sequenceByte   = 56
	countByte      = 60
)

func flipInBatch(at batch.Offset, position int, bits byte) func([]byte) []byte {
	return func(log []byte) []byte { batchAt(log, at)[position] ^= bits; return log }
}

func zeroBatch(at batch.Offset) func([]byte) []byte {
	return func(log []byte) []byte { clear(batchAt(log, at)); return log }
}

// produceSequence sends one record of producer 777 to t-0, and returns its offset.
func produceSequence(t *testing.T, c *Cluster, n *Node, sequence int32) int64 {
	r := sendSequence(t, c, n, sequence)
	wantOutcome(t, kerr.Code(r.ErrorCode), kerr.None)
	return r.BaseOffset
}

func sendSequence(t *testing.T, c *Cluster, n *Node, sequence int32) kmsg.ProduceResponseTopicPartition {
	return sendRecords(t, c, n, sequence, []batch.Record{{Value: fmt.Append(nil, sequence)}})
}

func sendRecords(
	t *testing.T, c *Cluster, n *Node, sequence int32, values []batch.Record,
) kmsg.ProduceResponseTopicPartition {
	h := batch.MetaWithoutProducer(0, 0, time.Now().UnixMilli())
	h.ProducerID, h.ProducerEpoch, h.BaseSequence = 777, 0, sequence
	records, err := batch.Build(nil, h, values)
	c.must(err)
	resp, err := (&kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 5000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: "t", TopicID: idOfTopic(t, n, "t"),
		Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}},
	}}}).RequestWith(t.Context(), n)
	c.must(err)
	return resp.Topics[0].Partitions[0]
}

// A start replays the damaged header of a producer's last batch, and the segment rolls before the repair.
func TestDamage_RepairOfAClosedSegmentCorrectsItsProducers(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func([]byte) []byte{
		"sequence": flipInBatch(2, sequenceByte, 1), "zeros": zeroBatch(2),
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
				n, other := c.Node(2), c.Node(3)
				c.CreateTopicOn("t", []int32{2, 3}, "segment.ms=20000")
				time.Sleep(time.Second)
				for i := range int32(3) {
					produceSequence(t, c, n, i)
				}
				c.Produce("t", 0, "other")
				other.Stop()
				n.Kill()
				editSegment(t, n, firstSegment, edit)
				n.Start()
				time.Sleep(25 * time.Second)
				c.Produce("t", 0, "later")
				other.Start()
				time.Sleep(40 * time.Second)
				c.AwaitISR("t", 0, 2, 3)
				other.Stop()
				awaitLeader(c, 2)
				if retry, next := produceSequence(t, c, n, 2), produceSequence(t, c, n, 3); retry != 2 || next != 5 {
					t.Errorf("the retry is at offset %d, and the next batch at %d", retry, next)
				}
			})
		})
	}
}

func TestDamage_AWrongRecordCountIsRepaired(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func([]byte) []byte{
		"count": flipInBatch(2, countByte, 2), "zeros": zeroBatch(2),
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
				c.CreateTopicOn("t", []int32{2, 3})
				producer := c.Client(kgo.DisableIdempotentWrite())
				for i := range 6 {
					compactedTopic{c}.put(producer, "k", fmt.Sprint(i))
				}
				c.Node(3).Kill()
				editSegment(t, c.Node(3), firstSegment, edit)
				c.Node(3).Start()
				time.Sleep(time.Minute)
				c.AwaitISR("t", 0, 2, 3)
				c.AwaitConverged("t", 0)
			})
		})
	}
}

func TestDamage_ARaisedBaseOffsetAtTheSourceIsNoGap(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		policy   string
		records  int
		replicas []int32
	}{
		"compacted, in the middle": {"compact", 9, []int32{2, 3}},
		"compacted, at the end":    {"compact", 4, []int32{2, 3, 4}},
		"not compacted":            {"delete", 4, []int32{2, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 3}, func(t *testing.T, c *Cluster) {
				c.CreateTopicOn("t", tc.replicas, "cleanup.policy="+tc.policy)
				var want []string
				for producer := c.Producer(); len(want) < tc.records; {
					value := fmt.Sprint("value ", len(want))
					compactedTopic{c}.put(producer, fmt.Sprint(len(want)), value)
					want = append(want, value)
				}
				time.Sleep(10 * time.Second)
				editSegment(t, c.Node(3), firstSegment, flipInBatch(3, baseOffsetByte, 0x40))
				editSegment(t, c.Node(2), firstSegment, corruptText("value 3"))
				_, _ = c.Node(2).read(t.Context(), "t", 0)
				time.Sleep(3 * time.Minute)
				if got := c.Consume("t", 0); !slices.Equal(got, want) {
					t.Errorf("t holds %q", got)
				}
			})
		})
	}
}

// The damage hides the start of an epoch, so the copy is accepted only below the high watermark. The follower
// must learn that although its first fetch is answered while it is withdrawn.
func TestDamage_AnIdleFollowerLearnsTheHighWatermark(t *testing.T) {
	t.Parallel()
	for _, cut := range []time.Duration{23 * time.Second, 26 * time.Second} {
		Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
			n := c.Node(2)
			c.CreateTopicOn("t", []int32{2, 3})
			c.Produce("t", 0, "first")
			time.Sleep(2 * time.Minute)
			n.Stop()
			n.Start()
			c.AwaitISR("t", 0, 2, 3)
			for _, v := range []string{"second", "third", "fourth"} {
				c.Produce("t", 0, v)
			}
			n.Kill()
			editSegment(t, n, firstSegment, func(log []byte) []byte { clear(batchAt(log, 1)[12:30]); return log })
			c.Net.Partition("node2", "node3")
			n.Start()
			time.Sleep(cut)
			c.Net.Heal()
			time.Sleep(time.Minute)
			c.AwaitISR("t", 0, 2, 3)
			c.AwaitConverged("t", 0)
		})
	}
}

// Node 3 copies a log with gaps, but never compacts it.
func TestDamage_ABatchBeforeAGapIsRepairedAfterCompactionIsTurnedOff(t *testing.T) {
	t.Parallel()
	runCompacted(t, []int32{2, 3}, func(t *testing.T, c compactedTopic) {
		n, producer := c.Node(3), c.Client(kgo.DisableIdempotentWrite())
		n.Stop()
		c.put(producer, "a", "kept-value")
		c.put(producer, "b", "old-value")
		c.put(producer, "b", "new-value")
		c.churn()
		c.awaitGone("old-value", 2)
		_, err := c.Admin().AlterTopicConfigs(t.Context(),
			[]kadm.AlterConfig{{Name: "cleanup.policy", Value: new("delete")}}, "t")
		c.must(err)
		n.Start()
		c.AwaitISR("t", 0, 2, 3)
		c.Node(2).Stop()
		awaitLeader(c.Cluster, 3)
		c.Node(2).Start()
		c.AwaitISR("t", 0, 2, 3)
		editSegment(t, n, firstSegment, corruptText("kept-value"))
		_, _ = n.read(t.Context(), "t", 0)
		if time.Sleep(2 * time.Minute); !c.onDisk(3, "kept-value") {
			t.Error("the batch was not repaired")
		}
	})
}

func TestDamage_AReplayPassesASegmentThatEndsWithinAHeader(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *Cluster) {
		n := c.Node(2)
		c.CreateTopicOn("t", []int32{2}, "segment.ms=20000")
		time.Sleep(time.Second)
		for i := range int32(5) {
			if produceSequence(t, c, n, i); i >= 2 {
				time.Sleep(25 * time.Second)
			}
		}
		n.Stop()
		editSegment(t, n, firstSegment, func(b []byte) []byte { return b[:len(b)-len(batchAt(b, 2))+30] })
		files, err := n.Disk.ReadDir("/data/t-0")
		c.must(err)
		for _, f := range files {
			if strings.HasSuffix(f.Name(), ".snapshot") {
				c.must(n.Disk.Remove("/data/t-0/" + f.Name()))
			}
		}
		n.AcceptLosses()
		n.Start()
		time.Sleep(time.Minute)
		if at := produceSequence(t, c, n, 5); at != 5 {
			t.Errorf("the next batch is at offset %d", at)
		}
	})
}
