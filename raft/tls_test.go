package raft

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"sync/atomic"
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

func reloading(outer, inner *tls.Config) *tls.Config {
	outer.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return inner, nil }
	return outer
}

func TestEveryTLSConfigurationAuthenticatesBothWays(t *testing.T) {
	for name, configure := range map[string]func(own *tls.Config) *tls.Config{
		"reloaded configuration": func(own *tls.Config) *tls.Config { return reloading(own.Clone(), own) },
		"nothing reloaded":       func(own *tls.Config) *tls.Config { return reloading(own, nil) },
		"reloaded certificate": func(own *tls.Config) *tls.Config {
			return reloading(&tls.Config{RootCAs: own.RootCAs}, &tls.Config{Certificates: own.Certificates})
		},
		"GetCertificate": func(own *tls.Config) *tls.Config {
			get := func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &own.Certificates[0], nil }
			return &tls.Config{RootCAs: own.RootCAs, GetCertificate: get}
		},
		"ClientCAs and InsecureSkipVerify": func(own *tls.Config) *tls.Config {
			return &tls.Config{ClientCAs: own.RootCAs, Certificates: own.Certificates, InsecureSkipVerify: true}
		},
		"InsecureSkipVerify": func(own *tls.Config) *tls.Config {
			own.InsecureSkipVerify, own.ServerName = true, "another"
			return own
		},
		"own verification": func(own *tls.Config) *tls.Config {
			return reloading(&tls.Config{
				InsecureSkipVerify: true, ClientAuth: tls.RequireAnyClientCert,
				VerifyConnection: func(s tls.ConnectionState) error { return verifyChain(own, s.PeerCertificates) },
			}, &tls.Config{Certificates: own.Certificates})
		},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 2, func(c *cluster) {
				trusted := c.selfSigned()
				c.config.TLS = configure(trusted)
				c.start(1, 2)
				c.propose(2, "x")
				c.config.Peers = []Peer{member(1), member(4)}
				c.config.TLS = &tls.Config{RootCAs: trusted.RootCAs, Certificates: c.selfSigned().Certificates}
				c.start(4)
				wantError(c, c.nodes[4].identify(c.ctx(), member(1)).err, "remote error: tls")
				wantError(c, c.nodes[1].identify(c.ctx(), member(4)).err, "unknown authority")
			})
		})
	}
}

func TestRevokedCertificateCannotResumeASession(t *testing.T) {
	withCluster(t, 2, func(c *cluster) {
		own := c.selfSigned()
		own.ClientSessionCache = tls.NewLRUClientSessionCache(4)
		c.config.TLS = own
		c.start(2)
		var revoked atomic.Bool
		c.config.TLS = reloading(own.Clone(), own)
		c.config.TLS.VerifyPeerCertificate = func([][]byte, [][]*x509.Certificate) error {
			if revoked.Load() {
				return errors.New("revoked")
			}
			return nil
		}
		c.start(1)
		c.propose(1, "x")
		revoked.Store(true)
		wantError(c, c.nodes[2].identify(c.ctx(), member(1)).err, "remote error: tls")
		wantError(c, c.nodes[1].identify(c.ctx(), member(2)).err, "revoked")
	})
}

func TestTLS_WithoutRootCAsTheSystemsApply(t *testing.T) {
	for _, cfg := range []*tls.Config{{ClientCAs: x509.NewCertPool()}, {ClientAuth: tls.RequireAnyClientCert}} {
		if client := clientTLS(cfg); client.RootCAs != nil || client.InsecureSkipVerify {
			t.Errorf("with ClientAuth %v, the system's CAs do not verify a called member", cfg.ClientAuth)
		}
	}
}

func TestTLS_BothChecksCanBeTurnedOff(t *testing.T) {
	withCluster(t, 2, func(c *cluster) {
		c.config.TLS = &tls.Config{Certificates: c.selfSigned().Certificates, InsecureSkipVerify: true}
		wantError(c, c.open(1), "neither RootCAs nor ClientCAs")
		c.config.TLS.ClientAuth = tls.RequireAnyClientCert
		c.start(1, 2)
		c.propose(2, "x")
	})
}
