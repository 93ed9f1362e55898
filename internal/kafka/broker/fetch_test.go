package broker

import (
	"bytes"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/kafka/broker/serving"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/waiting"
)

// leaderChange returns a record that makes a node the leader of partition 0.
func leaderChange(topic string, to record.NodeID, isr ...record.NodeID) record.Metadata {
	c := record.NewPartitionChange()
	c.TopicID, c.Leader, c.ISR = topicID(topic), to, isr
	return c
}

func TestFetchErrors(t *testing.T) {
	f := start(t)
	f.topic("t", 1)
	c := f.dial()
	c.produce("t", records(3), 9)
	f.apply(leaderChange("t", 1))
	epoch := f.Partition("t", 0).LeaderEpoch()
	if epoch != 1 {
		t.Fatalf("epoch %d", epoch)
	}
	for _, k := range []struct {
		name          string
		topic         string
		part          int32
		offset        int64
		epoch, lastly int32
		version       int16
		want          kerr.Code
	}{
		{"the end", "t", 0, 3, -1, -1, 12, kerr.None},
		{"past the end", "t", 0, 4, -1, -1, 12, kerr.OffsetOutOfRange},
		{"negative", "t", 0, -1, -1, -1, 12, kerr.OffsetOutOfRange},
		{"this epoch", "t", 0, 0, 1, -1, 12, kerr.None},
		{"an old epoch", "t", 0, 0, 0, -1, 12, kerr.FencedLeaderEpoch},
		{"a newer epoch", "t", 0, 0, 2, -1, 12, kerr.UnknownLeaderEpoch},
		{"last fetched in the old epoch", "t", 0, 3, -1, 0, 12, kerr.None},
		{"last fetched in an unknown epoch", "t", 0, 3, -1, 7, 12, kerr.OffsetOutOfRange},
		{"unknown topic", "nope", 0, 0, -1, -1, 12, kerr.UnknownTopicOrPartition},
		{"unknown topic id", "nope", 0, 0, -1, -1, 13, kerr.UnknownTopicID},
		{"unknown partition", "t", 1, 0, -1, -1, 18, kerr.UnknownTopicOrPartition},
	} {
		t.Run(k.name, func(t *testing.T) {
			req := fetchFrom(k.topic, k.part, k.offset)
			p := &req.Topics[0].Partitions[0]
			p.CurrentLeaderEpoch, p.LastFetchedEpoch = k.epoch, k.lastly
			req.MaxWaitMillis = 0
			got := roundTrip[*kmsg.FetchResponse](c, req, k.version).Topics[0].Partitions[0]
			if kerr.Code(got.ErrorCode) != k.want {
				t.Errorf("%v, want %v", kerr.Code(got.ErrorCode), k.want)
			}
			leader := got.CurrentLeader
			if k.want == kerr.FencedLeaderEpoch && (leader.LeaderID != 1 || leader.LeaderEpoch != 1) {
				t.Errorf("the leader hint is %+v", leader)
			}
		})
	}
}

func TestAResignedLeaderNamesItsSuccessorBeforeTheImageIsPublished(t *testing.T) {
	f := start(t)
	f.topic("t", 1)
	c := f.dial()
	c.produce("t", records(1), 10)
	change := leaderChange("t", 2, 2)
	raw := [][]byte{record.AppendMetadata(nil, change, change.Latest())}
	img, d, err := f.img.Apply(f.img.Offset+1, 1, time.Now().UnixMilli(), raw)
	if err != nil {
		t.Fatal(err)
	}
	f.HostPartitions(img, d)
	produced := c.produce("t", records(1), 10)
	if hint := produced.CurrentLeader; hint.LeaderID != 2 || hint.LeaderEpoch != 1 {
		t.Errorf("Produce: %v with the hint %+v", kerr.Code(produced.ErrorCode), hint)
	}
	fetched := roundTrip[*kmsg.FetchResponse](c, fetchFrom("t", 0, 5), 16).Topics[0].Partitions[0]
	if hint := fetched.CurrentLeader; hint.LeaderID != 2 || hint.LeaderEpoch != 1 {
		t.Errorf("Fetch: %v with the hint %+v", kerr.Code(fetched.ErrorCode), hint)
	}
}

