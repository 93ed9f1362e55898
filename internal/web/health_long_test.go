//go:build long

package web_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

func TestHealth_DamageOnAnotherBroker(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1, Brokers: 1})
	c.CreateTopicOn("t", []int32{2})
	for _, value := range []string{"first", "second", "third"} {
		c.Produce("t", 0, value)
	}
	const segment = "/data/t-0/00000000000000000000.log"
	content, err := vfs.ReadFile(c.Node(2).Disk, segment)
	check(t, err)
	check(t, vfs.WriteInPlace(c.Node(2).Disk, segment, bytes.Replace(content, []byte("second"), []byte("Xecond"), 1), false))
	v := visit(t, c.Node(1))
	v.expect("/topics/t/records?offset=1", `(?i)corrupt`)
	v.expect("/", `Unhealthy records-damaged Cause Broker 2 has damaged records .* t-0 \(offsets 1 to 1\)`)
	v.expect("/metrics", `kalda_health_finding{finding="records-damaged",node="2",severity="error"} 1`)
}

func TestHealth_OpenTransactionHasAMetric(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1})
	c.CreateTopicOn("t", []int32{1})
	producer := c.Producer(kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
	check(t, producer.BeginTransaction())
	check(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
	const series = `kafka_cluster_partition_laststableoffsetlag{partition="0",topic="t"} `
	visit(t, c.Node(1)).expect("/metrics", series+"1")
	check(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
	visit(t, c.Node(1)).expect("/metrics", series+"0")
}
