package certs

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/security/tlsinfo"
)

// expiryWarning is how long before its expiry a certificate is reported.
const expiryWarning = 30 * 24 * time.Hour

// Problem is a fault that Inspect found.
type Problem struct {
	Fatal        bool // connections fail now
	What, Remedy string
	kind         faultKind
}

// faultKind is the step of a peer's verification that a Problem concerns.
type faultKind int

const (
	faultDates faultKind = iota
	faultTrust
	faultServerUsage
	faultClientUsage
	faultHost
	faultUser
)

// Use says how a key store's certificates are used.
type Use struct {
	Hosts []string // the names under which peers reach this server
	// BetweenNodes is set if other nodes connect to this listener. They are assumed to have the same TLS
	// settings, so a certificate that these settings reject is a fatal problem.
	BetweenNodes bool
	// CheckUser, if set, fails for a client certificate that lacks the rights of a node.
	CheckUser func(*x509.Certificate) error
	// CheckHost, if set, takes the place of the options' rules for host names.
	CheckHost func(c *x509.Certificate, host string) error
	// Peers returns the addresses of this listener on other nodes, and Dial connects to one without TLS.
	Peers func() []string
	Dial  func(ctx context.Context, addr string) (net.Conn, error)
}

// Inspect looks for what will make handshakes fail, now or soon. It leaves load errors to New.
func Inspect(options Options, use Use, now time.Time) []Problem {
	m, err := load(options)
	if err != nil {
		return nil
	}
	in := &inspection{material: m, use: use, now: now}
	in.check(m.pairs)
	return append(in.problems, slices.DeleteFunc(m.inspectTrustStore(now), in.hasReported)...)
}

// inspectTrustStore finds certificates that are ignored, and those that expire. An expired one still serves
// as an anchor, as in Java, but clients of other kinds refuse it.
func (m *material) inspectTrustStore(now time.Time) []Problem {
	in := &inspection{material: m, now: now}
	if m.skipped != nil {
		in.report(faultTrust, false, fmt.Sprintf("ignoring a trusted certificate that Kalda cannot use: %v", m.skipped),
			"Remove it from the trust store, or replace that certificate authority if it signed the certificates of peers.")
	}
	for _, c := range m.watchedAnchors() {
		in.checkExpiry(c)
	}
	return in.problems
}

// watchedAnchors returns the trusted certificates whose expiry matters. A copy of the public authorities
// always holds some that expire, and that nobody here uses.
func (m *material) watchedAnchors() []*x509.Certificate {
	const publicBundleSize = 20
	if m.anchors == nil || len(m.anchors.certs) >= publicBundleSize {
		return nil
	}
	return m.anchors.certs
}

type inspection struct {
	*material
	use      Use
	now      time.Time
	problems []Problem
}

func (in *inspection) hasReported(problem Problem) bool {
	return slices.ContainsFunc(in.problems, func(p Problem) bool { return p.What == problem.What })
}

func (in *inspection) report(kind faultKind, fatal bool, what, remedy string) {
	if problem := (Problem{fatal, what, remedy, kind}); !in.hasReported(problem) {
		in.problems = append(in.problems, problem)
	}
}

func (in *inspection) checkExpiry(c *x509.Certificate) {
	const remedy = "Replace it in its store. The server reloads the file without a restart."
	if err := checkDates(c, in.now); err != nil {
		in.report(faultDates, !in.anchors.contains(c), err.Error(), remedy)
	} else if left := c.NotAfter.Sub(in.now); left < expiryWarning {
		in.report(faultDates, false, fmt.Sprintf("certificate %s expires in %.0f days, at %s",
			tlsinfo.SubjectName(c), left.Hours()/24, c.NotAfter.Format(time.RFC3339)), remedy)
	}
}

func selfIssued(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, c.RawIssuer) }

func (in *inspection) checkChain(chain []*x509.Certificate) {
	for _, c := range chain {
		in.checkExpiry(c)
	}
	name, last := tlsinfo.SubjectName(chain[0]), chain[len(chain)-1]
	if checkDates(chain[0], in.now) != nil {
		return
	}
	if err := in.anchors.checkSignatureAlgorithms(chain); err != nil {
		in.report(faultTrust, in.use.BetweenNodes, err.Error(), "Java clients accept it, but many others do not.")
		return
	}
	encoded, err := in.anchors.verify(chain, x509.ExtKeyUsageAny, in.now)
	path, _ := parseCertificates(encoded)
	_, untrusted := errors.AsType[x509.UnknownAuthorityError](err)
	switch {
	case untrusted && !selfIssued(last):
		in.report(faultTrust, in.use.BetweenNodes,
			fmt.Sprintf("the chain of %s is incomplete: the next certificate, %s, is in neither store", name, last.Issuer),
			"Add the intermediate certificates to the key store, or the root to the trust store.")
	case untrusted && !in.use.BetweenNodes: // The trust store is for clients' certificates.
	case err != nil:
		in.report(faultTrust, true, fmt.Sprintf("certificate %s is not trusted: %v", name, err),
			"Add its authority to every node's trust store, or have it issued again.")
	case len(path) > len(chain) && !selfIssued(path[len(chain)]):
		in.report(faultTrust, false,
			fmt.Sprintf("the chain of %s is incomplete: %s is only in the trust store", name, last.Issuer),
			"Add it to the key store, or clients that trust only the root will fail.")
	}
	for _, c := range path {
		in.checkExpiry(c)
	}
}

// check inspects these chains, and whether the key store suits its use.
func (in *inspection) check(pairs []tls.Certificate) {
	if len(pairs) == 0 {
		return
	}
	for i := range pairs {
		chain, _ := parseCertificates(pairs[i].Certificate) // load has parsed them before
		in.checkChain(chain)
	}
	if len(in.use.Hosts) > 0 {
		in.checkUsage(faultServerUsage, in.pairs[0].Leaf, x509.ExtKeyUsageServerAuth)
	}
	if in.use.BetweenNodes && in.options.ClientAuth != ClientAuthNone {
		in.checkAsClient(in.clientPairs[0].Leaf)
	}
	in.checkHosts()
}

func (in *inspection) checkAsClient(c *x509.Certificate) {
	in.checkUsage(faultClientUsage, c, x509.ExtKeyUsageClientAuth)
	if in.use.CheckUser == nil {
		return
	}
	if err := in.use.CheckUser(c); err != nil {
		in.report(faultUser, true, err.Error(), "Have it issued with the previous subject.")
	}
}

func (in *inspection) checkUsage(kind faultKind, c *x509.Certificate, usage x509.ExtKeyUsage) {
	if err := checkUsage(c, usage); err != nil {
		in.report(kind, !in.anchors.contains(c), err.Error(),
			"Have it issued with digitalSignature, serverAuth and clientAuth.")
	}
}

func (in *inspection) checkHosts() {
	verify, nodesVerify := in.options.VerifyHostname, !in.options.SkipHostnameVerification
	if in.use.CheckHost != nil {
		verify, nodesVerify = in.use.CheckHost, true
	}
	for _, host := range in.use.Hosts {
		var err error
		for i := range in.pairs {
			if err = verify(in.pairs[i].Leaf, host); err == nil {
				break
			}
		}
		if err != nil {
			in.report(faultHost, in.use.BetweenNodes && nodesVerify, err.Error(),
				"Have it issued with "+host+" as a subject alternative name: peers that verify names reject it.")
		}
	}
}