func TestFetchReportsTheDivergingEpoch(t *testing.T) {
	f := start(t)
	f.topic("t", 1)
	c := f.dial()
	c.produce("t", records(3), 9)
	f.apply(leaderChange("t", 1))
	c.produce("t", records(3), 9)
	req := fetchFrom("t", 0, 5)
	req.Topics[0].Partitions[0].LastFetchedEpoch = 0
	got := roundTrip[*kmsg.FetchResponse](c, req, 12).Topics[0].Partitions[0]
	if got.DivergingEpoch.Epoch != 0 || got.DivergingEpoch.EndOffset != 3 || len(got.RecordBatches) != 0 {
		t.Errorf("Fetch = %+v; want no records, and the diverging epoch 0 that ends at 3", got)
	}
}

func TestFetchLimits(t *testing.T) {
	f := start(t)
	f.topic("t", 2)
	c := f.dial()
	size := len(records(10))
	for range 20 {
		for n := range int32(2) {
			roundTrip[*kmsg.ProduceResponse](c, produceTo("t", n, -1, records(10)), 9)
		}
	}
	both := func(max, first, second int32) (int, int) {
		req := fetchFrom("t", 0, 0)
		req.MaxBytes = max
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, fetchFrom("t", 1, 0).Topics[0].Partitions...)
		req.Topics[0].Partitions[0].PartitionMaxBytes = first
		req.Topics[0].Partitions[1].PartitionMaxBytes = second
		parts := roundTrip[*kmsg.FetchResponse](c, req, 12).Topics[0].Partitions
		return len(parts[0].RecordBatches), len(parts[1].RecordBatches)
	}
	for _, k := range []struct {
		name               string
		max, first, second int32
		want1, want2       int
	}{
		{"all", 1 << 20, 1 << 20, 1 << 20, 20 * size, 20 * size},
		{"one batch however big", 1, 1, 1, size, 0},
		{"a partition's limit", 1 << 20, int32(2 * size), 1 << 20, 2 * size, 20 * size},
		{"the request's limit", int32(21 * size), 1 << 20, 1 << 20, 20 * size, size},
		{"a cut batch", 1 << 20, int32(size + size/2), 1 << 20, size + size/2, 20 * size},
		{"the second smaller than its first batch", 1 << 20, 1 << 20, int32(size - 1), 20 * size, 0},
	} {
		if a, b := both(k.max, k.first, k.second); a != k.want1 || b != k.want2 {
			t.Errorf("%s: %d and %d bytes, want %d and %d", k.name, a, b, k.want1, k.want2)
		}
	}
}

// A wait of an hour would outlast the connection's deadline.
func TestFetchDoesNotWaitForMinBytesBehindABacklog(t *testing.T) {
	f := start(t)
	size := len(records(1))
	f.topic("rolled", 1)
	f.topic("two", 2)
	c := f.dial()
	for n := range int32(2) {
		if err := f.Partition("rolled", 0).Log().Roll(0); err != nil {
			t.Fatal(err)
		}
		c.produce("rolled", records(1), 9)
		roundTrip[*kmsg.ProduceResponse](c, produceTo("two", n, -1, records(1)), 9)
	}
	olderSegment, fullReply := fetchFrom("rolled", 0, 0), fetchFrom("two", 0, 0)
	fullReply.Topics[0].Partitions = append(fullReply.Topics[0].Partitions,
		fetchFrom("two", 1, 0).Topics[0].Partitions...)
	fullReply.MaxBytes = int32(size + 1)
	for _, req := range []*kmsg.FetchRequest{olderSegment, fullReply} {
		req.MinBytes, req.MaxWaitMillis = 1<<20, 3_600_000
		if n := len(roundTrip[*kmsg.FetchResponse](c, req, 12).Topics[0].Partitions[0].RecordBatches); n != size {
			t.Errorf("%s: got %d bytes, want %d", req.Topics[0].Topic, n, size)
		}
	}
}

