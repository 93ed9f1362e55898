//go:build processes

package growth

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
	"github.com/kalda/kalda/internal/peer/request"
)

// metadataRecords changes the same quotas again and again, so that the log grows and the metadata does not.
func metadataRecords(s *subject) []row {
	n := s.addNode("metadata.log.max.record.bytes.between.snapshots=1000000000\n")
	users := numberedNames("user", maxChanges)
	for round := range s.size / len(users) {
		n.setQuotas(float64(1+round), users...)
	}
	takeSnapshot := func() {
		s.must(n.AppendConfig("metadata.log.max.record.bytes.between.snapshots=10000\n"))
		n.restart()
		n.setQuotas(1e9, users...)
		s.await(func() error {
			_, err := n.PartitionFiles("__cluster_metadata-0", "[1-9]*.checkpoint")
			return err
		})
	}
	return []row{
		all("start without a snapshot", n.start, allocated, bytesRead).after(n.stop),
		step(takeSnapshot),
		one("start from a snapshot", n.start, bytesRead).after(n.stop).except(coveredMetadata),
	}
}

// rollEachSecond makes a log begin a segment for each batch that is over a second younger than the last.
var rollEachSecond = map[string]string{"segment.ms": "1000", "retention.ms": "-1"}

// writeSegments adds segments of one record, which are a day old, to the first partitions of the topic.
func (n *node) writeSegments(partitions, count int) {
	timestamp := time.Now().Add(-24 * time.Hour)
	for range count {
		n.produce("topic", partitions, n.s.recordAt(timestamp))
		timestamp = timestamp.Add(2 * time.Second)
	}
	files, err := n.PartitionFiles("topic-0", ".log")
	n.s.must(err)
	if len(files) < count {
		n.s.must(fmt.Errorf("the log has %d segments; want %d", len(files), count))
	}
}

func segments(s *subject) []row {
	const partitions = 10
	n := s.addNode("")
	n.createTopics(layout{partitions: partitions, configs: rollEachSecond}, "topic")
	n.writeSegments(partitions, s.size/partitions)
	record := s.recordAt(time.Now())
	searchByTime := request.Leader(nil, "topic", 0).ListOffsetsRequest(time.Now().Add(-time.Hour).UnixMilli())
	return []row{
		one("start", n.start, readCalls).after(n.stop).except(segmentTails),
		idle("idle", cpu),
		one("scrape", s.page("/metrics"), allocated).after(expireFindings),
		one("produce a record", func() { n.produce("topic", 1, record) }, cpu).times(100),
		all("first search by time", n.request(searchByTime), readCalls).once(),
	}
}

// leaderEpochs lets two brokers lead a topic in turn, and write a record in each epoch.
func leaderEpochs(s *subject) []row {
	const partitions = 10
	const settings = "replica.fetch.backoff.ms=10\nreplica.fetch.wait.max.ms=10\n"
	controller, broker := s.addNode(settings), s.addNode(settings)
	controller.createTopics(layout{partitions: partitions, replicas: 2}, "topic")
	leader, follower := controller, broker
	for range s.size {
		leader, follower = follower, leader
		reorder := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: "topic"}
		elect := kmsg.ElectLeadersRequestTopic{Topic: "topic"}
		for p := range int32(partitions) {
			reorder.Partitions = append(reorder.Partitions, kmsg.AlterPartitionAssignmentsRequestTopicPartition{
				Partition: p, Replicas: []int32{int32(leader.ID), int32(follower.ID)},
			})
			elect.Partitions = append(elect.Partitions, p)
		}
		controller.call(&kmsg.AlterPartitionAssignmentsRequest{
			TimeoutMillis: timeoutMs, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{reorder},
		})
		// Some partitions need no election at first. If another has none, the Produce fails.
		controller.exchange(&kmsg.ElectLeadersRequest{
			TimeoutMillis: timeoutMs, Topics: []kmsg.ElectLeadersRequestTopic{elect},
		})
		leader.produce("topic", partitions, s.recordAt(time.Now()))
	}
	// The fetches of a follower would count as reads, for as long as the start takes.
	s.must(broker.AppendConfig("replica.fetch.wait.max.ms=500\nreplica.fetch.backoff.ms=1000\n"))
	return []row{one("start", broker.start, readCalls).after(broker.stop).except(epochProbes)}
}

func compactedLogs(s *subject) []row {
	n := s.addNode("log.cleaner.backoff.ms=500\nlog.retention.check.interval.ms=500\nlog.initial.task.delay.ms=0\n")
	n.createTopics(layout{partitions: s.size, configs: rollEachSecond}, "topic")
	n.writeSegments(s.size, 3)
	set := func(key, value string) { n.setConfig(kmsg.ConfigResourceTypeTopic, "topic", key, value) }
	compact := func() {
		set("cleanup.policy", "compact")
		s.await(func() error {
			text, err := os.ReadFile(filepath.Join(n.Data, "cleaner-offset-checkpoint"))
			if err != nil {
				return err
			}
			compacted, err := logdir.DecodeOffsets(text)
			if err == nil && len(compacted) < s.size {
				err = fmt.Errorf("%d logs are compacted; want %d", len(compacted), s.size)
			}
			return err
		})
	}
	expire := func() {
		set("cleanup.policy", "delete")
		set("retention.ms", "1000")
		s.await(func() error {
			left, err := filepath.Glob(filepath.Join(n.Data, "topic-*", logdir.SegmentName(0)+".log"))
			if len(left) > 0 {
				err = fmt.Errorf("%d logs still have their first segment", len(left))
			}
			return err
		})
	}
	return []row{
		all("compact each", compact, allocated, bytesWritten).once().except(cleanerRounds),
		all("retention of each", expire, allocated, bytesWritten).once(),
	}
}

// batchKilobytes writes the same amount of records at both sizes, so the larger batches are fewer.
func batchKilobytes(s *subject) []row {
	const totalKilobytes = 6000
	n := s.addNode("kalda.memory.limit=1073741824\n")
	n.createTopics(layout{partitions: 1}, "topic")
	random := rand.New(rand.NewPCG(1, 1))
	var records []batch.Record
	for bytes := 0; bytes < s.size*kB; {
		value := fmt.Appendf(nil,
			`{"level":"INFO","service":"checkout","path":"/api/v1/orders","status":200,"ms":%d,"trace":"%x"}`,
			random.IntN(100), random.Uint32())
		records = append(records, batch.Record{OffsetDelta: int32(len(records)), Value: value})
		bytes += len(value)
	}
	meta := batch.MetaWithoutProducer(0, -1, time.Now().UnixMilli())
	meta.Codec = batch.Gzip
	compressed, err := batch.Build(nil, meta, records)
	s.must(err)
	produceAll := func() {
		for range totalKilobytes / s.size {
			n.produce("topic", 1, compressed)
		}
	}
	return []row{one("produce 6 MB with gzip", produceAll, cpu)}
}
