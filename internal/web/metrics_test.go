//go:build long

package web_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

// expectValue waits until a series has a value in a range.
func expectValue(t *testing.T, c *clustertest.Cluster, n *clustertest.Node, series string, least, most float64) {
	t.Helper()
	line := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(series) + ` (.*)$`)
	c.Eventually(func(context.Context) error {
		_, page := visit(t, n).fetch("/metrics")
		found := line.FindAllStringSubmatch(page, -1)
		if len(found) != 1 {
			return fmt.Errorf("node %d has %s %d times", n.ID, series, len(found))
		}
		if value, err := strconv.ParseFloat(found[0][1], 64); err != nil || !(value >= least && value <= most) {
			return fmt.Errorf("node %d has %s, want %v to %v", n.ID, found[0][0], least, most)
		}
		return nil
	})
}

func expectValues(t *testing.T, c *clustertest.Cluster, n *clustertest.Node, values map[string]float64) {
	t.Helper()
	for series, value := range values {
		expectValue(t, c, n, series, value, value)
	}
}

func TestMetricsOfBrokersAndPartitions(t *testing.T) {
	c := startCluster(t, clustertest.Config{Controllers: 1, Brokers: 3})
	c.CreateTopicOn("t", []int32{2, 3, 4}, "min.insync.replicas=2")
	expect := func(leader int32, brokers, preferred, atMin, underMin float64) {
		t.Helper()
		const labels = `{partition="0",topic="t"}`
		expectValues(t, c, c.Node(leader), map[string]float64{
			"kafka_brokers": brokers,
			fmt.Sprintf(`kafka_broker_info{address=%q,id="%d"}`, c.Node(leader).Addr(), leader): 1,

			"kafka_topic_partition_leader_is_preferred" + labels: preferred,
			"kafka_cluster_partition_replicascount" + labels:     3,
			"kafka_cluster_partition_atminisr" + labels:          atMin,
			"kafka_cluster_partition_underminisr" + labels:       underMin,
		})
	}
	expect(2, 3, 1, 0, 0)
	visit(t, c.Node(3)).expect("/metrics", `kafka_log_log_size{`, "kafka_cluster_partition_atminisr{", `id="2"`)
	c.Node(2).Stop()
	expect(3, 2, 0, 1, 0)
	c.Node(4).Stop()
	expect(3, 1, 0, 0, 1)
}

func TestMetricsOfRequests(t *testing.T) {
	const prefix = "kafka_server_brokertopicmetrics_"
	for suffix, inTotals := range map[string]string{"persec": "false", "_total": "true"} {
		t.Run(suffix, func(t *testing.T) {
			c := startCluster(t, clustertest.Config{Combined: 1}, "kalda.metrics.topics.in.totals="+inTotals)
			n := c.Nodes[0]
			c.CreateTopic("t", 2, 1)
			c.CreateTopic("idle", 1, 1)
			c.Produce("t", 0, "a")
			c.Produce("t", 1, "b")
			fetchFrom(t, c, 0)
			fetchFrom(t, c, 1) // It waits and reads again, but is one request.
			fetchFrom(t, c, 9) // An offset out of range is not a failure.
			expectValues(t, c, n, map[string]float64{
				`kafka_network_requestmetrics_errors_total{request="Fetch",error="OFFSET_OUT_OF_RANGE"}`: 1,

				prefix + "totalproducerequests_total":                       2,
				prefix + "totalproducerequests" + suffix + `{topic="t"}`:    2,
				prefix + "totalproducerequests" + suffix + `{topic="idle"}`: 0,
				prefix + "totalfetchrequests_total":                         3,
				prefix + "totalfetchrequests" + suffix + `{topic="t"}`:      3,
				prefix + "failedproducerequests" + suffix + `{topic="t"}`:   0,
				prefix + "failedfetchrequests" + suffix + `{topic="t"}`:     0,
			})
		})
	}
}

func TestMetricsOfFailedRequests(t *testing.T) {
	const prefix = "kafka_server_brokertopicmetrics_"
	c := startCluster(t, clustertest.Config{Combined: 1})
	n := c.Nodes[0]
	c.CreateTopic("t", 1, 1)
	c.CreateTopic("idle", 1, 1)
	c.Produce("t", 0, "a")
	const segment = "t-0/00000000000000000000.log"
	n.Faults().Fail(vfstest.OpWrite, segment, 1, vfstest.Fault{Err: syscall.ENOSPC})
	c.Produce("t", 0, "b") // The client retries.
	expectValues(t, c, n, map[string]float64{
		prefix + "failedproducerequests_total":               1,
		prefix + `failedproducerequestspersec{topic="t"}`:    1,
		prefix + `failedproducerequestspersec{topic="idle"}`: 0,
	})
	n.Faults().Fail(vfstest.OpRead, segment, 1, vfstest.Fault{Err: syscall.EMFILE})
	fetchFrom(t, c, 0)
	expectValues(t, c, n, map[string]float64{
		prefix + "failedfetchrequests_total":               1,
		prefix + `failedfetchrequestspersec{topic="t"}`:    1,
		prefix + `failedfetchrequestspersec{topic="idle"}`: 0,
	})
}

