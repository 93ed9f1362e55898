package source

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/transport/memnet"
)

// copying is a running Reader whose sink checks the order of deliveries, and counts records.
type copying struct {
	*Reader
	t       *testing.T
	stop    func()
	lock    sync.Mutex
	next    map[ident.TopicPartition]int64
	inSink  map[ident.TopicPartition]bool
	records int
}

func startCopying(t *testing.T, config Config) *copying {
	c := &copying{t: t, next: map[ident.TopicPartition]int64{}, inSink: map[ident.TopicPartition]bool{}}
	inner := config.Sink
	config.Sink = func(ctx context.Context, response []Fetched) {
		c.lock.Lock()
		for _, f := range response {
			if next, ok := c.next[f.Partition]; c.inSink[f.Partition] || ok && f.Stop == nil && f.From != next {
				t.Errorf("%s: a delivery from %d overlaps another, or does not follow %d", f.Partition, f.From, next)
			}
			c.next[f.Partition], c.inSink[f.Partition] = f.Next.Offset, true
			for v, rest, err := batch.Next(f.Batches); err == nil; v, rest, err = batch.Next(rest) {
				c.records += int(v.Count())
			}
		}
		c.lock.Unlock()
		if inner != nil {
			inner(ctx, response)
		}
		c.lock.Lock()
		defer c.lock.Unlock()
		for _, f := range response {
			c.inSink[f.Partition] = false
		}
	}
	var err error
	if c.Reader, err = NewReader(config); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { c.Run(ctx) })
	c.stop = func() { cancel(); wg.Wait() }
	t.Cleanup(c.stop)
	return c
}

func nth(i int) ident.TopicPartition { return ident.TopicPartition{Topic: "t", Partition: int32(i)} }

func (c *copying) assignFirst(n int) {
	var all []Assignment
	for i := range n {
		all = append(all, Assignment{Partition: nth(i)})
	}
	c.Assign(all...)
}

func (c *copying) reassign(a Assignment) {
	c.lock.Lock()
	defer c.lock.Unlock()
	c.next[a.Partition] = a.Position.Offset
	c.Assign(a)
}

// await waits for a status, for less virtual time than a silent broker takes to time out.
func (c *copying) await(i int, ok func(Status) bool) Status {
	c.t.Helper()
	for deadline := time.Now().Add(25 * time.Second); ; time.Sleep(20 * time.Millisecond) {
		status := c.Status()[nth(i)]
		if ok(status) {
			return status
		}
		if time.Now().After(deadline) {
			c.t.Fatalf("partition %d: %+v", i, status)
		}
	}
}

func (c *copying) awaitEnd(i int, end int64) Status {
	c.t.Helper()
	return c.await(i, func(s Status) bool {
		return s.Position.Offset == end && s.HighWatermark == end && s.Err == nil && s.Stop == nil
	})
}

func (c *copying) awaitStop(i int, cause mirror.Cause) Status {
	c.t.Helper()
	return c.await(i, func(s Status) bool { return s.Stop != nil && s.Stop.Cause == cause })
}

func (c *copying) wantRecords(n int) {
	c.t.Helper()
	c.lock.Lock()
	defer c.lock.Unlock()
	if c.records != n {
		c.t.Fatalf("got %d records, want %d", c.records, n)
	}
}

// fakeCluster behaves in ways that Kalda does not. It has one topic without an id, grants no fetch sessions,
// answers OffsetFetch for one group at a time, and denies DescribeConfigs.
type fakeCluster struct {
	t       *testing.T
	net     *memnet.Network
	brokers int

	mu         sync.Mutex
	logs       []fakeLog // Partition i is on broker i % brokers.
	groups     int
	throttleMs int32
	fetches    int
}

type fakeLog struct {
	batches    []batch.View // one record each
	end        int64
	localStart int64 // A fetch below it returns nothing.
	code       int16
}

func (l *fakeLog) write(count, size int) {
	records := []batch.Record{{Value: make([]byte, size)}}
	for range count {
		v, _ := batch.Build(nil, batch.MetaWithoutProducer(batch.Offset(l.end), 0, 1), records)
		l.batches, l.end = append(l.batches, v), l.end+1
	}
}

func runFake(t *testing.T, brokers, partitions int, test func(*testing.T, *fakeCluster)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeCluster{t: t, net: memnet.New(), brokers: brokers, logs: make([]fakeLog, partitions)}
		f.net.SetLatency(25 * time.Millisecond)
		for id := range brokers {
			host := f.net.Host(fmt.Sprint("b", id))
			listener, err := host.Listen(fmt.Sprint("b", id, ":9092"))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(host.Kill)
			go func() {
				for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
					go f.serve(conn)
				}
			}()
		}
		test(t, f)
	})
}

func (f *fakeCluster) options() []kgo.Opt {
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return f.net.Host("tool").Dial(ctx, addr) }
	return []kgo.Opt{kgo.SeedBrokers("b0:9092"), kgo.Dialer(dial), kgo.DisableClientMetrics()}
}

