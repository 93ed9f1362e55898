//go:build processes

package security

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/security/kerberos/kdctest"
	"github.com/kalda/kalda/internal/security/oauth/oauthtest"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// loginNode serves only alice, so a round trip also proves the principal.
const loginNode = `process.roles=broker,controller
node.id=1
log.dirs=data
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
controller.quorum.voters=1@$CONTROLLER
controller.listener.names=CONTROLLER
listeners=SASL_SSL://$SASL,SSL://$MUTUAL,SASL_PLAINTEXT://$CLEAR,CONTROLLER://$CONTROLLER
listener.security.protocol.map=SASL_SSL:SASL_SSL,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SSL
inter.broker.listener.name=SSL
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:node;User:alice
delegation.token.secret.key=$PASSWORD
ssl.keystore.location=$STORES/node.jks
ssl.keystore.password=$PASSWORD
ssl.truststore.location=$STORES/trust.jks
ssl.client.auth=required
ssl.principal.mapping.rules=RULE:^CN=(.*?),O=Kalda$/$1/L
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER,GSSAPI
sasl.kerberos.service.name=kafka
sasl.oauthbearer.jwks.endpoint.url=$KEYS
sasl.oauthbearer.expected.audience=kafka
sasl.oauthbearer.expected.issuer=https://issuer.test
listener.name.sasl_plaintext.sasl.enabled.mechanisms=PLAIN
listener.name.sasl_ssl.scram-sha-256.connections.max.reauth.ms=3000
listener.name.sasl_ssl.oauthbearer.sasl.jaas.config=$OAUTHLoginModule required;
listener.name.sasl_ssl.oauthbearer.sasl.server.callback.handler.class=$OAUTHValidatorCallbackHandler
`

const loginJAAS = `KafkaServer {
  $PLAIN user_alice="$PASSWORD" user_bob="$PASSWORD";
  $SCRAM;
  $KRB_NODE
};
KafkaClient { $KRB_ALICE };
`

const (
	loginDefaults = "bootstrap.servers=$SASL\nsecurity.protocol=SASL_SSL\nsasl.kerberos.service.name=kafka\n"
	javaDefaults  = loginDefaults + "ssl.truststore.location=$STORES/trust.jks\n"
	// librdkafka gives up if localhost is also ::1, where nothing listens.
	rdDefaults = loginDefaults + "ssl.ca.location=$STORES/ca.pem\nbroker.address.family=$FAMILY\n"
)

// login is one way to connect, in the settings of Java and of librdkafka.
type login struct {
	java, rdkafka string // rdkafka is empty if the library cannot do it
	want          string // a pattern for the error; empty for success
}

func withPassword(mechanism, user, password, want string) login {
	both := "sasl.mechanism=" + mechanism + "\n"
	return login{
		fmt.Sprintf("%ssasl.jaas.config=$%.5s username=%q password=%q;", both, mechanism, user, password),
		both + "sasl.username=" + user + "\nsasl.password=" + password, want,
	}
}

func (l login) and(both string) login {
	return login{l.java + "\n" + both, l.rdkafka + "\n" + both, l.want}
}

