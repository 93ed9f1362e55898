//go:build processes

package strimzi

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kalda/kalda/internal/security/oauth/oauthtest"
	"github.com/kalda/kalda/internal/security/strimzi"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// nodeSettings has a listener PLAIN-9092 in the form that Strimzi's operator generates. The node logs in to
// its own controller with OAuth too. Only super users have rights, so a round trip also proves the principal.
const nodeSettings = `listeners=PLAIN-9092://$BROKER,CONTROLLER://$CONTROLLER
listener.security.protocol.map=PLAIN-9092:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT
config.providers=strimzienv
config.providers.strimzienv.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
config.providers.strimzienv.param.allowlist.pattern=.*
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:client-kafka;User:Alice
principal.builder.class=` + strimzi.PrincipalBuilder + `
sasl.enabled.mechanisms=
# Options outside a JAAS entry have no effect, and must not be shown either.
oauth.client.secret=` + oauthtest.Secret + `
listener.name.plain-9092.oauthbearer.oauth.refresh.token=` + oauthtest.Secret + `
inter.broker.listener.name=PLAIN-9092
sasl.mechanism.inter.broker.protocol=OAUTHBEARER
sasl.mechanism.controller.protocol=OAUTHBEARER
listener.name.controller.sasl.enabled.mechanisms=OAUTHBEARER
listener.name.plain-9092.sasl.enabled.mechanisms=OAUTHBEARER,PLAIN
listener.name.plain-9092.connections.max.reauth.ms=3600000
listener.name.plain-9092.plain.sasl.server.callback.handler.class=` + strimzi.PlainHandler + `
listener.name.plain-9092.plain.sasl.jaas.config=$PLAIN ` + serverOptions

const bearerSettings = `$PREFIX.sasl.server.callback.handler.class=` + strimzi.ValidatorHandler + `
$PREFIX.sasl.login.callback.handler.class=` + strimzi.LoginHandler + `
$PREFIX.sasl.jaas.config=$BEARER unsecuredLoginStringClaim_sub="thePrincipalName" ` + serverOptions

// The audience is checked because of the environment, and the issuer because of a system property.
const serverOptions = `oauth.client.id="kafka" oauth.client.secret="${strimzienv:STRIMZI_OAUTH_CLIENT_SECRET}" \
 oauth.check.issuer="false" oauth.jwks.endpoint.uri="$KEYS" oauth.token.endpoint.uri="$TOKENS" \
 oauth.custom.claim.check="'kafka-user' in @.roles" oauth.username.claim="preferred_username" \
 oauth.fallback.username.claim="sub" oauth.fallback.username.prefix="client-" \
 oauth.groups.claim="$.roles" oauth.enable.metrics="true" oauth.config.id="PLAIN-9092";
`

type fixture struct {
	*launch.Kafka
	t        *testing.T
	provider *oauthtest.Provider
}

func (f *fixture) expand(text string) string {
	return strings.NewReplacer("$BROKER", f.Address(), "$CONTROLLER", f.ControllerAddress(),
		"$KEYS", f.provider.KeysURL, "$TOKENS", f.provider.TokenURL,
		"$PLAIN", "org.apache.kafka.common.security.plain.PlainLoginModule required",
		"$BEARER", "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required").Replace(text)
}

func read(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	suite.Must(t, err)
	return string(text)
}

func (f *fixture) expect(what, got, want string) {
	f.t.Helper()
	if !strings.Contains(got, want) || strings.Contains(got, oauthtest.Secret) || strings.Contains(got, "eyJ") {
		f.t.Errorf("%s: want %q, and no secret or token, in:\n%s", what, want, got)
	}
}

func (f *fixture) expectTool(want, args string, env ...string) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.Env.Ctx, launch.WaitLimit)
	defer cancel()
	var out strings.Builder
	launch.Command(ctx, f.Dir, env, &out, strings.Fields(f.Env.Kalda+" "+f.expand(args))...).Run()
	f.expect(args, out.String(), want)
}

func claimsWith(changes map[string]any) map[string]any {
	claims := map[string]any{"typ": "Bearer", "roles": []string{"kafka-user"}, "preferred_username": "Alice"}
	maps.Copy(claims, changes)
	return claims
}

