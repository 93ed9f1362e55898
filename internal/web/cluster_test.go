//go:build long

package web_test

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/zkclient"
)

func visit(t *testing.T, n *clustertest.Node) visitor {
	return visitor{t: t, url: n.Server().ConsoleURL()}
}

var consoleProperties = []string{"kalda.http.listener=127.0.0.1:0", "kalda.console.contents=loopback"}

func startCluster(t *testing.T, cfg clustertest.Config, properties ...string) *clustertest.Cluster {
	t.Parallel()
	cfg.Properties = slices.Concat(consoleProperties, properties)
	return clustertest.New(t, cfg)
}

func commit(c *clustertest.Cluster, topic string, offsets map[string]int64) {
	admin := c.Admin()
	for group, offset := range offsets {
		var one kadm.Offsets
		one.AddOffset(topic, 0, offset, -1)
		c.Eventually(func(ctx context.Context) error { return admin.CommitAllOffsets(ctx, group, one) })
	}
}

func TestLag(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1})
	c.CreateTopic("t", 1, 1)
	// One compressed batch with records that are 4000, 3000, 2000 and 1000 s old, and its commit marker.
	producer := c.Producer(kgo.TransactionalID("x"), kgo.ManualFlushing())
	check(t, producer.BeginTransaction())
	for age := 4000 * time.Second; age > 0; age -= 1000 * time.Second {
		producer.Produce(t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 99), Timestamp: time.Now().Add(-age)}, nil)
	}
	check(t, producer.Flush(t.Context()))
	check(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
	commit(c, "t", map[string]int64{"first": 0, "inside": 2, "marker": 4, "end": 5, "beyond": 9, "q\"\n\xff": 5})
	v := visit(t, c.Nodes[0])
	expectLag := func(group string, records int, seconds string) {
		t.Helper()
		labels := `{consumergroup="` + regexp.QuoteMeta(group) + `",partition="0",topic="t"}`
		v.expect("/metrics", fmt.Sprintf(`kafka_consumergroup_lag%s %d .*_lag_seconds%[1]s %[3]s(\.\d+)? `, labels, records, seconds))
	}
	expectLag("first", 5, `4\d{3}`)
	expectLag("inside", 3, `2\d{3}`)
	expectLag("marker", 1, "0")
	expectLag("end", 0, "0")
	expectLag("beyond", 0, "0")
	expectLag(`q\\\"\\n\\xff`, 0, "0")
	v.expect("/groups", `first Empty classic 0 1 5 1 h \d+ min inside .* q"\\n\\xff`)
	v.expect("/topics/t/records?offset=0", `3 txn .* 4 \S+ \S+ commit marker`)
	v.expect("/topics/t/records", `4 \S+ \S+ commit marker .* 3 txn`)

	var deleted kadm.Offsets
	deleted.AddOffset("t", 0, 1, -1)
	_, err := c.Admin().DeleteRecords(t.Context(), deleted)
	check(t, err)
	expectLag("first", 5, `3\d{3}`)
	for _, series := range []string{
		`kafka_consumergroup_lag_sum{consumergroup="inside",topic="t"} 3 `, `kalda_consumergroup_lag_complete 1`,
		`messagesin_total 4 `, `messagesinpersec{topic="t"} 4 `, `bytesoutpersec{topic="t"} [1-9]`,
		`kafka_log_log_size{partition="0",topic="t"} [1-9]`, `logstartoffset{partition="0",topic="t"} 1 `,
		`logendoffset{partition="0",topic="t"} 5 `, `kafka_topic_partition_current_offset{partition="0",topic="t"} 5 `,
		`totaltimems{request="Produce",quantile="0.99"} \d`, `totaltimems{request="FetchConsumer",quantile="0.50"} \d`,
		`totaltimems_bucket{request="Produce",le="1.024"} \d`, `totaltimems_count{request="Produce"} [1-9]`,
	} {
		v.expect("/metrics", series, "_total{topic=")
	}
}

