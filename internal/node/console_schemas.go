package node

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/query/schemaquery"
	registryclient "github.com/kalda/kalda/internal/registry/client"
	"github.com/kalda/kalda/internal/security/certs"
)

// consoleSchemas returns the schema registry with which the console decodes records, or nil.
func (n *Node) consoleSchemas() (*schemaquery.Source, error) {
	cfg := registryclient.Config{URL: n.cfg.String(setting.KaldaConsoleSchemaRegistryURL)}
	switch {
	case cfg.URL == "" && n.registry == nil:
		return nil, nil
	case cfg.URL == "":
		return &schemaquery.Source{BuiltIn: n.registry.Handler, Memory: n.memory}, nil
	}
	if user := n.cfg.String(setting.KaldaConsoleSchemaRegistryUsername); user != "" {
		cfg.UserInfo = user + ":" + n.cfg.String(setting.KaldaConsoleSchemaRegistryPassword)
	}
	stores, err := certs.New(certs.Options{
		KeyStore: certs.Store{
			Path:     n.cfg.String(setting.KaldaConsoleSchemaRegistrySSLKeystoreLocation),
			Password: n.cfg.String(setting.KaldaConsoleSchemaRegistrySSLKeystorePassword),
		},
		TrustStore: certs.Store{
			Path:     n.cfg.String(setting.KaldaConsoleSchemaRegistrySSLTruststoreLocation),
			Password: n.cfg.String(setting.KaldaConsoleSchemaRegistrySSLTruststorePassword),
		},
	})
	if err != nil {
		return nil, fmt.Errorf("kalda.console.schema.registry.ssl: %w", err)
	}
	cfg.Transport = registryTransport(stores)
	outside, err := registryclient.New(cfg)
	if err != nil {
		return nil, fmt.Errorf("kalda.console.schema.registry.url: %w", err)
	}
	n.closeAtStop(outside.Close)
	return &schemaquery.Source{Outside: outside, Memory: n.memory}, nil
}

// registryTransport configures TLS for each connection, so that it follows renewed certificates.
func registryTransport(stores *certs.Provider) *http.Transport {
	dialer := &net.Dialer{Timeout: 10 * time.Second}
	return &http.Transport{
		IdleConnTimeout: time.Minute,
		DialContext:     dialer.DialContext,
		DialTLSContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			host, _, _ := net.SplitHostPort(addr) // The transport always adds a port.
			secure := tls.Dialer{NetDialer: dialer, Config: stores.ClientConfig(host)}
			return secure.DialContext(ctx, network, addr)
		},
	}
}