func logins() map[string]login {
	const (
		mutual = "bootstrap.servers=$MUTUAL\nsecurity.protocol=SSL\nssl.keystore.password=$PASSWORD\n" +
			"ssl.keystore.location=$STORES/"
		oauth = "sasl.mechanism=OAUTHBEARER\nsasl.login.callback.handler.class=$OAUTHLoginCallbackHandler\n" +
			`sasl.jaas.config=$OAUTHLoginModule required clientId=alice clientSecret="oauth-s3cret";` +
			"\nsasl.oauthbearer.token.endpoint.url="
		clear   = "bootstrap.servers=$CLEAR\nsecurity.protocol=SASL_PLAINTEXT"
		invalid = `\{"status":"invalid_token"\}`
	)
	plain, renewed := withPassword("PLAIN", "alice", "$PASSWORD", ""), withPassword("SCRAM-SHA-256", "alice", "$PASSWORD", "")
	renewed.java += "\ntest.reauthenticate=true"
	return map[string]login{
		"certificate":     login{}.and(mutual + "alice.p12"),
		"tls-1.2":         {java: mutual + "alice.p12\nssl.enabled.protocols=TLSv1.2"},
		"plain":           plain,
		"plain-cleartext": plain.and(clear),
		"scram-256":       renewed,
		"scram-512":       withPassword("SCRAM-SHA-512", "alice", "$PASSWORD", ""),
		"token":           {java: "sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=$SCRAM $DELEGATION tokenauth=true;"},
		"kerberos":        {rdkafka: "sasl.kerberos.min.time.before.relogin=0"},
		"oauth": {
			java: oauth + "$TOKENS",
			rdkafka: "sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.method=oidc\nsasl.oauthbearer.client.id=alice\n" +
				"sasl.oauthbearer.client.secret=oauth-s3cret\nsasl.oauthbearer.token.endpoint.url=$TOKENS",
		},
		"no-rights":           withPassword("PLAIN", "bob", "$PASSWORD", "(?i)authoriz"),
		"wrong-plain":         withPassword("PLAIN", "alice", "x", "Authentication failed: Invalid username or password"),
		"wrong-scram":         withPassword("SCRAM-SHA-512", "alice", "x", "invalid credentials with SASL mechanism SCRAM"),
		"wrong-mechanism":     withPassword("SCRAM-SHA-512", "alice", "x", `mechanisms( are|:) \[?PLAIN`).and(clear),
		"expired-certificate": login{want: "SslAuthenticationException|alert"}.and(mutual + "expired.p12"),
		"expired-token":       {java: oauth + "file:$STORES/expired", want: invalid},
		"wrong-audience":      {java: oauth + "file:$STORES/foreign", want: invalid},
		"unsigned-token": {
			java: "sasl.mechanism=OAUTHBEARER\nsasl.jaas.config=$OAUTHLoginModule required unsecuredLoginStringClaim_sub=alice;",
			want: invalid,
		},
	}
}

// loginFixture is a node, with a KDC and an identity provider.
type loginFixture struct {
	*launch.Kafka
	e      *suite.Env
	stores *authority
	values []string // for authority.expand
}

func (f *loginFixture) expand(text string) string { return f.stores.expand(text, f.values...) }

func (f *loginFixture) write(t *testing.T, name, text string) string {
	path := filepath.Join(f.Dir, name)
	suite.Must(t, os.WriteFile(path, []byte(f.expand(text)), 0o600))
	return path
}

func newLoginFixture(t *testing.T) *loginFixture {
	_, kdcErr := exec.LookPath("krb5kdc") // kdctest would skip the test
	e := suite.New(t)
	node := e.NewKafka("node", *suite.Node, 1)
	stores, err := newAuthority(e, node.Dir)
	suite.Must(t, kdcErr, err,
		stores.issue("node.jks", "-keyalg RSA -dname CN=node,O=Kalda -ext san=dns:localhost"),
		stores.issue("alice.p12", "-keyalg EC -dname CN=Alice,O=Kalda"),
		stores.issue("expired.p12", "-keyalg EC -dname CN=Alice,O=Kalda -startdate -3d -validity 1"))
	kdc, provider := kdctest.Start(t), oauthtest.Start(t)
	f := &loginFixture{node, e, stores, []string{
		"$KEYS", provider.KeysURL, "$TOKENS", provider.TokenURL,
		"$OAUTH", "org.apache.kafka.common.security.oauthbearer.OAuthBearer",
		"$KRB_NODE", kdc.ModuleText("kafka/localhost"), "$KRB_ALICE", kdc.ModuleText("alice"),
	}}
	f.Host = "localhost"
	ports := []int{f.Port, e.Port(), e.Port(), f.ControllerPort}
	for i, name := range []string{"$SASL", "$MUTUAL", "$CLEAR", "$CONTROLLER"} {
		f.values = append(f.values, name, fmt.Sprint("localhost:", ports[i]))
	}
	family := "v4"
	if e.Run(e.Work, nil, "getent", "ahostsv4", "localhost") != nil { // glibc, on a machine with only loopback
		family = "any"
	}
	f.values = append(f.values, "$FAMILY", family)
	f.write(t, "server.properties", loginNode)
	f.write(t, "expired", provider.Token("alice", map[string]any{"iat": 1e9, "exp": time.Now().Unix() - 600}))
	f.write(t, "foreign", provider.Token("alice", map[string]any{"aud": "another"}))
	options := f.expand("-Djava.security.auth.login.config=" + f.write(t, "jaas.conf", loginJAAS) +
		" -Djava.security.krb5.conf=" + kdc.Config +
		" -Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=$KEYS,$TOKENS,file:$STORES/expired,file:$STORES/foreign")
	t.Setenv("KAFKA_OPTS", options)
	t.Setenv("JAVA_TOOL_OPTIONS", options)
	t.Setenv("KRB5_CONFIG", kdc.Config)
	t.Setenv("KRB5CCNAME", kdc.TicketCache("alice"))
	const user = "=[name=alice,password=" + storePassword + "]"
	suite.Must(t, f.Format("-S", "SCRAM-SHA-256"+user, "-S", "SCRAM-SHA-512"+user), f.Start())
	t.Cleanup(func() { suite.Must(t, f.Kill(), checkNoSecretLogged(f.Kafka)) })
	f.createTopicAndToken(t)
	return f
}