func TestLagWithoutACommit(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1})
	c.CreateTopic("t", 3, 1)
	c.CreateTopic("unread", 1, 1)
	c.Produce("t", 0, "a", "b")
	c.Produce("t", 1, "deleted", "c", "d", "e")
	var deleted kadm.Offsets
	deleted.AddOffset("t", 1, 1, -1)
	_, err := c.Admin().DeleteRecords(t.Context(), deleted)
	check(t, err)
	commit(c, "t", map[string]int64{"partial": 1})
	c.Client(kgo.ConsumerGroup("fresh"), kgo.ServerSideBalancer(), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
	v := visit(t, c.Nodes[0])
	v.expect("/group?name=partial", `Lag, records 4 .* No commit in 2 partitions.* t 0 1 2 1 .* t 1 none 4 3 .* t 2 none 0 0 `,
		"unread")
	v.expect("/groups", `fresh Stable consumer 1 3 3 without a commit 5 .* partial Empty classic 0 3 2 without a commit 4 `)
	v.expect("/topics/t", `fresh Stable`)
	for _, series := range []string{
		`_lag{consumergroup="partial",partition="1",topic="t"} 3 `, `_lag{consumergroup="partial",partition="2",topic="t"} 0 `,
		`_lag_sum{consumergroup="partial",topic="t"} 4 `, `_lag_sum{consumergroup="fresh",topic="t"} 5 `,
		`_current_offset_sum{consumergroup="partial",topic="t"} 1 `, `_lag_complete 1 `,
	} {
		v.expect("/metrics", series, `_current_offset{consumergroup="partial",partition="1"`,
			`_lag_seconds{consumergroup="fresh"`, `_current_offset_sum{consumergroup="fresh"`)
	}
}

func TestGroupTypes(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1}, "kalda.metrics.topics.in.totals=true")
	c.CreateTopic("t", 1, 1)
	c.Produce("t", 0, "a", "b", "c")
	commit(c, "t", map[string]int64{"modern": 1})
	c.Client(kgo.ConsumerGroup("modern"), kgo.ServerSideBalancer(), kgo.ConsumeTopics("t"), kgo.ClientID("reader"))
	c.Client(kgo.ShareGroup("queue"), kgo.ConsumeTopics("t"), kgo.ClientID("worker"))
	v := visit(t, c.Nodes[0])
	v.expect("/metrics", `messagesin_total{topic="t"} 3 `, "messagesinpersec")
	v.expect("/group?name=modern", `Members 1 Type consumer .* t 0 1 3 2 \S+ s reader`)
	v.expect("/group?name=queue", `Members 1 Type share .* worker`)
	v.expect("/metrics", `kafka_consumergroup_members{consumergroup="modern"} 1`, `consumergroup="queue"`)

	none, app := []kmsg.TaskIDs{}, c.Client(kgo.ClientID("counter")).Broker(1)
	join := &kmsg.StreamsGroupHeartbeatRequest{
		Group: "app", MemberID: "m", ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SourceTopics: []string{"t"}}},
		},
	}
	commit(c, "t", map[string]int64{"app": 1})
	c.Eventually(func(ctx context.Context) error {
		resp, err := join.RequestWith(ctx, app)
		if err == nil && len(resp.ActiveTasks) == 0 {
			err = fmt.Errorf("no task: %+v", resp)
		}
		return err
	})
	v.expect("/group?name=app", `Members 1 Type streams .* t 0 1 3 2 \S+ s counter`)
	v.expect("/metrics", `streams_group_count{state="Stable"} 1`)
}

func TestControllerShowsTheCluster(t *testing.T) {
	c := startCluster(t, clustertest.Config{Controllers: 1, Brokers: 2}, "offsets.topic.replication.factor=2")
	c.CreateTopicOn("t", []int32{2, 3}, "min.insync.replicas=2")
	c.CreateTopic("wide", 51, 1)
	c.Produce("t", 0, "<b>one</b>", "two")
	commit(c, "t", map[string]int64{"..": 1})
	v := visit(t, c.Node(1))
	for path, pattern := range map[string]string{
		"/":                                   `Healthy .* 2 up .* 3 up .* 2 observers .* 1 leader`,
		"/topics":                             ` t in sync 1 2 2 of 2 2 \d+ B`,
		"/topics?unhealthy=1":                 `No topics`,
		"/topics/t":                           `min.insync.replicas 2 .* \.\. Empty classic 0 1 1 `,
		"/topics/wide?page=-1":                `1–50 of 51 Next`,
		"/topics/wide?page=99999999999999999": `Bytes out 50 in sync .* 51–51 of 51 Previous`,
		"/group?name=..":                      ` t 0 1 2 1 `,
		"/topics/t/records?time=1h":           `<b>one</b> .* two`,
		"/topics/t/records?time=2200-01-01":   `No records from offset 2 on`,
		"/topics/t/records?offset=1&single=1": `Offset 1 .* Value two`,
		"/topics/t/records?offset=x":          `^400 .* whole number`,
		"/topics/t/records?partition=1":       `^400 .* from 0 to 0`,
		"/topics/none":                        `^404 .* no topic none`,
		"/group?name=none":                    `^404 .* no group none`,
		"/znodes":                             `^404 .* does not use ZooKeeper`,
	} {
		v.expect(path, pattern)
	}
	behindProxy := v
	behindProxy.header = http.Header{"X-Forwarded-For": {"192.0.2.1"}}
	for _, view := range recordViews {
		behindProxy.expect("/topics/t/"+view, `^403 .* only at localhost`, "<b>one")
	}
	c.Node(3).Kill()
	v.expect("/", `Unhealthy broker-down Cause Broker 3 is down.* no leader .* no reads .* min.insync.replicas \(t-0\)`)
	v.expect("/topics?unhealthy=1", ` t below min ISR 1 2 1 of 2 2 .* wide offline 51 1 \d+ of 51 – –`)
}

