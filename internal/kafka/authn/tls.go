package authn

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/tlsinfo"
)

func usesTLS(protocol int16) bool { return protocol == config.SSL || protocol == config.SASLSSL }

func usesSASL(protocol int16) bool {
	return protocol == config.SASLPlaintext || protocol == config.SASLSSL
}

// loadTLS reads the key store and the trust store.
func (s settings) loadTLS(protocol int16) (*certs.Provider, error) {
	if err := s.checkTLS(); err != nil {
		return nil, err
	}
	o := TLSOptions(s.Scope, protocol, s.properties)
	o.Log = s.log
	provider, err := certs.New(o)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.blame(&o, err), err)
	}
	return provider, nil
}

// blame names the keys behind options that failed to load.
func (s settings) blame(o *certs.Options, cause error) string {
	keys := [2]string{"ssl.keystore.location", "ssl.keystore.type"}
	if _, err := certs.New(certs.Options{Protocols: o.Protocols, CipherSuites: o.CipherSuites}); err != nil {
		keys = [2]string{"ssl.enabled.protocols", "ssl.cipher.suites"}
	} else if _, err := certs.New(certs.Options{KeyStore: o.KeyStore}); err == nil {
		keys = [2]string{"ssl.truststore.location", "ssl.truststore.type"}
	}
	switch {
	case errors.Is(cause, certs.ErrStorePassword):
		keys[1] = strings.TrimSuffix(keys[1], "type") + "password"
	case errors.Is(cause, certs.ErrKeyPassword):
		keys[1] = "ssl.key.password"
	}
	return s.Spelling(keys[0]) + ", " + s.Spelling(keys[1])
}

func (s settings) checkTLS() error {
	return errors.Join(
		certs.CheckSystemProperties(s.properties),
		s.oneOf("ssl.engine.factory.class", kafkaSecurity+"ssl.DefaultSslEngineFactory",
			kafkaSecurity+"ssl.CommonNameLoggingSslEngineFactory"),
		s.oneOf("ssl.provider", "SunJSSE"),
		s.oneOf("ssl.keymanager.algorithm", "SunX509", "NewSunX509", "PKIX"),
		s.oneOf("ssl.trustmanager.algorithm", "PKIX", "SunPKIX", "SunX509", "X509", "X.509"),
		s.oneOf("ssl.secure.random.implementation", "NativePRNG", "NativePRNGBlocking", "NativePRNGNonBlocking",
			"DRBG", "SHA1PRNG", "Windows-PRNG"),
		// This key selects Java's implementation. ssl.enabled.protocols decides the versions.
		s.oneOf("ssl.protocol", "TLSv1.3", "TLSv1.2", "TLSv1.1", "TLSv1", "TLS", "SSLv3", "SSL"),
	)
}

// checkClientTLS checks the key that only connections to a server use.
func (s settings) checkClientTLS() error {
	return s.oneOf("ssl.endpoint.identification.algorithm", "https", "ldaps")
}

// TLSOptions reads the ssl.* keys of a listener or a tool. properties are Java's system properties.
func TLSOptions(s config.Scope, protocol int16, properties map[string]string) certs.Options {
	o := certs.Options{
		KeyStore: certs.Store{
			Type: s.String("ssl.keystore.type"), Path: s.String("ssl.keystore.location"),
			Password: s.String("ssl.keystore.password"), KeyPassword: s.String("ssl.key.password"),
			Key: s.String("ssl.keystore.key"), Certificates: s.String("ssl.keystore.certificate.chain"),
		},
		TrustStore: certs.Store{
			Type: s.String("ssl.truststore.type"), Path: s.String("ssl.truststore.location"),
			Password: s.String("ssl.truststore.password"), Certificates: s.String("ssl.truststore.certificates"),
		},
		Protocols: s.List("ssl.enabled.protocols"), CipherSuites: s.List("ssl.cipher.suites"),
		SkipHostnameVerification: s.String("ssl.endpoint.identification.algorithm") == "",
	}
	const trust = "javax.net.ssl.trustStore"
	if o.TrustStore.Path == "" && o.TrustStore.Certificates == "" && properties[trust] != "" {
		o.TrustStore = certs.Store{
			Type: cmp.Or(properties[trust+"Type"], "JKS"), Path: properties[trust],
			Password: properties[trust+"Password"],
		}
	}
	if !ignoresClientAuth(s, protocol) {
		switch s.String("ssl.client.auth") {
		case "required":
			o.ClientAuth = certs.ClientAuthRequired
		case "requested":
			o.ClientAuth = certs.ClientAuthRequested
		}
	}
	return o
}

// ignoresClientAuth reports whether ssl.client.auth lacks the listener prefix that SASL_SSL needs (KIP-684).
func ignoresClientAuth(s config.Scope, protocol int16) bool {
	const key = "ssl.client.auth"
	return protocol == config.SASLSSL && s.Spelling(key) == key && s.String(key) != "none"
}

// checkReplacement applies Apache's rules for a certificate that replaces another (KIP-978): the subject is
// the node's principal, and clients verify the alternative names.
func (s settings) checkReplacement(old, next *x509.Certificate) error {
	switch {
	case old == nil:
		return nil
	case next == nil:
		return errors.New("the key store cannot be removed")
	}
	was, is := tlsinfo.SubjectName(old), tlsinfo.SubjectName(next)
	if !strings.EqualFold(was, is) && !s.Bool("ssl.allow.dn.changes") {
		return fmt.Errorf("the subject would change from %s to %s; see ssl.allow.dn.changes", was, is)
	}
	for _, name := range alternativeNames(old) {
		if !slices.Contains(alternativeNames(next), name) && !s.Bool("ssl.allow.san.changes") {
			return fmt.Errorf("the new certificate lacks the name %s; see ssl.allow.san.changes", name)
		}
	}
	return nil
}

func alternativeNames(c *x509.Certificate) []string {
	names := slices.Concat(c.DNSNames, c.EmailAddresses)
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	for _, uri := range c.URIs {
		names = append(names, uri.String())
	}
	return names
}
