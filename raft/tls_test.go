package raft

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"
)

// selfSigned returns a configuration that trusts only its own certificate, which is for hosts 1 to 4.
func (c *cluster) selfSigned() *tls.Config {
	public, private, err := ed25519.GenerateKey(nil)
	c.must(err)
	cert := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), DNSNames: []string{host(1), host(2), host(3), host(4)}}
	der, err := x509.CreateCertificate(rand.Reader, cert, cert, public, private)
	c.must(err)
	cert, err = x509.ParseCertificate(der)
	c.must(err)
	roots := x509.NewCertPool()
	roots.AddCert(cert)
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}}
}

func TestTLS(t *testing.T) {
	withCluster(t, 3, func(c *cluster) {
		trusted, other := c.selfSigned(), c.selfSigned()
		c.config.TLS = trusted
		c.startLedByOne()
		c.propose(2, "x")
		c.config.Peers = []Peer{member(1), member(4)}
		for want, cfg := range map[string]*tls.Config{
			"member 1 does not answer": nil,
			"unknown authority":        other,
			"remote error: tls":        {RootCAs: trusted.RootCAs, Certificates: other.Certificates},
		} {
			c.config.TLS = cfg
			c.start(4)
			wantError(c, c.nodes[4].Read(c.within(200*time.Millisecond), nil), want)
			c.stop(4)
		}
		c.config.TLS, c.config.Peers = trusted, []Peer{member(1), member(5)}
		c.start(5)
		c.expect(5, "x")
		wantError(c, c.nodes[1].AddVoter(c.within(time.Second), member(5)), "not host5", ErrNotApplied)
	})
}
