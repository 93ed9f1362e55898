package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// topicPlan describes a topic to create and fill.
type topicPlan struct {
	name       string
	partitions int32
	configs    map[string]string
	records    int
	size       int // of a value, roughly
	keys       int // how many different keys; at least 50
	opts       []kgo.Opt
}

func plans() []topicPlan {
	codec := func(c kgo.CompressionCodec) []kgo.Opt {
		return []kgo.Opt{kgo.ProducerBatchCompression(c), kgo.DisableIdempotentWrite()}
	}
	return []topicPlan{
		{name: "none", partitions: 3, records: 600, size: 100, opts: codec(kgo.NoCompression())},
		{name: "gzip", partitions: 3, records: 600, size: 100, opts: codec(kgo.GzipCompression())},
		{name: "snappy", partitions: 3, records: 600, size: 100, opts: codec(kgo.SnappyCompression())},
		{name: "lz4", partitions: 3, records: 600, size: 100, opts: codec(kgo.Lz4Compression())},
		{name: "zstd", partitions: 3, records: 600, size: 100, opts: codec(kgo.ZstdCompression())},
		{name: "idempotent", partitions: 2, records: 400, size: 100},
		// several segments, with indexes that have several entries
		{
			name: "segments", partitions: 1, configs: map[string]string{"segment.bytes": "1048576"}, records: 5000, size: 1000,
			opts: codec(kgo.NoCompression()),
		},
		{name: "compacted", partitions: 1, configs: map[string]string{"cleanup.policy": "compact"}, records: 300, size: 50},
		// The test kills a node while it compacts this topic.
		{
			name: "cleaned", partitions: 1, records: 40_000, size: 200, keys: 3000, opts: codec(kgo.NoCompression()),
			configs: map[string]string{
				"cleanup.policy": "compact", "segment.bytes": "1048576", "min.cleanable.dirty.ratio": "0.01",
			},
		},
		{name: "many", partitions: 500, records: 1500, size: 50},
		{name: "append-time", partitions: 1, configs: map[string]string{"message.timestamp.type": "LogAppendTime"}, records: 100, size: 50},
		{name: "producer-window", partitions: 1},
		{name: "empty", partitions: 5, configs: map[string]string{"retention.ms": "86400000", "max.message.bytes": "2000000"}},
		{name: "deleted", partitions: 2, records: 100, size: 50},
	}
}

func (d *disk) topic(name string) string { return d.prefix + "-" + name }

func (d *disk) fill() error {
	for _, p := range plans() {
		if p.partitions > 100 && d.prefix != "a" {
			continue // once will do
		}
		if err := d.make(p); err != nil {
			return fmt.Errorf("topic %s: %w", p.name, err)
		}
	}
	if _, err := d.adm.DeleteTopic(d.ctx, d.topic("deleted")); err != nil {
		return err
	}
	if err := d.alterTopics(); err != nil {
		return err
	}
	if err := d.groups(); err != nil {
		return err
	}
	if err := d.transactions(); err != nil {
		return fmt.Errorf("transactions: %w", err)
	}
	return d.openWindow()
}

func (d *disk) make(p topicPlan) error {
	configs := map[string]*string{}
	for k, v := range p.configs {
		configs[k] = &v
	}
	if _, err := d.adm.CreateTopic(d.ctx, p.partitions, 1, configs, d.topic(p.name)); err != nil {
		return err
	}
	if p.records == 0 {
		return nil
	}
	cl, err := d.client(append(p.opts, kgo.DefaultProduceTopic(d.topic(p.name)))...)
	if err != nil {
		return err
	}
	defer cl.Close()
	var mu sync.Mutex
	var fault error
	// The same records for the same topic name, whichever broker takes them.
	random := rand.New(rand.NewPCG(uint64(len(p.name)), uint64(p.records)))
	start := time.Now().Add(-time.Hour)
	for i := range p.records {
		r := &kgo.Record{Partition: int32(i) % p.partitions, Timestamp: start.Add(time.Duration(i) * time.Millisecond)}
		r.Key = fmt.Appendf(nil, "key-%d", i%max(p.keys, 50))
		if i%17 != 0 { // a null value now and then
			r.Value = fmt.Appendf(nil, "%d-%s", i, strings.Repeat(string(rune('a'+random.IntN(26))), p.size+random.IntN(p.size)))
		}
		if i%5 == 0 {
			r.Headers = []kgo.RecordHeader{{Key: "h", Value: []byte("1")}, {Key: "h"}}
		}
		cl.Produce(d.ctx, r, func(_ *kgo.Record, err error) {
			mu.Lock()
			defer mu.Unlock()
			fault = errors.Join(fault, err)
		})
		if i%50 == 49 { // batches of several sizes
			if err := cl.Flush(d.ctx); err != nil {
				return err
			}
		}
	}
	if err := cl.Flush(d.ctx); err != nil {
		return err
	}
	mu.Lock()
	defer mu.Unlock()
	return fault
}

