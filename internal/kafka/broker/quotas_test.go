package broker

import (
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

func (f *fixture) quota(kind, name, key string, value float64) {
	f.t.Helper()
	f.apply(&record.ClientQuota{
		Entity: []record.QuotaEntity{{Type: kind, Name: &name}}, Name: key, Value: value, Remove: value == 0,
	})
}

// shortWindow gives quotas a window of 200 ms, and stops the clock by which they are measured. What a client
// has used then never expires, so throttle times do not depend on how fast the test runs.
func shortWindow(c *Config) {
	now := time.Now()
	c.QuotaWindow.Samples, c.QuotaWindow.SampleLength = 2, 100*time.Millisecond
	c.Now = func() time.Time { return now }
}

// clockAdvancedBy lets a test move the clock that shortWindow has stopped.
func clockAdvancedBy(elapsed *atomic.Int64) func(*Config) {
	return func(c *Config) {
		began := c.Now()
		c.Now = func() time.Time { return began.Add(time.Duration(elapsed.Load())) }
	}
}

// A producer over its quota gets a throttle time, and its connection is not read until that ends (KIP-219).
func TestProduceQuota(t *testing.T) {
	f := start(t, shortWindow)
	f.topic("t", 1)
	f.quota("user", "ANONYMOUS", "producer_byte_rate", 1000)
	c := f.dial()
	req := produceTo("t", 0, 1, records(5))
	var throttle time.Duration
	began := time.Now()
	for range 3 {
		resp := roundTrip[*kmsg.ProduceResponse](c, req, 9)
		if resp.Topics[0].Partitions[0].ErrorCode != 0 {
			t.Fatalf("Produce = %+v; want success", resp)
		}
		throttle += time.Duration(resp.ThrottleMillis) * time.Millisecond
		if throttle > 0 {
			break
		}
	}
	if throttle == 0 {
		t.Fatal("the producer was never throttled")
	}
	roundTrip[*kmsg.FetchResponse](c, fetchFrom("t", 0, 0), 11)
	if waited := time.Since(began); waited < throttle {
		t.Errorf("the connection was read after %v, with a throttle time of %v", waited, throttle)
	}
	f.quota("user", "ANONYMOUS", "producer_byte_rate", 0)
	if resp := roundTrip[*kmsg.ProduceResponse](c, req, 9); resp.ThrottleMillis != 0 {
		t.Errorf("without a quota: %d", resp.ThrottleMillis)
	}
}

// A fetch that would exceed the quota gets no records, and gets them after its throttle time.
func TestFetchQuota(t *testing.T) {
	var elapsed atomic.Int64
	f := start(t, shortWindow, clockAdvancedBy(&elapsed))
	f.topic("t", 1)
	c := f.dial()
	for range 4 {
		c.produce("t", records(40), 9)
	}
	f.quota("user", "ANONYMOUS", "consumer_byte_rate", 20_000)
	offset, throttled := int64(0), 0
	for offset < 160 && throttled < 50 {
		resp := roundTrip[*kmsg.FetchResponse](c, fetchFrom("t", 0, offset), 11)
		if resp.ErrorCode != 0 {
			t.Fatal(kerr.Code(resp.ErrorCode))
		}
		if resp.ThrottleMillis > 0 {
			throttled++
			if len(resp.Topics) != 0 {
				t.Fatalf("a throttled reply has records: %+v", resp)
			}
			elapsed.Add(int64(time.Duration(resp.ThrottleMillis) * time.Millisecond))
			continue
		}
		b := resp.Topics[0].Partitions[0].RecordBatches
		if len(b) > 2000 { // one window's worth
			t.Errorf("%d bytes at once", len(b))
		}
		offset += int64(countBatches(b)) * 40
	}
	if offset != 160 || throttled == 0 {
		t.Errorf("read up to %d, throttled %d times", offset, throttled)
	}
}

// A batch that is larger than a whole window allows is delayed, and then sent.
func TestFetchQuota_PassesALargeBatch(t *testing.T) {
	var elapsed atomic.Int64
	f := start(t, shortWindow, clockAdvancedBy(&elapsed))
	f.topic("t", 1)
	for range 3 {
		f.dial().produce("t", records(2000), 9)
	}
	size := len(records(2000))
	f.quota("user", "ANONYMOUS", "consumer_byte_rate", float64(size*4))
	for _, version := range []int16{4, 7, 12, 16} {
		c, began := f.dial(), elapsed.Load()
		sessionID, epoch, offset := int32(0), int32(0), int64(0)
		for try := 0; try < 8 && offset < 4000; try++ {
			req := fetchFrom("t", 0, offset)
			req.SessionID, req.SessionEpoch = sessionID, epoch
			resp := roundTrip[*kmsg.FetchResponse](c, req, version)
			sessionID, epoch = resp.SessionID, epoch+1
			if len(resp.Topics) == 0 {
				elapsed.Add(int64(time.Duration(resp.ThrottleMillis) * time.Millisecond))
			} else if len(resp.Topics[0].Partitions[0].RecordBatches) > 0 {
				offset += 2000
			}
		}
		if waited := time.Duration(elapsed.Load() - began); offset != 4000 || waited < 250*time.Millisecond {
			t.Errorf("v%d: offset %d after delays of %v; want 4000, and at least 250ms", version, offset, waited)
		}
	}
}

// Even an empty reply exceeds this quota, so waiting never brings the client within it.
func TestRequestQuota_DoesNotWithholdEveryFetch(t *testing.T) {
	var elapsed atomic.Int64
	f := start(t, shortWindow, clockAdvancedBy(&elapsed))
	f.topic("t", 1)
	c := f.dial()
	c.produce("t", records(1), 9)
	f.quota("user", "ANONYMOUS", "request_percentage", 0.0001)
	if resp := roundTrip[*kmsg.FetchResponse](c, fetchFrom("t", 0, 0), 11); len(resp.Topics) != 0 {
		t.Errorf("the first Fetch = %+v; want no records", resp)
	}
	elapsed.Add(int64(200 * time.Millisecond))
	resp := roundTrip[*kmsg.FetchResponse](c, fetchFrom("t", 0, 0), 11)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions[0].RecordBatches) == 0 || resp.ThrottleMillis == 0 {
		t.Errorf("the second Fetch = %+v; want records and a throttle time", resp)
	}
}

