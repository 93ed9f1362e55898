package certs

import (
	"crypto/x509"
	"fmt"
	"net"
	"path"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/security/tlsinfo"
)

// VerifyHostname checks that a certificate is for host. Like Java and unlike Go, it falls back to the common
// name if the certificate has no DNS names. An IP address must always be a subject alternative name.
func VerifyHostname(cert *x509.Certificate, host string) error {
	return new(Options).VerifyHostname(cert, host)
}

// VerifyHostname is the function of that name, restricted by OneWildcard.
func (o *Options) VerifyHostname(cert *x509.Certificate, host string) error {
	names := x509.Certificate{DNSNames: cert.DNSNames, IPAddresses: cert.IPAddresses}
	if len(names.DNSNames) == 0 && cert.Subject.CommonName != "" {
		names.DNSNames = []string{cert.Subject.CommonName}
	}
	matches := func(pattern string) bool {
		return matchesWildcards(pattern, host) && !(o.OneWildcard && strings.Count(pattern, "*") > 1)
	}
	if names.VerifyHostname(host) == nil || slices.ContainsFunc(names.DNSNames, matches) {
		return nil
	}
	valid := slices.Clone(names.DNSNames)
	for _, ip := range names.IPAddresses {
		valid = append(valid, ip.String())
	}
	return fmt.Errorf("certificate %s is valid for %v, not for %s", tlsinfo.SubjectName(cert), valid, host)
}

// matchesWildcards applies Java 17's wildcards, which may be a part of any label but the last, as in
// kafka-*.example.com. One never matches a dot.
func matchesWildcards(pattern, host string) bool {
	lastLabel := pattern[strings.LastIndex(pattern, ".")+1:]
	if lastLabel == "" || strings.Contains(lastLabel, "*") || strings.ContainsAny(pattern+host, `?[\/:`) ||
		net.ParseIP(host) != nil {
		return false
	}
	asPath := func(name string) string { return strings.ReplaceAll(strings.ToLower(name), ".", "/") }
	matched, _ := path.Match(asPath(pattern), asPath(host))
	return matched
}