// alterTopics adds partitions and changes configs, so that the metadata log has more kinds of records.
func (d *disk) alterTopics() error {
	if _, err := d.adm.UpdatePartitions(d.ctx, 7, d.topic("empty")); err != nil {
		return err
	}
	value := "3600000"
	alter := []kadm.AlterConfig{
		{Op: kadm.SetConfig, Name: "retention.ms", Value: &value},
		{Op: kadm.DeleteConfig, Name: "max.message.bytes"},
	}
	_, err := d.adm.AlterTopicConfigs(d.ctx, alter, d.topic("empty"))
	return err
}

// groups creates a group with only committed offsets, and a classic, a consumer and a share group that each
// had a member.
func (d *disk) groups() error {
	var o kadm.Offsets
	for p := range int32(3) {
		o.Add(kadm.Offset{Topic: d.topic("gzip"), Partition: p, At: int64(10 * p), LeaderEpoch: 0, Metadata: fmt.Sprintf("note %d", p)})
	}
	if err := d.adm.CommitAllOffsets(d.ctx, d.topic("simple"), o); err != nil {
		return err
	}
	if err := d.member("member"); err != nil {
		return err
	}
	if err := d.member("modern", kgo.ServerSideBalancer(), kgo.Balancers(kgo.RangeBalancer())); err != nil {
		return err
	}
	return d.share()
}

// member consumes a whole topic, commits, and leaves.
func (d *disk) member(group string, opts ...kgo.Opt) error {
	cl, err := d.client(append(opts, kgo.ConsumerGroup(d.topic(group)), kgo.ConsumeTopics(d.topic("zstd")),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit())...)
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := d.poll(cl, 600); err != nil {
		return fmt.Errorf("group %s: %w", group, err)
	}
	return cl.CommitUncommittedOffsets(d.ctx)
}

func (d *disk) poll(cl *kgo.Client, records int) error {
	for n := 0; n < records; {
		f := cl.PollFetches(d.ctx)
		if err := f.Err(); err != nil {
			return err
		}
		n += f.NumRecords()
	}
	return nil
}

// resetShareGroupToEarliest makes a share group begin at the start of its topics.
func (d *disk) resetShareGroupToEarliest(group string) error {
	key := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	key.Name, key.Value = "share.auto.offset.reset", new("earliest")
	r := kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceType, r.ResourceName, r.Configs = 32, group, append(r.Configs, key)
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = append(req.Resources, r)
	resp, err := req.RequestWith(d.ctx, d.cl)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}

// share lets a share group accept half of a topic.
func (d *disk) share() error {
	if !d.served[int16(kmsg.ShareFetch)] {
		return nil
	}
	group := d.topic("shared")
	if err := d.resetShareGroupToEarliest(group); err != nil {
		return err
	}
	cl, err := d.client(kgo.ShareGroup(group), kgo.ConsumeTopics(d.topic("lz4")))
	if err != nil {
		return err
	}
	defer cl.Close()
	for n := 0; n < 300; {
		f := cl.PollRecords(d.ctx, 100)
		if err := f.Err(); err != nil {
			return err
		}
		n += f.NumRecords()
		cl.MarkAcks(kgo.AckAccept, f.Records()...)
	}
	return cl.FlushAcks(d.ctx)
}
