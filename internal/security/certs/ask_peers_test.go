package certs_test

import (
	"crypto/tls"
	"errors"
	"io"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/internal/transport/memnet"
)

type testNode struct {
	*certs.Provider
	options certs.Options
}

func startNode(t *testing.T, network *memnet.Network, ca *certtest.CA, name, peer, protocol string) testNode {
	o := certs.Options{
		KeyStore: ca.Issue(name), TrustStore: ca.TrustStore(),
		ClientAuth: certs.ClientAuthRequired, Protocols: []string{protocol},
	}
	p, host := must(certs.New(o)), network.Host(name)
	peers := func() []string { return []string{peer + ":1", "down:1"} }
	p.SetUse(func() certs.Use { return certs.Use{BetweenNodes: true, Peers: peers, Dial: host.Dial} })
	l := tls.NewListener(must(host.Listen(":1")), p.ServerConfig())
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				io.Copy(io.Discard, conn)
				conn.Close()
			}()
		}
	}()
	return testNode{p, o}
}

func (n testNode) replace(key, trust certs.Store) error {
	check(os.Rename(key.Path, n.options.KeyStore.Path))
	check(os.Rename(trust.Path, n.options.TrustStore.Path))
	time.Sleep(time.Second)
	return n.ReloadError()
}

func TestANewIssuerWaitsForThePeers(t *testing.T) {
	for _, protocol := range []string{"TLSv1.2", "TLSv1.3"} {
		synctest.Test(t, func(t *testing.T) {
			network, old, next := memnet.New(), certtest.NewCA(t), certtest.NewCA(t)
			a := startNode(t, network, old, "a", "b", protocol)
			expect(t, a.replace(old.Issue("a"), old.TrustStore()), "<nil>")
			expect(t, a.replace(next.Issue("a"), next.TrustStore(old)), "no peer has confirmed")

			b := startNode(t, network, old, "b", "a", protocol)
			for _, trust := range []certs.Store{next.TrustStore(old), next.TrustStore()} {
				expect(t, a.replace(next.Issue("a"), trust), "peers would refuse")
				expect(t, errors.Join(a.Trusts(b.Provider), b.Trusts(a.Provider)), "<nil>")
			}

			expect(t, b.replace(next.Issue("b"), next.TrustStore()), "<nil>")
			time.Sleep(2 * time.Second)
			expect(t, errors.Join(a.ReloadError(), a.Trusts(b.Provider), b.Trusts(a.Provider)), "<nil>")
			if a.Trusts(must(certs.New(certs.Options{KeyStore: old.Issue("b")}))) == nil {
				t.Error("the old authority is still trusted")
			}
		})
	}
}
