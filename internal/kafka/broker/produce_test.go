package broker

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

func TestProduceEveryVersion(t *testing.T) {
	f := start(t)
	f.topic("t", 1)
	c := f.dial()
	for v := int16(3); v <= 13; v++ {
		p := c.produce("t", records(3), v)
		if p.ErrorCode != 0 || p.BaseOffset != int64(v-3)*3 || p.LogAppendTime != -1 {
			t.Errorf("v%d: %+v", v, p)
		}
		if v >= 5 && p.LogStartOffset != 0 {
			t.Errorf("v%d: log start %d", v, p.LogStartOffset)
		}
	}
	for v := int16(4); v <= 18; v++ {
		p := c.fetch("t", 4, v)
		if p.ErrorCode != 0 || p.HighWatermark != 33 || p.LastStableOffset != 33 {
			t.Fatalf("fetch v%d: %+v", v, p)
		}
		if first, _, err := batch.Next(p.RecordBatches); err != nil || first.BaseOffset() != 3 {
			t.Errorf("fetch v%d starts at %d: %v", v, first.BaseOffset(), err)
		}
	}
}

func TestProduceRefusals(t *testing.T) {
	f := start(t)
	f.topic("t", 1, "max.message.bytes=1000")
	f.topic("compacted", 1, "cleanup.policy=compact")
	f.topic("__consumer_offsets", 1)
	now := time.Now().UnixMilli()
	flip := func(b []byte, at int) []byte { b[at] ^= 1; return b }
	resum := func(b []byte) []byte { batch.View(b).SetCRC(); return b }
	put := func(b []byte, at int, v uint32) []byte { binary.BigEndian.PutUint32(b[at:], v); return resum(b) }
	zstd := func(m *batch.Meta) { m.Codec = batch.Zstd }
	future := func(m *batch.Meta) { m.BaseTimestamp += 2 * 3600_000 }
	transactional := func(m *batch.Meta) { m.Transactional = true }
	nullKeys, _ := batch.Build(nil, batch.MetaWithoutProducer(0, 0, now), []batch.Record{{Value: []byte("v")}})
	for _, c := range []struct {
		name, topic string
		version     int16
		records     []byte
		want        kerr.Code
	}{
		{"no batch", "t", 9, nil, kerr.InvalidRecord},
		{"empty", "t", 9, []byte{}, kerr.InvalidRecord},
		{"half a batch", "t", 9, records(1)[:50], kerr.InvalidRecord},
		{"two batches", "t", 9, append(records(1), records(1)...), kerr.InvalidRecord},
		{"bad crc", "t", 9, flip(records(2), 17), kerr.CorruptMessage},
		{"flipped value", "t", 9, flip(records(2), 70), kerr.CorruptMessage},
		{"old magic", "t", 9, func() []byte { b := records(1); b[16] = 1; return b }(), kerr.InvalidRecord},
		{"no such magic", "t", 9, func() []byte { b := records(1); b[16] = 3; return b }(), kerr.CorruptMessage},
		{"shorter than a header", "t", 9, func() []byte { b := records(1); b[11] = 5; return b }(), kerr.CorruptMessage},
		{"base offset", "t", 9, func() []byte { b := records(1); b[7] = 5; return b }(), kerr.InvalidRecord},
		{"count lies", "t", 9, put(records(2), 57, 3), kerr.InvalidRecord},
		{"huge count", "t", 9, put(put(records(2), 57, math.MaxInt32), 23, math.MaxInt32-1), kerr.InvalidRecord},
		{"last offset lies", "t", 9, put(records(2), 23, 7), kerr.InvalidRecord},
		{"record length lies", "t", 9, resum(flip(records(2), 61)), kerr.InvalidRecord},
		{"control batch", "t", 9, records(1, func(m *batch.Meta) { m.Control = true }), kerr.InvalidRecord},
		{"too large", "t", 9, records(200), kerr.MessageTooLarge},
		{"zstd below v7", "t", 6, records(1, zstd), kerr.UnsupportedCompressionType},
		{"zstd from v7", "t", 7, records(1, zstd), kerr.None},
		{"from the future", "t", 9, records(1, future), kerr.InvalidTimestamp},
		{"no key where keys are due", "compacted", 9, nullKeys, kerr.InvalidRecord},
		{"with a key", "compacted", 9, records(1), kerr.None},
		{
			"transactional", "t", 9, records(1, idempotent(5, 0, 0), transactional),
			kerr.TransactionalIDAuthorizationFailed,
		},
		{"internal topic", "__consumer_offsets", 9, records(1), kerr.InvalidTopicException},
		{"unknown topic", "nope", 9, records(1), kerr.UnknownTopicOrPartition},
		{"unknown topic id", "nope", 13, records(1), kerr.UnknownTopicID},
	} {
		t.Run(c.name, func(t *testing.T) {
			conn := f.dial()
			conn.t = t
			p := conn.produce(c.topic, c.records, c.version)
			if kerr.Code(p.ErrorCode) != c.want {
				msg := ""
				if p.ErrorMessage != nil {
					msg = *p.ErrorMessage
				}
				t.Errorf("%v (%s), want %v", kerr.Code(p.ErrorCode), msg, c.want)
			}
			if c.topic == "compacted" && c.want != kerr.None &&
				*p.ErrorRecords[0].ErrorMessage != "Compacted topic cannot accept message without key in topic partition compacted-0" {
				t.Errorf("Produce has the record errors %+v; want Apache's message about a missing key",
					p.ErrorRecords)
			}
			if c.want != kerr.None && (p.BaseOffset != -1 || p.LogAppendTime != -1) {
				t.Errorf("an error with offset %d, time %d", p.BaseOffset, p.LogAppendTime)
			}
		})
	}
}