func (f *loginFixture) createTopicAndToken(t *testing.T) {
	security, err := secureClient(f.expand(javaDefaults + logins()["plain"].java))
	suite.Must(t, err)
	admin, err := kadm.NewOptClient(append(kclient.ConnectOptions(security, time.Minute), kgo.SeedBrokers(f.Address()))...)
	suite.Must(t, err)
	defer admin.Close()
	_, topicErr := admin.CreateTopic(t.Context(), 1, 1, nil, "logins")
	token, err := admin.CreateDelegationToken(t.Context(), kadm.CreateDelegationToken{})
	suite.Must(t, topicErr, err)
	f.values = append(f.values, "$DELEGATION",
		fmt.Sprintf("username=%q password=%q", token.TokenID, base64.StdEncoding.EncodeToString(token.HMAC)))
}

// run runs commands until one fails, and returns the output of the last. Each reads one record.
func (f *loginFixture) run(env []string, commands ...string) string {
	ctx, cancel := context.WithTimeout(f.Env.Ctx, launch.WaitLimit)
	defer cancel()
	var out strings.Builder
	for _, command := range commands {
		out.Reset()
		cmd := launch.Command(ctx, f.Dir, env, &out, strings.Fields(command)...)
		if cmd.Stdin = strings.NewReader("round trip\n"); cmd.Run() != nil {
			break
		}
	}
	return out.String()
}

// TestLogins logs in with every mechanism and every client. With -node apache, it shows that the same files
// work there and that the errors are Apache's.
func TestLogins(t *testing.T) {
	f := newLoginFixture(t)
	java := []string{f.Env.ApacheScript(), "run", f.e.Path("clients/java/Logins.java")}
	for name, l := range logins() {
		java = append(java, f.write(t, name+".java", javaDefaults+l.java))
	}
	libs, err := f.Env.Jars(launch.LatestKafka)
	suite.Must(t, err, f.Env.Run(f.Dir, []string{"LIBS=" + libs}, java...), cluster.BuildRdkafka(f.e))
	for name, l := range logins() {
		expect := func(client, got string) {
			t.Run(name+"/"+client, func(t *testing.T) {
				if want := cmp.Or(l.want, "(?m)^round trip"); !regexp.MustCompile(want).MatchString(got) {
					t.Errorf("want %s, got:\n%s", want, got)
				}
			})
		}
		expect("java", f.run(nil, "cat "+name+".java.out"))
		servers := regexp.MustCompile(`(?s).*bootstrap.servers=(\S+)`).FindStringSubmatch(javaDefaults + l.java)[1]
		flags := f.expand(" --topic logins --command-config " + name + ".java --bootstrap-server " + servers)
		expect("franz-go", f.run(nil, f.Env.Kalda+" console-producer --sync"+flags,
			f.Env.Kalda+" console-consumer --partition 0 --offset 0 --max-messages 1"+flags))
		// The Go binding's librdkafka is built without Kerberos, and Debian's without OIDC.
		if l.rdkafka != "" && name != "kerberos" {
			expect("librdkafka", f.run([]string{"CLIENT_SETTINGS=" + f.expand(rdDefaults+l.rdkafka)}, "../rdkafka-client login"))
		}
		if l.rdkafka != "" && name != "oauth" {
			kcat := "kcat -m 60 -t logins -F " + f.write(t, "kcat.conf", rdDefaults+l.rdkafka+"\n")
			expect("kcat", f.run(nil, kcat+" -P", kcat+" -C -c 1"))
		}
	}
}
