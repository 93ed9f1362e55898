package healthquery

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/transport"
)

// Links keeps one connection to each node between collections.
type Links = peer.Pool[meta.NodeID]

// NewLinks returns Links that call any address which they are given, whether its node is fenced or not.
// network has the observer's TLS and SASL settings. With a clusterID, nodes must confirm who they are.
func NewLinks(network transport.Network, clusterID string, callTimeout time.Duration) *Links {
	return &Links{ClusterID: clusterID, Timeout: callTimeout, Client: peer.Config{
		Network: network, ClientID: "kalda-health", Idempotent: true, MaxBackoff: 10 * time.Millisecond,
		// Later versions of the fetches need topic ids.
		MaxVersions: map[kmsg.Key]int16{kmsg.ApiVersions: 0, kmsg.Fetch: 12, kmsg.OffsetFetch: 9},
	}}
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
