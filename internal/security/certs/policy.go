package certs

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
)

// policy is the permitted protocol versions and cipher suites.
type policy struct {
	versions []uint16      // not empty
	suites   []uint16      // nil: Go's defaults
	groups   []tls.CurveID // for the key exchange; nil: Go's defaults
	maxChain int           // certificates that a peer may send; 0: any number
}

// newPolicy translates Java's names. What Go does not implement is left out, as long as something remains:
// that permits less than was configured, never more.
func newPolicy(protocols, suites []string) (p policy, err error) {
	if p.versions, err = parseProtocols(protocols); err != nil || len(suites) == 0 {
		return p, err
	}
	known, hasTLS12 := append(tls.CipherSuites(), tls.InsecureCipherSuites()...), false
	for _, name := range suites {
		name = strings.TrimSpace(name)
		if !isSuiteName(name) {
			return p, fmt.Errorf("%q is not a cipher suite name such as TLS_AES_128_GCM_SHA256", name)
		}
		i := slices.IndexFunc(known, func(s *tls.CipherSuite) bool { return s.Name == name })
		if i >= 0 && !strings.Contains(name, "_RC4_") && !strings.Contains(name, "_3DES_") {
			p.suites = append(p.suites, known[i].ID)
			hasTLS12 = hasTLS12 || slices.Contains(known[i].SupportedVersions, tls.VersionTLS12)
		}
	}
	hasTLS13 := slices.ContainsFunc(p.suites, isTLS13Suite)
	p.versions = slices.DeleteFunc(p.versions, func(v uint16) bool {
		return v == tls.VersionTLS12 && !hasTLS12 || v == tls.VersionTLS13 && !hasTLS13
	})
	if len(p.versions) == 0 {
		return p, fmt.Errorf("none of the cipher suites %s is supported with the enabled protocols",
			strings.Join(suites, ","))
	}
	return p, nil
}

func isSuiteName(name string) bool {
	return strings.HasPrefix(name, "TLS_") || strings.HasPrefix(name, "SSL_")
}

func parseProtocols(names []string) (versions []uint16, err error) {
	if len(names) == 0 {
		return []uint16{tls.VersionTLS12, tls.VersionTLS13}, nil
	}
	for _, name := range names {
		switch strings.TrimSpace(name) {
		case "TLS":
			versions = append(versions, tls.VersionTLS12, tls.VersionTLS13)
		case "TLSv1.3":
			versions = append(versions, tls.VersionTLS13)
		case "TLSv1.2":
			versions = append(versions, tls.VersionTLS12)
		case "TLSv1.1", "TLSv1", "SSLv3", "SSLv2Hello": // Java too accepts these names and disables them
		default:
			return nil, fmt.Errorf("unknown TLS protocol %q; use TLSv1.2 or TLSv1.3", name)
		}
	}
	if len(versions) == 0 {
		return nil, fmt.Errorf("%s is not supported; enable TLSv1.2 or TLSv1.3", strings.Join(names, ","))
	}
	return versions, nil
}

func (p policy) config() *tls.Config {
	return &tls.Config{
		MinVersion: slices.Min(p.versions), MaxVersion: slices.Max(p.versions), CipherSuites: p.suites,
		CurvePreferences: p.groups, VerifyConnection: p.verify,
		// Connections are long-lived, and a resumed session would outlast a change of the stores.
		SessionTicketsDisabled: true,
	}
}

// clientConfig avoids TLS 1.3 where a server may well choose a disabled suite, because a Go client always
// offers all three.
func (p policy) clientConfig() *tls.Config {
	c := p.config()
	if !p.allows(tls.TLS_AES_128_GCM_SHA256) {
		c.MaxVersion = c.MinVersion
	}
	return c
}

func (p policy) allows(suite uint16) bool { return p.suites == nil || slices.Contains(p.suites, suite) }

func (p policy) verify(state tls.ConnectionState) error {
	if p.maxChain > 0 && len(state.PeerCertificates) > p.maxChain {
		return fmt.Errorf("the peer's chain is longer than the %d that -Djdk.tls.* allows", p.maxChain)
	}
	if !p.allows(state.CipherSuite) {
		return fmt.Errorf("cipher suite %s is not enabled", tls.CipherSuiteName(state.CipherSuite))
	}
	return nil
}