func TestFetchWaits(t *testing.T) {
	f := start(t)
	f.topic("t", 3)
	p, c := f.dial(), f.dial()
	size := len(records(1))
	req := fetchFrom("t", 0, 0)
	for n := range int32(2) {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, fetchFrom("t", n+1, 0).Topics[0].Partitions...)
	}
	req.MaxWaitMillis, req.MinBytes = 20000, int32(3*size)
	c.send(req, 12)
	for n := range int32(3) {
		for n < 2 && f.metrics.ParkedFetch.Load() == 0 {
			time.Sleep(time.Millisecond)
		}
		roundTrip[*kmsg.ProduceResponse](p, produceTo("t", n, -1, records(1)), 9)
	}
	resp := kmsg.NewPtrFetchResponse()
	resp.Version = 12
	if err := resp.ReadFrom(c.readBody(true)); err != nil {
		t.Fatal(err)
	}
	for _, part := range resp.Topics[0].Partitions {
		if len(part.RecordBatches) != size {
			t.Errorf("partition %d: %d bytes", part.Partition, len(part.RecordBatches))
		}
	}
	for n := range int32(3) {
		if left := f.Partition("t", n).Fetches.List(partition.ReadUncommitted).Len(); left != 0 {
			t.Errorf("%d still parked on partition %d", left, n)
		}
	}
	req.MaxWaitMillis = 30
	for i := range req.Topics[0].Partitions {
		req.Topics[0].Partitions[i].FetchOffset = 1
	}
	got := roundTrip[*kmsg.FetchResponse](c, req, 12).Topics[0].Partitions[0]
	if got.ErrorCode != 0 || len(got.RecordBatches) != 0 {
		t.Errorf("after the wait: %+v", got)
	}
}

// A resumed fetch skips the partitions that have announced no change. Its reply must still describe them.
func TestResumedFetchDescribesIdlePartitions(t *testing.T) {
	f := start(t)
	f.topic("idle", 1)
	f.topic("busy", 1)
	f.topic("moved", 1)
	p, c := f.dial(), f.dial()
	roundTrip[*kmsg.ProduceResponse](p, produceTo("idle", 0, -1, records(3)), 9)
	req := fetchFrom("idle", 0, 3)
	req.Topics = append(req.Topics, fetchFrom("busy", 0, 0).Topics[0], fetchFrom("moved", 0, 0).Topics[0])
	req.MaxWaitMillis, req.MinBytes = 20000, 1<<19
	c.send(req, 12)
	for f.metrics.ParkedFetch.Load() == 0 {
		time.Sleep(time.Millisecond)
	}
	roundTrip[*kmsg.ProduceResponse](p, produceTo("busy", 0, -1, records(1)), 9) // too little to resume it
	f.apply(leaderChange("moved", -1, 1))
	resp := kmsg.NewPtrFetchResponse()
	resp.Version = 12
	if err := resp.ReadFrom(c.readBody(true)); err != nil {
		t.Fatal(err)
	}
	idle, busy, moved := resp.Topics[0].Partitions[0], resp.Topics[1].Partitions[0], resp.Topics[2].Partitions[0]
	if idle.ErrorCode != 0 || idle.HighWatermark != 3 || idle.LogStartOffset != 0 {
		t.Errorf("the idle partition: %+v", idle)
	}
	if busy.HighWatermark != 1 || len(busy.RecordBatches) == 0 {
		t.Errorf("the partition with a new record: %+v", busy)
	}
	if moved.ErrorCode != int16(kerr.NotLeaderOrFollower) {
		t.Errorf("the partition without a leader: %+v", moved)
	}
}