func TestRejectedBatchesAreCountedByCause(t *testing.T) {
	f := start(t)
	f.topic("t", 1, "cleanup.policy=compact", "max.message.bytes=1000")
	oldMagic := records(1)
	oldMagic[16] = 1
	nullKeys, _ := batch.Build(nil, batch.MetaWithoutProducer(0, 0, time.Now().UnixMilli()), []batch.Record{{}, {OffsetDelta: 1}})
	conn, bytes := f.dial(), 0
	for _, b := range [][]byte{oldMagic, nullKeys, records(200)} {
		conn.produce("t", b, 9)
		bytes += len(b)
	}
	m := f.metrics
	got := [...]int64{
		m.Partition.InvalidMagic.Load(), m.Partition.MissingKeys.Load(), m.Partition.InvalidOffsetOrSequence.Load(),
		m.BytesRejected.Load(),
	}
	if want := [...]int64{1, 2, 0, int64(bytes)}; got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestProduceWholeRequestRefusals(t *testing.T) {
	f := start(t)
	f.topic("t", 1)
	c := f.dial()
	req := produceTo("t", 0, 2, records(1))
	p := roundTrip[*kmsg.ProduceResponse](c, req, 9).Topics[0].Partitions[0]
	if kerr.Code(p.ErrorCode) != kerr.InvalidRequiredAcks {
		t.Errorf("acks=2: %v", kerr.Code(p.ErrorCode))
	}
	if end := f.Partition("t", 0).LEO(); end != 0 {
		t.Errorf("something was written: end %d", end)
	}
}

func TestProduceSeveralPartitions(t *testing.T) {
	f := start(t)
	f.topic("t", 2)
	f.topic("u", 1)
	c := f.dial()
	req := produceTo("t", 1, -1, records(2))
	req.Topics = append(req.Topics, produceTo("u", 0, -1, records(1)).Topics...)
	p := produceTo("t", 2, -1, records(3)).Topics[0].Partitions // out of range
	req.Topics[0].Partitions = append(req.Topics[0].Partitions, p...)
	resp := roundTrip[*kmsg.ProduceResponse](c, req, 11)
	checkProduceResults(t, resp, "t-1 NONE 0", "t-2 UNKNOWN_TOPIC_OR_PARTITION -1", "u-0 NONE 0")
}

// checkProduceResults compares each partition's error code and base offset with want.
func checkProduceResults(t *testing.T, resp *kmsg.ProduceResponse, want ...string) {
	t.Helper()
	var got []string
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			what := fmt.Sprintf("%s-%d %v %d", topic.Topic, p.Partition, kerr.Code(p.ErrorCode), p.BaseOffset)
			got = append(got, what)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// As in Apache Kafka 4.4, a repeated topic or partition is appended and answered once, with its last records.
func TestProduceWithDuplicatePartitions(t *testing.T) {
	f := start(t)
	f.topic("t", 3)
	f.topic("u", 1)
	c := f.dial()
	req := produceTo("t", 1, -1, records(1))
	again := func(topic string, n int32, count int) {
		req.Topics = append(req.Topics, produceTo(topic, n, -1, records(count)).Topics...)
	}
	again("u", 0, 1)
	again("t", 0, 2)
	again("t", 1, 3)
	last := &req.Topics[3].Partitions
	*last = append(*last, produceTo("t", 2, -1, records(1)).Topics[0].Partitions[0])
	*last = append(*last, produceTo("t", 2, -1, records(5)).Topics[0].Partitions[0])
	resp := roundTrip[*kmsg.ProduceResponse](c, req, 12)
	checkProduceResults(t, resp, "t-1 NONE 0", "t-0 NONE 0", "t-2 NONE 0", "u-0 NONE 0")
	resp = roundTrip[*kmsg.ProduceResponse](c, req, 13)
	checkProduceResults(t, resp, "-1 NONE 3", "-0 NONE 2", "-2 NONE 5", "-0 NONE 1")
	if len(resp.Topics) != 2 {
		t.Errorf("%d topics", len(resp.Topics))
	}
}

func TestProduceWithoutAcks(t *testing.T) {
	f := start(t)
	f.topic("t", 1)
	c := f.dial()
	c.send(produceTo("t", 0, 0, records(2)), 9)
	if p := c.produce("t", records(1), 9); p.BaseOffset != 2 { // the next reply belongs to the next request
		t.Errorf("offset %d", p.BaseOffset)
	}
	c.send(produceTo("nope", 0, 0, records(2)), 9)
	c.expectClosed()
	if !strings.Contains(f.logs.String(), "UNKNOWN_TOPIC_OR_PARTITION") {
		t.Errorf("the error was not logged: %s", f.logs)
	}
}

func TestIdempotenceWindow(t *testing.T) {
	f := start(t)
	f.topic("t", 1)
	c := f.dial()
	for i := range int32(12) {
		p := c.produce("t", records(2, idempotent(9, 0, 2*i)), 9)
		if p.ErrorCode != 0 || p.BaseOffset != int64(2*i) {
			t.Fatalf("batch %d: %+v", i, p)
		}
	}
	for i := range int32(12) {
		p := c.produce("t", records(2, idempotent(9, 0, 2*i)), 9)
		if p.ErrorCode != 0 || p.BaseOffset != int64(2*i) {
			t.Errorf("batch %d again: %+v", i, p)
		}
	}
	p := c.produce("t", records(1, idempotent(9, 0, 30)), 9)
	if kerr.Code(p.ErrorCode) != kerr.OutOfOrderSequenceNumber {
		t.Errorf("a gap: %+v", p)
	}
	if p := c.produce("t", records(1, idempotent(9, 1, 0)), 9); p.ErrorCode != 0 || p.BaseOffset != 24 {
		t.Errorf("a new epoch: %+v", p)
	}
	p = c.produce("t", records(1, idempotent(9, 0, 24)), 9)
	if kerr.Code(p.ErrorCode) != kerr.InvalidProducerEpoch {
		t.Errorf("the old epoch: %+v", p)
	}
	f.stop()
	f.run()
	c = f.dial()
	if p := c.produce("t", records(1, idempotent(9, 1, 0)), 9); p.ErrorCode != 0 || p.BaseOffset != 24 {
		t.Errorf("the last batch again, after a restart: %+v", p)
	}
}

func TestDecompressedLimitIsForEachRecord(t *testing.T) {
	f := start(t, func(c *Config) { c.Memory = 64 << 20 })
	f.topic("t", 1, "max.decompressed.message.bytes=1000")
	gzip := func(m *batch.Meta) { m.Codec = batch.Gzip }
	meta := batch.MetaWithoutProducer(0, 0, time.Now().UnixMilli())
	gzip(&meta)
	large, err := batch.Build(nil, meta, []batch.Record{{Value: make([]byte, 5000)}})
	if err != nil {
		t.Fatal(err)
	}
	small := make([]batch.Record, 10_000)
	for i := range small {
		small[i] = batch.Record{OffsetDelta: int32(i), Value: make([]byte, 900)}
	}
	many, err := batch.Build(nil, meta, small)
	if err != nil {
		t.Fatal(err)
	}
	for want, records := range map[kerr.Code][]byte{
		kerr.None: records(200, gzip), kerr.InvalidRecord: large, kerr.MessageTooLarge: many,
	} {
		if p := f.dial().produce("t", records, 9); kerr.Code(p.ErrorCode) != want {
			t.Errorf("got %v, want %v", kerr.Code(p.ErrorCode), want)
		}
	}
}

func TestTopicConfigsApplyAtOnce(t *testing.T) {
	f := start(t)
	f.topic("t", 1)
	c := f.dial()
	big := records(100)
	if p := c.produce("t", bytes.Clone(big), 9); p.ErrorCode != 0 {
		t.Fatal(p)
	}
	f.apply(configRecords("t", []string{"max.message.bytes=100"})...)
	if p := c.produce("t", bytes.Clone(big), 9); kerr.Code(p.ErrorCode) != kerr.MessageTooLarge {
		t.Errorf("max.message.bytes: %+v", p)
	}
	f.apply(configRecords("t", []string{
		"max.message.bytes=1000000", "message.timestamp.type=LogAppendTime", "compression.type=lz4",
	})...)
	p := c.produce("t", bytes.Clone(big), 9)
	if p.ErrorCode != 0 || p.LogAppendTime <= 0 {
		t.Errorf("LogAppendTime: %+v", p)
	}
	got, _, err := batch.Next(c.fetch("t", 100, 12).RecordBatches)
	if err != nil || !got.LogAppendTime() || got.Codec() != batch.LZ4 || got.MaxTimestamp() != p.LogAppendTime {
		t.Errorf("stored as codec %d, time %d: %v", got.Codec(), got.MaxTimestamp(), err)
	}
}

func TestPipelinedProducesKeepTheirOrder(t *testing.T) {
	f := start(t)
	f.topic("t", 1)
	c := f.dial()
	var all []byte
	for range 50 {
		c.correlationID++
		req := produceTo("t", 0, -1, records(1))
		req.Version = 9
		all = append(all, (&kmsg.RequestFormatter{}).AppendRequest(nil, req, c.correlationID)...)
	}
	if _, err := c.Write(all); err != nil {
		t.Fatal(err)
	}
	c.correlationID = 0
	for i := range int64(50) {
		c.correlationID++
		resp := kmsg.NewPtrProduceResponse()
		resp.Version = 9
		if err := resp.ReadFrom(c.readBody(true)); err != nil {
			t.Fatal(err)
		}
		if got := resp.Topics[0].Partitions[0].BaseOffset; got != i {
			t.Fatalf("request %d got offset %d", i, got)
		}
	}
}

func TestTruncatedBodiesCloseTheConnection(t *testing.T) {
	f := start(t)
	f.topic("t", 1)
	for _, req := range []kmsg.Request{produceTo("t", 0, -1, records(1)), fetchFrom("t", 0, 0)} {
		for v := int16(4); v <= 13; v += 3 {
			req.SetVersion(v)
			whole := (&kmsg.RequestFormatter{}).AppendRequest(nil, req, 1)
			body := len(req.AppendTo(nil))
			for cut := 1; cut < body; cut += 1 + body/10 {
				b := bytes.Clone(whole[:len(whole)-cut])
				binary.BigEndian.PutUint32(b, uint32(len(b)-4))
				c := f.dial()
				if _, err := c.Write(b); err != nil {
					t.Fatal(err)
				}
				c.expectClosed()
			}
		}
	}
	if end := f.Partition("t", 0).LEO(); end != 0 {
		t.Errorf("something was written: end %d", end)
	}
	if !strings.Contains(f.logs.String(), "cannot decode the Produce request") {
		t.Error("the truncated request was not logged")
	}
}
