package authn

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/internal/security/oauth/oauthtest"
	"github.com/kalda/kalda/internal/security/strimzi"
)

const (
	strimziBearer = "listener.name.x.oauthbearer.sasl.server.callback.handler.class=" + strimzi.ValidatorHandler
	strimziPlain  = "listener.name.x.plain.sasl.server.callback.handler.class=" + strimzi.PlainHandler
)

func strimziChecks(keysURL string) string {
	return fmt.Sprintf("oauth.jwks.endpoint.uri=%q oauth.valid.issuer.uri=%q oauth.check.access.token.type=no ",
		keysURL, oauthtest.Issuer)
}

func TestStrimziReadsTheEnvironmentAndProperties(t *testing.T) {
	f, p := newFixture(t), oauthtest.Start(t)
	t.Setenv("OAUTH_CHECK_AUDIENCE", "true")
	t.Setenv("OAUTH_CLIENT_SECRET", oauthtest.Secret)
	t.Setenv("OAUTH_SERVICE_HOST", secret)
	f.properties["oauth.custom.claim.check"] = "@.sub != 'eve'"
	f.properties["oauth.token.endpoint.uri"] = p.TokenURL
	f.serve("SASL_PLAINTEXT", strings.ToLower(strimziBearer),
		offer("OAUTHBEARER", oauthModule+strimziChecks(p.KeysURL)+"oauth.client.id=kafka oauth.check.audience=false"))
	f.expectLog("variables=[OAUTH_SERVICE_HOST]")
	p.SetClaims("bob", map[string]any{"aud": "other"})
	for id, want := range map[string]string{"alice": "<alice>", "bob": "invalid_token", "eve": "invalid_token"} {
		f.expect(want, "sasl.login.callback.handler.class="+strimzi.LoginHandler,
			login("OAUTHBEARER", oauthModule+"oauth.client.id="+id))
	}
	f.expect("invalid_token", login("OAUTHBEARER", oauthModule+"unsecuredLoginStringClaim_sub=alice"))
}

func TestStrimziOverPlain(t *testing.T) {
	f, p := newFixture(t), oauthtest.Start(t)
	as := func(user, password string) string {
		return login("PLAIN", fmt.Sprintf("%susername=%q password=%q", plainModule, user, password))
	}
	const refused = "Invalid username or password"
	token := p.Token("app", nil)
	module := plainModule + strimziChecks(p.KeysURL) + "user_bob=x oauth.username.claim=sub oauth.username.prefix=u- "
	f.serve("SASL_PLAINTEXT", strimziPlain, offer("PLAIN", module))
	f.expect("<u-app>", as("u-app", token))
	f.expect(refused, as("admin", token))
	f.expect(refused, as("bob", "x"))
	f.contains(f.node.CheckPassword("bob", "x"), refused)

	module += fmt.Sprintf("oauth.token.endpoint.uri=%q ", p.TokenURL)
	f.serve("SASL_PLAINTEXT", strimziPlain, offer("PLAIN", module))
	f.expect("<app>", as("app", oauthtest.Secret))

	f.serve("SASL_PLAINTEXT", strimziPlain, "principal.builder.class="+strimzi.PrincipalBuilder,
		offer("PLAIN", module+`oauth.custom.claim.check="@.sub != 'eve'"`))
	f.expect("<u-app>", as("app", oauthtest.Secret))
	f.expect("<u-app>", as("u-app", "$accessToken:"+token))
	f.expect(refused, as("admin", "$accessToken:"+token))
	f.expect(refused, as("app", "wrong-"+secret))

	f.node.StartServing()
	relaxed := config.Dynamic{Broker: values(offer("PLAIN", module))}
	must(0, f.node.Reconfigure(t.Context(), f.node.cfg.Server.WithResolvedSecrets(relaxed)))
	f.expect(refused, as("eve", oauthtest.Secret))
	f.expect("<u-app>", as("app", oauthtest.Secret))
}

func TestStrimziTrustStore(t *testing.T) {
	f, p, ca := newFixture(t), oauthtest.Start(t), certtest.NewCA(t)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, p.KeySet())
	}))
	server.TLS = &tls.Config{Certificates: must(ca.Issue("provider", "localhost").KeyPairs())}
	server.StartTLS()
	defer server.Close()
	byName, byAddress := strings.Replace(server.URL, "127.0.0.1", "localhost", 1), server.URL
	right := fmt.Sprintf("oauth.ssl.truststore.location=%q ", ca.TrustStore().Path)
	wrong := fmt.Sprintf("oauth.ssl.truststore.location=%q ", certtest.NewCA(t).TrustStore().Path)
	inline := fmt.Sprintf("oauth.ssl.truststore.certificates=%q ", must(os.ReadFile(ca.TrustStore().Path)))
	const anyHost = `oauth.ssl.endpoint.identification.algorithm=""`
	for _, c := range []struct{ url, options, want string }{
		{byName, right, "<nil>"},
		{byName, wrong + inline + "oauth.ssl.truststore.type=pem", "<nil>"},
		{byName, wrong + inline, "certificate"},
		{byName, "", "certificate"},
		{byAddress, right, "certificate"},
		{byAddress, right + anyHost, "<nil>"},
		{byAddress, wrong + anyHost, "certificate"},
	} {
		module := oauthModule + strimziChecks(c.url) + c.options
		f.contains(f.load("SASL_PLAINTEXT", strimziBearer, offer("OAUTHBEARER", module)), c.want)
	}
}

func TestStrimziSettingsThatStopTheStart(t *testing.T) {
	f, p := newFixture(t), oauthtest.Start(t)
	module := oauthModule + strimziChecks(p.KeysURL)
	bearer := offer("OAUTHBEARER", module)
	f.contains(f.load("SASL_PLAINTEXT", bearer), strimziBearer)
	f.contains(f.load("SASL_PLAINTEXT", strimziBearer, offer("OAUTHBEARER", module+";"+module)), "exactly one")
	for _, class := range []string{"authorizer.KeycloakAuthorizer", "OAuthSessionAuthorizer"} {
		authorizer := "authorizer.class.name=io.strimzi.kafka.oauth.server." + class
		f.contains(f.load("SASL_PLAINTEXT", strimziBearer, bearer, authorizer), "authorizer.class.name")
	}
	f.properties["org.apache.kafka.sasl.oauthbearer.allowed.urls"] = p.TokenURL
	f.contains(f.load("SASL_PLAINTEXT", strimziBearer, bearer), "oauth.jwks.endpoint.uri is not in")
}
