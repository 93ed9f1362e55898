package interbroker

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/kafka/wire"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/transport/memnet"
)

// silentBroker returns a Config whose broker 2 accepts connections and never answers.
func silentBroker(t *testing.T) (cfg Config, fence func()) {
	cfg, _, fence = listeningBroker(t, 0)
	return cfg, fence
}

// servingBroker returns a Config whose broker 2 answers ApiVersions on at most maxConns connections.
func servingBroker(t *testing.T, maxConns int) Config {
	cfg, server, _ := listeningBroker(t, maxConns)
	err := server.Serve("INTERNAL", wire.NewTable(wire.API{
		Key: int16(kmsg.ApiVersions), Access: wire.Public, Serve: func(r *wire.Request) {
			r.Reply(&kmsg.ApiVersionsResponse{ApiKeys: r.Conn.Table().APIVersions()})
		},
	}))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func listeningBroker(t *testing.T, maxConns int) (cfg Config, server *wire.Server, fence func()) {
	network := memnet.New()
	server, err := wire.Listen(wire.Config{
		Network: network.Host("b"), Listeners: []wire.Listener{{Name: "INTERNAL", Host: "b", Port: 9092}},
		MaxConns: maxConns,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Shutdown(context.Background()) })
	var image atomic.Pointer[meta.Image]
	register := func(fenced bool) {
		r := &record.RegisterBroker{
			BrokerID: 2, Fenced: fenced, EndPoints: []record.EndPoint{{Name: "INTERNAL", Host: "b", Port: 9092}},
		}
		img, _, err := meta.Empty().Apply(0, 1, 0, [][]byte{record.AppendMetadata(nil, r, r.Latest())})
		if err != nil {
			t.Fatal(err)
		}
		image.Store(img)
	}
	register(false)
	return Config{
		Self: 1, Image: image.Load, Listener: "INTERNAL", Network: network.Host("a"), Log: slog.New(slog.DiscardHandler),
	}, server, func() { register(true) }
}

// reportErrors is a Sender whose items receive the error of their request.
func reportErrors(call Call, items []chan error) []chan error {
	_, err := call(kmsg.NewPtrMetadataRequest())
	for _, item := range items {
		item <- err
	}
	return nil
}

func TestBrokersShareNoLock(t *testing.T) {
	cfg, _ := silentBroker(t)
	q := NewQueue(cfg, "test", reportErrors).(*queue[chan error])
	defer q.Close()
	const other, unknown = 2, 3 // A request to an unknown broker fails at once.
	q.destination(unknown)
	d := q.destination(other)
	q.mu.Lock()
	defer q.mu.Unlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	item := make(chan error, 1)
	go q.Add(unknown, item)
	select {
	case <-item:
	case <-time.After(5 * time.Minute):
		t.Error("an item waits for the lock of the queue or of another broker")
	}
}

func TestFencingEndsTheRequestsToABroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg, fence := silentBroker(t)
		q, results := NewQueue(cfg, "test", reportErrors), make(chan error, 2)
		defer q.Close()
		q.Add(2, results)
		time.Sleep(time.Second)
		q.Add(2, results)
		if len(results) > 0 {
			t.Fatalf("failed before the broker was fenced: %v", <-results)
		}
		fence()
		time.Sleep(2 * peer.WatchInterval)
		if len(results) != 2 {
			t.Errorf("%d of 2 items were completed", len(results))
		}
	})
}

func TestQueueIsBoundedAndCloseCompletesEveryItem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg, _ := silentBroker(t)
		q, results := NewQueue(cfg, "test", reportErrors), make(chan error, maxQueued+2)
		q.Add(2, results)
		synctest.Wait()
		for range maxQueued + 1 {
			q.Add(2, results)
		}
		if err := <-results; !errors.Is(err, ErrQueueFull) || len(results) > 0 {
			t.Fatalf("one item too many: %v, and %d more failures", err, len(results))
		}
		q.Close()
		q.Add(2, results)
		for range maxQueued + 2 {
			if err := <-results; !errors.Is(err, peer.ErrClosed) {
				t.Fatal(err)
			}
		}
	})
}

// longestWait adds an item every millisecond to a queue whose requests take a round trip. It returns the
// longest time that one of the later items waited to be sent, and the most requests that were in flight.
func longestWait(
	t *testing.T, newQueue func(Config, string, Sender[time.Time]) Queue[time.Time], roundTrip time.Duration,
) (longest time.Duration, mostInFlight int) {
	cfg := servingBroker(t, maxConnections)
	var mu sync.Mutex
	inFlight, sent, settled := 0, 0, time.Now().Add(5*roundTrip)
	q := newQueue(cfg, "test", func(_ Call, added []time.Time) []time.Time {
		mu.Lock()
		inFlight++
		mostInFlight, sent = max(mostInFlight, inFlight), sent+len(added)
		if added[0].After(settled) {
			longest = max(longest, time.Since(added[0]))
		}
		mu.Unlock()
		time.Sleep(roundTrip)
		mu.Lock()
		defer mu.Unlock()
		inFlight--
		return nil
	})
	for range 1000 {
		q.Add(2, time.Now())
		time.Sleep(time.Millisecond)
	}
	q.Close()
	if sent != 1000 {
		t.Errorf("%d items were sent", sent)
	}
	return longest, mostInFlight
}

func TestItemsDoNotWaitForASlowRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const far, near = 40 * time.Millisecond, 1500 * time.Microsecond
		if wait, n := longestWait(t, NewUnorderedQueue, far); wait > far/3 || n > maxConnections {
			t.Errorf("far: waited %v, with %d requests in flight", wait, n)
		}
		if _, n := longestWait(t, NewUnorderedQueue, near); n != 1 {
			t.Errorf("near: %d requests in flight", n)
		}
		if _, n := longestWait(t, NewQueue, far); n != 1 {
			t.Errorf("ordered: %d requests in flight", n)
		}
	})
}

func TestOneConnectionSufficesForABrokerAtItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const items, requestTime = 1000, 40 * time.Millisecond
		var prompt atomic.Int32
		q := NewUnorderedQueue(servingBroker(t, 1), "test", func(call Call, added []time.Time) []time.Time {
			_, err := call(kmsg.NewPtrApiVersionsRequest())
			if err == nil && time.Since(added[0]) < 2*requestTime {
				prompt.Add(int32(len(added)))
			}
			time.Sleep(requestTime)
			return nil
		})
		defer q.Close()
		for i := range items {
			q.Add(2, time.Now())
			time.Sleep(time.Duration(i) * 100 * time.Microsecond) // Only the earlier requests overlap.
		}
		if n := prompt.Load(); n != items {
			t.Errorf("%d of %d items were delivered promptly", n, items)
		}
	})
}
