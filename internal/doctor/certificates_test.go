package doctor

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/security/certs/certtest"
)

func TestCertificates(t *testing.T) {
	ca := certtest.NewCA(t)
	kafka := func(key, trust string) *patient {
		p := healthy(t)
		p.conf["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL"
		p.conf["listener.name.controller.ssl.keystore.location"], p.conf["ssl.truststore.location"] = key, trust
		p.conf["ssl.keystore.type"], p.conf["ssl.truststore.type"] = "PEM", "PEM"
		return p
	}
	zooKeeper := func(key, trust string) *patient {
		p, _ := stoppedMember(t)
		p.conf["sslQuorum"], p.conf["server.1"] = "true", "localhost:2888:3888"
		p.conf["ssl.quorum.keyStore.location"], p.conf["ssl.quorum.trustStore.location"] = key, trust
		return p
	}
	for _, server := range []func(key, trust string) *patient{kafka, zooKeeper} {
		good, trust := ca.Issue("localhost").Path, ca.TrustStore().Path
		late := server(good, trust)
		late.host.Now = func() time.Time { return ca.Certificate.NotAfter.AddDate(0, 0, -7) }
		for want, p := range map[string]*patient{
			"": server(good, trust), "CN=localhost expires in 7 days": late,
			"not for localhost": server(ca.Issue("other").Path, trust), "incomplete": server(good, certtest.NewCA(t).TrustStore().Path),
			"no private key": server(trust, trust),
		} {
			findings := p.examine().Findings
			found := slices.ContainsFunc(findings, func(f Finding) bool {
				return (f.Check == "tls" || f.Check == "security") && strings.Contains(f.What, want)
			})
			if found != (want != "") {
				t.Errorf("want %q in %+v", want, findings)
			}
		}
	}
}
