//go:build long

package registry_test

import (
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/kalda/kalda/internal/testing/clustertest"
)

// Each line of a scenario is "REQUEST => ANSWER", or "$NAME = TEXT", which defines a JSON string. The requests
// alternate between two nodes, so each must see what the other has just acknowledged.
func TestScenariosOfTheAPI(t *testing.T) {
	files, _ := filepath.Glob("testdata/*.txt")
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			run(t, clustertest.Config{Combined: 1, Brokers: 1}, func(r rig) {
				text, err := os.ReadFile(file)
				r.must(err)
				var names []string
				for i, line := range strings.Split(string(text), "\n") {
					if name, value, _ := strings.Cut(line, " = "); strings.HasPrefix(name, "$") {
						names = append(names, name, strconv.Quote(value))
					} else if line != "" && line[0] != '#' {
						request, answer, _ := strings.Cut(strings.NewReplacer(names...).Replace(line), " => ")
						r.want(int32(1+i%2), request, answer)
					}
				}
			})
		})
	}
}

func TestBoundsAndCrossSiteRequests(t *testing.T) {
	run(t, clustertest.Config{Combined: 1}, func(r rig) {
		r.with("Sec-Fetch-Site", "cross-site").want(1, register("a", "A"), "403")
		r.with("Origin", "http://elsewhere.invalid").want(1, register("a", "A"), "403")
		r.with("Content-Type", "text/plain").want(1, register("a", "A"), "415 *application/json")
		r.want(1, "PUT /config \ufeff{}", "200")
		r.want(1, register("a", strings.Repeat("A", 1<<20)), "422 *42209")
		r.want(1, register("a", strings.Repeat("A", 4<<20)), "422 *42209")
		for _, route := range []string{"POST /subjects/a/versions", "POST /subjects/a", "PUT /config"} {
			r.want(1, route+` {"metadata":{"rows":[`+strings.Repeat(`{"a":1},`, 20_000)+`1]}}`, "422 *JSON values")
			r.want(1, route+` {"references":[`+strings.Repeat(`{},`, 20_000)+`{}]}`, "422 *JSON values")
			r.want(1, route+` {"ruleSet":`+strings.Repeat(`[`, 101), "422 *levels")
		}
		r.want(1, "GET /subjects", "200 []")
		// With its escapes, this record is larger than max.message.bytes.
		large := strconv.Quote(`{"type":"int","note":"` + strings.Repeat(`\"`, 300_000) + `"}`)
		r.want(1, `POST /subjects/a/versions {"schema":`+large+"}", `200 *"id":1,`)
		r.want(1, "GET /schemas/ids/1", "200")
	})
}

func TestSchemaMustFitTheMemoryLimit(t *testing.T) {
	run(t, clustertest.Config{Combined: 1, Properties: []string{"kalda.memory.limit=134217728"}}, func(r rig) {
		r.want(1, `POST /subjects/a/versions {"schema":"[`+strings.Repeat("1,", 1<<17)+`1]"}`, "422 *kalda.memory.limit")
	})
}

func TestLoginsAndACLs(t *testing.T) {
	run(t, clustertest.Config{Combined: 1, Stopped: true}, func(r rig) {
		n := r.Node(1)
		n.Properties = []string{
			"listeners=PLAINTEXT://" + n.Addr() + ",USERS://node1:9094,CONTROLLER://" + n.ControllerAddr(),
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"super.users=User:admin;User:ANONYMOUS", "sasl.enabled.mechanisms=PLAIN",
			"listener.name.users.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_admin=pw user_alice=pw;",
		}
		as := func(login string) rig {
			return r.with("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(login)))
		}
		admin, alice := as("admin:pw"), as("alice:pw")
		n.Start()
		admin.want(1, "GET /subjects", "403 *needs HTTPS")
		n.Stop()
		n.Properties = append(n.Properties, "kalda.http.plaintext.login.enable=true")
		n.Start()

		admin.want(1, register("secret-value", "Secret"), "200")
		admin.want(1, `PUT /config/orders-key {"alias":"secret-value"}`, "200")
		r.want(1, "GET /schemas/ids/1", "401")
		as("admin:wrong").want(1, "GET /schemas/ids/1", "401")
		grant := kadm.NewACLs().Allow("User:alice").AllowHosts("*").Topics("orders").
			ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpWrite)
		_, err := r.Admin().CreateACLs(r.t.Context(), grant)
		r.must(err)
		time.Sleep(time.Second)
		alice.want(1, register("orders-value", "Order"), "200")
		alice.want(1, "GET /schemas/ids/2", "200")
		alice.want(1, "GET /subjects", `200 ["orders-value"]`)
		alice.want(1, "GET /schemas?offset=1", "200 []")
		admin.want(1, `PUT /mode/orders {"mode":"IMPORT"}`, "200")
		for _, request := range []string{
			"GET /schemas/ids/1", "GET /schemas/ids/1/versions", "GET /subjects/secret-value/versions/1",
			"GET /subjects/orders-key/versions/1", "GET /config/secret-value", register("secret-value", "Secret"),
			"DELETE /subjects/orders-value", "DELETE /subjects/orders-value/versions/1", "DELETE /config", "DELETE /mode",
			`PUT /config/orders-value {"compatibility":"NONE"}`, `PUT /mode {"mode":"READONLY"}`,
			`POST /subjects/orders-value/versions?force=true {"schema":"\"int\""}`,
			`POST /subjects/orders/versions {"id":9,"schema":"1"}`,
			`POST /subjects/orders-value {"schema":"1","references":[{"name":"S","subject":"secret-value","version":1}]}`,
		} {
			alice.want(1, request, "403 *40301")
		}
		login := kgo.SASL(plain.Auth{User: "alice", Pass: "pw"}.AsMechanism())
		refusal, _ := kadm.NewClient(r.Client(login, kgo.SeedBrokers("node1:9094"))).DeleteTopic(r.t.Context(), "_schemas")
		if !errors.Is(refusal.Err, kerr.TopicAuthorizationFailed) || refusal.ID != (kadm.TopicID{}) {
			r.t.Errorf("alice's deletion of _schemas: %+v", refusal)
		}
		_, err = r.Admin().DeleteACLs(r.t.Context(), grant)
		r.must(err)
		time.Sleep(time.Second)
		alice.want(1, "GET /schemas/ids/2", "403") // although her login is cached
	})
}

// The node appends under its own name, so nobody else would notice that the user has lost a permission.
func TestNoWritesWithOutdatedACLs(t *testing.T) {
	runApart(t, func(r rig) {
		r.want(2, register("a", "A"), "200")
		r.Net.Partition(r.Node(1).Host, r.Node(2).Host)
		time.Sleep(10 * time.Second)
		r.want(2, "DELETE /subjects/a", "500 *ACLs may be outdated")
		r.want(2, register("a", "A"), "200")
		r.Net.Heal()
		time.Sleep(10 * time.Second)
		r.want(2, "DELETE /subjects/a", "200")
	}, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS")
}
