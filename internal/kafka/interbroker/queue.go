// Package interbroker batches the requests that coordinators and partition leaders send to other brokers.
//
// A Queue has one request in flight on each of its connections to a broker. Items that arrive meanwhile go
// out together in the next request. A goroutine runs only while a broker has items waiting. Retrying is left
// to the caller, which knows where a partition has moved.
package interbroker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/transport"
)

const (
	maxQueued      = 10_000 // items for one broker
	maxBatch       = 500    // items in one request
	defaultTimeout = 30 * time.Second
	// fenceCheckInterval is how often a request in flight checks whether its broker was fenced. Its
	// partitions have moved by then, so waiting out the timeout would only prolong the failover.
	fenceCheckInterval = 200 * time.Millisecond

	// An unordered queue spreads up to maxConnections requests evenly over the time that one takes. Requests
	// that take less than minSpacing never overlap, because larger batches are then worth the wait.
	maxConnections = 4
	minSpacing     = 2 * time.Millisecond
	maxSpacing     = 50 * time.Millisecond
)

// ErrQueueFull fails an item when too many already wait for its broker.
var ErrQueueFull = errors.New("too many requests are waiting to be sent to the other broker")

// Config says how this broker reaches the others.
type Config struct {
	ClusterID string
	Self      meta.NodeID
	Image     func() *meta.Image
	Listener  string            // inter.broker.listener.name
	Timeout   time.Duration     // request.timeout.ms; 30 s
	Network   transport.Network // nil: the operating system's
	Log       *slog.Logger
}

// Call sends a request to the broker that a batch is for and waits for the response.
type Call func(kmsg.Request) (kmsg.Response, error)

// Sender builds one request from items, sends it with call and completes those items, also if call fails. It
// returns the items that could not share the request, in order. The first item is never among them.
type Sender[T any] func(call Call, items []T) (deferred []T)

// Queue delivers items of one kind to other brokers. It is safe for concurrent use.
type Queue[T any] struct {
	cfg         Config
	name        string
	send        Sender[T]
	connections int // to each broker
	wg          sync.WaitGroup

	mu      sync.Mutex
	brokers map[meta.NodeID]*destination[T] // nil after Close
}

type destination[T any] struct {
	id      meta.NodeID
	clients []*peer.Client
	busy    []bool // for each client
	items   []T

	sentAt   time.Time     // of the latest request
	spacing  time.Duration // between the starts of requests that overlap
	timerSet bool          // dispatch will run again
}

// NewQueue returns a Queue that keeps the order of items. name ends the client id of its connections.
func NewQueue[T any](cfg Config, name string, send Sender[T]) *Queue[T] {
	cfg.Log = obs.RateLimited(cfg.Log)
	brokers := map[meta.NodeID]*destination[T]{}
	return &Queue[T]{cfg: cfg, name: name, send: send, connections: 1, brokers: brokers}
}

// NewUnorderedQueue returns a Queue whose items overtake a slow request on further connections. On a long
// link, an item then waits for a fraction of a request's time, and not for all of it.
func NewUnorderedQueue[T any](cfg Config, name string, send Sender[T]) *Queue[T] {
	q := NewQueue(cfg, name, send)
	q.connections = maxConnections
	return q
}

// Add queues an item without blocking. If the queue is full or closed, the item fails before Add returns.
func (q *Queue[T]) Add(to meta.NodeID, item T) {
	if err := q.enqueue(to, item); err != nil {
		q.send(func(kmsg.Request) (kmsg.Response, error) { return nil, err }, []T{item})
	}
}

// Close fails all items and waits until they are completed.
func (q *Queue[T]) Close() {
	q.mu.Lock()
	brokers := q.brokers
	q.brokers = nil
	q.mu.Unlock()
	for _, d := range brokers {
		for _, client := range d.clients {
			client.Close()
		}
	}
	q.wg.Wait()
}

func (q *Queue[T]) enqueue(to meta.NodeID, item T) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.brokers == nil {
		return peer.ErrClosed
	}
	d := q.brokers[to]
	if d == nil {
		d = q.newDestination(to)
		q.brokers[to] = d
	}
	if len(d.items) >= maxQueued {
		return ErrQueueFull
	}
	d.items = append(d.items, item)
	q.dispatch(d)
	return nil
}

func (q *Queue[T]) newDestination(id meta.NodeID) *destination[T] {
	d := &destination[T]{id: id, busy: make([]bool, q.connections), spacing: minSpacing}
	for range q.connections {
		d.clients = append(d.clients, peer.New(peer.Config{
			Addr:    func() (string, error) { return Address(q.cfg.Image(), id, q.cfg.Listener) },
			Network: q.cfg.Network, Identity: peer.FixedIdentity(q.cfg.ClusterID, id),
			ClientID: fmt.Sprintf("broker-%d-%s", q.cfg.Self, q.name), Idempotent: true,
		}))
	}
	return d
}

