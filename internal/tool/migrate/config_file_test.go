package migrate

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/format/textfile"
)

const securedBroker = `# Broker seven
broker.id=7
zookeeper.connect=zk1:2181,\
  zk2:2181
listeners=CONTROLLER://0.0.0.0:9091,PLAINTEXT://:9092
advertised.listeners=CONTROLLER://k7:9091,PLAINTEXT://k7:9092
listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT
control.plane.listener.name=CONTROLLER
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.inter.broker.protocol=PLAIN
listener.name.controller.plain.sasl.jaas.config = org.apache.kafka.common.security.plain.PlainLoginModule \
  required username="k" password="p" user_k="p";
authorizer.class.name=kafka.security.authorizer.AclAuthorizer
delegation.token.master.key=key
password.encoder.secret=hidden
`

func TestNewFileKeepsSecurityAndBehavior(t *testing.T) {
	old, _, err := config.Parse("/server.properties", securedBroker, nil)
	if err != nil {
		t.Fatal(err)
	}
	m := &migration{state: state{Controllers: []config.Voter{{ID: 7, Host: "k7", Port: 9093}}}}
	m.overrides = []string{"super.users=User:k"}
	file, err := m.kraftConfig(&node{id: 7, config: old, configText: []byte(securedBroker)})
	if err != nil || len(m.problems) > 0 {
		t.Fatal(err, m.problems)
	}
	const jaas = `org.apache.kafka.common.security.plain.PlainLoginModule required username="k" password="p" user_k="p";`
	got, _ := textfile.Properties(file.text)
	if diff := cmp.Diff(map[string]string{
		"process.roles": "broker,controller", "node.id": "7", "controller.quorum.voters": "7@k7:9093",
		"controller.listener.names":      "KRAFT_CONTROLLER",
		"listeners":                      "CONTROLLER://0.0.0.0:9091,PLAINTEXT://:9092,KRAFT_CONTROLLER://0.0.0.0:9093",
		"advertised.listeners":           "CONTROLLER://k7:9091,PLAINTEXT://k7:9092,KRAFT_CONTROLLER://k7:9093",
		"listener.security.protocol.map": "CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT,KRAFT_CONTROLLER:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms":        "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN",
		"sasl.mechanism.controller.protocol":                    "PLAIN",
		"listener.name.controller.plain.sasl.jaas.config":       jaas,
		"listener.name.kraft_controller.plain.sasl.jaas.config": jaas,
		"authorizer.class.name":                                 "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":                                           "User:k", "delegation.token.secret.key": "key",
		"log.message.timestamp.after.max.ms": "9223372036854775807",
	}, got); diff != "" {
		t.Error(diff)
	}
	if text := string(file.text); !strings.HasPrefix(text, "# Broker seven\n") || strings.Contains(text, "hidden") {
		t.Errorf("the comment is lost, or the old secret is kept:\n%s", text)
	}
}

func TestChecksThatTheNewFileCanJoinTheQuorum(t *testing.T) {
	const (
		broker = `broker.id=1
zookeeper.connect=zk1
listeners=SASL_PLAINTEXT://k1:9092
security.inter.broker.protocol=SASL_PLAINTEXT
sasl.enabled.mechanisms=SCRAM-SHA-256
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256
authorizer.class.name=kafka.security.authorizer.AclAuthorizer
super.users=User:k
`
		section = `KafkaServer { org.apache.kafka.common.security.scram.ScramLoginModule required username="k" password="p"; };`
		choose  = "sasl.mechanism.controller.protocol=PLAIN"
		enable  = "listener.name.controller.sasl.enabled.mechanisms=PLAIN"
		login   = "listener.name.controller.plain.sasl.jaas.config=" +
			`org.apache.kafka.common.security.plain.PlainLoginModule required username="k" password="p" user_k="p";`
	)
	for _, c := range []struct {
		jaas      string
		overrides []string
		want      string
	}{
		{section, []string{choose, enable, login}, ""},
		{"sasl_plaintext." + section, []string{choose, enable, login}, ""},
		{section, nil, "cannot use SCRAM"},
		{section, []string{choose}, "must be included in sasl.enabled.mechanisms"},
		{section, []string{choose, enable}, "user_k"},
		{section, []string{choose, enable, login, "super.users=User:other"}, "as User:k"},
		{section + " sasl_plaintext." + section, []string{choose, enable}, "named controller.KafkaServer"},
		{"Other" + section, []string{choose, enable, login}, "Note: the security settings"},
		{section, []string{choose, enable, login, "supr.users=User:k"}, "supr.users"},
		{section, []string{choose, enable, login, "listeners=SASL_PLAINTEXT://:9092,CONTROLLER://:9094"}, "broker 2 already listens"},
	} {
		path := filepath.Join(t.TempDir(), "jaas.conf")
		if err := os.WriteFile(path, []byte(c.jaas), 0o600); err != nil {
			t.Fatal(err)
		}
		m := &migration{overrides: c.overrides, jvmFlags: "-Djava.security.auth.login.config=" + path}
		m.state.Controllers = []config.Voter{{ID: 1, Host: "k1", Port: 9093}, {ID: 2, Host: "k1", Port: 9095}}
		for _, text := range []string{broker, broker + "broker.id=2\nlisteners=SASL_PLAINTEXT://k1:9094"} {
			old, _, err := config.Parse("/server.properties", text, nil)
			if err != nil {
				t.Fatal(err)
			}
			m.nodes = append(m.nodes, &node{id: old.NodeID, config: old, configText: []byte(text)})
		}
		file, err := m.kraftConfig(m.nodes[0])
		if err != nil {
			t.Fatal(err)
		}
		m.checkLogin(t.Context(), m.nodes[0], file.config, config.Dynamic{})
		if got := formatList("- ", m.problems) + formatList("Note: ", m.notes); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("with %q: got %q, want %q", c.overrides, got, c.want)
		}
	}
}

// An edit changes its own keys and no others, however the file is written.
func FuzzProperties(f *testing.F) {
	for _, seed := range []string{
		securedBroker, "a=1\\\n\nb=2\r\nc=\\\\\rd=x\\", "\xef\xbb\xbfa 1\nc:\xc3\xa4", "c=\xe4\na=1\na=2", "\xff\xfea\x00=\x001\x00",
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		p, err := parseProperties(data)
		if err != nil {
			return
		}
		p.remove("a")
		p.set("b", " new\\ä")
		text, err := p.encode()
		if err != nil {
			return
		}
		want, _ := textfile.Properties(data)
		delete(want, "a")
		want["b"] = " new\\ä"
		if got, err := textfile.Properties(text); !maps.Equal(got, want) {
			t.Fatalf("got %q (%v), want %q", got, err, want)
		}
	})
}
