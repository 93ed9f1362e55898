package raft

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"

	"github.com/kalda/kalda/internal/transport"
)

var errNoTrustedCAs = errors.New("Config.TLS has neither RootCAs nor ClientCAs, and would trust any public CA")

// serverTLS returns cfg for accepting connections. It demands client certificates unless the user chose a
// policy, because whoever connects is trusted as a member.
func serverTLS(cfg *tls.Config) (*tls.Config, error) {
	if len(cfg.Certificates) == 0 && cfg.GetCertificate == nil && cfg.GetConfigForClient == nil {
		return nil, errors.New("Config.TLS has no certificate")
	}
	base := cfg.Clone()
	requireAuthentication(base, cfg)
	if base.ClientCAs == nil && base.ClientAuth >= tls.VerifyClientCertIfGiven {
		return nil, errNoTrustedCAs
	}
	if cfg.GetConfigForClient == nil {
		return base, nil
	}
	// crypto/tls uses the callback's result in place of the whole configuration, including ClientAuth.
	base.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		chosen, err := cfg.GetConfigForClient(hello)
		if chosen == nil || err != nil {
			return nil, err
		}
		chosen = chosen.Clone()
		requireAuthentication(chosen, cfg)
		if chosen.ClientCAs == nil && chosen.ClientAuth >= tls.VerifyClientCertIfGiven {
			return nil, errNoTrustedCAs
		}
		return chosen, nil
	}
	return base, nil
}

// requireAuthentication fills in the checks of callers that cfg leaves unset, from outer or the defaults.
func requireAuthentication(cfg, outer *tls.Config) {
	cfg.ClientAuth = cmp.Or(cfg.ClientAuth, outer.ClientAuth, tls.RequireAndVerifyClientCert)
	cfg.ClientCAs = cmp.Or(cfg.ClientCAs, outer.ClientCAs, cfg.RootCAs, outer.RootCAs)
	cfg.MinVersion = cmp.Or(cfg.MinVersion, outer.MinVersion)
	if cfg.VerifyPeerCertificate == nil {
		cfg.VerifyPeerCertificate = outer.VerifyPeerCertificate
	}
	if cfg.VerifyConnection == nil {
		cfg.VerifyConnection = outer.VerifyConnection
	}
	cfg.SessionTicketsDisabled = true // A resumed session would skip VerifyPeerCertificate.
}

// clientTLS returns cfg for calling other members. A node applies whatever its leader sends, so
// InsecureSkipVerify alone does not turn the configured CAs off. Without any, serverTLS has made sure that
// the user has turned the check of callers off too.
func clientTLS(cfg *tls.Config) *tls.Config {
	cfg = cfg.Clone()
	cfg.SessionTicketsDisabled = true
	verifies := !cfg.InsecureSkipVerify || cfg.VerifyPeerCertificate != nil || cfg.VerifyConnection != nil
	if roots := cmp.Or(cfg.RootCAs, cfg.ClientCAs); !verifies && roots != nil {
		cfg.RootCAs = roots
		cfg.VerifyConnection = func(s tls.ConnectionState) error { return verifyChain(cfg, s.PeerCertificates) }
	}
	return cfg
}

// verifyChain verifies a server's certificate without regard to its host name.
func verifyChain(cfg *tls.Config, chain []*x509.Certificate) error {
	options := x509.VerifyOptions{Roots: cfg.RootCAs, Intermediates: x509.NewCertPool()}
	if cfg.Time != nil {
		options.CurrentTime = cfg.Time()
	}
	for _, cert := range chain[1:] {
		options.Intermediates.AddCert(cert)
	}
	_, err := chain[0].Verify(options)
	return err
}

// servedCertificate returns the certificate that the callbacks of cfg choose for hello.
func servedCertificate(cfg *tls.Config, hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if cfg.GetConfigForClient != nil {
		chosen, err := cfg.GetConfigForClient(hello)
		if err != nil {
			return nil, err
		}
		cfg = cmp.Or(chosen, cfg)
	}
	if cfg.GetCertificate != nil {
		if cert, err := cfg.GetCertificate(hello); cert != nil || err != nil {
			return cert, err
		}
	}
	if len(cfg.Certificates) == 0 {
		return new(tls.Certificate), nil // The called member decides whether it needs one.
	}
	return &cfg.Certificates[0], nil
}

// tlsDialer is a network whose outgoing connections use TLS.
type tlsDialer struct {
	transport.Network
	config  *tls.Config
	ownHost string
}

func (d tlsDialer) Dial(ctx context.Context, addr string) (net.Conn, error) {
	raw, err := d.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	cfg := d.config.Clone()
	cfg.ServerName = cmp.Or(cfg.ServerName, Peer{Addr: addr}.endpoint().Host)
	if len(cfg.Certificates) == 0 && cfg.GetClientCertificate == nil {
		cfg.GetClientCertificate = func(r *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return servedCertificate(d.config, &tls.ClientHelloInfo{
				ServerName: d.ownHost, Conn: raw,
				SignatureSchemes: r.SignatureSchemes, SupportedVersions: []uint16{r.Version},
			})
		}
	}
	conn := tls.Client(raw, cfg)
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, fmt.Errorf("TLS handshake: %w", err)
	}
	return conn, nil
}
