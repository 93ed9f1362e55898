package authn

import (
	"cmp"
	"context"
	"crypto"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	ksasl "github.com/twmb/franz-go/pkg/sasl"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/oauth"
	"github.com/kalda/kalda/internal/security/sasl"
)

const (
	jwksURLKey  = "sasl.oauthbearer.jwks.endpoint.url"
	tokenURLKey = "sasl.oauthbearer.token.endpoint.url"

	defaultHTTPTimeout = 10 * time.Second
)

// isUnsecured reports whether tokens are unsigned. Apache's default handlers ignore the provider's URL, and
// so accept anything from an operator who forgot to name a handler. Here the URL is enough.
func (s settings) isUnsecured(handlerKey, urlKey string) bool {
	handler := s.String(handlerKey)
	return strings.Contains(handler, ".unsecured.") || handler == "" && s.String(urlKey) == ""
}

func (s settings) takesUnsignedTokens() bool {
	return s.isUnsecured("sasl.server.callback.handler.class", jwksURLKey)
}

// tokenValidator returns the server's side of OAUTHBEARER. options are the login module's.
func (n *Node) tokenValidator(
	ctx context.Context, s settings, options map[string]string,
) (sasl.TokenValidator, error) {
	err := s.oneOf("sasl.oauthbearer.jwt.validator.class",
		oauthPackage+"DefaultJwtValidator", oauthPackage+"BrokerJwtValidator")
	if err != nil {
		return nil, err
	}
	if s.takesUnsignedTokens() {
		s.log.Warn("OAUTHBEARER accepts unsigned tokens, so any client can claim any name; set " + jwksURLKey)
		return oauth.UnsecuredValidator(options)
	}
	v := &oauth.Validator{
		Audiences:    s.List("sasl.oauthbearer.expected.audience"),
		Issuer:       s.String("sasl.oauthbearer.expected.issuer"),
		SubjectClaim: s.String("sasl.oauthbearer.sub.claim.name"),
		ClockSkew:    s.seconds("sasl.oauthbearer.clock.skew.seconds"),
	}
	const unverified = "set sasl.oauthbearer.expected.%[1]s, or sasl.oauthbearer.allow.unverified.%[1]s=true"
	endpoint, err := s.endpoint(jwksURLKey, options)
	switch {
	case err != nil:
		return nil, err
	case len(v.Audiences) == 0 && !s.Bool("sasl.oauthbearer.allow.unverified.audience"):
		return nil, fmt.Errorf(unverified, "audience")
	case n.cfg.Server.ZooKeeper != nil: // Kafka 3 checks the issuer only if one is expected.
	case v.Issuer == "" && !s.Bool("sasl.oauthbearer.allow.unverified.issuer"):
		return nil, fmt.Errorf(unverified, "issuer")
	}
	endpoint.Backoff = s.millis("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms")
	endpoint.RetryFor = s.millis("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms")
	source := s.listener + " " + s.String(jwksURLKey)
	if v.Keys = n.keySets[source]; v.Keys == nil {
		refresh := s.millis("sasl.oauthbearer.jwks.endpoint.refresh.ms")
		if v.Keys, err = oauth.LoadKeySet(ctx, endpoint, refresh, s.log); err != nil {
			return nil, fmt.Errorf("%s: %w", s.Spelling(jwksURLKey), err)
		}
		n.keySets[source] = v.Keys
	}
	return v.Validate, nil
}