// A new log start wakes no fetch, but the fetch must not skip that partition when something else resumes it.
func TestResumedFetchReportsANewLogStart(t *testing.T) {
	f := start(t)
	f.topic("trimmed", 1)
	f.topic("busy", 1)
	p, c := f.dial(), f.dial()
	roundTrip[*kmsg.ProduceResponse](p, produceTo("trimmed", 0, -1, records(3)), 9)
	req := fetchFrom("trimmed", 0, 3)
	req.Topics = append(req.Topics, fetchFrom("busy", 0, 0).Topics[0])
	req.MaxWaitMillis = 20000
	c.send(req, 12)
	for f.metrics.ParkedFetch.Load() == 0 {
		time.Sleep(time.Millisecond)
	}
	p.deleteTo("trimmed", 2, 2)
	roundTrip[*kmsg.ProduceResponse](p, produceTo("busy", 0, -1, records(1)), 9)
	resp := kmsg.NewPtrFetchResponse()
	resp.Version = 12
	if err := resp.ReadFrom(c.readBody(true)); err != nil {
		t.Fatal(err)
	}
	if trimmed := resp.Topics[0].Partitions[0]; trimmed.ErrorCode != 0 || trimmed.LogStartOffset != 2 {
		t.Errorf("the partition with a new log start: %+v", trimmed)
	}
}

func TestParkedFetchesEndWithTheirTopicAndTheirClient(t *testing.T) {
	f := start(t)
	f.topic("t", 1)
	c, gone := f.dial(), f.dial()
	req := fetchFrom("t", 0, 0)
	req.MaxWaitMillis = 20000
	gone.send(req, 12)
	c.send(req, 12)
	for f.metrics.ParkedFetch.Load() < 2 {
		time.Sleep(time.Millisecond)
	}
	f.apply(&record.RemoveTopic{TopicID: topicID("t")})
	resp := kmsg.NewPtrFetchResponse()
	resp.Version = 12
	if err := resp.ReadFrom(c.readBody(true)); err != nil {
		t.Fatal(err)
	}
	switch code := kerr.Code(resp.Topics[0].Partitions[0].ErrorCode); code {
	case kerr.UnknownTopicOrPartition, kerr.NotLeaderOrFollower: // the image may come a moment later
	default:
		t.Errorf("the parked Fetch got %v; want UNKNOWN_TOPIC_OR_PARTITION or NOT_LEADER_OR_FOLLOWER", code)
	}
	if f.Partition("t", 0) != nil {
		t.Error("the partition is still there")
	}
}