func (f *fakeCluster) change(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

func (f *fakeCluster) serve(conn net.Conn) {
	defer conn.Close()
	for {
		var size uint32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		frame := make([]byte, size)
		if _, err := io.ReadFull(conn, frame); err != nil {
			return
		}
		req := kmsg.RequestForKey(int16(binary.BigEndian.Uint16(frame)))
		req.SetVersion(int16(binary.BigEndian.Uint16(frame[2:])))
		body := frame[10+binary.BigEndian.Uint16(frame[8:]):]
		out := append(make([]byte, 4), frame[4:8]...)
		if req.IsFlexible() && req.Key() != kmsg.ApiVersions.Int16() {
			body, out = body[1:], append(out, 0)
		}
		req.ReadFrom(body)
		resp, wait := f.answer(req)
		clock.Sleep(f.t.Context().Done(), wait)
		out = resp.AppendTo(out)
		binary.BigEndian.PutUint32(out, uint32(len(out)-4))
		conn.Write(out)
	}
}

func (f *fakeCluster) answer(req kmsg.Request) (_ kmsg.Response, wait time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	untyped := req.ResponseKind()
	switch resp := untyped.(type) {
	case *kmsg.ApiVersionsResponse:
		for key, version := range map[int16]int16{0: 9, 1: 13, 2: 8, 3: 11, 9: 7, 16: 4, 18: 3, 23: 4, 32: 4} {
			resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key, MaxVersion: version})
		}
	case *kmsg.MetadataResponse:
		resp.ClusterID, resp.Topics = new("fake"), []kmsg.MetadataResponseTopic{{Topic: new("t")}}
		for id := range int32(f.brokers) {
			resp.Brokers = append(resp.Brokers, kmsg.MetadataResponseBroker{NodeID: id, Host: fmt.Sprint("b", id), Port: 9092})
		}
		for i := range f.logs {
			resp.Topics[0].Partitions = append(resp.Topics[0].Partitions,
				kmsg.MetadataResponseTopicPartition{Partition: int32(i), Leader: int32(i % f.brokers)})
		}
	case *kmsg.ListOffsetsResponse:
		resp.Topics = []kmsg.ListOffsetsResponseTopic{{Topic: "t"}}
		for _, p := range req.(*kmsg.ListOffsetsRequest).Topics[0].Partitions {
			l := f.logs[p.Partition]
			resp.Topics[0].Partitions = append(resp.Topics[0].Partitions, kmsg.ListOffsetsResponseTopicPartition{
				Partition: p.Partition, Offset: map[int64]int64{-1: l.end, -4: l.localStart}[p.Timestamp],
			})
		}
	case *kmsg.OffsetForLeaderEpochResponse:
		resp.Topics = []kmsg.OffsetForLeaderEpochResponseTopic{{Topic: "t"}}
		for _, p := range req.(*kmsg.OffsetForLeaderEpochRequest).Topics[0].Partitions {
			resp.Topics[0].Partitions = append(resp.Topics[0].Partitions,
				kmsg.OffsetForLeaderEpochResponseTopicPartition{Partition: p.Partition, EndOffset: -1})
		}
	case *kmsg.FetchResponse:
		wait = f.fetch(req.(*kmsg.FetchRequest), resp)
	case *kmsg.DescribeConfigsResponse:
		resp.Resources = []kmsg.DescribeConfigsResponseResource{{ResourceName: "t", ErrorCode: kerr.TopicAuthorizationFailed.Code}}
	case *kmsg.ListGroupsResponse:
		for i := range f.groups {
			resp.Groups = append(resp.Groups, kmsg.ListGroupsResponseGroup{Group: fmt.Sprint(i), GroupState: "Empty"})
		}
	case *kmsg.OffsetFetchResponse:
		req := req.(*kmsg.OffsetFetchRequest)
		p := kmsg.OffsetFetchResponseTopicPartition{Offset: 7, Metadata: &req.Group}
		if req.Group == "0" {
			resp.ErrorCode = kerr.GroupAuthorizationFailed.Code
		}
		if req.Group == "1" && req.RequireStable {
			p.ErrorCode = kerr.UnstableOffsetCommit.Code
		}
		resp.Topics = []kmsg.OffsetFetchResponseTopic{{Topic: "t", Partitions: []kmsg.OffsetFetchResponseTopicPartition{p}}}
	default:
		f.t.Errorf("unexpected %T", req)
	}
	return untyped, wait
}

func (f *fakeCluster) fetch(req *kmsg.FetchRequest, resp *kmsg.FetchResponse) (wait time.Duration) {
	f.fetches++
	resp.ThrottleMillis = f.throttleMs
	resp.Topics = []kmsg.FetchResponseTopic{{Topic: req.Topics[0].Topic}}
	total := 0
	for _, p := range req.Topics[0].Partitions {
		l := f.logs[p.Partition]
		out := kmsg.NewFetchResponseTopicPartition()
		out.Partition, out.ErrorCode, out.LogStartOffset, out.HighWatermark = p.Partition, l.code, 0, l.end
		for _, v := range l.batches {
			if int64(v.BaseOffset()) < p.FetchOffset || p.FetchOffset < l.localStart || f.throttleMs > 0 {
				continue
			}
			if total > 0 {
				v = v[:min(len(v), max(int(req.MaxBytes)-total, 0))]
			}
			out.RecordBatches = append(out.RecordBatches, v...)
			total += len(v)
		}
		resp.Topics[0].Partitions = append(resp.Topics[0].Partitions, out)
	}
	if total > 0 {
		return 0
	}
	return time.Duration(req.MaxWaitMillis) * time.Millisecond
}