// endpoint reads a provider's URL. As in Apache Kafka, HTTPS takes its ssl.* keys from the JAAS options.
func (s settings) endpoint(key string, options map[string]string) (e oauth.Endpoint, err error) {
	e.URL, err = url.Parse(s.String(key))
	if err != nil || !slices.Contains([]string{"http", "https", "file"}, e.URL.Scheme) {
		return e, fmt.Errorf("%s must be an http, https or file URL", s.Spelling(key))
	}
	transport := &http.Transport{DisableKeepAlives: true}
	if transport.Proxy, err = oauth.Proxy(e.URL, s.properties); err != nil && !e.IsFile() {
		return e, err
	}
	e.Client = &http.Client{
		Transport: transport,
		Timeout: cmp.Or(s.millis("sasl.login.connect.timeout.ms"), defaultHTTPTimeout) +
			cmp.Or(s.millis("sasl.login.read.timeout.ms"), defaultHTTPTimeout),
		CheckRedirect: func(next *http.Request, via []*http.Request) error {
			if next.URL.Scheme != e.URL.Scheme || next.URL.Host != e.URL.Host || len(via) > 5 {
				return http.ErrUseLastResponse
			}
			return nil
		},
	}
	if err := s.checkAllowed(key, "urls"); err != nil || e.URL.Scheme != "https" {
		return e, err
	}
	var provider *certs.Provider
	if s.Scope, err = config.ClientScope(options); err == nil {
		provider, err = s.loadTLS(config.SSL)
		err = cmp.Or(err, s.checkClientTLS())
	}
	if err != nil {
		return e, fmt.Errorf("the JAAS options for %s: %w", e, err)
	}
	transport.TLSClientConfig = provider.ClientConfig(e.URL.Hostname())
	return e, nil
}

// checkAllowed enforces Apache's lists of allowed "urls" or "files", if the operator has set them.
func (s settings) checkAllowed(key, list string) error {
	property := "org.apache.kafka.sasl.oauthbearer.allowed." + list
	allowed, restricted := s.properties[property]
	if value := s.String(key); restricted && value != "" && !slices.Contains(schema.ParseList(allowed), value) {
		return fmt.Errorf("the value of %s is not in -D%s", s.Spelling(key), property)
	}
	return nil
}

// errNoToken marks the settings in which Apache's default login handler succeeds without a token: a JAAS
// entry with no options. Other incomplete logins stop a node's start, there as here.
var errNoToken = errors.New("the JAAS entry has no options, so the login has no token: set " + tokenURLKey +
	" and the options clientId and clientSecret, or unsecuredLoginStringClaim_sub for an unsigned token")

func (s settings) oauthLogin(options map[string]string) (ksasl.Mechanism, error) {
	source, err := s.tokenSource(options)
	if errors.Is(err, errNoToken) {
		return s.missingCredentials(sasl.OAuthBearer, err)
	}
	if err != nil {
		return nil, err
	}
	login := oauthLogin{source: oauth.Cache(source, oauth.Refresh{
		Factor: s.Float("sasl.login.refresh.window.factor"), Jitter: s.Float("sasl.login.refresh.window.jitter"),
		MinPeriod: s.seconds("sasl.login.refresh.min.period.seconds"),
		Buffer:    s.seconds("sasl.login.refresh.buffer.seconds"),
	})}
	for _, option := range slices.Sorted(maps.Keys(options)) {
		if kind, name, _ := strings.Cut(option, "_"); kind == "extension" || kind == "unsecuredLoginExtension" {
			login.extensions += name + "=" + options[option] + "\x01"
		}
	}
	return login, nil
}

func (s settings) tokenSource(options map[string]string) (oauth.Source, error) {
	const retriever, bearer = "sasl.oauthbearer.jwt.retriever.class", oauthPackage + "JwtBearerJwtRetriever"
	const handler = "sasl.login.callback.handler.class"
	err := s.oneOf(retriever, oauthPackage+"DefaultJwtRetriever", oauthPackage+"ClientCredentialsJwtRetriever",
		oauthPackage+"FileJwtRetriever", bearer)
	switch {
	case err != nil:
		return nil, err
	case options["token"] != "":
		return func(context.Context) (string, error) { return options["token"], nil }, nil
	case s.isUnsecured(handler, tokenURLKey) && len(options) == 0:
		return nil, errNoToken
	case s.isUnsecured(handler, tokenURLKey):
		return oauth.UnsecuredSource(options)
	}
	const id, secret = "sasl.oauthbearer.client.credentials.client.id",
		"sasl.oauthbearer.client.credentials.client.secret"
	g := &oauth.Grant{
		ClientID:     cmp.Or(s.String(id), options["clientId"]),
		ClientSecret: cmp.Or(s.String(secret), options["clientSecret"]),
		Scope:        cmp.Or(s.String("sasl.oauthbearer.scope"), options["scope"]),
		JWTBearer:    s.String(retriever) == bearer,
	}
	if g.Endpoint, err = s.endpoint(tokenURLKey, options); err == nil {
		g.Assertion, err = s.assertionSource()
	}
	g.Endpoint.Backoff = s.millis("sasl.login.retry.backoff.ms")
	g.Endpoint.RetryFor = s.millis("sasl.login.retry.backoff.max.ms")
	switch {
	case err != nil, g.Assertion != nil, g.Endpoint.IsFile():
	case g.JWTBearer:
		err = errors.New("set sasl.oauthbearer.assertion.file or sasl.oauthbearer.assertion.private.key.file")
	case g.ClientID == "" && g.ClientSecret == "" && len(options) == 0 && s.String(handler) == "":
		err = errNoToken // Apache's default handler ignores the URL, which may be meant for another listener.
	case g.ClientID == "" || g.ClientSecret == "":
		err = errors.New("set " + id + " and " + secret)
	case s.ClientFlag("sasl.oauthbearer.header.urlencode"):
		g.ClientID, g.ClientSecret = url.QueryEscape(g.ClientID), url.QueryEscape(g.ClientSecret)
	}
	return g.Token, err
}

