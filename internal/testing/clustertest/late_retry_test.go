//go:build long

package clustertest

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

var retryCluster = Config{Controllers: 1, Brokers: 2, Properties: []string{
	"kalda.durability=sync", "log.cleaner.backoff.ms=500", "log.retention.check.interval.ms=1000",
}}

var quickCompaction = []string{"cleanup.policy=compact", "segment.ms=500", "min.cleanable.dirty.ratio=0"}

var retryFaults = map[string]func(*Cluster){
	"none":     func(*Cluster) {},
	"failover": func(c *Cluster) { c.Node(2).Kill(); awaitLeader(c, 3) },
	"restart":  func(c *Cluster) { c.Node(2).Stop(); c.Node(3).Stop(); c.Start(c.Node(2), c.Node(3)) },
	"blackout": func(c *Cluster) { c.PowerOff(1, c.Nodes...); c.Start(c.Nodes...) },
}

func recordsWithKeys(keys ...string) (records []batch.Record) {
	for i, key := range keys {
		records = append(records, batch.Record{OffsetDelta: int32(i), Key: []byte(key), Value: []byte(key)})
	}
	return records
}

func TestLateRetry_Idempotent(t *testing.T) {
	t.Parallel()
	for name, configs := range map[string][]string{
		"plain": nil, "wrap": nil, "deleted": nil, "compacted": quickCompaction,
		"gzip":       {"compression.type=gzip", "segment.ms=500"},
		"appendTime": {"message.timestamp.type=LogAppendTime", "compression.type=lz4"},
	} {
		for faultName, fault := range retryFaults {
			t.Run(name+"/"+faultName, func(t *testing.T) {
				Run(t, retryCluster, func(t *testing.T, c *Cluster) {
					c.CreateTopicOn("t", []int32{2, 3}, configs...)
					send := func(i int32) kmsg.ProduceResponseTopicPartition {
						sequence := 3 * i
						if name == "wrap" {
							sequence = (sequence - 10) & math.MaxInt32
						}
						return sendRecords(t, c, c.Leader("t", 0), sequence, recordsWithKeys("a", fmt.Sprint(i), "z"))
					}
					var times []int64
					for i := range int32(14) {
						times = append(times, send(i).LogAppendTime)
						time.Sleep(time.Second)
					}
					if name == "deleted" {
						c.must(deleteRecordsBefore(t, c.Node(2), 20))
					}
					fault(c)
					time.Sleep(15 * time.Second)
					for i := range int32(15) { // The last one is new.
						r := send(i)
						if r.ErrorCode != 0 || r.BaseOffset != int64(3*i) ||
							name == "appendTime" && i < 14 && r.LogAppendTime != times[i] {
							t.Errorf("retry %d: %v at %d", i, kerr.Code(r.ErrorCode), r.BaseOffset)
						}
					}
				})
			})
		}
	}
}

func TestLateRetry_Transactional(t *testing.T) {
	t.Parallel()
	for name, fault := range retryFaults {
		for _, version2 := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/", version2), func(t *testing.T) {
				Run(t, retryCluster, func(t *testing.T, c *Cluster) {
					for _, topic := range []string{txnStateTopic, offsetsTopic, "t"} {
						c.CreateTopicOn(topic, []int32{2, 3})
					}
					p := newTxnProducer(t, c, version2)
					p.write(1)
					var requests []*kmsg.ProduceRequest
					send := func(i int) {
						resp := askLeader(c, "t", requests[i], func(*kmsg.ProduceResponse) int16 { return 0 })
						if r := resp.Topics[0].Partitions[0]; r.ErrorCode != 0 || r.BaseOffset != int64(i+1) {
							t.Errorf("retry %d: %v at %d", i, kerr.Code(r.ErrorCode), r.BaseOffset)
						}
					}
					for i := range 12 {
						p.sequence = int32(i + 1)
						requests = append(requests, p.produceRequest(2))
						send(i)
					}
					fault(c)
					time.Sleep(3 * time.Second)
					for i := range requests {
						send(i)
					}
				})
			})
		}
	}
}

func TestLateRetry_RefusesAReusedSequence(t *testing.T) {
	t.Parallel()
	withHeader := recordsWithKeys("k")
	withHeader[0].Headers = make([]batch.Header, 1)
	withHeader[0].Headers[0].Value = []byte("another event")
	for name, reused := range map[string][]batch.Record{
		"otherKey": recordsWithKeys("new"), "emptied": recordsWithKeys("new"),
		"merged": recordsWithKeys("k", "1"), "otherHeader": withHeader,
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, retryCluster, func(t *testing.T, c *Cluster) {
				c.CreateTopicOn("t", []int32{2, 3}, quickCompaction...)
				sendRecords(t, c, c.Node(2), 0, recordsWithKeys("k"))
				if name == "emptied" {
					compactedTopic{c}.put(c.Producer(), "k", "newer")
					compactedTopic{c}.churn()
				}
				for i := int32(1); i < 13; i++ {
					sendRecords(t, c, c.Node(2), i, recordsWithKeys(fmt.Sprint(i)))
				}
				if r := sendRecords(t, c, c.Node(2), 0, reused); r.ErrorCode == 0 {
					t.Errorf("a new record is acknowledged at %d; the log has %q", r.BaseOffset, c.Consume("t", 0))
				}
			})
		})
	}
}

func TestLateRetry_WaitsForTheRepairOfItsOriginal(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		n := c.Node(2)
		c.CreateTopicOn("t", []int32{2, 3})
		c.Produce("t", 0, "another producer")
		records := []batch.Record{{Value: []byte("spoiled" + strings.Repeat(" ", 100))}}
		sendRecords(t, c, n, 0, records)
		for sequence := int32(1); sequence < 8; sequence++ {
			produceSequence(t, c, n, sequence)
		}
		editSegment(t, n, firstSegment, corruptText("spoiled"))
		wantOutcome(t, kerr.Code(sendRecords(t, c, n, 0, records).ErrorCode), kerr.NotEnoughReplicas)
		time.Sleep(11 * time.Minute)
		awaitLeader(c, 2)
		if r := sendRecords(t, c, n, 0, records); r.ErrorCode != 0 || r.BaseOffset != 1 {
			t.Errorf("after the repair: %+v", r)
		}
	})
}
