//go:build long

package clustertest

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/format/batch"
)

// wantServedBy makes a node the leader of t-0, and compares what a read_committed consumer sees there.
func wantServedBy(t *testing.T, c *Cluster, n *Node, want []string) {
	t.Helper()
	for l := c.Leader("t", 0); l != n; l = c.Leader("t", 0) {
		l.Stop()
	}
	if got := c.Consume("t", 0); !slices.Equal(got, want) {
		t.Errorf("node %d serves %q, want %q", n.ID, got, want)
	}
}

// The repair of the first batch replays the headers after it. One has a length that ends within the last
// batch of its segment, which begins a transaction.
func TestDamage_ARaisedLengthHidesNoTransaction(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 3}, func(t *testing.T, c *Cluster) {
		n := c.Node(2)
		c.CreateTopicOn("t", []int32{2, 3}, "segment.ms=20000")
		txn := c.Client(kgo.TransactionalID("x"), kgo.TransactionTimeout(10*time.Minute))
		_, _, err := txn.ProducerID(t.Context())
		c.must(err)
		c.must(txn.BeginTransaction())
		produceSequence(t, c, n, 0)
		c.Produce("t", 0, "first")
		time.Sleep(25 * time.Second)
		c.Produce("t", 0, "second")
		c.must(txn.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("aborted")}).FirstErr())
		time.Sleep(25 * time.Second)
		c.Produce("t", 0, "third")
		time.Sleep(20 * time.Second)
		editSegment(t, n, "/data/t-0/00000000000000000002.log", func(log []byte) []byte {
			batchAt(log, 2)[lengthByte] += 64
			return log
		})
		editSegment(t, n, firstSegment, flipInBatch(0, sequenceByte, 1))
		_, _ = n.read(t.Context(), "t", 0)
		time.Sleep(3 * time.Minute)
		c.must(txn.EndTransaction(t.Context(), kgo.TryAbort))
		c.AwaitISR("t", 0, 2, 3)
		c.AwaitConverged("t", 0)
		wantServedBy(t, c, n, []string{"0", "first", "second", "third"})
	})
}

// Node 2's hole is smaller than what it held, because its file was shortened. A raised base offset hides
// batches on node 3. Node 4 is intact.
func TestDamage_AShortenedSegmentGetsNoIncompleteCopy(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]struct {
		cutIn  int // the batch in which node 2's file ends
		source func([]byte) []byte
	}{
		"gap at the end": {1, flipInBatch(3, baseOffsetByte, 0x40)},
		"gap inside":     {0, flipInBatch(1, baseOffsetByte, 2)},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 3}, func(t *testing.T, c *Cluster) {
				n := c.Node(2)
				c.CreateTopicOn("t", []int32{2, 3, 4}, "segment.ms=20000")
				var want []string
				for producer := c.Client(kgo.DisableIdempotentWrite()); len(want) < 5; {
					if len(want) == 4 {
						time.Sleep(25 * time.Second)
					}
					want = append(want, fmt.Sprint("value ", len(want)))
					compactedTopic{c}.put(producer, "k", want[len(want)-1])
				}
				time.Sleep(10 * time.Second)
				n.Stop()
				editSegment(t, n, firstSegment, func(b []byte) []byte { return b[:(damage.cutIn+1)*len(b)/4-5] })
				editSegment(t, c.Node(3), firstSegment, damage.source)
				n.AcceptLosses()
				n.Start()
				time.Sleep(5 * time.Minute)
				c.AwaitISR("t", 0, 2, 3, 4)
				wantServedBy(t, c, n, want)
			})
		})
	}
}

// legacyMessages returns messages of format 1 for the offsets 0 to 9. All but the second wrap three each.
func legacyMessages(c *Cluster) [][]byte {
	message := func(offset batch.Offset, codec batch.Codec, value []byte) []byte {
		return batch.AppendMessage(nil,
			&batch.Message{Offset: offset, Magic: 1, Codec: codec, Timestamp: 20, Value: value})
	}
	v := []byte("v")
	packed, err := batch.Compress(nil, batch.Gzip, batch.DefaultLevel,
		slices.Concat(message(0, 0, v), message(1, 0, v), message(2, 0, v)))
	c.must(err)
	return [][]byte{
		message(2, batch.Gzip, packed), message(3, 0, v),
		message(6, batch.Gzip, packed), message(9, batch.Gzip, packed),
	}
}