func TestRequestQuota(t *testing.T) {
	f := start(t, shortWindow)
	f.topic("t", 1)
	f.quota("user", "ANONYMOUS", "request_percentage", 0.0001)
	c := f.dial()
	resp := roundTrip[*kmsg.MetadataResponse](c, kmsg.NewPtrMetadataRequest(), 9)
	if resp.ThrottleMillis <= 0 || resp.ThrottleMillis > 100 {
		t.Errorf("the throttle time is %d ms, want 1 to 100", resp.ThrottleMillis)
	}
	if resp := roundTrip[*kmsg.ProduceResponse](c, produceTo("t", 0, 1, records(1)), 9); resp.ThrottleMillis <= 0 {
		t.Error("Produce isn't charged for its time")
	}
	if resp := roundTrip[*kmsg.FetchResponse](c, fetchFrom("t", 0, 0), 11); resp.ThrottleMillis <= 0 {
		t.Error("Fetch isn't charged for its time")
	}
}

// Connections from an address that exceeds its creation rate are delayed and then closed.
func TestConnectionQuota(t *testing.T) {
	f := start(t, shortWindow)
	f.quota("ip", "127.0.0.1", "connection_creation_rate", 1)
	refused := 0
	var conns []net.Conn
	for range 5 {
		nc, err := net.Dial("tcp", f.addr)
		if err != nil {
			t.Fatal(err)
		}
		conns = append(conns, nc)
	}
	for _, nc := range conns {
		_ = nc.SetReadDeadline(time.Now().Add(10 * time.Second))
		if _, err := nc.Read(make([]byte, 1)); err != nil && !isTimeout(err) {
			refused++
		}
		_ = nc.Close()
		if refused > 0 {
			break
		}
	}
	if refused == 0 {
		t.Error("no connection was closed")
	}
	f.quota("ip", "127.0.0.1", "connection_creation_rate", 0)
	roundTrip[*kmsg.MetadataResponse](f.dial(), kmsg.NewPtrMetadataRequest(), 9)
}

func isTimeout(err error) bool {
	var n net.Error
	ok := errors.As(err, &n)
	return ok && n.Timeout()
}