func TestSilentBroker(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1, Brokers: 1}, "broker.session.timeout.ms=600000")
	c.CreateTopicOn("near", []int32{1})
	c.CreateTopicOn("far", []int32{2})
	c.CreateTopic("both", 2, 1)
	c.Produce("near", 0, "a")
	c.Produce("both", 0, "found")
	c.Produce("both", 1, "found")
	c.PowerOff(clustertest.KeepUnsynced, c.Node(2))
	v := visit(t, c.Node(1))
	v.expect("/", `broker-unresponsive Cause Broker 2 .* does not answer.* 1 up .* 2 unreachable `)
	v.expect("/topics", `broker 2: not responding .* far in sync 1 1 1 of 1 – – – – – .* near in sync 1 1 1 of 1 1 \d+ B`)
	v.expect("/topics/both/search", `broker 2: not responding.* 1 record found.* Some partitions were not read`)
	v.expect("/topics/both/records", `broker 2: not responding.* 1 record found.* Some partitions were not read`)
	v.expect("/topics/far/records", `^503 .* not responding`)
	v.expect("/topics/both/download", `"found".* {"incomplete":"broker 2: not responding`)
	v.expect("/topics/far/download", `^503 .* not responding`)
}

func TestOversizedBatchIsSkipped(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1})
	c.CreateTopic("t", 1, 1)
	producer := c.Producer(kgo.ProducerBatchMaxBytes(32<<20), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	check(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 17<<20)}).FirstErr())
	c.Produce("t", 0, "after")
	visit(t, c.Nodes[0]).expect("/topics/t/records?before=2", `decompresses to more than 16 MiB 1 .* after`)
	visit(t, c.Nodes[0]).expect("/topics/t/records", `after .* decompresses to more than 16 MiB`)
	visit(t, c.Nodes[0]).expect("/topics/t/search?value=after", `after .* decompresses to more than 16 MiB`)
	visit(t, c.Nodes[0]).expect("/topics/t/download?value=after", `"note":"[^"]* more than 16 MiB"} .*"after"`)
}

func TestSwitches(t *testing.T) {
	t.Parallel()
	c := clustertest.New(t, clustertest.Config{Combined: 1, Properties: []string{"kalda.http.listener=127.0.0.1:0"}})
	c.CreateTopic("t", 1, 1)
	c.Produce("t", 0, "private")
	n := c.Nodes[0]
	for _, view := range recordViews {
		visit(t, n).expect("/topics/t/"+view, `^403 .* kalda.console.contents`, "private")
	}
	n.Stop()
	n.Properties = []string{"kalda.console.enable=false", "kalda.metrics.detail=none"}
	n.Start()
	v := visitor{t: t, url: fmt.Sprintf("http://%s/", n.Server().HTTPAddr())}
	v.expect("/topics", `^404`)
	v.expect("/", `^200 /metrics /health/live /health/ready $`)
	v.expect("/metrics", `messagesin_total 0 `, `topic="t"`)
}

func TestZooKeeperMode(t *testing.T) {
	c := startCluster(t, clustertest.Config{ZooKeepers: 1, Brokers: 2})
	c.CreateTopicOn("t", []int32{1, 2})
	c.Produce("t", 0, "one", "two")
	session := c.ZooKeeperSession()
	for _, n := range []zkclient.Node{
		znodeFor("/for-brokers", "private", "ip", "0.0.0.0/0"),
		znodeFor("/config/users/u", `{"version":1,"config":{"private":"1"}}`, "world", "anyone"),
	} {
		_, err := session.Create(t.Context(), n)
		check(t, err)
	}
	v := visit(t, c.Node(1))
	// The ZooKeeper of these tests does not report on itself.
	v.expect("/", `Partly checked .* \d controller up .* standalone`, "Metadata quorum")
	v.expect("/topics/t/records", `two .* one`)
	v.expect("/znodes?path=/brokers/topics/t", `Children 1 partitions .* world:anyone:cdrwa .*"topic_id"`)
	v.expect("/znodes?path=/for-brokers", `^403`, "private")
	v.expect("/znodes?path=/config//users/./u", `keeps credentials here`, "private")
	v.expect("/znodes?path=/none", `^404`)
	c.Node(2).Stop()
	v.expect("/", `Broker 2 is down`)
}
