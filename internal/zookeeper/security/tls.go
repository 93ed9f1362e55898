package security

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/tlsinfo"
	"github.com/kalda/kalda/internal/security/zkauth"
)

// TLS is the settings of one kind of port.
type TLS struct {
	Prefix  string // of its keys in zoo.cfg
	Options certs.Options

	provider      *certs.Provider
	use           certs.Use // zero except between servers
	verifyClients bool      // by host name
	reverseDNS    bool
}

// Certificate returns the certificate that new connections get.
func (t *TLS) Certificate() *x509.Certificate { return t.provider.Leaf() }

// Stores returns the key store and the trust store in use.
func (t *TLS) Stores() *certs.Provider { return t.provider }

// ServerConfig is for a listener that runs its own handshakes. It does not verify clients' host names.
func (t *TLS) ServerConfig() *tls.Config { return t.provider.ServerConfig() }

// ClientConfig returns the configuration for calling the same port of another server.
func (t *TLS) ClientConfig(host string) *tls.Config { return t.provider.ClientConfig(host) }

// TLSConn is an established TLS connection.
type TLSConn struct{ *tls.Conn }

// Close closes the socket. Unlike tls.Conn's, it never waits for a peer that does not read.
func (c *TLSConn) Close() error { return c.NetConn().Close() }

// PeerCertificate returns the peer's verified certificate, or nil.
func (c *TLSConn) PeerCertificate() *x509.Certificate {
	if chain := c.ConnectionState().PeerCertificates; len(chain) > 0 {
		return chain[0]
	}
	return nil
}

// Accept runs the server's handshake, within nc's deadline. If clients' host names are verified, a
// certificate must be for the remote address or for one of hosts.
func (t *TLS) Accept(ctx context.Context, nc net.Conn, hosts ...string) (*TLSConn, error) {
	config := t.provider.AcceptConfig()
	if t.verifyClients {
		t.requireHost(ctx, config, nc, hosts)
	}
	return handshake(ctx, tls.Server(nc, config))
}

func (t *TLS) connect(ctx context.Context, nc net.Conn, host string) (*TLSConn, error) {
	config := t.provider.ClientConfig(host)
	if !t.Options.SkipHostnameVerification {
		t.requireHost(ctx, config, nc, []string{host})
	}
	return handshake(ctx, tls.Client(nc, config))
}

func handshake(ctx context.Context, c *tls.Conn) (*TLSConn, error) {
	if err := c.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("TLS handshake failed: %w", tlsinfo.ExplainHandshake(err))
	}
	return &TLSConn{c}, nil
}

// requireHost checks the name during the handshake, so that the peer gets an alert.
func (t *TLS) requireHost(ctx context.Context, config *tls.Config, nc net.Conn, hosts []string) {
	verifyChain := config.VerifyConnection
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if err := verifyChain(state); err != nil || len(state.PeerCertificates) == 0 {
			return err
		}
		return t.verifyHost(ctx, state.PeerCertificates[0], nc.RemoteAddr(), hosts)
	}
}

func (t *TLS) verifyHost(ctx context.Context, cert *x509.Certificate, remote net.Addr, hosts []string) error {
	ip, _, _ := net.SplitHostPort(remote.String())
	matches := func(host string) bool { return t.Options.VerifyHostname(cert, host) == nil }
	err := certs.VerifyHostname(cert, ip)
	if err == nil || slices.ContainsFunc(hosts, matches) {
		return nil
	}
	if t.reverseDNS && matches(zkauth.CanonicalHost(ctx, ip)) {
		return nil
	}
	if len(hosts) > 0 {
		err = fmt.Errorf("%w or %s", err, strings.Join(hosts, ", "))
	}
	return fmt.Errorf("%w (%shostnameVerification)", err, t.Prefix)
}
