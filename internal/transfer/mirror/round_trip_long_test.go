//go:build long

package mirror_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/transfer/mirror"
)

// securedSite has a schema registry, and a listener with TLS for the users "reader" and "writer". They have
// the rights that the manual lists for a source and for a destination.
type securedSite struct {
	*site
	roots *x509.CertPool
}

func newSecuredSite(t *testing.T, id string, properties ...string) securedSite {
	ca := certtest.NewCA(t)
	properties = append(properties,
		"listeners=PLAINTEXT://node1:9092,CONTROLLER://node1:9093,USERS://node1:9094",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_SSL",
		"ssl.keystore.type=PEM", "ssl.keystore.location="+ca.Issue("node", "node1").Path,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:admin;User:ANONYMOUS", "sasl.enabled.mechanisms=PLAIN",
		"listener.name.users.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_admin=pw user_reader=pw user_writer=pw;",
		"kalda.schema.registry.listener=:8081", "kalda.http.plaintext.login.enable=true",
	)
	s := securedSite{roots: x509.NewCertPool(), site: newSite(t, id, 1, properties...)}
	pem, err := os.ReadFile(ca.TrustStore().Path)
	s.check(nil, err)
	s.roots.AppendCertsFromPEM(pem)
	for _, rule := range []*kadm.ACLBuilder{
		kadm.NewACLs().Allow("User:reader").Topics("*").Operations(kadm.OpRead, kadm.OpDescribeConfigs),
		kadm.NewACLs().Allow("User:reader").Groups("*").Operations(kadm.OpDescribe),
		kadm.NewACLs().Allow("User:writer").Topics("*").Operations(kadm.OpAll),
		kadm.NewACLs().Allow("User:writer").Groups("*").Operations(kadm.OpRead),
		kadm.NewACLs().Allow("User:writer").Clusters().Operations(kadm.OpClusterAction),
	} {
		s.check(s.admin.CreateACLs(t.Context(), rule.AllowHosts("*").ResourcePatternType(kadm.ACLPatternLiteral)))
	}
	return s
}

func (s securedSite) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	time.Sleep(5 * time.Millisecond) // Instant refusals would stop the virtual clock.
	return s.Net.Host(clustertest.ClientHost).Dial(ctx, addr)
}

func (s securedSite) as(user string) []kgo.Opt {
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := s.dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		secured := tls.Client(conn, &tls.Config{RootCAs: s.roots, ServerName: "node1"})
		return secured, secured.HandshakeContext(ctx)
	}
	login := plain.Auth{User: user, Pass: "pw"}.AsMechanism()
	return s.ClientOptions(kgo.SeedBrokers("node1:9094"), kgo.Dialer(dial), kgo.SASL(login))
}

type registryAnswer struct {
	ID     int    `json:"id"`
	Schema string `json:"schema"`
}

func (s securedSite) askRegistry(method, path, body string) (answer registryAnswer) {
	s.t.Helper()
	transport := &http.Transport{DisableKeepAlives: true, DialContext: s.dial}
	s.Eventually(func(ctx context.Context) error {
		req, err := http.NewRequestWithContext(ctx, method, "http://node1:8081"+path, strings.NewReader(body))
		s.check(nil, err)
		req.SetBasicAuth("admin", "pw")
		resp, err := transport.RoundTrip(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("%s %s: %s", method, path, resp.Status)
		}
		return json.NewDecoder(resp.Body).Decode(&answer)
	})
	return answer
}

func schemaNamed(name string) string { return `{"type":"fixed","name":"` + name + `","size":1}` }

// work registers a schema, writes a record in a transaction, and lets the group g read to the end. It returns
// the schema's id.
func (s securedSite) work(name string) int {
	s.begin("t", name)(kgo.TryCommit)
	s.join("g").Close()
	s.commit("g", "t", s.offsets("t", 0).HighWatermark, 0)
	body := fmt.Sprintf(`{"schema":%q}`, schemaNamed(name))
	return s.askRegistry(http.MethodPost, "/subjects/"+name+"/versions", body).ID
}

func securedPair(t *testing.T, from, to securedSite) *pair {
	config := mirror.Config{Source: from.as("reader"), Destination: to.as("writer")}
	config.Notice = func(text string) { t.Log(text) }
	return &pair{T: t, from: from.site, to: to.site, config: config}
}

// startOverOldTopics turns a cluster that took writes into the standby, and at first forgets its schemas.
func (p *pair) startOverOldTopics() (stop func()) {
	p.to.deleteTopic("t")
	stop = p.start()
	time.Sleep(15 * time.Second)
	for _, run := range []command{verdict, withoutSource(verdict), withoutSource(rehearse), mirror.Promote} {
		p.fails(run, "_schemas")
	}
	p.to.set("_schemas", "cleanup.policy", "delete")
	time.Sleep(time.Second)
	p.to.deleteTopic("_schemas")
	return stop
}

func TestRoundTrip_TwiceWithSchemasGroupsAndLogins(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		home, standby := newSecuredSite(t, sourceID), newSecuredSite(t, otherID)
		out, back := securedPair(t, home, standby), securedPair(t, standby, home)
		var names []string
		var ids []int
		nextID := 1
		work := func(s securedSite) {
			name := fmt.Sprint("v", len(names))
			names = append(names, name)
			expect(out, "the id of "+name, s.work(name), nextID)
			ids = append(ids, nextID)
			nextID++
			time.Sleep(15 * time.Second)
		}
		expectAll := func(s securedSite) {
			t.Helper()
			expect(out, "records", s.values("t"), strings.Join(names, " "))
			expect(out, "position", s.committed("g", "t").At, s.offsets("t", 0).HighWatermark)
			for i, name := range names {
				got := s.askRegistry(http.MethodGet, fmt.Sprint("/schemas/ids/", ids[i]), "")
				expect(out, "schema", got.Schema, schemaNamed(name))
			}
		}
		home.CreateTopic("t", 1, 1)
		stop := out.start()
		for range 2 {
			work(home)
			out.succeeds(withoutSource(rehearse))
			work(home)
			out.succeeds(verdict)

			stop()
			home.work("lost") // The standby gives its offset to another record, but skips its schema's id.
			nextID += 100_000
			home.Node(1).Kill()
			out.succeeds(mirror.Failover)
			expectAll(standby)
			work(standby)

			home.Node(1).Start()
			time.Sleep(15 * time.Second)
			out.fails(verdict, "not copied before the failover")
			stop = back.startOverOldTopics()
			work(standby)
			out.succeeds(verdict)
			expect(back, "verdict", back.succeeds(mirror.Promote).Verdict(), nil)
			stop()
			back.succeeds(verdict)
			expectAll(home)
			stop = out.startOverOldTopics()
		}
	})
}
