//go:build long

package clustertest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/objectstore/storetest"
)

// These tests count the bytes and requests at the store, and its round trips on the virtual clock.

var smallCache = Config{Combined: 1, Properties: []string{"kalda.remote.cache.bytes=4194304"}}

// fillRemote creates t with one remote segment in each partition. Each record is a batch, and the one at offset
// i has the timestamp start+i.
func (c tieredCluster) fillRemote(partitions, records, size int) (start int64) {
	c.CreateTopic("t", int32(partitions), 1, "remote.storage.enable=true")
	producer := c.Producer(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(int32(size+1000)))
	start, value := time.Now().UnixMilli(), make([]byte, size)
	var all []*kgo.Record
	for i := range partitions * records {
		at := time.UnixMilli(start + int64(i/partitions))
		all = append(all, &kgo.Record{Topic: "t", Partition: int32(i % partitions), Value: value, Timestamp: at})
	}
	c.must(producer.ProduceSync(c.t.Context(), all...).FirstErr())
	c.must(c.alter("local.retention.ms=1"))
	c.awaitRemote()
	return start
}

// replay describes consumers that divide the partitions of t among them.
type replay struct {
	clients, partitions, from, to int
	partitionBytes, fetchBytes    int32
	pause                         time.Duration
}

// traffic is what a replay has caused.
type traffic struct {
	served, fetches, read, requests int
	took                            time.Duration
}

func (c tieredCluster) replay(r replay) traffic {
	var served, fetches atomic.Int64
	var clients sync.WaitGroup
	read, requests, began := c.Store.BytesRead(), c.Store.Reads(tiering.SuffixLog), time.Now()
	for i := range r.clients {
		var left []kmsg.FetchRequestTopicPartition
		for number := i % r.partitions; number < r.partitions; number += r.clients {
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition, p.FetchOffset, p.PartitionMaxBytes = int32(number), int64(r.from), r.partitionBytes
			left = append(left, p)
		}
		client := c.Client(kgo.ConnIdleTimeout(9 * time.Minute))
		clients.Go(func() {
			defer client.Close()
			for ; len(left) > 0; time.Sleep(r.pause) {
				req := kmsg.NewPtrFetchRequest()
				req.MaxWaitMillis, req.MinBytes, req.MaxBytes = 500, 1, cmp.Or(r.fetchBytes, 50<<20)
				req.Topics = []kmsg.FetchRequestTopic{{TopicID: c.Node(1).Server().Image().Topic("t").ID, Partitions: left}}
				resp, err := req.RequestWith(c.t.Context(), client.Broker(1))
				if err != nil || time.Since(began) > 10*time.Minute {
					c.t.Errorf("%+v does not end: %v", r, err)
					return
				}
				fetches.Add(1)
				var idle, advanced []kmsg.FetchRequestTopicPartition // Like Java's consumer, it rotates them.
				for k, answer := range resp.Topics[0].Partitions {
					p := left[k]
					for v, rest, err := batch.Next(answer.RecordBatches); err == nil; v, rest, err = batch.Next(rest) {
						if int64(v.BaseOffset()) != p.FetchOffset {
							c.t.Errorf("got offset %d, want %d", v.BaseOffset(), p.FetchOffset)
						}
						p.FetchOffset = int64(v.LastOffset()) + 1
						served.Add(int64(len(v)))
					}
					if p.FetchOffset == left[k].FetchOffset {
						idle = append(idle, p)
					} else if p.FetchOffset < int64(r.to) {
						advanced = append(advanced, p)
					}
				}
				left = slices.Concat(idle, advanced)
			}
		})
	}
	clients.Wait()
	got := traffic{
		int(served.Load()), int(fetches.Load()), c.Store.BytesRead() - read,
		c.Store.Reads(tiering.SuffixLog) - requests, time.Since(began),
	}
	c.t.Logf("%+v: %+v", r, got)
	return got
}

func TestTiered_ColdReadersLoadEachByteOnce(t *testing.T) {
	t.Parallel()
	const partitions, each, ms = 24, 1_200_000, time.Millisecond
	for _, size := range []int{16_000, 300_000} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			runWithStore(t, smallCache, func(t *testing.T, c tieredCluster) {
				c.fillRemote(partitions, each/size, size)
				for _, fault := range []storetest.Fault{storetest.Healthy, storetest.Slow} {
					c.Store.SetFault(fault)
					for _, r := range []replay{
						{clients: 24, partitionBytes: 1 << 20, pause: 500 * ms},
						{clients: 24, partitionBytes: 20_000, pause: 50 * ms},
						{clients: 24, partitionBytes: 400_000, pause: 7000 * ms},
						{clients: 1, partitionBytes: 1 << 20},
						{clients: 1, partitionBytes: 1 << 20, fetchBytes: 400_000, pause: 900 * ms},
						{clients: 3, partitionBytes: 1 << 20, pause: 2000 * ms},
					} {
						r.partitions, r.to = partitions, each/size
						if got := c.replay(r); got.read > got.served*12/10 || got.requests > got.served/30_000 {
							t.Errorf("store %q: replay(%+v) = %+v; want at most 1.2 bytes read for each byte served, and one request for each 30,000",
								fault, r, got)
						}
					}
				}
			})
		})
	}
}