// writeClients writes files of client settings, and returns the outcome for each.
func (f *fixture) writeClients() map[string]string {
	const admitted, invalidToken, invalidPassword = "round trip", "invalid_token", "Invalid username or password"
	outcomes := map[string]string{}
	write := func(name, want, settings string) {
		outcomes[name] = want
		settings = f.expand("bootstrap.servers=$BROKER\nsecurity.protocol=SASL_PLAINTEXT\n" + settings + ";\n")
		suite.Must(f.t, os.WriteFile(filepath.Join(f.Dir, name), []byte(settings), 0o600))
	}
	const bearer = "sasl.mechanism=OAUTHBEARER\nsasl.login.callback.handler.class=" + strimzi.LoginHandler +
		"\nsasl.jaas.config=$BEARER "
	const secret = bearer + `oauth.token.endpoint.uri="$TOKENS" oauth.client.id=%q oauth.client.secret=%q`
	const plain = "sasl.mechanism=PLAIN\nsasl.jaas.config=$PLAIN username=%q password=%q"
	for id, c := range map[string]struct {
		changes map[string]any
		want    string
	}{
		"app":            {nil, admitted},
		"no-rights":      {map[string]any{"preferred_username": "Bob"}, "uthoriz"},
		"wrong-issuer":   {map[string]any{"iss": "https://other.test"}, invalidToken},
		"wrong-audience": {map[string]any{"aud": "other"}, invalidToken},
		"wrong-type":     {map[string]any{"typ": "ID"}, invalidToken},
		"wrong-claim":    {map[string]any{"roles": []string{"guest"}}, invalidToken},
	} {
		f.provider.SetClaims(id, claimsWith(c.changes))
		write(id, c.want, fmt.Sprintf(secret, id, oauthtest.Secret))
	}
	token := f.provider.Token("app", claimsWith(nil))
	write("token", admitted, bearer+`oauth.access.token="`+token+`" oauth.sasl.extension.pool="a"`)
	write("plain", admitted, fmt.Sprintf(plain, "app", oauthtest.Secret))
	write("plain-token", admitted, fmt.Sprintf(plain, "Alice", "$accessToken:"+token))
	write("plain-wrong-claim", invalidPassword, fmt.Sprintf(plain, "wrong-claim", oauthtest.Secret))
	return outcomes
}

func runJava(t *testing.T, e *suite.Env, dir, program string, args ...string) {
	libs, err := e.Jars("strimzi")
	suite.Must(t, err)
	command := append([]string{e.ApacheScript(), "run", e.Path(program)}, args...)
	suite.Must(t, e.Run(dir, []string{"LIBS=" + libs}, command...))
}

func TestLogins(t *testing.T) {
	e := suite.New(t)
	f := &fixture{e.NewKafka("node", launch.Kalda, 1), t, oauthtest.Start(t)}
	f.provider.SetClaims("kafka", claimsWith(map[string]any{"preferred_username": nil}))
	t.Setenv("STRIMZI_OAUTH_CLIENT_SECRET", oauthtest.Secret)
	t.Setenv("OAUTH_CHECK_AUDIENCE", "true")
	t.Setenv("KAFKA_OPTS", "-Doauth.valid.issuer.uri="+oauthtest.Issuer+" -Doauth.ssl.truststore.password="+oauthtest.Secret)
	settings := nodeSettings +
		strings.ReplaceAll(bearerSettings, "$PREFIX", "listener.name.plain-9092.oauthbearer") +
		strings.ReplaceAll(bearerSettings, "$PREFIX", "listener.name.controller.oauthbearer")
	suite.Must(t, f.ConfigureSingle(f.expand(settings)))

	f.expectTool("errors: 0", "doctor "+f.ConfigFile)
	for _, command := range []string{"doctor ", "server "} {
		f.expectTool("oauth.custom.claim.check", command+f.ConfigFile, "OAUTH_CUSTOM_CLAIM_CHECK=@..roles")
		f.expectTool("oauth.check.audiance", command+f.ConfigFile, "KAFKA_OPTS=-Doauth.check.audiance=true")
	}

	suite.Must(t, f.Start())
	defer f.Kill()
	const connect = " --bootstrap-server $BROKER --command-config "
	outcomes := f.writeClients()
	f.expectTool("Created", "topics --create --topic logins"+connect+"app")
	runJava(t, e, f.Dir, "clients/java/Logins.java", slices.Collect(maps.Keys(outcomes))...)
	for name, want := range outcomes {
		f.expect("Java with "+name, read(t, filepath.Join(f.Dir, name+".out")), want)
		f.expectTool(want, "console-consumer --topic logins --partition 0 --offset 0 --max-messages 1"+connect+name)
	}
	f.expectTool(strimzi.PrincipalBuilder, "configs --describe --all --broker 1"+connect+"app")
	target := e.NewKafka("target", launch.Kalda, 1)
	target.ClusterID = "c3RyaW16aS1taXJyb3JlZA"
	suite.Must(t, target.ConfigureSingle(""), target.Start())
	defer target.Kill()
	toTarget := " --bootstrap-server " + target.Address()
	f.expectTool("logins", "mirror --once --topics logins --source $BROKER --source-config app"+toTarget)
	f.expectTool("round trip", "console-consumer --topic logins --partition 0 --offset 0 --max-messages 1"+toTarget)
	f.expect("the log", read(t, f.LogFile()), "SASL authentication failed")
}

func TestVerdicts(t *testing.T) {
	e := suite.New(t)
	recorded := e.Path("../internal/security/strimzi/testdata/verdicts.txt")
	actual := filepath.Join(e.Work, "verdicts.txt")
	runJava(t, e, e.Work, "security/strimzi/Verdicts.java", recorded, actual)
	if diff := cmp.Diff(read(t, recorded), read(t, actual)); diff != "" {
		t.Errorf("Strimzi's verdicts, in %s, differ from the recorded ones:\n%s", actual, diff)
	}
}
