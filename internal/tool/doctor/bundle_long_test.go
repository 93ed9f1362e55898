//go:build long

package doctor

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/testing/clustertest"
)

func TestBundleAndReportsFollowTheUsersPermissions(t *testing.T) {
	const login = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	cfg := clustertest.Config{Controllers: 1, Brokers: 1, Stopped: true, Properties: []string{
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN", `listener.name.login.plain.sasl.jaas.config=` + login + `user_alice="` + secret + `";`,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
		"ssl.key.password=" + secret, "some.plugin.token=" + secret,
		"sasl.oauthbearer.token.endpoint.url=https://user:" + secret + "@localhost/token",
	}}
	clustertest.Run(t, cfg, func(t *testing.T, c *clustertest.Cluster) {
		addr := c.Node(2).Host + ":9094"
		c.Node(2).Properties = []string{"listeners=PLAINTEXT://" + c.Node(2).Addr() + ",LOGIN://" + addr}
		c.Start()
		c.CreateTopicOn("t", []int32{2}, "retention.ms=123456")
		c.Produce("t", 0, secret)
		options := Options{Bootstrap: addr, Bundle: true, Strict: true, Client: map[string]string{
			"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
			"sasl.jaas.config": login + `username="alice" password="` + secret + `";`,
		}}
		grant := func(operations ...kadm.ACLOperation) {
			_, err := c.Admin().CreateACLs(t.Context(), kadm.NewACLs().Allow("User:alice").AllowHosts().Topics("t").
				Clusters().ResourcePatternType(kadm.ACLPatternLiteral).Operations(operations...))
			panicOn(err)
			time.Sleep(time.Second)
		}

		r := examineCluster(t, c, options)
		files := unpack(t, r)
		if r.Worst() != Warning || !r.has(Warning, "", "not authorized", "") ||
			strings.Contains(files["findings.txt"], "ok       cluster") || strings.Contains(files["cluster.json"], "/data") {
			t.Errorf("without permissions: %v", files)
		}

		grant(kadm.OpDescribe, kadm.OpDescribeConfigs)
		r = examineCluster(t, c, options)
		files = unpack(t, r)
		if len(r.Findings) > 0 || files["broker-2/stacks.txt"] != "" || !strings.Contains(files["missing.txt"], "Alter") {
			t.Errorf("with Describe: %+v, %q", r.Findings, r.missing)
		}

		grant(kadm.OpAlter)
		files = unpack(t, examineCluster(t, c, options))
		for name, want := range map[string]string{
			"findings.json": `"errors": 0`, "cluster.json": "/data", "topics.txt": "retention.ms=123456",
			"broker-2/settings.txt": "node.id=2", "broker-2/metrics.txt": `topic="t"`, "broker-2/stacks.txt": "sampleVitals",
		} {
			if !strings.Contains(files[name], want) {
				t.Errorf("%s lacks %s; missing are %s", name, want, files["missing.txt"])
			}
		}
	})
}
