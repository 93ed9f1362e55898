package authn

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/setting"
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
	keys := [2]setting.Any{setting.SSLKeystoreLocation, setting.SSLKeystoreType}
	if _, err := certs.New(certs.Options{Protocols: o.Protocols, CipherSuites: o.CipherSuites}); err != nil {
		keys = [2]setting.Any{setting.SSLEnabledProtocols, setting.SSLCipherSuites}
	} else if _, err := certs.New(certs.Options{KeyStore: o.KeyStore}); err == nil {
		keys = [2]setting.Any{setting.SSLTruststoreLocation, setting.SSLTruststoreType}
	}
	switch {
	case errors.Is(cause, certs.ErrStorePassword):
		keys[1] = setting.Key(strings.TrimSuffix(keys[1].Name(), "type") + "password")
	case errors.Is(cause, certs.ErrKeyPassword):
		keys[1] = setting.SSLKeyPassword
	}
	return s.PrefixedKey(keys[0]) + ", " + s.PrefixedKey(keys[1])
}

func (s settings) checkTLS() error {
	return errors.Join(
		certs.CheckSystemProperties(s.properties),
		s.oneOf(setting.SSLEngineFactoryClass, kafkaSecurity+"ssl.DefaultSslEngineFactory",
			kafkaSecurity+"ssl.CommonNameLoggingSslEngineFactory"),
		s.oneOf(setting.SSLProvider, "SunJSSE"),
		s.oneOf(setting.SSLKeyManagerAlgorithm, "SunX509", "NewSunX509", "PKIX"),
		s.oneOf(setting.SSLTrustManagerAlgorithm, "PKIX", "SunPKIX", "SunX509", "X509", "X.509"),
		s.oneOf(setting.SSLSecureRandomImplementation, "NativePRNG", "NativePRNGBlocking", "NativePRNGNonBlocking",
			"DRBG", "SHA1PRNG", "Windows-PRNG"),
		// This key selects Java's implementation. ssl.enabled.protocols decides the versions.
		s.oneOf(setting.SSLProtocol, "TLSv1.3", "TLSv1.2", "TLSv1.1", "TLSv1", "TLS", "SSLv3", "SSL"),
	)
}

// checkClientTLS checks the key that only connections to a server use.
func (s settings) checkClientTLS() error {
	return s.oneOf(setting.SSLEndpointIdentificationAlgorithm, "https", "ldaps")
}

// TLSOptions reads the ssl.* keys of a listener or a tool. protocol matters only if it is SASL_SSL, where
// ssl.client.auth applies only with the listener's prefix. properties are Java's system properties.
func TLSOptions(s config.Scope, protocol int16, properties map[string]string) certs.Options {
	o := certs.Options{
		KeyStore: certs.Store{
			Type: s.String(setting.SSLKeystoreType), Path: s.String(setting.SSLKeystoreLocation),
			Password: s.String(setting.SSLKeystorePassword), KeyPassword: s.String(setting.SSLKeyPassword),
			Key: s.String(setting.SSLKeystoreKey), Certificates: s.String(setting.SSLKeystoreCertificateChain),
		},
		TrustStore: certs.Store{
			Type: s.String(setting.SSLTruststoreType), Path: s.String(setting.SSLTruststoreLocation),
			Password:     s.String(setting.SSLTruststorePassword),
			Certificates: s.String(setting.SSLTruststoreCertificates),
		},
		Protocols: s.List(setting.SSLEnabledProtocols), CipherSuites: s.List(setting.SSLCipherSuites),
		SkipHostnameVerification: s.String(setting.SSLEndpointIdentificationAlgorithm) == "",
	}
	o.TrustStore = o.TrustStore.OrDefaultTrustStore(properties)
	o.JVM = certs.JVMSettingsOf(properties)
	if !ignoresClientAuth(s, protocol) {
		switch s.String(setting.SSLClientAuth) {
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
	key := setting.SSLClientAuth
	return protocol == config.SASLSSL && s.PrefixedKey(key) == key.Name() && s.String(key) != "none"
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
	if !strings.EqualFold(was, is) && !s.Bool(setting.SSLAllowDNChanges) {
		return fmt.Errorf("the subject would change from %s to %s; ssl.allow.dn.changes=true would allow that", was, is)
	}
	for _, name := range alternativeNames(old) {
		if !slices.Contains(alternativeNames(next), name) && !s.Bool(setting.SSLAllowSANChanges) {
			return fmt.Errorf("the new certificate lacks the name %s; ssl.allow.san.changes=true would allow that", name)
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
