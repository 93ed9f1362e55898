//go:build long

package web_test

import (
	"crypto/tls"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

func clientTLS(t *testing.T, ca *certtest.CA, keys certs.Store) *tls.Config {
	p, err := certs.New(certs.Options{KeyStore: keys, TrustStore: ca.TrustStore()})
	check(t, err)
	return p.ClientConfig("127.0.0.1")
}

const plainLogin = ".plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required " +
	"username=node password=n user_node=n user_alice=a user_bob=b;"

// startSecured starts controller 1 and broker 2. The test's own clients are anonymous super users.
func startSecured(t *testing.T, ca *certtest.CA) *clustertest.Cluster {
	c := startCluster(t, clustertest.Config{Controllers: 1, Brokers: 1, Stopped: true},
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,INTERNAL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
		"inter.broker.listener.name=INTERNAL", "sasl.enabled.mechanisms=PLAIN", "offsets.topic.replication.factor=1",
		"sasl.mechanism.controller.protocol=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"listener.name.controller"+plainLogin, "listener.name.internal"+plainLogin,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:node;User:ANONYMOUS", "kalda.http.ssl.enable=true", enableProfiles,
		"ssl.keystore.type=PEM", "ssl.keystore.location="+ca.Issue("node", "127.0.0.1").Path,
		"ssl.truststore.type=PEM", "ssl.truststore.location="+ca.TrustStore().Path,
		"ssl.principal.mapping.rules=RULE:^CN=([^,]*).*$/$1/")
	c.Node(1).Properties = []string{"listener.name.http.ssl.client.auth=requested"}
	c.Node(2).Properties = []string{"listeners=PLAINTEXT://" + c.Node(2).Addr() + ",INTERNAL://node2:9094"}
	c.Start()
	return c
}

func TestLoginAndACLs(t *testing.T) {
	ca := certtest.NewCA(t)
	c := startSecured(t, ca)
	for _, topic := range []string{"readable", "listed", "hidden-topic"} {
		c.CreateTopic(topic, 1, 1, "retention.ms=987654321")
		c.Produce(topic, 0, "payload")
		commit(c, topic, map[string]int64{"mine": 0, "hidden-group": 0})
	}
	grant := func(op kadm.ACLOperation, topic string) *kadm.ACLBuilder {
		acls := kadm.NewACLs().Allow("User:alice").AllowHosts("127.0.0.1").Topics(topic).Groups("mine").
			ResourcePatternType(kadm.ACLPatternLiteral).Operations(op)
		_, err := c.Admin().CreateACLs(t.Context(), acls)
		check(t, err)
		return acls
	}
	read := grant(kadm.OpRead, "readable")
	grant(kadm.OpDescribe, "listed")

	controller, broker := visit(t, c.Node(1)), visit(t, c.Node(2))
	controller.tls, broker.tls = clientTLS(t, ca, certs.Store{}), clientTLS(t, ca, certs.Store{})
	for _, v := range []visitor{controller, broker} {
		v.expect("/metrics", `certificate_expiry_timestamp_seconds{listener="http"} [1-9]`)
		for path, pattern := range map[string]string{
			"/":                        `alice .* Topics 2 Partitions 2 Groups 1 .* need the DESCRIBE permission`,
			"/topics":                  `listed in sync 1 1 1 of 1 1 – .* readable`,
			"/topics/readable":         `mine Empty`,
			"/topics/readable/records": `payload`,
			"/topics/listed/records":   `^403 .* READ`,
			"/groups":                  `mine Empty classic 0 2 2 `,
			"/group?name=mine":         `listed 0 0 1 1 .* readable 0 0 1 1 `,
		} {
			v.as("alice", "a").expect(path, pattern, "hidden-", "987654321", "node2:")
			v.expect(path, `^401`, "readable", "mine", clustertest.ClusterID)
		}
		v.as("node", "n").expect("/acls?q=ALICE&sort=-name",
			`ACLs 4 .* User:alice 127.0.0.1 ALLOW READ TOPIC readable .* GROUP mine .* DESCRIBE TOPIC listed`)
		v.as("node", "n").expect("/acls?q=listed", `ACLs 1 `, "readable")
		v.as("node", "n").expect("/brokers/2", `hidden-topic 0 leader .* ssl.keystore.type PEM`, "user_alice")
		for _, path := range []string{
			"/topics/hidden-topic", "/topics/none", "/group?name=hidden-group", "/brokers", "/brokers/2", "/moves", "/acls",
		} {
			v.as("alice", "a").expect(path, `^403`)
		}
		for _, view := range recordViews {
			v.as("alice", "a").expect("/topics/readable/"+view, `^200 .*payload`)
			v.expect("/topics/readable/"+view, `^401`, "payload")
			for _, topic := range []string{"listed", "hidden-topic", "none", "__consumer_offsets"} {
				v.as("alice", "a").expect("/topics/"+topic+"/"+view, `^403 .* READ`, "payload", "hidden-group")
			}
		}
		v.as("alice", "b").expect("/", `^401 .* wrong`)
		v.as("bob", "b").expect("/topics", `No topics`)
		v.as("node", "n").expect("/", `Healthy .* 2 up .* 1 leader .* hidden-group`)
		v.expect("/health/ready", `^200`)
	}
	_, err := c.Admin().CreateACLs(t.Context(), kadm.NewACLs().Allow("User:bob").Clusters().
		ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpDescribe))
	check(t, err)
	broker.as("bob", "b").expect("/brokers/2", `^200 .* No replicas to show`, "hidden-", "ssl.keystore")
	c.Client(kgo.ShareGroup("hidden-queue"), kgo.ConsumeTopics("listed"), kgo.FetchMaxWait(100*time.Millisecond))
	broker.as("node", "n").expect("/metrics", `{group="hidden-queue"`)
	broker.expect("/metrics", `kalda_consumergroup_lag_complete 0 `, "topic=", "group=")
	broker.expect("/metrics", `kafka_broker_info{id="2"} 1 `, "node2:")
	broker.as("alice", "a").expect("/metrics", `kafka_broker_info{id="2"} 1 `, "node2:")
	broker.as("bob", "b").expect("/metrics", `kafka_broker_info{address="node2:\d+",id="2"} 1 `)
	broker.as("alice", "a").expect("/metrics", `lag{consumergroup="mine",partition="0",topic="listed"} 1`, "hidden-")
	broker.as("alice", "b").expect("/metrics", `^401`)

	controller.tls = clientTLS(t, ca, ca.Issue("alice"))
	controller.expect("/topics/readable/records", `alice .* payload`)
	broker.tls = controller.tls
	broker.expect("/", `^401`)
	tail := controller.next("/topics/readable/tail")
	_, err = c.Admin().DeleteACLs(t.Context(), read)
	check(t, err)
	controller.expect("/topics/readable/records", `^403`)
	controller.expect(tail, `^403`)
	controller.tls = clientTLS(t, ca, certtest.NewCA(t).Issue("node"))
	controller.expect("/", `^401|tls: |broken pipe|reset`)
}

func TestClosedWithoutAWayToLogIn(t *testing.T) {
	c := startCluster(t, clustertest.Config{Controllers: 1, Brokers: 1, Stopped: true}, "kalda.metrics.detail=all")
	c.Node(2).Properties = []string{
		"listeners=PLAINTEXT://" + c.Node(2).Addr() + ",USERS://node2:9094", "sasl.enabled.mechanisms=PLAIN",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
		"listener.name.users" + plainLogin,
	}
	c.Start()
	c.CreateTopic("t", 1, 1)
	visit(t, c.Node(1)).as("alice", "a").expect("/topics", `^403 .* console is closed`)
	visit(t, c.Node(2)).expect("/metrics", `topic="t"`)
}