func TestFetchSessions(t *testing.T) {
	for _, v := range []int16{7, 12, 13, 18} {
		f := start(t)
		f.topic("t", 2)
		f.topic("u", 1)
		c := f.dial()
		req := fetchFrom("t", 0, 0)
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, fetchFrom("t", 1, 0).Topics[0].Partitions...)
		req.Topics = append(req.Topics, fetchFrom("u", 0, 0).Topics...)
		req.SessionEpoch = 0
		resp := roundTrip[*kmsg.FetchResponse](c, req, v)
		id := resp.SessionID
		if id == 0 || len(resp.Topics) != 2 || len(resp.Topics[0].Partitions) != 2 {
			t.Fatalf("v%d: a full fetch gave %+v", v, resp)
		}
		next := func(epoch int32, change func(*kmsg.FetchRequest)) *kmsg.FetchResponse {
			req := kmsg.NewPtrFetchRequest()
			req.MaxBytes, req.SessionID, req.SessionEpoch = 1<<20, id, epoch
			if change != nil {
				change(req)
			}
			return roundTrip[*kmsg.FetchResponse](c, req, v)
		}
		if resp = next(1, nil); resp.ErrorCode != 0 || resp.SessionID != id || len(resp.Topics) != 0 {
			t.Fatalf("v%d: nothing changed, but: %+v", v, resp)
		}
		roundTrip[*kmsg.ProduceResponse](c, produceTo("u", 0, -1, records(1)), 9)
		resp = next(2, nil)
		if len(resp.Topics) != 1 || resp.Topics[0].Partitions[0].HighWatermark != 1 {
			t.Fatalf("v%d: one topic changed, but: %+v", v, resp)
		}
		resp = next(3, func(req *kmsg.FetchRequest) {
			req.Topics = fetchFrom("u", 0, 1).Topics // the client has read it
			ft := kmsg.NewFetchRequestForgottenTopic()
			ft.Topic, ft.TopicID, ft.Partitions = "t", topicID("t"), []int32{1}
			req.ForgottenTopics = append(req.ForgottenTopics, ft)
		})
		if len(resp.Topics) != 0 {
			t.Fatalf("v%d: %+v", v, resp)
		}
		roundTrip[*kmsg.ProduceResponse](c, produceTo("t", 1, -1, records(1)), 9)
		if resp = next(4, nil); len(resp.Topics) != 0 {
			t.Fatalf("v%d: a forgotten partition came back: %+v", v, resp)
		}
		if resp = next(7, nil); kerr.Code(resp.ErrorCode) != kerr.InvalidFetchSessionEpoch {
			t.Fatalf("v%d: wrong epoch: %v", v, kerr.Code(resp.ErrorCode))
		}
		if resp = next(-1, nil); resp.ErrorCode != 0 || resp.SessionID != 0 {
			t.Fatalf("v%d: closing: %+v", v, resp)
		}
		if resp = next(5, nil); kerr.Code(resp.ErrorCode) != kerr.FetchSessionIDNotFound {
			t.Fatalf("v%d: closed, but: %v", v, kerr.Code(resp.ErrorCode))
		}
	}
}

func TestBigFetchesComeFromTheFile(t *testing.T) {
	f := start(t)
	f.topic("t", 1)
	c := f.dial()
	var want []byte
	var begins []int
	for i := range 30 {
		b := records(1000)
		c.produce("t", bytes.Clone(b), 9)
		batch.Stamp(b, batch.Offset(1000*i), 0)
		begins = append(begins, len(want))
		want = append(want, b...)
	}
	for _, v := range []int16{4, 11, 12, 18} {
		for i, from := range begins { // The partial pages at both ends are copied; the rest is sent from the file.
			if got := c.fetch("t", int64(1000*i), v); !bytes.Equal(got.RecordBatches, want[from:]) {
				t.Fatalf("v%d from %d: %d bytes, want %d, or other ones", v, i, len(got.RecordBatches), len(want)-from)
			}
		}
	}
}

// A reply fills its limit, and exceeds it only for its first batch.
func TestFetchRepliesFillTheirLimit(t *testing.T) {
	f := start(t)
	f.topic("small", 1)
	f.topic("large", 1)
	c := f.dial()
	for range 200 {
		c.produce("small", records(100), 9)
	}
	large := records(4000)
	for n := 4000; len(large) <= 64<<10; n += 10 {
		large = records(n)
	}
	c.produce("large", bytes.Clone(large), 9)
	c.produce("large", bytes.Clone(large), 9)
	for _, x := range []struct {
		topic          string
		least, most, n int
	}{
		{"small", 1, 64 << 10, 64 << 10},
		{"small", 64 << 10, 64 << 10, 64 << 10},
		{"small", 1, 64<<10 + 1, 64<<10 + 1},
		{"small", 1, 60_000, 60_000},
		{"large", 1, 64 << 10, len(large)},
	} {
		req := fetchFrom(x.topic, 0, 0)
		req.MinBytes, req.MaxWaitMillis = int32(x.least), 60_000
		req.Topics[0].Partitions[0].PartitionMaxBytes = int32(x.most)
		if n := len(roundTrip[*kmsg.FetchResponse](c, req, 12).Topics[0].Partitions[0].RecordBatches); n != x.n {
			t.Errorf("%d to %d bytes of %s: got %d, want %d", x.least, x.most, x.topic, n, x.n)
		}
	}
}