// dispatch sends the waiting items on the first idle connection: at once if no request is in flight, and
// otherwise d.spacing after the latest. The caller holds q.mu.
func (q *Queue[T]) dispatch(d *destination[T]) {
	idle := slices.Index(d.busy, false)
	if len(d.items) == 0 || idle < 0 {
		return
	}
	if wait := d.spacing - time.Since(d.sentAt); wait > 0 && slices.Contains(d.busy, true) {
		q.dispatchAfter(d, wait)
		return
	}
	d.busy[idle], d.sentAt = true, time.Now()
	q.wg.Go(func() {
		// A broker at its connection limit may accept no further connection, so no item waits for one.
		if client := d.clients[idle]; idle == 0 || connect(client) == nil {
			q.deliver(d, client)
		}
		q.mu.Lock()
		defer q.mu.Unlock()
		d.busy[idle] = false
		q.dispatch(d)
	})
}

// connect dials unless the client has a connection. The client itself bounds the wait.
func connect(client *peer.Client) error {
	_, err := client.Version(context.Background(), kmsg.ApiVersions, math.MaxInt16)
	return err
}

func (q *Queue[T]) dispatchAfter(d *destination[T], wait time.Duration) {
	if d.timerSet {
		return
	}
	d.timerSet = true
	time.AfterFunc(wait, func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		d.timerSet = false
		q.dispatch(d)
	})
}

// deliver makes one request, and puts the items that it had no room for back at the head of the queue.
func (q *Queue[T]) deliver(d *destination[T], client *peer.Client) {
	q.mu.Lock()
	batch := slices.Clone(d.items[:min(len(d.items), maxBatch)])
	d.items = slices.Delete(d.items, 0, len(batch))
	q.mu.Unlock()
	if len(batch) == 0 {
		return
	}
	began := time.Now()
	deferred := q.send(func(req kmsg.Request) (kmsg.Response, error) { return q.call(d.id, client, req) }, batch)
	q.mu.Lock()
	defer q.mu.Unlock()
	d.spacing = min(max(time.Since(began)/maxConnections, minSpacing), maxSpacing)
	d.items = slices.Insert(d.items, 0, deferred...)
}

func (q *Queue[T]) call(id meta.NodeID, client *peer.Client, req kmsg.Request) (kmsg.Response, error) {
	b := q.cfg.Image().Broker(id)
	if b == nil || b.Fenced {
		return nil, fmt.Errorf("broker %d is fenced or not registered", id)
	}
	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(q.cfg.Timeout, defaultTimeout))
	defer cancel()
	defer time.AfterFunc(fenceCheckInterval, func() {
		q.awaitFence(ctx, b)
		cancel()
	}).Stop()
	if req.Key() == int16(kmsg.AddPartitionsToTxn) && servesOnlyClients(ctx, client) {
		return nil, fmt.Errorf("%w: the other broker lacks AddPartitionsToTxn v4, the first version for requests between brokers", peer.ErrUnsupportedVersion)
	}
	resp, err := client.Call(ctx, req)
	if err != nil && !errors.Is(err, peer.ErrClosed) {
		q.cfg.Log.Warn("request to another broker failed", "broker", id, "error", err)
	}
	return resp, err
}

// servesOnlyClients reports whether the broker lacks the versions of AddPartitionsToTxn that brokers send.
func servesOnlyClients(ctx context.Context, client *peer.Client) bool {
	const firstForBrokers = 4
	version, err := client.Version(ctx, kmsg.AddPartitionsToTxn, firstForBrokers)
	if err != nil || version == firstForBrokers {
		return false
	}
	// Nothing else uses this connection, so only a round trip notices that the broker has been replaced.
	_, err = client.Call(ctx, &kmsg.ApiVersionsRequest{
		ClientSoftwareName: "kalda", ClientSoftwareVersion: "1", NodeID: -1,
	})
	return err == nil
}

// awaitFence returns when this registration of the broker is fenced or replaced, or ctx ends.
func (q *Queue[T]) awaitFence(ctx context.Context, b *meta.Broker) {
	for {
		if now := q.cfg.Image().Broker(b.ID); now == nil || now.Fenced || now.Epoch != b.Epoch {
			return
		}
		if !clock.Sleep(ctx.Done(), fenceCheckInterval) {
			return
		}
	}
}

// Address returns where a broker advertises the inter-broker listener.
func Address(brokers replica.Brokers, id meta.NodeID, listener string) (string, error) {
	if b := brokers.Broker(id); b != nil {
		for _, e := range b.Endpoints {
			if strings.EqualFold(e.Name, listener) {
				return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))), nil
			}
		}
	}
	return "", fmt.Errorf("broker %d advertises no listener %s; check inter.broker.listener.name",
		id, listener)
}
