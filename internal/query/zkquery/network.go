package zkquery

import (
	"context"
	"crypto/tls"
	"net"
	"slices"

	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/transport"
	"github.com/kalda/kalda/internal/zkclient"
)

// NetworkOf returns the network for four-letter words to a session's servers, with the session's TLS.
func NetworkOf(session zkclient.Config) transport.Network {
	if session.Security.TLS == nil {
		return session.Network
	}
	return tlsNetwork{session.Network, session.Security.TLS, session.Servers}
}

// WithTLS returns a network for four-letter words to secure client ports.
func WithTLS(network transport.Network, config func(host string) *tls.Config) transport.Network {
	return tlsNetwork{Network: network, config: config}
}

// TLSAddrOf is like ClientAddrOf, for the secure client port.
func TLSAddrOf(member zoocfg.Server, all zoocfg.Members, ownSecureAddr string) string {
	member.ClientAddr = member.SecureAddr
	return ClientAddrOf(member, all, ownSecureAddr)
}

type tlsNetwork struct {
	transport.Network
	config func(host string) *tls.Config
	only   []string // If set, other addresses come from a list of members' plaintext ports.
}

// Dial implements transport.Network.
func (n tlsNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, addr)
	isPlain := n.only != nil && !slices.Contains(n.only, addr)
	if err != nil || isPlain {
		return conn, err
	}
	host, _, _ := net.SplitHostPort(addr)
	return tls.Client(conn, n.config(host)), nil
}
