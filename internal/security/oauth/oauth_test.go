package oauth

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kalda/kalda/internal/security/oauth/oauthtest"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// validatorFor returns a validator of a key set in a file, and a way to replace the file.
func validatorFor(t *testing.T, keys string) (*Validator, func(string)) {
	path := filepath.Join(t.TempDir(), "keys.json")
	publish := func(keys string) { must(0, os.WriteFile(path, []byte(keys), 0o600)) }
	publish(keys)
	file := Endpoint{URL: &url.URL{Scheme: "file", Path: path}}
	return &Validator{
		Keys:      runKeySet(t, file, KeyPolicy{Refresh: time.Hour}),
		Audiences: []string{"second", oauthtest.Audience}, Issuer: oauthtest.Issuer, SubjectClaim: "sub",
	}, publish
}

func TestValidatorRefusesBadTokens(t *testing.T) {
	p := oauthtest.Start(t)
	v, _ := validatorFor(t, p.KeySet())
	good := p.Token("alice", nil)
	if id, err := v.Validate(good); err != nil || id.User != "alice" || !id.Expires.After(time.Now()) {
		t.Fatal(id, err)
	}
	with := func(claim string, value any) string { return p.Token("alice", map[string]any{claim: value}) }
	resign := func(method jwt.SigningMethod, key any) string {
		parsed, _, _ := jwt.NewParser().ParseUnverified(good, jwt.MapClaims{})
		return must(jwt.NewWithClaims(method, parsed.Claims).SignedString(key))
	}
	for want, token := range map[string]string{
		"expired":                     with("exp", time.Now().Unix()-60),
		"exp claim is required":       with("exp", nil),
		"not valid yet":               with("nbf", time.Now().Unix()+3000),
		"invalid audience":            with("aud", "elsewhere"),
		"aud claim is required":       with("aud", nil),
		"invalid issuer":              with("iss", "elsewhere"),
		"iss claim is required":       with("iss", nil),
		"no iat":                      with("iat", nil),
		"lacks the subject claim sub": with("sub", 7),
		"none is invalid":             resign(jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType),
		"HS256 is invalid":            resign(jwt.SigningMethodHS256, []byte(p.KeySet())),
		"verification error":          strings.Replace(good, strings.Split(good, ".")[1], "e30", 1),
		"malformed":                   "a.b",
	} {
		if _, err := v.Validate(token); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	v.Audiences, v.Issuer = nil, ""
	if _, err := v.Validate(p.Token("alice", map[string]any{"aud": "any", "iss": nil})); err != nil {
		t.Errorf("without expectations: %v", err)
	}
}

func TestKeysRotateAndSurviveABrokenDocument(t *testing.T) {
	p := oauthtest.Start(t)
	synctest.Test(t, func(t *testing.T) {
		v, publish := validatorFor(t, p.KeySet())
		old := p.Token("alice", nil)
		p.Rotate()
		for i, step := range []struct {
			keys, token string
			valid       bool
		}{
			{"<html>", old, true},
			{p.KeySet(), old, false},
			{p.KeySet(), p.Token("alice", nil), true},
			{`{"keys":[]}`, p.Token("alice", nil), false},
		} {
			publish(step.keys)
			time.Sleep(minRefetch)
			synctest.Wait()
			if _, err := v.Validate(step.token); (err == nil) != step.valid {
				t.Errorf("step %d: %v", i, err)
			}
		}
	})
}

func TestAssertionsWithEllipticKeys(t *testing.T) {
	ec, ed := must(ecdsa.GenerateKey(elliptic.P256(), nil)), ed25519.NewKeyFromSeed(make([]byte, 32))
	point, text := must(ec.PublicKey.Bytes()), base64.RawURLEncoding.EncodeToString
	v, _ := validatorFor(t, fmt.Sprintf(`{"keys":[{"kty":"oct","k":"AA"},{"kty":"EC","crv":"P-256","x":%q,"y":%q},
		{"kty":"OKP","crv":"Ed25519","x":%q}]}`, text(point[1:33]), text(point[33:]), text(ed[32:])))
	failures := 2
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if failures--; failures >= 0 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		field := map[bool]string{true: "client_assertion", false: "assertion"}
		fmt.Fprintf(w, `{"access_token":%q}`, r.FormValue(field[r.FormValue("grant_type") == "client_credentials"]))
	}))
	defer server.Close()
	for algorithm, key := range map[string]crypto.PrivateKey{"ES256": ec, "EdDSA": ed} {
		a := Assertion{
			Algorithm: algorithm, Key: func() (crypto.PrivateKey, error) { return key, nil }, Lifetime: time.Hour,
			Claims: map[string]any{"sub": "app", "aud": oauthtest.Audience, "iss": oauthtest.Issuer},
		}
		g := Grant{
			Endpoint:  Endpoint{URL: must(url.Parse(server.URL)), Client: server.Client(), RetryFor: time.Minute},
			Assertion: a.Sign, JWTBearer: algorithm == "ES256",
		}
		if id, err := v.Validate(must(g.Token(t.Context()))); id.User != "app" {
			t.Errorf(`%s: Validate() = user %q, %v; want the user "app"`, algorithm, id.User, err)
		}
	}
}

func TestCacheOutlastsAnOutageUntilExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := must(UnsecuredSource(map[string]string{"unsecuredLoginStringClaim_sub": "alice"}))
		cached := NewCache(func(ctx context.Context) (string, error) { return source(ctx) }, Refresh{Factor: 0.8}).Token
		after := func(minutes int) string {
			time.Sleep(time.Duration(minutes) * time.Minute)
			token, _ := cached(t.Context())
			return token
		}
		first, same, second := after(0), after(47), after(2)
		if first != same || first == second {
			t.Error("the token was not replaced at 80% of its lifetime")
		}
		source = func(context.Context) (string, error) { return "", errors.New("down") }
		if after(59) != second || after(2) != "" {
			t.Error("the token was not used exactly until its expiry")
		}
	})
}

func FuzzKeySet(f *testing.F) {
	f.Add(`{"keys":[{"kty":"EC","crv":"P-256","x":"AA","y":"AQ"},{"kty":"RSA","n":"AQAB","e":"AQAB"},null]}`)
	f.Fuzz(func(t *testing.T, document string) {
		keys, _ := parseKeySet([]byte(document), SigningOrNoUse)
		for i := range keys {
			if keys[i].public == nil {
				t.Error("an unusable key was kept")
			}
		}
	})
}
