package kafkaquery

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/transport"
)

const (
	probePatience = 600 * time.Millisecond // how long after its start a probe is waited for
	probeTimeout  = 10 * time.Second
	callTimeout   = 4 * time.Second
	maxResponse   = 64 << 20
	// groupTimeout is short because these requests are small, and a coordinator holds its replies for as long
	// as a silent follower keeps its log from committing.
	groupTimeout = 750 * time.Millisecond
)

var errSilent = errors.New("not responding")

// link calls one node. Each call follows a cheap probe on another connection, which tells a paused or
// partitioned node from a slow query. Callers share the probe in flight, so a silent node delays only the
// first of them; and the probe outlives them, so a slow handshake still completes.
type link struct {
	cfg                    peer.Config
	probes, groups, others *peer.Client

	mu       sync.Mutex
	inFlight *probe
}

type probe struct {
	overdue time.Time
	done    chan struct{}
	err     error
}

func newLink(addr func() (string, error), network transport.Network) *link {
	cfg := peer.Config{
		Addr: addr, Network: network, ClientID: "kalda-console", Idempotent: true,
		MaxResponseBytes: maxResponse, MaxBackoff: 10 * time.Millisecond,
		// Later versions of Fetch and OffsetFetch name topics only by id.
		MaxVersions: map[kmsg.Key]int16{kmsg.ApiVersions: 0, kmsg.Fetch: 12, kmsg.OffsetFetch: 8},
	}
	return &link{cfg: cfg, probes: peer.New(cfg), groups: peer.New(cfg), others: peer.New(cfg)}
}

func (l *link) close() {
	l.groups.Close()
	l.others.Close()
	l.probes.Close()
}

// Request implements kmsg.Requestor.
func (l *link) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	p := l.probe()
	select {
	case <-p.done:
	case <-time.After(time.Until(p.overdue)):
		return nil, errSilent
	}
	if p.err != nil {
		return nil, p.err
	}
	client, timeout := l.others, callTimeout
	switch kmsg.Key(req.Key()) {
	case kmsg.ListGroups, kmsg.OffsetFetch, kmsg.DescribeGroups, kmsg.ConsumerGroupDescribe,
		kmsg.ShareGroupDescribe, kmsg.DescribeShareGroupOffsets, kmsg.StreamsGroupDescribe:
		client, timeout = l.groups, groupTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	// The time for a handshake does not count against the request.
	if _, err := client.Version(ctx, kmsg.ApiVersions, 0); err != nil {
		return nil, err
	}
	ctx, cancel = context.WithTimeout(ctx, timeout)
	defer cancel()
	resp, err := client.Call(ctx, req)
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("%s timed out", kmsg.NameForKey(req.Key()))
	}
	return resp, err
}

func (l *link) probe() *probe {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.inFlight != nil {
		return l.inFlight
	}
	p := &probe{overdue: time.Now().Add(probePatience), done: make(chan struct{})}
	l.inFlight = p
	go func() { // Closing the link ends the call.
		ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
		defer cancel()
		_, p.err = l.probes.Call(ctx, kmsg.NewPtrApiVersionsRequest())
		if cause := errors.Unwrap(p.err); cause != nil {
			p.err = cause // The name of the probe's API would only distract.
		}
		l.mu.Lock()
		l.inFlight = nil
		l.mu.Unlock()
		close(p.done)
	}()
	return p
}