func TestHighWatermarkWaitsForFollowers(t *testing.T) {
	f := start(t)
	f.apply(&record.Topic{Name: "t", TopicID: topicID("t")}, &record.Partition{
		TopicID: topicID("t"), Replicas: []record.NodeID{1, 2}, ISR: []record.NodeID{1, 2}, Leader: 1,
		Directories: []record.UUID{{}, {}},
	})
	c, follower := f.dial(), f.dial()
	c.send(produceTo("t", 0, -1, records(2)), 9)
	for f.metrics.ParkedProduce.Load() == 0 {
		time.Sleep(time.Millisecond)
	}
	if hw := f.Partition("t", 0).HW(); hw != 0 {
		t.Fatalf("high watermark %d before the follower has it", hw)
	}
	req := fetchFrom("t", 0, 0)
	req.ReplicaID = 2
	if got := roundTrip[*kmsg.FetchResponse](follower, req, 12).Topics[0].Partitions[0]; len(got.RecordBatches) == 0 {
		t.Fatal("the follower gets nothing")
	}
	req.Topics[0].Partitions[0].FetchOffset = 2
	roundTrip[*kmsg.FetchResponse](follower, req, 12)
	resp := kmsg.NewPtrProduceResponse()
	resp.Version = 9
	if err := resp.ReadFrom(c.readBody(true)); err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatalf("Produce after the follower's fetch = %+v, %v; want success", resp, err)
	}
	short := produceTo("t", 0, -1, records(1))
	short.TimeoutMillis = 5
	p := roundTrip[*kmsg.ProduceResponse](c, short, 9).Topics[0].Partitions[0]
	if kerr.Code(p.ErrorCode) != kerr.RequestTimedOut {
		t.Errorf("Produce with a short timeout = %v; want REQUEST_TIMED_OUT", kerr.Code(p.ErrorCode))
	}
	c.send(produceTo("t", 0, -1, records(1)), 9)
	for f.metrics.ParkedProduce.Load() == 0 {
		time.Sleep(time.Millisecond)
	}
	f.apply(leaderChange("t", 2))
	err := resp.ReadFrom(c.readBody(true))
	if err != nil || kerr.Code(resp.Topics[0].Partitions[0].ErrorCode) != kerr.NotLeaderOrFollower {
		t.Fatalf("Produce across a change of leader = %+v, %v; want NOT_LEADER_OR_FOLLOWER", resp, err)
	}
	f.apply(configRecords("t", []string{"min.insync.replicas=2"})...)
	f.apply(leaderChange("t", 1, 1))
	if p := c.produce("t", records(1), 9); kerr.Code(p.ErrorCode) != kerr.NotEnoughReplicas {
		t.Errorf("Produce below min.insync.replicas = %v; want NOT_ENOUGH_REPLICAS", kerr.Code(p.ErrorCode))
	}
}