func TestDamage_LegacyMessagesAreRepaired(t *testing.T) {
	t.Parallel()
	for damaged := range 4 {
		t.Run(fmt.Sprint(damaged), func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
				c.CreateTopicOn("t", []int32{2, 3}, "retention.ms=-1")
				for range 10 {
					c.Produce("t", 0, "x")
				}
				time.Sleep(10 * time.Second)
				messages := legacyMessages(c)
				good := slices.Concat(messages...)
				messages[damaged][len(messages[damaged])-1] ^= 1
				c.Node(3).Stop()
				c.Node(2).Stop()
				for i, log := range [][]byte{good, slices.Concat(messages...)} {
					n := c.Node(int32(2 + i))
					editSegment(t, n, firstSegment, func([]byte) []byte { return log })
					_ = n.Disk.Remove("/data/t-0/00000000000000000000.timeindex")
					n.Start()
				}
				time.Sleep(3 * time.Minute)
				if got, _ := c.Node(3).Segments("t", 0); !bytes.Equal(got, good) {
					t.Error("the message was not repaired")
				}
			})
		})
	}
}

func TestDamage_AShortenedSegmentOfLegacyMessagesIsRepaired(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3}, "retention.ms=-1", "segment.ms=20000")
		c.Produce("t", 0, slices.Repeat([]string{"x"}, 10)...)
		time.Sleep(25 * time.Second)
		c.Produce("t", 0, "next")
		time.Sleep(10 * time.Second)
		good := slices.Concat(legacyMessages(c)...)
		c.Node(3).Stop()
		c.Node(2).Stop()
		for i, log := range [][]byte{good, good[:len(good)-5]} {
			n := c.Node(int32(2 + i))
			editSegment(t, n, firstSegment, func([]byte) []byte { return log })
			_ = n.Disk.Remove("/data/t-0/00000000000000000000.timeindex")
			n.AcceptLosses()
			n.Start()
		}
		time.Sleep(3 * time.Minute)
		if got, _ := c.Node(3).Segments("t", 0); !bytes.HasPrefix(got, good) {
			t.Error("the message was not repaired")
		}
	})
}

// Node 3 has not compacted yet. The copy of its first hole is empty.
func TestDamage_AMarkerIsRepairedBehindACompactedHole(t *testing.T) {
	t.Parallel()
	cfg := Config{Controllers: 1, Brokers: 3, Properties: []string{"log.cleaner.backoff.ms=500"}}
	Run(t, cfg, func(t *testing.T, cluster *Cluster) {
		c := compactedTopic{cluster}
		n := c.Node(3)
		n.Stop()
		n.Properties = []string{"log.cleaner.backoff.ms=36000000"}
		n.Start()
		c.CreateTopicOn("t", []int32{2, 3}, "cleanup.policy=compact", "segment.ms=20000",
			"min.cleanable.dirty.ratio=0")
		plain, txn := c.Client(kgo.DisableIdempotentWrite()), c.Producer(kgo.TransactionalID("x"))
		_, _, err := txn.ProducerID(t.Context())
		c.must(err)
		c.put(plain, "a", "old-value")
		c.put(plain, "a", "new-value")
		c.must(txn.BeginTransaction())
		c.put(txn, "b", "committed") // Its marker is at offset 3.
		c.must(txn.EndTransaction(t.Context(), kgo.TryCommit))
		time.Sleep(time.Second)
		c.put(plain, "c", "last")
		time.Sleep(25 * time.Second)
		c.put(plain, "d", "next segment")
		c.awaitGone("old-value", 2)
		c.damage(t, 3, 0)
		c.damage(t, 3, 3)
		c.Node(2).Stop()
		awaitLeader(cluster, 3)
		c.Node(2).Start()
		c.AwaitISR("t", 0, 2, 3)
		_, _ = n.read(t.Context(), "t", 0)
		time.Sleep(10 * time.Minute)
		got, _ := n.Segments("t", 0)
		if good, _ := c.Node(2).Segments("t", 0); !bytes.Equal(batchAt(got, 3), batchAt(good, 3)) {
			t.Error("the marker was not repaired")
		}
		c.AwaitISR("t", 0, 2, 3)
	})
}

// The replay after the kill does not see the transaction, and its marker cannot arrive before the repair.
func TestDamage_AnOpenTransactionOfACompactedTopicIsRepaired(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 3}, func(t *testing.T, cluster *Cluster) {
		c, n := compactedTopic{cluster}, cluster.Node(2)
		c.CreateTopicOn("t", []int32{3, 2}, "cleanup.policy=compact")
		plain, txn := c.Client(), c.Client(kgo.TransactionalID("x"))
		c.put(plain, "a", "first")
		c.must(txn.BeginTransaction())
		c.put(txn, "x", "aborted")
		c.put(plain, "b", "last")
		editSegment(t, n, firstSegment, func(log []byte) []byte { clear(batchAt(log, 1)[:30]); return log })
		n.Kill()
		n.Start()
		time.Sleep(15 * time.Second)
		c.must(txn.EndTransaction(t.Context(), kgo.TryAbort))
		c.AwaitISR("t", 0, 2, 3)
		c.AwaitConverged("t", 0)
		wantServedBy(t, cluster, n, []string{"first", "last"})
	})
}
