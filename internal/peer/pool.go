package peer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
)

const (
	defaultCallTimeout = 30 * time.Second
	// WatchInterval is how often a Pool checks whether a call that waits should be abandoned.
	WatchInterval = 200 * time.Millisecond
)

var (
	// ErrFenced means that a call was refused or abandoned, because its broker is fenced or not registered.
	ErrFenced = errors.New("fenced or not registered")
	// ErrMoved means that a call was abandoned, because its broker is no longer the process that was called.
	ErrMoved = errors.New("the broker has restarted, moved or left")
)

// Pool keeps one Client for each broker. It is safe for concurrent use, once its fields are set. Calls to one
// broker run one at a time, so traffic that must not wait behind other requests needs a Pool of its own.
//
// All calls follow the same policy:
//
//  1. A call ends after Timeout, or earlier with its context. That includes the time to dial, and the wait
//     behind other calls.
//  2. A call is not sent to a broker that has no address, or is fenced. A fenced broker may still answer, but
//     from outdated metadata.
//  3. A call is abandoned within WatchInterval after this node learns that the broker has lost or changed its
//     address, was fenced, or has registered anew. Others have taken over from it by then, so waiting would
//     only prolong the failover. As after a timeout, the broker may have carried out the request.
//
// Two kinds of callers leave Epoch nil, and are thereby exempt from what these rules say about fencing and
// registering. Repair and catch-up need the logs of fenced brokers. The doctor and the tools have no metadata
// image, and want to see how a link fails; they also leave Addr nil, and name each address in To.
type Pool[ID ~int32] struct {
	Client    Config        // for each Client; the pool sets Addr and Identity
	ClusterID string        // if set, the brokers are asked to confirm who they are
	Timeout   time.Duration // default 30 s

	// Addr returns a broker's current "host:port".
	Addr func(ID) (string, error)
	// Epoch returns the epoch of a broker's registration, and false if it is fenced or not registered.
	Epoch func(ID) (int64, bool)

	mu      sync.Mutex
	clients map[ID]pooledClient
	closed  bool
}

type pooledClient struct {
	*Client
	addr string
}

// location is where a broker runs, and which of its registrations that is.
type location struct {
	addr  string
	epoch int64
}

// Broker returns the way to a broker, at the address that Addr returns for each request.
func (p *Pool[ID]) Broker(id ID) kmsg.Requestor {
	return requestor(func(ctx context.Context, call callFunc) error { return p.Do(ctx, id, call) })
}

// To returns the way to a node at a given address. The id is negative if it is unknown. A request abandons
// the calls that wait for the same id at another address.
func (p *Pool[ID]) To(id ID, addr string) kmsg.Requestor {
	return requestor(func(ctx context.Context, call callFunc) error { return p.doAt(ctx, id, addr, call) })
}

type callFunc = func(context.Context, *Client) error

// requestor is a kmsg.Requestor that sends each request as one call.
type requestor func(context.Context, callFunc) error

func (do requestor) Request(ctx context.Context, req kmsg.Request) (resp kmsg.Response, err error) {
	err = do(ctx, func(ctx context.Context, client *Client) error {
		resp, err = client.Call(ctx, req)
		return err
	})
	return resp, err
}

// Do makes one call out of all that a function does with a broker's Client. The function must use the context
// that it is given.
func (p *Pool[ID]) Do(ctx context.Context, id ID, call func(context.Context, *Client) error) error {
	at, err := p.locate(id)
	if err != nil {
		return err
	}
	watched, abandon := context.WithCancelCause(ctx)
	defer abandon(nil)
	// Most calls end before the first check, and so need no goroutine.
	watcher := time.AfterFunc(WatchInterval, func() { abandon(p.awaitChange(watched, id, at)) })
	defer watcher.Stop()
	err = p.doAt(watched, id, at.addr, call)
	if errors.Is(err, context.Canceled) && ctx.Err() == nil {
		return cmp.Or(context.Cause(watched), err)
	}
	return err
}

func (p *Pool[ID]) locate(id ID) (at location, err error) {
	if p.Epoch != nil {
		var unfenced bool
		if at.epoch, unfenced = p.Epoch(id); !unfenced {
			return at, fmt.Errorf("broker %d is %w", id, ErrFenced)
		}
	}
	at.addr, err = p.Addr(id)
	return at, err
}

// awaitChange waits until a broker has left a location, and says how. It returns nil if ctx ends first.
func (p *Pool[ID]) awaitChange(ctx context.Context, id ID, from location) error {
	for {
		switch now, err := p.locate(id); {
		case err != nil:
			return err
		case now != from:
			return ErrMoved
		}
		if !clock.Sleep(ctx.Done(), WatchInterval) {
			return nil
		}
	}
}

func (p *Pool[ID]) doAt(ctx context.Context, id ID, addr string, call callFunc) error {
	client, err := p.clientAt(id, addr)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(p.Timeout, defaultCallTimeout))
	defer cancel()
	err = call(ctx, client)
	if errors.Is(err, ErrClosed) && !p.isClosed() { // The pool has dropped only this client.
		return ErrMoved
	}
	return err
}

func (p *Pool[ID]) clientAt(id ID, addr string) (*Client, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, ErrClosed
	}
	if old, exists := p.clients[id]; exists {
		if old.addr == addr {
			return old.Client, nil
		}
		old.Close()
	}
	if p.clients == nil {
		p.clients = map[ID]pooledClient{}
	}
	cfg := p.Client
	cfg.Addr, cfg.Identity = FixedAddr(addr), FixedIdentity(p.ClusterID, id)
	p.clients[id] = pooledClient{New(cfg), addr}
	return p.clients[id].Client, nil
}

func (p *Pool[ID]) isClosed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.closed
}

// Retain closes the connections to all other nodes than the wanted ones.
func (p *Pool[ID]) Retain(wanted func(ID) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, client := range p.clients {
		if !wanted(id) {
			client.Close()
			delete(p.clients, id)
		}
	}
}

// Close interrupts the calls in progress and closes the connections. Later calls fail with ErrClosed.
func (p *Pool[ID]) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for _, client := range p.clients {
		client.Close()
	}
}
