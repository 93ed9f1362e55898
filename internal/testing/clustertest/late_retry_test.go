package clustertest

import (
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

func TestLateRetry_GetsItsOffsetFromTheNextLeader(t *testing.T) {
	Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3}, "segment.ms=5000", "min.insync.replicas=1")
		c.Produce("t", 0, "another producer")
		produceSequence(t, c, c.Node(2), 0)
		c.Node(2).Stop()
		awaitLeader(c, 3)
		for sequence := int32(1); sequence < 30; sequence++ {
			time.Sleep(time.Second)
			produceSequence(t, c, c.Node(3), sequence)
		}
		for sequence := range int32(31) { // The last one is new.
			if got := produceSequence(t, c, c.Node(3), sequence); got != int64(sequence)+1 {
				t.Errorf("sequence %d got offset %d", sequence, got)
			}
		}
		reused := sendRecords(t, c, c.Node(3), 0, []batch.Record{{Value: []byte("never stored")}})
		wantOutcome(t, kerr.Code(reused.ErrorCode), kerr.OutOfOrderSequenceNumber)
	})
}

func TestLateRetry_WaitsForTheRepairOfItsOriginal(t *testing.T) {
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
