package healthquery

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/transport"
)

// Links keeps one connection to each node between collections. It is safe for concurrent use.
type Links struct {
	Network   transport.Network // with the observer's TLS and SASL settings
	Timeout   time.Duration     // of one call
	ClusterID string            // if set, nodes are asked to confirm who they are

	mu    sync.Mutex
	links map[meta.NodeID]*link
}

type link struct {
	addr    string
	client  *peer.Client
	timeout time.Duration
}

// To returns the way to a node. The id is meta.NoNode if it is unknown.
func (l *Links) To(id meta.NodeID, addr string) kmsg.Requestor {
	l.mu.Lock()
	defer l.mu.Unlock()
	if old := l.links[id]; old != nil {
		if old.addr == addr {
			return old
		}
		old.client.Close()
	}
	if l.links == nil {
		l.links = map[meta.NodeID]*link{}
	}
	l.links[id] = &link{addr: addr, timeout: l.Timeout, client: peer.New(peer.Config{
		Addr: peer.FixedAddr(addr), Network: l.Network, ClientID: "kalda-health", Idempotent: true,
		Identity: peer.FixedIdentity(l.ClusterID, id), MaxBackoff: 10 * time.Millisecond,
		// Later versions of the fetches need topic ids.
		MaxVersions: map[kmsg.Key]int16{kmsg.ApiVersions: 0, kmsg.Fetch: 12, kmsg.OffsetFetch: 9},
	})}
	return l.links[id]
}

// retain closes the connections to all other nodes than the wanted ones.
func (l *Links) retain(wanted func(meta.NodeID) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, link := range l.links {
		if !wanted(id) {
			link.client.Close()
			delete(l.links, id)
		}
	}
}

// Close closes all connections.
func (l *Links) Close() { l.retain(func(meta.NodeID) bool { return false }) }

// Request implements kmsg.Requestor.
func (l *link) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	return l.client.Call(ctx, req)
}

// reason returns an error's text without the operation and the address around it.
func reason(err error) string {
	if dns, ok := errors.AsType[*net.DNSError](err); ok {
		return "the name does not resolve: " + dns.Err
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno.Error()
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return "timed out"
	}
	return err.Error()
}

// gap describes an observation that failed with err.
func gap(what string, err error) health.Gap {
	g := health.Gap{Kind: health.Failed, What: what, Why: reason(err)}
	switch {
	case errors.Is(err, kerr.ClusterAuthorizationFailed), errors.Is(err, kerr.TopicAuthorizationFailed):
		g.Kind, g.Why = health.Denied, "this user is not authorized"
	case errors.Is(err, peer.ErrUnsupportedVersion):
		g.Kind = health.Unavailable
	}
	return g
}
