// Package oauthtest is an identity provider on the loopback interface, for tests.
package oauthtest

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// What the provider puts in its tokens, and the secret of every client.
const (
	Issuer   = "https://issuer.test"
	Audience = "kafka"
	Secret   = "oauth-s3cret"
)

// Provider publishes one signing key, and grants a client a token in the name of its client id.
type Provider struct {
	KeysURL, TokenURL string

	t      testing.TB
	key    atomic.Pointer[rsa.PrivateKey]
	claims sync.Map // by client id
}

// Start runs a provider until the test ends.
func Start(t testing.TB) *Provider {
	p, mux := &Provider{t: t}, http.NewServeMux()
	p.Rotate()
	mux.HandleFunc("GET /keys", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, p.KeySet()) })
	mux.HandleFunc("POST /token", func(w http.ResponseWriter, r *http.Request) {
		id, secret, _ := r.BasicAuth()
		if secret != Secret || r.FormValue("grant_type") != "client_credentials" {
			http.Error(w, `{"error":"invalid_client"}`, http.StatusUnauthorized)
			return
		}
		stored, _ := p.claims.Load(id)
		changes, _ := stored.(map[string]any)
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token":%q,"expires_in":3600}`, p.Token(id, changes))
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	p.KeysURL, p.TokenURL = server.URL+"/keys", server.URL+"/token"
	return p
}

// SetClaims changes the tokens that a client is granted, in the way of Token.
func (p *Provider) SetClaims(clientID string, changes map[string]any) {
	p.claims.Store(clientID, changes)
}

// Rotate replaces the signing key.
func (p *Provider) Rotate() {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		p.t.Fatal(err)
	}
	p.key.Store(key)
}

// KeySet returns the document at KeysURL.
func (p *Provider) KeySet() string {
	n := modulus(p.key.Load())
	return fmt.Sprintf(`{"keys":[{"kty":"RSA","use":"sig","alg":"RS256","kid":%q,"n":%q,"e":"AQAB"}]}`, n[:8], n)
}

func modulus(key *rsa.PrivateKey) string { return base64.RawURLEncoding.EncodeToString(key.N.Bytes()) }

// Token signs a token that is valid for an hour, unless changes say otherwise. A nil value removes a claim.
func (p *Provider) Token(subject string, changes map[string]any) string {
	now, key := time.Now().Unix(), p.key.Load()
	claims := jwt.MapClaims{"sub": subject, "iss": Issuer, "aud": Audience, "iat": now, "exp": now + 3600}
	maps.Copy(claims, changes)
	maps.DeleteFunc(claims, func(_ string, value any) bool { return value == nil })
	token := jwt.NewWithClaims(jwt.SigningMethodRS256, claims)
	token.Header["kid"] = modulus(key)[:8]
	signed, err := token.SignedString(key)
	if err != nil {
		p.t.Error(err)
	}
	return signed
}