// assertionSource returns nil if the client has no assertion.
func (s settings) assertionSource() (oauth.Source, error) {
	const (
		ready    = "sasl.oauthbearer.assertion.file"
		key      = "sasl.oauthbearer.assertion.private.key.file"
		template = "sasl.oauthbearer.assertion.template.file"
	)
	err := cmp.Or(s.checkAllowed(ready, "files"), s.checkAllowed(key, "files"),
		s.checkAllowed(template, "files"))
	if s.String(ready) != "" {
		return oauth.FileSource(s.String(ready)), err
	}
	if err != nil || s.String(key) == "" {
		return nil, err
	}
	parts := struct{ Header, Payload map[string]any }{Payload: map[string]any{
		"aud": s.String("sasl.oauthbearer.assertion.claim.aud"),
		"iss": s.String("sasl.oauthbearer.assertion.claim.iss"),
		"sub": s.String("sasl.oauthbearer.assertion.claim.sub"),
	}}
	maps.DeleteFunc(parts.Payload, func(_ string, value any) bool { return value == "" })
	if path := s.String(template); path != "" {
		text, err := oauth.ReadFile(path)
		if err := cmp.Or(err, json.Unmarshal(text, &parts)); err != nil {
			return nil, fmt.Errorf("%s: %w", s.Spelling(template), err)
		}
	}
	a := &oauth.Assertion{
		Algorithm: strings.ToUpper(s.String("sasl.oauthbearer.assertion.algorithm")),
		Header:    parts.Header, Claims: parts.Payload,
		Lifetime: s.seconds("sasl.oauthbearer.assertion.claim.exp.seconds"),
		Backdate: s.seconds("sasl.oauthbearer.assertion.claim.nbf.seconds"),
		UniqueID: s.Bool("sasl.oauthbearer.assertion.claim.jti.include"),
		Key: func() (crypto.PrivateKey, error) {
			return certs.LoadPrivateKey(s.String(key), s.String("sasl.oauthbearer.assertion.private.key.passphrase"))
		},
	}
	if _, err := a.Sign(context.Background()); err != nil {
		return nil, fmt.Errorf("%s: %w", s.Spelling(key), err)
	}
	return a.Sign, nil
}

// oauthLogin is the client's side of OAUTHBEARER. It acknowledges a server's refusal, as RFC 7628 requires,
// and so gets the reason.
type oauthLogin struct {
	source     oauth.Source
	extensions string
}

// Name implements franz-go's Mechanism.
func (oauthLogin) Name() string { return sasl.OAuthBearer }

// Authenticate implements franz-go's Mechanism.
func (l oauthLogin) Authenticate(ctx context.Context, _ string) (ksasl.Session, []byte, error) {
	token, err := l.source(ctx)
	acknowledge := func(status []byte) ([]byte, bool, error) {
		if len(status) > 0 {
			return []byte{1}, true, nil
		}
		return nil, true, nil
	}
	return sessionFunc(acknowledge), []byte("n,,\x01auth=Bearer " + token + "\x01" + l.extensions + "\x01"), err
}
