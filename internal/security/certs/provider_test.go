package certs_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/internal/security/tlsinfo"
	"github.com/kalda/kalda/internal/transport/memnet"
)

// handshake returns the errors of both sides.
func handshake(t *testing.T, server *tls.Config, client certs.Options, host string) error {
	return connect(t, server, must(certs.New(client)).ClientConfig(host))
}

func connect(t *testing.T, server, client *tls.Config) error {
	network := memnet.New().Host("h")
	ln := must(network.Listen(":1"))
	defer ln.Close()
	served := make(chan error)
	go func() {
		nc := must(ln.Accept())
		defer nc.Close()
		served <- tls.Server(nc, server).Handshake()
	}()
	nc := must(network.Dial(t.Context(), "h:1"))
	defer nc.Close()
	err := tls.Client(nc, client).Handshake()
	return errors.Join(tlsinfo.ExplainHandshake(err), <-served)
}

func expiresIn(d time.Duration) func(*x509.Certificate) {
	return func(c *x509.Certificate) { c.NotAfter = time.Now().Add(d) }
}

func TestVerification(t *testing.T) {
	ca, other := certtest.NewCA(t), certtest.NewCA(t)
	type options = certs.Options
	for _, c := range []struct {
		host, want string
		change     func(server, client *options)
	}{
		{"a.b.test", "<nil>", func(_, _ *options) {}},
		{"cn", "not for cn", func(_, _ *options) {}},
		{"", "not for", func(_, _ *options) {}},
		{"CN", "<nil>", func(s, _ *options) { s.KeyStore = ca.Issue("cn") }},
		{"127.0.0.1", "not for 127", func(s, _ *options) { s.KeyStore = ca.Issue("127.0.0.1") }},
		{"x", "<nil>", func(_, c *options) { c.SkipHostnameVerification = true }},
		{"x", "trust store", func(_, c *options) { c.SkipHostnameVerification, c.TrustStore = true, other.TrustStore() }},
		{"test", "expired", func(s, _ *options) { s.KeyStore = ca.IssueWith(expiresIn(-time.Hour)) }},
		{"a.b.test", "expired", func(_, c *options) { c.KeyStore = ca.IssueWith(expiresIn(-time.Hour)) }},
		{"a.b.test", "provide a certificate", func(_, c *options) { c.KeyStore = other.Issue("me") }},
		{"a.b.test", "<nil>", func(s, c *options) { s.ClientAuth, c.KeyStore = certs.ClientAuthRequested, certs.Store{} }},
		{"a.b.test", "version", func(s, c *options) { s.Protocols, c.Protocols = []string{"TLSv1.3"}, []string{"TLSv1.2", "TLSv1"} }},
		{"a.b.test", "<nil>", func(s, _ *options) {
			s.CipherSuites = []string{"TLS_AES_256_GCM_SHA384", "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"}
		}},
	} {
		server := options{KeyStore: ca.Intermediate().Issue("cn", "*.b.test"), TrustStore: ca.TrustStore(), ClientAuth: certs.ClientAuthRequired}
		client := options{KeyStore: ca.Issue("me"), TrustStore: server.TrustStore}
		c.change(&server, &client)
		expect(t, handshake(t, must(certs.New(server)).ServerConfig(), client, c.host), c.want)
	}
	for want, o := range map[string]options{
		"TLSv1.1 is not supported": {Protocols: []string{"TLSv1.1"}}, "unknown TLS protocol": {Protocols: []string{"1.2"}},
		"not a cipher suite name": {CipherSuites: []string{"AES128-SHA"}}, "none of the cipher suites": {CipherSuites: []string{"TLS_AES_128_CCM_SHA256"}},
	} {
		_, err := certs.New(o)
		expect(t, err, want)
	}
}

func TestReloadKeepsTheOldCertificateUntilAGoodOneComes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		ca := certtest.NewCA(t)
		store, client := ca.Issue("old"), certs.Options{TrustStore: ca.TrustStore()}
		server := must(certs.New(certs.Options{KeyStore: store, Log: slog.New(slog.NewTextHandler(&log, nil))})).ServerConfig()
		for _, step := range [][2]string{
			{write(t, []byte("-----BEGIN PRIV")), "old"}, {ca.IssueWith(expiresIn(-time.Hour)).Path, "old"}, {ca.Issue("new").Path, "new"},
		} {
			check(os.Rename(step[0], store.Path))
			for range 2 {
				time.Sleep(time.Second)
				expect(t, handshake(t, server, client, step[1]), "<nil>")
			}
		}
		if strings.Count(log.String(), "cannot reload") != 2 || strings.Count(log.String(), "reloaded") != 1 {
			t.Error(log.String())
		}
	})
}

func TestInspectStores(t *testing.T) {
	root := certtest.NewCA(t)
	ca := root.Intermediate()
	text := string(must(os.ReadFile(ca.Issue("test").Path)))
	leafOnly := certs.Store{Key: text[:strings.LastIndex(text, "-----BEGIN")]}
	serverOnly := func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }
	inspect := func(key, trust certs.Store) []certs.Problem {
		o := certs.Options{KeyStore: key, TrustStore: trust, ClientAuth: certs.ClientAuthRequired}
		return certs.Inspect(o, certs.Use{Hosts: []string{"test"}, BetweenNodes: true}, time.Now())
	}
	if got := inspect(ca.Issue("test"), root.TrustStore()); got != nil {
		t.Error(got)
	}
	for want, c := range map[string]struct {
		key, trust certs.Store
		fatal      bool
	}{
		"expires in 10 days":      {ca.IssueWith(expiresIn(240 * time.Hour)), root.TrustStore(), false},
		"expired at":              {ca.IssueWith(expiresIn(-time.Hour)), root.TrustStore(), true},
		"[other], not for test":   {ca.Issue("other"), root.TrustStore(), true},
		"is in neither store":     {leafOnly, root.TrustStore(), true},
		"only in the trust store": {leafOnly, root.TrustStore(ca), false},
		"usage clientAuth":        {ca.IssueWith(serverOnly), root.TrustStore(), true},
	} {
		if got := inspect(c.key, c.trust); len(got) != 1 || got[0].Fatal != c.fatal || !strings.Contains(got[0].What, want) {
			t.Errorf("got %v, want %s", got, want)
		}
	}
}