func TestListOffsets(t *testing.T) {
	f := start(t)
	f.topic("t", 1)
	f.topic("empty", 1)
	c := f.dial()
	at := func(ms int64) func(*batch.Meta) { return func(m *batch.Meta) { m.BaseTimestamp = ms } }
	for _, ms := range []int64{1000, 3000, 2000} {
		c.produce("t", records(2, at(ms)), 9)
	}
	ask := func(topic string, ts int64, v int16) kmsg.ListOffsetsResponseTopicPartition {
		req := kmsg.NewPtrListOffsetsRequest()
		req.ReplicaID = -1
		tp := kmsg.NewListOffsetsRequestTopic()
		tp.Topic = topic
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Timestamp, p.CurrentLeaderEpoch = ts, -1
		tp.Partitions = append(tp.Partitions, p)
		req.Topics = append(req.Topics, tp)
		return roundTrip[*kmsg.ListOffsetsResponse](c, req, v).Topics[0].Partitions[0]
	}
	for _, k := range []struct {
		topic         string
		ts            int64
		version       int16
		code          kerr.Code
		offset, stamp int64
	}{
		{"t", -1, 1, 0, 6, -1},
		{"t", -2, 1, 0, 0, -1},
		{"t", -3, 7, 0, 2, 3000},
		{"t", -4, 8, 0, 0, -1},
		{"t", -5, 9, 0, -1, -1},
		{"t", -6, 11, 0, -1, -1},
		{"t", -3, 6, kerr.UnsupportedVersion, -1, -1},
		{"t", -7, 11, kerr.UnsupportedVersion, -1, -1},
		{"t", 0, 5, 0, 0, 1000},
		{"t", 1000, 5, 0, 0, 1000},
		{"t", 1001, 5, 0, 2, 3000},
		{"t", 3001, 5, 0, -1, -1},
		{"empty", -1, 11, 0, 0, -1},
		{"empty", -2, 11, 0, 0, -1},
		{"empty", -3, 11, 0, -1, -1},
		{"empty", 5, 11, 0, -1, -1},
		{"nope", -1, 5, kerr.UnknownTopicOrPartition, -1, -1},
	} {
		got := ask(k.topic, k.ts, k.version)
		if kerr.Code(got.ErrorCode) != k.code || got.Offset != k.offset || got.Timestamp != k.stamp {
			t.Errorf("%s at %d, v%d: %+v, want %+v", k.topic, k.ts, k.version, got, k)
		}
	}
}

func TestInitProducerID(t *testing.T) {
	f := start(t)
	c := f.dial()
	f.ctl.fail = 2 // The first two requests for a block fail.
	seen := map[int64]bool{}
	for i := range 2500 {
		req := kmsg.NewPtrInitProducerIDRequest()
		resp := roundTrip[*kmsg.InitProducerIDResponse](c, req, int16(i%6))
		if resp.ErrorCode != 0 || resp.ProducerEpoch != 0 || resp.ProducerID < 4000 || seen[resp.ProducerID] {
			t.Fatalf("InitProducerId number %d = %+v; want a new id of at least 4000, in epoch 0", i, resp)
		}
		seen[resp.ProducerID] = true
	}
	f.stop()
	f.run()
	resp := roundTrip[*kmsg.InitProducerIDResponse](f.dial(), kmsg.NewPtrInitProducerIDRequest(), 4)
	if resp.ErrorCode != 0 || seen[resp.ProducerID] {
		t.Errorf("after a restart: %+v", resp)
	}
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID = new("tx")
	resp = roundTrip[*kmsg.InitProducerIDResponse](f.dial(), req, 4)
	if kerr.Code(resp.ErrorCode) != kerr.NotCoordinator {
		t.Errorf("InitProducerId with a transactional id = %v; want NOT_COORDINATOR",
			kerr.Code(resp.ErrorCode))
	}
}

func TestRecreatedTopicDoesNotReuseTheOldLog(t *testing.T) {
	f := start(t)
	f.topic("t", 1)
	f.dial().produce("t", records(5), 9)
	f.stop()
	f.img = nil // The topic is deleted and created again while this node is down.
	f.run()
	other := record.UUID{1, 2, 3}
	f.apply(&record.Topic{Name: "t", TopicID: other}, &record.Partition{
		TopicID: other, Replicas: []record.NodeID{1}, ISR: []record.NodeID{1}, Leader: 1,
		Directories: []record.UUID{{}},
	})
	if end := f.Partition("t", 0).LEO(); end != 0 {
		t.Errorf("the new topic has the old one's %d records\n%s", end, f.logs)
	}
	if p := f.dial().produce("t", records(1), 9); p.ErrorCode != 0 || p.BaseOffset != 0 {
		t.Errorf("Produce to the new topic = %+v; want success at offset 0", p)
	}
	f.stop()
	f.img = nil
	f.run()
	f.LogDirs().RenameStrays()
	var names []string
	entries, err := os.ReadDir(f.dirs[0])
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if strings.Contains(e.Name(), "stray") {
			names = append(names, e.Name())
		}
	}
	if len(names) != 2 {
		t.Errorf("stray folders: %v, want both logs", names)
	}
}

