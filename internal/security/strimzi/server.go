package strimzi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/security/oauth"
	"github.com/kalda/kalda/internal/security/sasl"
)

// notBeforeLeeway is generous because Strimzi ignores the nbf claim, so its users' clocks may be wrong.
const notBeforeLeeway = 5 * time.Minute

// Server is what ValidatorHandler and PlainHandler give a listener.
type Server struct {
	oauth.Validator
	options *Options
}

// NewServer checks a server's options, and fetches the provider's keys.
func NewServer(ctx context.Context, o *Options) (*Server, error) {
	if err := o.checkServer(); err != nil {
		return nil, err
	}
	rules, err := newRules(o)
	if err != nil {
		return nil, err
	}
	s := &Server{
		options: o,
		Issuer:  o.text("oauth.valid.issuer.uri"), ClockSkew: notBeforeLeeway, Identify: rules.identify,
	}
	if o.introspects() {
		parameter := cmp.Or(trim(o.text("oauth.introspection.token.param.name")), "token")
		s.Introspection = &oauth.Introspection{Parameter: parameter}
		s.Introspection.Endpoint, err = o.validationEndpoint("oauth.introspection.endpoint.uri")
	} else {
		s.Keys, err = o.loadKeys(ctx)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// HasOptions reports whether the server was made with equal options.
func (s *Server) HasOptions(o *Options) bool { return maps.Equal(s.options.values, o.values) }

func (o *Options) introspects() bool { return o.has("oauth.introspection.endpoint.uri") }

func (o *Options) checkServer() error {
	isJWT := o.flag("oauth.access.token.is.jwt") && !o.flag("oauth.tokens.not.jwt")
	switch {
	case o.has("oauth.jwks.endpoint.uri") == o.introspects():
		return errors.New("set exactly one of oauth.jwks.endpoint.uri and oauth.introspection.endpoint.uri")
	case !isJWT && !o.introspects():
		return errors.New("oauth.access.token.is.jwt=false needs oauth.introspection.endpoint.uri")
	case o.flag("oauth.check.issuer") && !o.has("oauth.valid.issuer.uri"):
		return errors.New("set oauth.valid.issuer.uri, or oauth.check.issuer=false")
	case o.flag("oauth.check.audience") && o.text("oauth.client.id") == "":
		return errors.New("oauth.check.audience needs the audience in oauth.client.id")
	}
	return cmp.Or(
		o.excludes("oauth.access.token.is.jwt", "oauth.tokens.not.jwt"),
		o.excludes("oauth.check.access.token.type", "oauth.validation.skip.type.check"),
		o.excludes("oauth.client.id", "oauth.server.bearer.token"),
		o.excludes("oauth.client.id", "oauth.server.bearer.token.location"),
		o.needs("oauth.fallback.username.claim", "oauth.username.claim"),
		o.needs("oauth.fallback.username.prefix", "oauth.fallback.username.claim"),
	)
}

// validationEndpoint returns an endpoint whose answers decide who gets in, with the server's credentials.
func (o *Options) validationEndpoint(name string) (oauth.Endpoint, error) {
	e, err := o.endpoint(name)
	if err != nil {
		return e, err
	}
	if e.URL.Scheme != "https" && !o.trustStore().IsZero() {
		return e, fmt.Errorf("oauth.ssl.truststore.* is set, so %s must be an https URL", name)
	}
	bearer, err := o.credential("oauth.server.bearer.token")
	switch {
	case bearer != nil:
		e.Authorization = func(ctx context.Context) (string, error) {
			token, err := bearer(ctx)
			return "Bearer " + token, err
		}
	case o.has("oauth.client.id") && (o.has("oauth.client.secret") || o.introspects()):
		e.Authorization = fixed(oauth.BasicAuthorization(o.text("oauth.client.id"), o.text("oauth.client.secret")))
	}
	return e, err
}

func (o *Options) loadKeys(ctx context.Context) (*oauth.KeySet, error) {
	policy := oauth.KeyPolicy{
		Refresh:        o.seconds("oauth.jwks.refresh.seconds"),
		MinPause:       max(o.seconds("oauth.jwks.refresh.min.pause.seconds"), time.Second),
		Expiry:         o.seconds("oauth.jwks.expiry.seconds"),
		Use:            oauth.SigningUse,
		RequireKeyID:   true,
		StartIfMissing: !o.flag("oauth.fail.fast"),
	}
	if o.flag("oauth.jwks.ignore.key.use") {
		policy.Use = oauth.AnyUse
	}
	if policy.Refresh <= 0 || policy.Expiry < policy.Refresh+time.Minute {
		return nil, errors.New("oauth.jwks.refresh.seconds must be positive, and at least 60 less than oauth.jwks.expiry.seconds")
	}
	e, err := o.validationEndpoint("oauth.jwks.endpoint.uri")
	if err != nil {
		return nil, err
	}
	keys, err := oauth.LoadKeySet(ctx, e, policy, o.host.Log)
	if err != nil {
		return nil, fmt.Errorf("oauth.jwks.endpoint.uri: %w", err)
	}
	return keys, nil
}

// OverPlain returns the check of OAuth over PLAIN. The token names the user only if the listener has
// PrincipalBuilder; otherwise the client id does. The session outlasts the token, as in Strimzi, because a
// client of PLAIN does not expect to re-authenticate.
func (s *Server) OverPlain(hasPrincipalBuilder bool) (sasl.PasswordValidator, error) {
	var tokens *oauth.Endpoint
	if s.options.has("oauth.token.endpoint.uri") {
		e, err := s.options.endpoint("oauth.token.endpoint.uri")
		if err != nil {
			return nil, err
		}
		tokens = &e
	}
	return func(user, password string) (sasl.Identity, error) {
		owner, err := s.tokenOwner(tokens, user, password)
		if err != nil {
			return sasl.Identity{}, fmt.Errorf("%w (%w)", sasl.ErrInvalidPassword, err)
		}
		if hasPrincipalBuilder {
			user = owner
		}
		return sasl.Identity{User: user}, nil
	}, nil
}

// tokenOwner takes the password as the user's own token, or as a client's secret to get a token with.
func (s *Server) tokenOwner(tokens *oauth.Endpoint, user, password string) (string, error) {
	token, isToken := strings.CutPrefix(password, "$accessToken:")
	if isToken || tokens == nil {
		id, err := s.Validate(token)
		if err == nil && id.User != user {
			return "", fmt.Errorf("the user name differs from the token's, which is %s", id.User)
		}
		return id.User, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), oauth.LoginTimeout)
	defer cancel()
	token, err := s.options.clientCredentials(*tokens, user, password).send(ctx)
	if err != nil {
		return "", err
	}
	id, err := s.Validate(token)
	return id.User, err
}
