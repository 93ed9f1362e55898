//go:build long

package clustertest

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/kafka/partition"
)

// abortAndLoseIndex commits one value of a key and aborts the next. The abort marker begins a segment.
func abortAndLoseIndex(t *testing.T, c *Cluster, n *Node) {
	producer := c.Producer(kgo.TransactionalID("x"))
	for _, value := range []string{"committed", "aborted"} {
		c.must(producer.BeginTransaction())
		record := &kgo.Record{Topic: "t", Key: []byte("key"), Value: []byte(value)}
		c.must(producer.ProduceSync(t.Context(), record).FirstErr())
		time.Sleep(2 * time.Second)
		c.must(producer.EndTransaction(t.Context(), value == "committed"))
	}
	time.Sleep(20 * time.Second)
	n.Stop()
	removeFilesOfLog(c, n, ".txnindex")
	n.Start()
}

func TestLostTxnIndex_CompactionKeepsTheCommittedValue(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 3}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{1}, "segment.ms=1000")
		abortAndLoseIndex(t, c, c.Node(1))
		c.must(tieredCluster{c}.alter("cleanup.policy=compact"))
		awaitLogged(c, c.Node(1), "log compacted")
		wantValues(t, c.Consume("t", 0), "committed")
	})
}

func TestLostTxnIndex_RemoteRecordsStayAborted(t *testing.T) {
	t.Parallel()
	const configs = "local.retention.ms=3600000 local.retention.bytes=1 segment.ms=1000"
	runTiered(t, []int32{2}, configs, func(t *testing.T, c tieredCluster) {
		abortAndLoseIndex(t, c.Cluster, c.Node(2))
		c.wantOffset(partition.EarliestLocal, 3)
		wantValues(t, c.Consume("t", 0), "committed")
	})
}
