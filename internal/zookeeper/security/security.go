// Package security loads a ZooKeeper server's key stores and JAAS sections, and runs the TLS and SASL
// handshakes on its ports. Load fails on any protection that is configured but cannot be provided.
package security

import (
	"fmt"
	"log/slog"

	"github.com/kalda/kalda/internal/config/zksetting"
	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/security/zkauth"
)

// Settings is the protection of each of a server's ports.
type Settings struct {
	Clients Clients
	Quorum  Quorum

	Admin, Metrics, Console *TLS // nil without HTTPS
}

// Load reads the files that the configuration names. It opens no connection.
func Load(z *zoocfg.Config, log *slog.Logger) (*Settings, error) {
	logins, err := jaas.FromProperties(z.Properties)
	if err != nil {
		return nil, err
	}
	if warning := logins.Warning(); warning != "" && log != nil {
		log.Warn(warning, "file", z.Properties[jaas.ConfigProperty])
	}
	l, s := &loader{z: z, logins: logins, log: log}, &Settings{}
	if err := l.loadClients(&s.Clients); err != nil {
		return nil, err
	}
	if err := l.loadQuorum(&s.Quorum); err != nil {
		return nil, err
	}
	if err := l.loadHTTP(s); err != nil {
		return nil, err
	}
	if s.Console, err = l.loadConsole(&s.Clients); err != nil {
		return nil, err
	}
	return s, nil
}

type loader struct {
	z      *zoocfg.Config
	logins jaas.File
	log    *slog.Logger
}

func (l *loader) loadHTTP(s *Settings) (err error) {
	z := l.z
	if z.Bool(zksetting.AdminEnableServer) &&
		(z.Bool(zksetting.AdminForceHTTPS) || z.Bool(zksetting.AdminPortUnification)) {
		// As in Apache ZooKeeper, the AdminServer uses the quorum's stores.
		if s.Admin, err = l.loadHTTPS("ssl.quorum.", z.Bool(zksetting.AdminNeedClientAuth), false); err != nil {
			return err
		}
	}
	if z.ServesPrometheus() && z.IsSet(zksetting.MetricsProviderHTTPSPort) {
		want := z.Bool(zksetting.MetricsProviderSSLWantClientAuth) &&
			z.IsSet(zksetting.MetricsProviderSSLTrustStoreLocation)
		need := z.Bool(zksetting.MetricsProviderSSLNeedClientAuth)
		s.Metrics, err = l.loadHTTPS("metricsProvider.ssl.", need, want)
	}
	return err
}

func (l *loader) loadHTTPS(prefix string, needCertificate, wantCertificate bool) (*TLS, error) {
	options, err := zkauth.TLSOptions(prefix, l.z.RawValue)
	switch {
	case err != nil:
		return nil, err
	case needCertificate:
		options.ClientAuth = certs.ClientAuthRequired
	case wantCertificate:
		options.ClientAuth = certs.ClientAuthRequested
	default:
		options.ClientAuth = certs.ClientAuthNone
	}
	options.JVM = certs.JVMSettingsOf(l.z.Properties)
	t := &TLS{Prefix: prefix, Options: options}
	return t, l.loadStores(t)
}

// loadTLS loads the settings of the client ports or the quorum's ports.
func (l *loader) loadTLS(prefix string, reverseDNS, verifyClients zksetting.Bool) (*TLS, error) {
	options, err := zkauth.TLSOptions(prefix, l.z.RawValue)
	if err != nil {
		return nil, err
	}
	options.JVM = certs.JVMSettingsOf(l.z.Properties).ForZooKeeper()
	t := &TLS{
		Prefix: prefix, Options: options, reverseDNS: l.z.Bool(reverseDNS),
		verifyClients: !options.SkipHostnameVerification && l.z.Bool(verifyClients),
	}
	return t, l.loadStores(t)
}

func (l *loader) loadStores(t *TLS) (err error) {
	if err := certs.CheckSystemProperties(l.z.Properties); err != nil {
		return err
	}
	options := t.Options
	switch {
	case options.KeyStore.IsZero():
		return fmt.Errorf("TLS is enabled, but %skeyStore.location is not set", t.Prefix)
	case options.TrustStore.IsZero() && options.ClientAuth != certs.ClientAuthNone:
		// The system's authorities would admit anyone with a public certificate.
		return fmt.Errorf("client certificates are checked, but %strustStore.location is not set", t.Prefix)
	}
	options.Log, options.SkipHostnameVerification = l.log, true // TLS.verifyHost applies ZooKeeper's rules.
	if t.provider, err = certs.New(options); err != nil {
		return fmt.Errorf("%s*: %w", t.Prefix, err)
	}
	return nil
}
