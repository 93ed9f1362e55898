package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/security/tlsinfo"
)

// ClientAuth says whether a server asks for a client certificate. One that is presented must be trusted.
type ClientAuth int

// Kafka's none, requested and required; ZooKeeper's none, want and need.
const (
	ClientAuthNone ClientAuth = iota
	ClientAuthRequested
	ClientAuthRequired
)

// Options are the TLS settings of one listener or client.
type Options struct {
	KeyStore                 Store
	TrustStore               Store    // default: the operating system's authorities
	Protocols                []string // Java's names; default: TLSv1.2 and TLSv1.3
	CipherSuites             []string // Java's names; default: Go's
	JVM                      JVMSettings
	ClientAuth               ClientAuth
	SkipHostnameVerification bool         // a client still verifies the server's chain
	OneWildcard              bool         // a name with several wildcards matches no host
	Log                      *slog.Logger // receives reloads; may be nil
}

// Provider supplies TLS configurations from stores that may change. A handshake checks the files first, so a
// Provider needs no goroutine. Established connections keep what they negotiated.
type Provider struct {
	current   atomic.Pointer[material]
	use       atomic.Pointer[func() Use]
	reloadErr atomic.Pointer[error] // nil while the files are in use

	gate reloadGate
	mu   sync.Mutex // serializes loading
}

// material is one immutable load of the stores.
type material struct {
	options Options
	files   []os.FileInfo
	server  *tls.Config

	policy, clientPolicy policy

	pairs       []tls.Certificate // in a server's order of preference
	clientPairs []tls.Certificate // the same in a client's
	anchors     *anchors
	skipped     error // why a certificate of the trust store was left out
}

// New loads the stores and checks the settings.
func New(options Options) (*Provider, error) {
	p := &Provider{}
	if err := p.Update(options); err != nil {
		return nil, err
	}
	return p, nil
}

// Update switches to new settings, or returns an error and keeps the old ones.
func (p *Provider) Update(options Options) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.updateLocked(options)
}

func (p *Provider) updateLocked(options Options) error {
	options.Log = cmp.Or(options.Log, slog.New(slog.DiscardHandler))
	m, err := load(options)
	if err != nil {
		return err
	}
	if err := m.checkValidity(); err != nil {
		if old := p.current.Load(); old != nil && old.checkValidity() == nil {
			return err
		}
		options.Log.Error("peers will reject this certificate", "error", err)
	}
	use := p.currentUse()
	if err := p.checkSuccessor(m, use); err != nil {
		p.keepKeys(m)
		return err
	}
	if err := p.checkWithPeers(m, use); err != nil {
		return err
	}
	for _, problem := range m.inspectTrustStore(time.Now()) {
		options.Log.Warn(problem.What, "truststore", options.TrustStore.String())
	}
	p.current.Store(m)
	p.reloadErr.Store(nil)
	return nil
}

func load(options Options) (m *material, err error) {
	// The files are examined before they are read, so that a write in between causes another reload.
	m = &material{options: options, files: statFiles(&options)}
	if m.policy, err = options.JVM.server.policyFor(&options); err != nil {
		return nil, err
	}
	if m.clientPolicy, err = options.JVM.client.policyFor(&options); err != nil {
		return nil, err
	}
	if !options.KeyStore.IsZero() {
		pairs, err := options.KeyStore.KeyPairs()
		if err != nil {
			return nil, err
		}
		m.pairs = usableFirst(pairs, x509.ExtKeyUsageServerAuth, time.Now())
		m.clientPairs = usableFirst(pairs, x509.ExtKeyUsageClientAuth, time.Now())
	}
	m.server = m.policy.config()
	m.server.Certificates = m.pairs
	if !options.TrustStore.IsZero() {
		var trusted []*x509.Certificate
		if trusted, m.skipped, err = options.TrustStore.readTrusted(); err != nil {
			return nil, err
		}
		m.anchors = newAnchors(trusted)
		m.server.ClientCAs = m.anchors.subjects
	}
	// verifyClient replaces Go's verification, so a connection has PeerCertificates but no VerifiedChains.
	m.server.VerifyConnection = m.verifyClient
	switch options.ClientAuth {
	case ClientAuthNone:
	case ClientAuthRequested:
		m.server.ClientAuth = tls.RequestClientCert
	default:
		m.server.ClientAuth = tls.RequireAnyClientCert
	}
	return m, nil
}

func (m *material) verifyClient(state tls.ConnectionState) error {
	if chain := state.PeerCertificates; len(chain) > 0 {
		if _, err := m.anchors.verify(chain, x509.ExtKeyUsageClientAuth, time.Now()); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
		}
	}
	return m.policy.verify(state)
}