func TestTiered_LoadsFitTheReader(t *testing.T) {
	t.Parallel()
	runWithStore(t, Config{Combined: 1}, func(t *testing.T, c tieredCluster) {
		const records, size = 2000, 16_000
		start := c.fillRemote(1, records, size)
		for offset := int64(50); offset < records; offset += 200 {
			c.wantOffset(start+offset, offset)
		}
		if read, requests := c.Store.BytesRead(), c.Store.Reads(tiering.SuffixLog); read > 2<<20 || requests > 20 {
			t.Errorf("ten look-ups by time read %d bytes in %d requests", read, requests)
		}
		if got := c.replay(replay{clients: 1, partitions: 1, from: 900, to: 901, partitionBytes: 1}); got.read > 100_000 {
			t.Errorf("one record: %+v", got)
		}
		time.Sleep(70 * time.Second) // This empties the cache.
		c.Store.SetFault(storetest.Slow)
		got := c.replay(replay{clients: 3, partitions: 1, to: records, partitionBytes: 1 << 20})
		if got.read > records*size*11/10 || got.requests > 30 || got.took > 14*storetest.SlowCall {
			t.Errorf("three readers of one partition in a distant store: %+v", got)
		}
	})
}

func TestTiered_FetchQuotaCountsTheStoresBytes(t *testing.T) {
	t.Parallel()
	runWithStore(t, Config{Combined: 1}, func(t *testing.T, c tieredCluster) {
		const rate = 200_000
		c.fillRemote(1, 400, 16_000)
		c.setBrokerConfig("remote.log.manager.fetch.max.bytes.per.second", fmt.Sprint(rate), 1)
		r := replay{clients: 1, partitions: 1, to: 400, partitionBytes: 100_000}
		if got := c.replay(r); float64(got.read) > 1.5*rate*got.took.Seconds() {
			t.Errorf("from the store: %+v", got)
		}
		if got := c.replay(r); got.read > 0 || got.took > time.Second {
			t.Errorf("from the cache: %+v", got)
		}
	})
}

// No batch's checksum covers its offset or its leader epoch, and small loads cannot use the manifest's.
func TestTiered_SmallLoadsNoticeDamagedHeaders(t *testing.T) {
	t.Parallel()
	for _, at := range []int{7, 15} {
		runWithStore(t, Config{Combined: 1}, func(t *testing.T, c tieredCluster) {
			c.fillRemote(1, 10, 40_000)
			for key, intact := range c.Store.Objects() {
				if !strings.HasSuffix(key, tiering.SuffixLog) {
					continue
				}
				damaged := slices.Clone(intact)
				damaged[len(intact)/2+at] ^= 1
				c.Store.Set(key, damaged)
				if answers, _ := c.fetch(c.Node(1), "t"); answers[0].ErrorCode == 0 {
					t.Errorf("with byte %d damaged, a fetch got %d bytes", at, len(answers[0].RecordBatches))
				}
				c.Store.Set(key, intact)
			}
			c.replay(replay{clients: 1, partitions: 1, to: 10, partitionBytes: 1 << 20})
		})
	}
}

func TestTiered_TinySegmentsShareRoundTrips(t *testing.T) {
	t.Parallel()
	runWithStore(t, Config{Combined: 1}, func(t *testing.T, c tieredCluster) {
		const segments = 64
		c.CreateTopic("t", 1, 1, "segment.ms=1")
		for range segments {
			c.Produce("t", 0, "x")
			time.Sleep(5 * time.Millisecond)
		}
		c.Store.SetFault(storetest.Slow)
		within := func(roundTrips time.Duration, name string, work func()) {
			began := time.Now()
			work()
			if took := time.Since(began) / storetest.SlowCall; took > roundTrips {
				t.Errorf("%s took %d round trips, want at most %d", name, took, roundTrips)
			}
		}
		within(40, "copying", func() {
			c.must(c.alter("remote.storage.enable=true", "local.retention.ms=1"))
			c.awaitOffset(partition.EarliestLocal, segments)
		})
		within(20, "reading", func() {
			got := c.replay(replay{clients: 1, partitions: 1, to: segments, partitionBytes: 1 << 20, pause: time.Millisecond})
			if got.requests != segments || got.fetches >= segments || c.Store.Reads(tiering.SuffixIndexes) != segments {
				t.Errorf("%+v, and %d reads of indexes", got, c.Store.Reads(tiering.SuffixIndexes))
			}
		})
		within(20, "expiring", func() {
			c.must(c.alter("retention.ms=1"))
			c.awaitSegments()
		})
	})
}

func TestTiered_BackfillRollsOnceInARetentionCheck(t *testing.T) {
	t.Parallel()
	properties := append(slices.Clone(tieringProperties), "log.retention.check.interval.ms=10000")
	Run(t, Config{Combined: 1, Properties: properties}, func(t *testing.T, c *Cluster) {
		c.CreateTopic("t", 1, 1, "remote.storage.enable=true", "local.retention.ms=1000")
		producer := c.Producer()
		for range 100 {
			record := &kgo.Record{Topic: "t", Timestamp: time.Now().Add(-time.Hour)}
			c.must(producer.ProduceSync(t.Context(), record).FirstErr())
			time.Sleep(250 * time.Millisecond)
		}
		if starts := (tieredCluster{c}).segmentStarts(tiering.SuffixLog); len(starts) != 3 {
			t.Errorf("after 25 s the segments begin at %v, want three", starts)
		}
	})
}
