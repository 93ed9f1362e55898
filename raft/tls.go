package raft

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"github.com/kalda/kalda/internal/transport"
)

// serverTLS returns cfg for accepting connections. It demands client certificates unless the user chose a
// policy, because whoever connects is trusted as a member.
func serverTLS(cfg *tls.Config) (*tls.Config, error) {
	if len(cfg.Certificates) == 0 && cfg.GetCertificate == nil && cfg.GetConfigForClient == nil {
		return nil, errors.New("Config.TLS has no certificate")
	}
	cfg = cfg.Clone()
	cfg.ClientAuth = cmp.Or(cfg.ClientAuth, tls.RequireAndVerifyClientCert)
	cfg.ClientCAs = cmp.Or(cfg.ClientCAs, cfg.RootCAs)
	if cfg.ClientCAs == nil && cfg.ClientAuth >= tls.VerifyClientCertIfGiven {
		return nil, errors.New("Config.TLS has neither RootCAs nor ClientCAs, and would trust any public CA")
	}
	return cfg, nil
}

// tlsDialer is a network whose outgoing connections use TLS.
type tlsDialer struct {
	transport.Network
	config *tls.Config
}

func (d tlsDialer) Dial(ctx context.Context, addr string) (net.Conn, error) {
	raw, err := d.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	cfg := d.config.Clone()
	cfg.ServerName = cmp.Or(cfg.ServerName, Peer{Addr: addr}.endpoint().Host)
	conn := tls.Client(raw, cfg)
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, fmt.Errorf("TLS handshake: %w", err)
	}
	return conn, nil
}