func (m *material) checkValidity() error {
	if len(m.pairs) == 0 || m.anchors.contains(m.pairs[0].Leaf) {
		return nil
	}
	if err := checkDates(m.pairs[0].Leaf, time.Now()); err != nil {
		return fmt.Errorf("key store %s: %w", m.options.KeyStore, err)
	}
	return nil
}

func statFiles(o *Options) (files []os.FileInfo) {
	for _, path := range append(o.KeyStore.files(), o.TrustStore.Path) {
		if info, err := os.Stat(path); err == nil {
			files = append(files, info)
		}
	}
	return files
}

func unchanged(a, b os.FileInfo) bool {
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

// refresh returns the current material, after reloading it if a file has changed.
func (p *Provider) refresh() *material {
	if !p.gate.enter() {
		return p.current.Load()
	}
	defer p.gate.leave()
	if !p.mu.TryLock() {
		return p.current.Load() // Update is loading other stores.
	}
	defer p.mu.Unlock()
	m := p.current.Load()
	o := &m.options
	if p.reloadErr.Load() == nil && slices.EqualFunc(m.files, statFiles(o), unchanged) {
		return m
	}
	err := p.updateLocked(*o)
	if err == nil {
		o.Log.Info("reloaded TLS stores", "keystore", o.KeyStore.Path, "truststore", o.TrustStore.Path)
		return p.current.Load()
	}
	previous := p.reloadErr.Swap(&err)
	if previous == nil || (*previous).Error() != err.Error() {
		o.Log.Error("cannot reload TLS stores; keeping the previous certificates", "error", err)
	}
	return p.current.Load()
}

// Leaf returns the certificate in use, or nil if there is no key store.
func (p *Provider) Leaf() *x509.Certificate {
	if m := p.refresh(); len(m.pairs) > 0 {
		return m.pairs[0].Leaf
	}
	return nil
}

// Trusts checks that the certificates of other lead to p's trust store. It does not look at host names.
func (p *Provider) Trusts(other *Provider) error {
	return p.current.Load().trusts(other.current.Load())
}

func (m *material) trusts(other *material) error {
	pairs := other.pairs
	for i := range pairs {
		chain, _ := parseCertificates(pairs[i].Certificate)
		if _, err := m.anchors.verify(chain, x509.ExtKeyUsageAny, time.Now()); err != nil {
			return fmt.Errorf("certificate %s: %w", tlsinfo.SubjectName(pairs[i].Leaf), err)
		}
	}
	return nil
}

// CheckBetweenNodes fails if other Kalda nodes with these stores would refuse the certificate for its
// signature algorithm, which Apache's servers accept.
func (p *Provider) CheckBetweenNodes() error {
	m := p.current.Load()
	if len(m.pairs) == 0 {
		return nil
	}
	chain, _ := parseCertificates(m.pairs[0].Certificate)
	if err := m.anchors.checkSignatureAlgorithms(chain); err != nil {
		return fmt.Errorf("key store %s: %w", m.options.KeyStore, err)
	}
	return nil
}

// ServerConfig returns a listener's configuration, which follows reloads and updates.
func (p *Provider) ServerConfig() *tls.Config {
	forClient := func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		m := p.refresh()
		return m.policy.forClient(m.server, hello), nil
	}
	return &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: forClient}
}

// AcceptConfig returns the configuration for one accepted connection. The caller may change it, but a new
// VerifyConnection must call the old one, which verifies the client's certificate.
func (p *Provider) AcceptConfig() *tls.Config {
	m := p.refresh()
	c := m.server.Clone()
	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		return m.policy.forClient(c, hello), nil
	}
	return c
}

// ClientConfig returns the configuration for one connection to host, which has no port.
func (p *Provider) ClientConfig(host string) *tls.Config {
	m := p.refresh()
	c := m.clientPolicy.clientConfig()
	c.ServerName, c.Certificates = host, m.clientPairs
	// VerifyConnection replaces Go's verification, whose host name rules differ from Java's.
	c.InsecureSkipVerify = true
	c.VerifyConnection = func(state tls.ConnectionState) error {
		chain := state.PeerCertificates
		_, err := m.anchors.verify(chain, x509.ExtKeyUsageServerAuth, time.Now())
		if err == nil && !m.options.SkipHostnameVerification {
			err = m.options.VerifyHostname(chain[0], host)
		}
		if err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
		}
		return m.clientPolicy.verify(state)
	}
	return c
}