// fetchFrom sends one Fetch for the first partition of the topic t.
func fetchFrom(t *testing.T, c *clustertest.Cluster, offset int64) {
	topics, err := c.Admin().ListTopics(t.Context(), "t")
	check(t, err)
	part := kmsg.NewFetchRequestTopicPartition()
	part.FetchOffset, part.PartitionMaxBytes = offset, 1<<20
	req := kmsg.NewPtrFetchRequest()
	req.MinBytes, req.MaxWaitMillis = 1, 50
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: "t", TopicID: topics["t"].ID, Partitions: []kmsg.FetchRequestTopicPartition{part}},
	}
	_, err = c.Nodes[0].Request(t.Context(), req)
	check(t, err)
}

func TestMetricsOfTheQuorum(t *testing.T) {
	const raft, channel = "kafka_server_raftmetrics_", "kafka_server_raftchannelmetrics_"
	c := startCluster(t, clustertest.Config{Controllers: 1, Brokers: 1})
	leader, observer, unbounded := c.Node(1), c.Node(2), math.MaxFloat64
	c.CreateTopic("t", 20, 1)
	expectValues(t, c, leader, map[string]float64{
		raft + `current_state{current_state="leader"}`: 1, raft + "current_vote": 1, raft + "current_epoch": 1,
		raft + "fetch_records_rate": 0,

		`kafka_server_raft_metrics_current_state{state="leader"}`: 1,
	})
	expectValues(t, c, observer, map[string]float64{
		raft + `current_state{current_state="observer"}`: 1, raft + "current_leader": 1,
		raft + "append_records_rate": 0, "kafka_server_raft_metrics_current_leader": 1,
	})
	// If a batch is committed before the check of its history begins, the leader fetches that from itself.
	expectValue(t, c, leader, channel+"request_total", 0, 2)
	expectValue(t, c, leader, raft+"append_records_rate", 0.1, unbounded)
	expectValue(t, c, leader, raft+"commit_latency_avg", 0.0001, 60000)
	expectValue(t, c, leader, `kalda_listener_connections{listener="CONTROLLER"}`, 2, 20)
	visit(t, observer).expect("/metrics", raft+"commit_latency_avg NaN")
	for series, least := range map[string]float64{
		raft + "fetch_records_rate": 0.1, raft + "high_watermark": 21, raft + "log_end_offset": 21,
		channel + "request_total": 2, channel + "response_total": 2,
		channel + "outgoing_byte_total": 100, channel + "incoming_byte_total": 1000,
	} {
		expectValue(t, c, observer, series, least, unbounded)
	}
	if _, _, ok := obs.ProcessIO(); ok {
		expectValue(t, c, leader, "kafka_server_kafkaserver_linux_disk_read_bytes", 0, unbounded)
		expectValue(t, c, leader, "kafka_server_kafkaserver_linux_disk_write_bytes", 0, unbounded)
	}
}

const uncleanElections = "kafka_controller_controllerstats_uncleanleaderelections_total"

func TestMetricsOfUncleanElections(t *testing.T) {
	zooKeeperMode := clustertest.Config{ZooKeepers: 1, Brokers: 3}
	for name, mode := range map[string]struct {
		config     clustertest.Config
		properties []string
	}{
		"kraft":         {config: clustertest.Config{Combined: 1, Brokers: 2}},
		"zookeeper":     {config: zooKeeperMode},
		"zookeeper 2.8": {zooKeeperMode, []string{"inter.broker.protocol.version=2.8"}},
	} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, mode.config, mode.properties...)
			controller := c.Node(1)
			if mode.config.ZooKeepers > 0 {
				controller = c.ZKController()
			}
			first, second := c.Except(controller)[0], c.Except(controller)[1]
			c.CreateTopicOn("t", []int32{first.ID, second.ID})
			c.CreateTopicOn("single", []int32{first.ID})
			first.Stop() // The election of second is clean.
			c.AwaitISR("t", 0, second.ID)
			c.Produce("t", 0, "lost")
			second.Stop()
			first.Start()
			c.Produce("single", 0, "back")
			expectValue(t, c, controller, uncleanElections, 0, 0)
			c.Eventually(func(ctx context.Context) error {
				r, err := c.Admin().ElectLeaders(ctx, kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}})
				return errors.Join(err, r["t"][0].Err)
			})
			c.Produce("t", 0, "after")
			expectValue(t, c, controller, uncleanElections, 1, 1)
			controller.Stop()
			controller.Start()
			expectValue(t, c, controller, uncleanElections, 0, 0) // A replay of the log does not count.
		})
	}
}

// The last in-sync replica dies with the active controller, so the next controller makes the election.
func TestMetricsOfAnUncleanElectionAtAFailover(t *testing.T) {
	for name, config := range map[string]clustertest.Config{
		"kraft": {Combined: 3}, "zookeeper": {ZooKeepers: 1, Brokers: 3},
	} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, config, "broker.session.timeout.ms=2000", "broker.heartbeat.interval.ms=200")
			active := c.ActiveController
			if config.ZooKeepers > 0 {
				active = c.ZKController
			}
			old := active()
			behind := c.Except(old)[0]
			c.CreateTopicOn("t", []int32{old.ID, behind.ID}, "unclean.leader.election.enable=true")
			behind.Stop()
			c.AwaitISR("t", 0, old.ID)
			old.Stop()
			behind.Start()
			c.AwaitISR("t", 0, behind.ID)
			expectValue(t, c, active(), uncleanElections, 1, 1)
		})
	}
}