func TestDescribeClientQuotas(t *testing.T) {
	f := start(t)
	f.quota("user", "u", "producer_byte_rate", 10)
	f.quota("user", "u", "consumer_byte_rate", 20)
	f.quota("user", "v", "producer_byte_rate", 30)
	c, u := "c", "u"
	f.apply(&record.ClientQuota{
		Entity: []record.QuotaEntity{{Type: "client-id", Name: &c}, {Type: "user"}}, Name: "request_percentage", Value: 0.5,
	}, &record.ClientQuota{Entity: []record.QuotaEntity{{Type: "user"}}, Name: "request_percentage", Value: 50})
	type comp = kmsg.DescribeClientQuotasRequestComponent
	for _, q := range []struct {
		name    string
		comps   []comp
		strict  bool
		code    kerr.Code
		entries int
	}{
		{"all", nil, false, 0, 4},
		{"strict without components", nil, true, 0, 0},
		{"one user", []comp{{EntityType: "user", Match: &u}}, false, 0, 1},
		{"users' default", []comp{{EntityType: "user", MatchType: 1}}, false, 0, 2},
		{"just users' default", []comp{{EntityType: "user", MatchType: 1}}, true, 0, 1},
		{"any user", []comp{{EntityType: "user", MatchType: 2}}, true, 0, 3},
		{"the pair", []comp{{EntityType: "client-id", Match: &c}, {EntityType: "user", MatchType: 2}}, true, 0, 1},
		{"no type", []comp{{MatchType: 2}}, false, kerr.InvalidRequest, 0},
		{"unknown type", []comp{{EntityType: "foo", MatchType: 2}}, false, kerr.UnsupportedVersion, 0},
		{"unknown match", []comp{{EntityType: "user", MatchType: 5}}, false, kerr.InvalidRequest, 0},
		{
			"a type twice",
			[]comp{{EntityType: "user", MatchType: 2}, {EntityType: "user", MatchType: 1}},
			false,
			kerr.InvalidRequest, 0,
		},
		{
			"ip and user",
			[]comp{{EntityType: "user", MatchType: 2}, {EntityType: "ip", MatchType: 2}},
			false,
			kerr.InvalidRequest, 0,
		},
		{"exact null", []comp{{EntityType: "user"}}, false, kerr.InvalidRequest, 0},
		{"default with a name", []comp{{EntityType: "user", MatchType: 1, Match: &u}}, false, kerr.InvalidRequest, 0},
	} {
		req := kmsg.NewPtrDescribeClientQuotasRequest()
		req.Components, req.Strict = q.comps, q.strict
		resp := roundTrip[*kmsg.DescribeClientQuotasResponse](f.dial(), req, 1)
		if kerr.Code(resp.ErrorCode) != q.code || len(resp.Entries) != q.entries {
			t.Errorf("%s: DescribeClientQuotas = %+v; want %v and %d entries",
				q.name, resp, q.code, q.entries)
		}
	}
}

func countBatches(b []byte) (n int) {
	for len(b) > 0 {
		_, rest, err := batch.Next(b)
		if err != nil {
			break
		}
		b = rest
		n++
	}
	return n
}

// A quota of zero cannot be set, but may exist in the metadata of an older cluster. It throttles its client
// for the longest time that a reply can express, and affects no other client.
func TestQuotaOfZero(t *testing.T) {
	f := start(t, shortWindow)
	f.topic("t", 1)
	name := "stopped"
	zero := func(remove bool) {
		for _, key := range []string{"producer_byte_rate", "consumer_byte_rate", "request_percentage"} {
			f.apply(&record.ClientQuota{
				Entity: []record.QuotaEntity{{Type: "client-id", Name: &name}}, Name: key, Remove: remove,
			})
		}
	}
	zero(false)
	stopped := f.client(kgo.ClientID(name), kgo.DisableIdempotentWrite())
	resp, err := produceTo("t", 0, 1, records(5)).RequestWith(f.ctx(), stopped)
	if err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 || resp.ThrottleMillis <= 0 {
		t.Fatalf("Produce with a quota of zero = %+v, %v; want success with a throttle time", resp, err)
	}
	c := f.dial()
	if r := roundTrip[*kmsg.ProduceResponse](c, produceTo("t", 0, 1, records(5)), 9); r.ThrottleMillis != 0 {
		t.Errorf("another client is throttled for %d ms", r.ThrottleMillis)
	}
	if r := roundTrip[*kmsg.FetchResponse](c, fetchFrom("t", 0, 0), 11); r.ThrottleMillis != 0 || countBatches(
		r.Topics[0].Partitions[0].RecordBatches) != 2 {
		t.Errorf("another client reads %+v", r)
	}
	zero(true)
	again := f.client(kgo.ClientID(name), kgo.DisableIdempotentWrite())
	if resp, err = produceTo("t", 0, 1, records(5)).RequestWith(f.ctx(), again); err != nil || resp.ThrottleMillis != 0 {
		t.Errorf("after the quota is gone: %+v %v", resp, err)
	}
}
