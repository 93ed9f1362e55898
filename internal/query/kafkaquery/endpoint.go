package kafkaquery

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/transport"
)

const (
	clientID      = "kalda-console"
	probePatience = 600 * time.Millisecond // how long after its start a probe is waited for
	probeTimeout  = 10 * time.Second
	maxResponse   = 64 << 20
)

var errSilent = errors.New("not responding")

// endpoint is what the links of all users to one node have in common.
//
// Each call follows a cheap probe on another connection, which tells a paused or partitioned node from a slow
// query. Callers share the probe in flight, so a silent node delays only the first of them; and the probe
// outlives them, so a slow handshake still completes.
type endpoint struct {
	cfg    peer.Config
	probes *peer.Client
	quota  *fetchQuota // nil for a controller

	closed context.Context
	close  context.CancelFunc // also closes all links

	mu       sync.Mutex
	inFlight *probe
}

type probe struct {
	overdue time.Time
	done    chan struct{}
	err     error
}

// newEndpoint returns an endpoint that closes at the latest when ctx ends.
func newEndpoint(ctx context.Context, addr func() (string, error), network transport.Network) *endpoint {
	cfg := peer.Config{
		Addr: addr, Network: network, ClientID: clientID, Idempotent: true,
		MaxResponseBytes: maxResponse, MaxBackoff: 10 * time.Millisecond,
		// Later versions of Fetch and OffsetFetch name topics only by id.
		MaxVersions: map[kmsg.Key]int16{kmsg.ApiVersions: 0, kmsg.Fetch: 12, kmsg.OffsetFetch: 8},
	}
	e := &endpoint{cfg: cfg, probes: peer.New(cfg)}
	e.closed, e.close = context.WithCancel(ctx)
	context.AfterFunc(e.closed, e.probes.Close)
	return e
}

// checkAlive returns the outcome of a probe.
func (e *endpoint) checkAlive() error {
	p := e.probe()
	select {
	case <-p.done:
		return p.err
	case <-time.After(time.Until(p.overdue)):
		return errSilent
	}
}

func (e *endpoint) probe() *probe {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.inFlight != nil {
		return e.inFlight
	}
	p := &probe{overdue: time.Now().Add(probePatience), done: make(chan struct{})}
	e.inFlight = p
	go func() { // Closing the endpoint ends the call.
		ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
		defer cancel()
		_, p.err = e.probes.Call(ctx, kmsg.NewPtrApiVersionsRequest())
		if cause := errors.Unwrap(p.err); cause != nil {
			p.err = cause // The name of the probe's API would only distract.
		}
		e.mu.Lock()
		e.inFlight = nil
		e.mu.Unlock()
		close(p.done)
	}()
	return p
}
