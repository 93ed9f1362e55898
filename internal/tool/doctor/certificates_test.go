package doctor

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/zkmeta"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/kafka/storage"
	"github.com/kalda/kalda/internal/security/certs/certtest"
)

func TestCertificates(t *testing.T) {
	ca := certtest.NewCA(t)
	kafka := func(key, trust string) *testNode {
		p := newHealthyNode(t)
		p.conf["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL"
		p.conf["listener.name.controller.ssl.keystore.location"], p.conf["ssl.truststore.location"] = key, trust
		p.conf["ssl.keystore.type"], p.conf["ssl.truststore.type"] = "PEM", "PEM"
		return p
	}
	dynamicStore := func(key, trust string) *testNode {
		p := kafka(ca.Issue("localhost").Path, trust)
		img, _, err := meta.Empty().Apply(0, 1, 0, zkmeta.EncodeRecords([]record.Metadata{
			&record.FeatureLevel{Name: meta.FeatureMetadata, Level: 21},
			&record.Config{
				ResourceType: int8(meta.ConfigBroker), ResourceName: "1",
				Name: "listener.name.controller.ssl.keystore.location", Value: &key,
			},
		}))
		p.must(err)
		p.must(os.RemoveAll(p.path("__cluster_metadata-0")))
		p.must(storage.WriteSnapshot(p.host.FS, p.path("__cluster_metadata-0"), img))
		return p
	}
	zooKeeper := func(key, trust string) *testNode {
		p, _ := stoppedMember(t)
		p.conf["sslQuorum"], p.conf["server.1"] = "true", "localhost:2888:3888"
		p.conf["ssl.quorum.keyStore.location"], p.conf["ssl.quorum.trustStore.location"] = key, trust
		return p
	}
	kafkaHTTPS := func(key, trust string) *testNode {
		p := newHealthyNode(t)
		p.conf["kalda.http.listener"], p.conf["kalda.http.ssl.enable"] = "localhost:9404", "true"
		p.conf["listener.name.http.ssl.keystore.location"], p.conf["ssl.truststore.location"] = key, trust
		p.conf["ssl.keystore.type"], p.conf["ssl.truststore.type"] = "PEM", "PEM"
		return p
	}
	zooKeeperHTTPS := func(prefix string, settings map[string]string) func(key, trust string) *testNode {
		return func(key, trust string) *testNode {
			p, _ := stoppedMember(t)
			maps.Copy(p.conf, settings)
			p.conf[prefix+"keyStore.location"], p.conf[prefix+"trustStore.location"] = key, trust
			return p
		}
	}
	for _, server := range []func(key, trust string) *testNode{
		kafka, dynamicStore, zooKeeper, kafkaHTTPS,
		zooKeeperHTTPS("ssl.", map[string]string{"kalda.http.listener": "localhost:9414", "kalda.http.ssl.enable": "true"}),
		zooKeeperHTTPS("ssl.quorum.", map[string]string{"admin.forceHttps": "true", "server.1": "localhost:2888:3888"}),
		zooKeeperHTTPS("metricsProvider.ssl.", map[string]string{
			"metricsProvider.className": "PrometheusMetricsProvider", "metricsProvider.httpsPort": "7000",
			"metricsProvider.httpHost": "localhost",
		}),
	} {
		good, trust := ca.Issue("localhost").Path, ca.TrustStore().Path
		late := server(good, trust)
		late.host.Now = func() time.Time { return ca.Certificate.NotAfter.AddDate(0, 0, -7) }
		for want, p := range map[string]*testNode{
			"": server(good, trust), "CN=localhost expires in 7 days": late,
			"not for localhost": server(ca.Issue("other").Path, trust), "incomplete": server(good, certtest.NewCA(t).TrustStore().Path),
			"no private key": server(trust, trust),
		} {
			findings := p.examine().Findings
			found := slices.ContainsFunc(findings, func(f Finding) bool {
				return (f.Check == "tls" || f.Check == "security") && strings.Contains(f.Problem, want)
			})
			if found != (want != "") {
				t.Errorf("want %q in %+v", want, findings)
			}
		}
	}
}

func TestCertificateOfABrokerForItsControllers(t *testing.T) {
	ca, p := certtest.NewCA(t), newHealthyNode(t)
	maps.Copy(p.conf, map[string]string{
		"process.roles": "broker", "listeners": "PLAINTEXT://127.0.0.1:40011", "controller.quorum.voters": "2@c:1",
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL", "ssl.keystore.type": "PEM",
		"listener.name.controller.ssl.keystore.location": ca.Issue("localhost").Path,
	})
	p.host.Now = func() time.Time { return ca.Certificate.NotAfter.AddDate(0, 0, 1) }
	findings := p.examine().Findings
	if !slices.ContainsFunc(findings, func(f Finding) bool { return strings.Contains(f.Problem, "expired") }) {
		t.Errorf("the findings are %+v; want one about an expired certificate", findings)
	}
}

func TestBrokerClock_IsReadOverHTTPS(t *testing.T) {
	ca := certtest.NewCA(t)
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	p := newHealthyNode(t)
	p.conf["kalda.http.listener"] = strings.Replace(server.Listener.Addr().String(), "127.0.0.1", "localhost", 1)
	p.conf["kalda.http.ssl.enable"] = "true"
	p.conf["ssl.keystore.location"] = ca.Issue("localhost").Path
	p.conf["ssl.truststore.location"] = ca.TrustStore().Path
	p.conf["ssl.keystore.type"], p.conf["ssl.truststore.type"] = "PEM", "PEM"
	p.host.HTTPDate = httpDate
	p.host.Now = func() time.Time { return time.Now().Add(time.Hour) }
	p.saveConfig()
	x := &examination{options: &p.options, host: &p.host}
	x.loadConfig(t.Context())
	x.checkSecurity(t.Context())
	server.TLS = x.httpsStores.ServerConfig()
	server.StartTLS()
	defer server.Close()
	x.checkBrokerClock(t.Context(), "localhost:9092")
	if !x.has(Warning, "clock", "differ by", "") {
		t.Errorf("the findings are %+v; want a warning that the clocks differ", x.Findings)
	}
}
