package oauth

import (
	"cmp"
	"context"
	"crypto"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// Source obtains a token, or an assertion to trade for one.
type Source func(ctx context.Context) (string, error)

// FileSource reads a file that something else keeps current.
func FileSource(path string) Source {
	return func(context.Context) (string, error) {
		text, err := ReadFile(path)
		return string(text), err
	}
}

// Grant asks a token endpoint for tokens. A file endpoint holds the token itself.
type Grant struct {
	Endpoint                      Endpoint
	ClientID, ClientSecret, Scope string
	// Assertion, if set, authenticates the client in place of the secret (RFC 7523, section 2.2).
	Assertion Source
	// JWTBearer makes the assertion the grant itself (section 2.1), in place of client credentials.
	JWTBearer bool
}

// Token is a Source.
func (g *Grant) Token(ctx context.Context) (string, error) {
	if g.Endpoint.IsFile() {
		return FileSource(g.Endpoint.path())(ctx)
	}
	form, authorization := url.Values{"grant_type": {"client_credentials"}, "scope": {g.Scope}}, ""
	if g.Assertion == nil {
		authorization = BasicAuthorization(g.ClientID, g.ClientSecret)
	} else if err := g.addAssertion(ctx, form); err != nil {
		return "", err
	}
	return g.Endpoint.RequestToken(ctx, form, authorization)
}

// BasicAuthorization returns the header that authenticates a client with its secret.
func BasicAuthorization(id, secret string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(id+":"+secret))
}

// RequestToken posts a grant to a token endpoint. It leaves out the form's empty fields.
func (e Endpoint) RequestToken(ctx context.Context, form url.Values, authorization string) (string, error) {
	form = maps.Clone(form)
	maps.DeleteFunc(form, func(_ string, values []string) bool { return values[0] == "" })
	body, err := e.fetch(ctx, form, authorization)
	if err != nil {
		return "", fmt.Errorf("getting an OAuth token from %w", err)
	}
	var tokens struct {
		Access string `json:"access_token"`
		ID     string `json:"id_token"`
	}
	if json.Unmarshal(body, &tokens) != nil || tokens.Access == "" && tokens.ID == "" {
		return "", fmt.Errorf("the response of %s has no access_token", e)
	}
	return cmp.Or(tokens.Access, tokens.ID), nil
}

func (g *Grant) addAssertion(ctx context.Context, form url.Values) error {
	assertion, err := g.Assertion(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("OAuth assertion: %w", err)
	case g.JWTBearer:
		form.Set("grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer")
		form.Set("assertion", assertion)
	default:
		form.Set("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer")
		form.Set("client_assertion", assertion)
		form.Set("client_id", g.ClientID)
	}
	return nil
}

// Assertion describes the assertions that a client signs itself (KIP-1139).
type Assertion struct {
	Algorithm          string // RS256 or ES256
	Key                func() (crypto.PrivateKey, error)
	Header, Claims     map[string]any
	Lifetime, Backdate time.Duration
	UniqueID           bool
}

// Sign is a Source.
func (a *Assertion) Sign(context.Context) (string, error) {
	key, err := a.Key()
	if err != nil {
		return "", err
	}
	claims, now := jwt.MapClaims{}, time.Now()
	maps.Copy(claims, a.Claims)
	claims["iat"] = now.Unix()
	claims["nbf"], claims["exp"] = now.Add(-a.Backdate).Unix(), now.Add(a.Lifetime).Unix()
	if a.UniqueID {
		claims["jti"] = rand.Text()
	}
	token := jwt.NewWithClaims(jwt.GetSigningMethod(a.Algorithm), claims)
	maps.Copy(token.Header, a.Header)
	token.Header["alg"] = a.Algorithm
	return token.SignedString(key)
}
