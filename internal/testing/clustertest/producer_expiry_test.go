//go:build long

package clustertest

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
)

func TestProducerOfOldRecordsExpiresByItsLastWrite(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 1, Brokers: 2, Properties: []string{
		"producer.id.expiration.ms=1200000", "producer.id.expiration.check.interval.ms=5000", "log.retention.ms=-1",
	}}
	Run(t, config, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3}, "min.insync.replicas=1")
		header := batch.MetaWithoutProducer(0, 0, time.Now().Add(-72*time.Hour).UnixMilli())
		header.ProducerID, header.ProducerEpoch, header.BaseSequence = 9, 0, 0
		records, err := batch.Build(nil, header, []batch.Record{{Value: []byte("a")}})
		c.must(err)
		send := func(when string, want int64) {
			t.Helper()
			resp := askLeader(c, "t", &kmsg.ProduceRequest{
				Version: 9, Acks: -1, TimeoutMillis: 10_000,
				Topics: []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}}},
			}, func(r *kmsg.ProduceResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
			if got := resp.Topics[0].Partitions[0].BaseOffset; got != want {
				t.Fatalf("%s, the batch is at offset %d, want %d", when, got, want)
			}
		}
		send("at first", 0)
		time.Sleep(18 * time.Minute)
		send("on the same leader", 0)
		c.Node(2).Stop()
		send("on its follower", 0)
		time.Sleep(3 * time.Minute)
		send("after the expiry", 1)

		c.Node(3).Stop()
		c.Node(3).Start()
		send("after a restart", 1)
		time.Sleep(5 * time.Minute)
		send("some checks after the restart", 1)
		time.Sleep(11 * time.Minute)
		send("long after the restart", 2)
	})
}
