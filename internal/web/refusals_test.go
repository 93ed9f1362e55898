//go:build long

package web_test

import (
	"math"
	"regexp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/testing/clustertest"
)

func expectLog(t *testing.T, n *clustertest.Node, pattern string) {
	t.Helper()
	if !regexp.MustCompile(pattern).MatchString(n.Log()) {
		t.Errorf("the log of node %d does not match %s", n.ID, pattern)
	}
}

func TestRefusalsLeaveATrace(t *testing.T) {
	const codes = "kafka_network_requestmetrics_errors_total"
	c := startCluster(t, clustertest.Config{Controllers: 1, Brokers: 2})
	n := c.Node(2)
	c.CreateTopicOn("t", []int32{2, 3}, "min.insync.replicas=2", "flush.messages=1")
	c.Produce("t", 0, "a")
	client := c.Client(kgo.ClientID("app"), kgo.DisableIdempotentWrite(), kgo.RecordRetries(0))
	client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Timestamp: time.Now().Add(2 * time.Hour)})
	c.Node(3).Stop()
	expectValue(t, c, n, "kafka_server_replicamanager_underminisrpartitioncount", 1, 1)
	client.ProduceSync(t.Context(), &kgo.Record{Topic: "t"})
	c.Admin().CreateTopic(t.Context(), 1, 9, nil, "wide")

	expectLog(t, n, `INVALID_TIMESTAMP resource=t-0 cause=.*[tT]imestamp.* client=app remote=`)
	expectLog(t, n, `NOT_ENOUGH_REPLICAS resource=t-0 cause=.* client=app remote=`)
	expectValues(t, c, n, map[string]float64{
		codes + `{request="Produce",error="NONE"}`:                    1,
		codes + `{request="Produce",error="INVALID_TIMESTAMP"}`:       1,
		codes + `{request="Produce",error="NOT_ENOUGH_REPLICAS"}`:     1,
		"kafka_server_brokertopicmetrics_failedproducerequests_total": 2,
	})
	for _, n := range []*clustertest.Node{n, c.Node(1)} {
		expectValue(t, c, n, codes+`{request="CreateTopics",error="INVALID_REPLICATION_FACTOR"}`, 1, 1)
		expectLog(t, n, `INVALID_REPLICATION_FACTOR resource=wide cause=`)
	}
	for _, series := range []string{
		codes + `{request="Fetch",error="NONE"}`, "kafka_log_logflushstats_logflushrateandtimems_count",
		`kafka_network_requestmetrics_localtimems_count{request="Metadata"}`,
	} {
		expectValue(t, c, n, series, 1, math.MaxInt32)
	}
}

func TestTimedOutTransactionLeavesATrace(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1}, "transaction.state.log.replication.factor=1",
		"transaction.state.log.min.isr=1", "transaction.abort.timed.out.transaction.cleanup.interval.ms=50")
	c.CreateTopic("t", 1, 1)
	client := c.Client(kgo.TransactionalID("payments"), kgo.TransactionTimeout(100*time.Millisecond))
	check(t, client.BeginTransaction())
	client.ProduceSync(t.Context(), &kgo.Record{Topic: "t"})
	expectValue(t, c, c.Nodes[0], "kalda_transactions_timed_out_total", 1, 1)
	expectLog(t, c.Nodes[0], `timed out.* transactionalId=payments`)
}
