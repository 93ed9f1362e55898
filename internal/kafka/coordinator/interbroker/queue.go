// Package interbroker batches the requests that coordinators and partition leaders send to other brokers.
//
// A Queue has one request in flight on each of its connections to a broker. Items that arrive meanwhile go
// out together in the next request. A goroutine runs only while a broker has items waiting. Retrying is left
// to the caller, which knows where a partition has moved.
package interbroker

import (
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

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/transport"
)

const (
	maxQueued = 10_000 // items for one broker
	maxBatch  = 500    // items in one request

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
//
// It is an interface so that the importers of its users do not compile its generic methods again.
type Queue[T any] interface {
	// Add queues an item without blocking. If the queue is full or closed, the item fails before Add returns.
	Add(to meta.NodeID, item T)
	// Close fails all items and waits until they are completed.
	Close()
}

type queue[T any] struct {
	log   *slog.Logger // rate-limited
	send  Sender[T]
	pools []*peer.Pool[meta.NodeID] // each has one connection to each broker
	wg    sync.WaitGroup

	brokers sync.Map // from meta.NodeID to *destination[T]; changed only under mu

	mu     sync.Mutex // taken before a destination's; only a broker's first item needs it
	closed bool
}

type destination[T any] struct {
	id meta.NodeID

	mu     sync.Mutex // guards the fields below
	closed bool
	busy   []bool // for each pool
	items  []T

	sentAt   time.Time     // of the latest request
	spacing  time.Duration // between the starts of requests that overlap
	timerSet bool          // dispatch will run again
}

// NewQueue returns a Queue that keeps the order of items. name ends the client id of its connections.
func NewQueue[T any](cfg Config, name string, send Sender[T]) Queue[T] {
	return newQueue(cfg, name, send, 1)
}

// NewUnorderedQueue returns a Queue whose items overtake a slow request on further connections. On a long
// link, an item then waits for a fraction of a request's time, and not for all of it.
func NewUnorderedQueue[T any](cfg Config, name string, send Sender[T]) Queue[T] {
	return newQueue(cfg, name, send, maxConnections)
}

func newQueue[T any](cfg Config, name string, send Sender[T], connections int) Queue[T] {
	q := &queue[T]{log: obs.RateLimited(cfg.Log), send: send}
	clientID := fmt.Sprintf("broker-%d-%s", cfg.Self, name)
	for range connections {
		q.pools = append(q.pools, &peer.Pool[meta.NodeID]{
			Client:    peer.Config{Network: cfg.Network, ClientID: clientID, Idempotent: true},
			ClusterID: cfg.ClusterID, Timeout: cfg.Timeout,
			Addr:  func(id meta.NodeID) (string, error) { return Address(cfg.Image(), id, cfg.Listener) },
			Epoch: func(id meta.NodeID) (int64, bool) { return cfg.Image().Broker(id).UnfencedEpoch() },
		})
	}
	return q
}

func (q *queue[T]) Add(to meta.NodeID, item T) {
	if err := q.enqueue(to, item); err != nil {
		q.send(func(kmsg.Request) (kmsg.Response, error) { return nil, err }, []T{item})
	}
}

func (q *queue[T]) Close() {
	q.mu.Lock()
	q.closed = true
	for _, value := range q.brokers.Range {
		d := value.(*destination[T])
		d.mu.Lock()
		d.closed = true
		d.mu.Unlock()
	}
	q.mu.Unlock()
	for _, pool := range q.pools {
		pool.Close()
	}
	q.wg.Wait()
}

// destination returns the state for a broker, and creates it for the broker's first item.
func (q *queue[T]) destination(id meta.NodeID) *destination[T] {
	value, ok := q.brokers.Load(id)
	if !ok {
		q.mu.Lock()
		defer q.mu.Unlock()
		d := &destination[T]{id: id, closed: q.closed, busy: make([]bool, len(q.pools)), spacing: minSpacing}
		value, _ = q.brokers.LoadOrStore(id, d)
	}
	return value.(*destination[T])
}

func (q *queue[T]) enqueue(to meta.NodeID, item T) error {
	d := q.destination(to)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return peer.ErrClosed
	}
	if len(d.items) >= maxQueued {
		return ErrQueueFull
	}
	d.items = append(d.items, item)
	q.dispatch(d)
	return nil
}

// dispatch sends the waiting items on the first idle connection: at once if no request is in flight, and
// otherwise d.spacing after the latest. The caller holds d.mu.
func (q *queue[T]) dispatch(d *destination[T]) {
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
		if pool := q.pools[idle]; idle == 0 || pool.Do(context.Background(), d.id, connect) == nil {
			q.deliver(d, pool)
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		d.busy[idle] = false
		q.dispatch(d)
	})
}

// connect dials unless the client has a connection.
func connect(ctx context.Context, client *peer.Client) error {
	_, err := client.Version(ctx, kmsg.ApiVersions, math.MaxInt16)
	return err
}

func (q *queue[T]) dispatchAfter(d *destination[T], wait time.Duration) {
	if d.timerSet {
		return
	}
	d.timerSet = true
	time.AfterFunc(wait, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.timerSet = false
		q.dispatch(d)
	})
}

// deliver makes one request, and puts the items that it had no room for back at the head of the queue.
func (q *queue[T]) deliver(d *destination[T], pool *peer.Pool[meta.NodeID]) {
	d.mu.Lock()
	batch := slices.Clone(d.items[:min(len(d.items), maxBatch)])
	d.items = slices.Delete(d.items, 0, len(batch))
	d.mu.Unlock()
	if len(batch) == 0 {
		return
	}
	began := time.Now()
	deferred := q.send(func(req kmsg.Request) (kmsg.Response, error) { return q.call(pool, d.id, req) }, batch)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.spacing = min(max(time.Since(began)/maxConnections, minSpacing), maxSpacing)
	d.items = slices.Insert(d.items, 0, deferred...)
}

func (q *queue[T]) call(
	pool *peer.Pool[meta.NodeID], id meta.NodeID, req kmsg.Request,
) (resp kmsg.Response, err error) {
	err = pool.Do(context.Background(), id, func(ctx context.Context, client *peer.Client) error {
		if req.Key() == int16(kmsg.AddPartitionsToTxn) && servesOnlyClients(ctx, client) {
			return errServesOnlyClients
		}
		resp, err = client.Call(ctx, req)
		return err
	})
	expected := errors.Is(err, peer.ErrClosed) || errors.Is(err, peer.ErrFenced) ||
		errors.Is(err, errServesOnlyClients)
	if err != nil && !expected {
		q.log.Warn("request to another broker failed", "broker", id, "error", err)
	}
	return resp, err
}

var errServesOnlyClients = fmt.Errorf("%w: the other broker lacks AddPartitionsToTxn v4, the first version for requests between brokers", peer.ErrUnsupportedVersion)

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
