package authn

import (
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/internal/security/oauth/oauthtest"
)

func TestKeySetThroughJavasProxy(t *testing.T) {
	f, keys := newFixture(t), oauthtest.Start(t).KeySet()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, keys) }))
	defer proxy.Close()
	f.properties["http.proxyHost"], f.properties["http.proxyPort"], _ = net.SplitHostPort(proxy.Listener.Addr().String())
	f.properties["http.nonProxyHosts"] = ""
	f.contains(f.load("SASL_PLAINTEXT", jwksURLKey+"=http://127.0.0.1:1/keys", "sasl.oauthbearer.expected.audience=a",
		"sasl.oauthbearer.expected.issuer=i", "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms=0",
		offer("OAUTHBEARER", oauthModule)), "<nil>")
}

func TestWhatOnlyLinksBetweenNodesRefuse(t *testing.T) {
	f, ca := newFixture(t), certtest.NewCA(t)
	sha1 := ca.IssueWith(func(c *x509.Certificate) { c.SignatureAlgorithm = x509.ECDSAWithSHA1 })
	f.contains(f.load("SSL", keyStore(sha1), "inter.broker.listener.name=X"), "<nil>") // It is the only voter.
	f.expectLog("signed with SHA-1")
	for want, settings := range map[string]string{
		"ssl.endpoint.identification.algorithm": keyStore(ca.Issue("a")) + "\nssl.endpoint.identification.algorithm=none",
		"signed with SHA-1":                     keyStore(sha1) + "\ncontroller.quorum.voters=1@127.0.0.1:9093,2@127.0.0.1:1",
	} {
		f.contains(f.load("SSL", settings, trustStore(ca.TrustStore())), "<nil>")
		f.contains(f.load("SSL", settings, trustStore(ca.TrustStore()), "inter.broker.listener.name=X"), want)
	}
}
