package strimzi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/security/oauth"
)

// Login is what LoginHandler gives a client.
type Login struct {
	Source      oauth.Source
	MaxLifetime time.Duration // of a token; not positive: no limit
	Extensions  map[string]string
}

// NewLogin checks a client's options. It does not contact the provider.
func NewLogin(o *Options) (*Login, error) {
	source, err := o.tokenSource()
	if err != nil {
		return nil, err
	}
	login := &Login{source, o.seconds("oauth.max.token.expiry.seconds"), map[string]string{}}
	valid := regexp.MustCompile(`^[A-Za-z]+\x01[ -~\t\r\n]+$`) // RFC 7628, section 3.1
	for option, value := range o.values {
		name, isExtension := strings.CutPrefix(option, extensionPrefix)
		if !isExtension {
			continue
		}
		if name == "auth" || !valid.MatchString(name+"\x01"+value) {
			return nil, fmt.Errorf("%s needs a name of letters other than auth, and a printable value", option)
		}
		login.Extensions[name] = value
	}
	return login, nil
}

// tokenSource takes the first credential that is set, in Strimzi's order.
func (o *Options) tokenSource() (oauth.Source, error) {
	if token, err := o.credential("oauth.access.token"); token != nil || err != nil {
		return token, err
	}
	endpoint, endpointErr := o.endpoint("oauth.token.endpoint.uri")
	refreshToken, refreshErr := o.credential("oauth.refresh.token")
	assertion, assertionErr := o.credential("oauth.client.assertion")
	err := cmp.Or(endpointErr, refreshErr, assertionErr,
		o.needs("oauth.token.endpoint.uri", "oauth.client.id"),
		o.needs("oauth.password.grant.username", "oauth.password.grant.password"))
	if err != nil {
		return nil, err
	}
	id := o.text("oauth.client.id")
	r := o.clientCredentials(endpoint, id, o.text("oauth.client.secret"))
	switch {
	case refreshToken != nil:
		r.form.Set("grant_type", "refresh_token")
		r.form.Set("client_id", id)
		if !o.has("oauth.client.secret") {
			r.authorization = ""
		}
		return r.sendWith("refresh_token", refreshToken), nil
	case o.has("oauth.password.grant.username"):
		r.form.Set("grant_type", "password")
		r.form.Set("username", o.text("oauth.password.grant.username"))
		r.form.Set("password", o.text("oauth.password.grant.password"))
		return r.send, nil
	case o.has("oauth.client.secret"):
		return r.send, nil
	case assertion != nil:
		r.form.Set("client_id", id)
		r.form.Set("client_assertion_type", o.text("oauth.client.assertion.type"))
		r.authorization = ""
		return r.sendWith("client_assertion", assertion), nil
	}
	return nil, errors.New("set oauth.client.secret, oauth.client.assertion, oauth.password.grant.username, oauth.refresh.token or oauth.access.token")
}

type tokenRequest struct {
	endpoint      oauth.Endpoint
	form          url.Values
	authorization string
}

func (o *Options) clientCredentials(e oauth.Endpoint, id, secret string) tokenRequest {
	form := url.Values{
		"grant_type": {o.text("oauth.client.credentials.grant.type")},
		"scope":      {o.text("oauth.scope")},
		"audience":   {o.text("oauth.audience")},
	}
	return tokenRequest{e, form, oauth.BasicAuthorization(url.QueryEscape(id), url.QueryEscape(secret))}
}

func (r tokenRequest) send(ctx context.Context) (string, error) {
	return r.endpoint.RequestToken(ctx, r.form, r.authorization)
}

// sendWith reads a credential anew for each request, because its file may be replaced.
func (r tokenRequest) sendWith(field string, credential oauth.Source) oauth.Source {
	return func(ctx context.Context) (string, error) {
		value, err := credential(ctx)
		if err != nil {
			return "", err
		}
		form := maps.Clone(r.form)
		form.Set(field, value)
		return r.endpoint.RequestToken(ctx, form, r.authorization)
	}
}
