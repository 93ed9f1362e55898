package security

import (
	"crypto/tls"
	"errors"

	"github.com/kalda/kalda/internal/security/certs"
)

// Authenticates reports whether the server is set up to check who its clients are.
func (c *Clients) Authenticates() bool {
	return c.SASL != nil || len(c.Required) > 0 || c.AsksForCertificates()
}

// AsksForCertificates reports whether a client port takes certificates.
func (c *Clients) AsksForCertificates() bool {
	return c.TLS != nil && c.TLS.Options.ClientAuth != certs.ClientAuthNone
}

// NeedsCertificate reports whether no client gets in without a certificate.
func (c *Clients) NeedsCertificate() bool {
	return c.z.ClientAddr == "" && c.TLS != nil && c.TLS.Options.ClientAuth == certs.ClientAuthRequired
}

// loadConsole returns the TLS configuration of kalda.http.listener, which is as strict as the client ports.
func (l *loader) loadConsole(c *Clients) (*tls.Config, error) {
	if !l.z.Bool("kalda.http.ssl.enable") {
		return nil, nil
	}
	if c.AsksForCertificates() && c.TLS.verifyClients {
		return nil, errors.New("kalda.http.ssl.enable does not support ssl.clientHostnameVerification")
	}
	t, err := l.loadHTTPS("ssl.", c.NeedsCertificate(), c.AsksForCertificates())
	if err != nil {
		return nil, err
	}
	return t.provider.ServerConfig(), nil
}