func TestSeveralLogDirs(t *testing.T) {
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	f := &fixture{t: t, logs: new(logBuffer), ctl: &fakeController{}, dirs: dirs}
	f.run()
	t.Cleanup(func() { f.stop() })
	f.topic("t", 9)
	c := f.dial()
	for n := range int32(9) {
		roundTrip[*kmsg.ProduceResponse](c, produceTo("t", n, -1, records(1)), 9)
	}
	for d, replicas := range f.LogDirs().Replicas(logDirFilter(nil)) {
		if len(replicas) != 3 {
			t.Errorf("%d partitions in %s", len(replicas), d.Path())
		}
	}
	f.stop()
	f.run()
	for n := range int32(9) {
		if end := f.Partition("t", n).LEO(); end != 1 {
			t.Errorf("partition %d ends at %d after the restart", n, end)
		}
	}
}

// The producer's goroutine answers parked fetches from the batch in its own buffer. They must get exactly the
// stored bytes, for any number of consumers and any batch size.
func TestTailingConsumersGetWhatIsStored(t *testing.T) {
	f := start(t)
	f.topic("t", 1)
	const consumers, rounds = waiting.MaxInlineFetches + 4, 60
	var wg sync.WaitGroup
	got := make([][]byte, consumers)
	for i := range consumers {
		c := f.dial()
		wg.Go(func() {
			for next := int64(0); next < rounds; {
				req := fetchFrom("t", 0, next)
				req.MaxWaitMillis, req.IsolationLevel = 10000, int8(i%2)
				c.send(req, int16(11+i%8))
				resp := kmsg.NewPtrFetchResponse()
				resp.Version = int16(11 + i%8)
				if err := resp.ReadFrom(c.readBody(resp.IsFlexible())); err != nil {
					t.Error(err)
					return
				}
				b := resp.Topics[0].Partitions[0].RecordBatches
				got[i] = append(got[i], b...)
				for v := batch.View(nil); len(b) > 0; next = int64(v.LastOffset()) + 1 {
					var err error
					if v, b, err = batch.Next(b); err != nil {
						t.Error(err)
						return
					}
				}
			}
		})
	}
	p := f.dial()
	for i := range rounds {
		if i%3 > 0 { // In the other rounds, slow consumers read from the log.
			for end := time.Now().Add(time.Second); f.metrics.ParkedFetch.Load() < consumers && time.Now().Before(end); {
				time.Sleep(time.Millisecond)
			}
		}
		value := bytes.Repeat([]byte{byte(i)}, []int{1, 5000, serving.MaxCopiedRange - 100, serving.MaxCopiedRange + 1}[i%4])
		b, err := batch.Build(nil, batch.MetaWithoutProducer(0, 0, time.Now().UnixMilli()), []batch.Record{{Value: value}})
		if err != nil {
			t.Fatal(err)
		}
		if r := p.produce("t", b, 9); r.ErrorCode != 0 || r.BaseOffset != int64(i) {
			t.Fatalf("Produce = %+v; want success at offset %d", r, i)
		}
	}
	wg.Wait()
	stored, err := f.Partition("t", 0).ReadLocal(0, 64<<20, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := range got {
		if !bytes.Equal(got[i], stored) {
			t.Errorf("consumer %d got %d bytes, %d are stored", i, len(got[i]), len(stored))
		}
	}
}
