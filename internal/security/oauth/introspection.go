package oauth

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
)

// Introspection asks the provider for a token's claims (RFC 7662), so the token need not be a JWT.
type Introspection struct {
	Endpoint  Endpoint
	Parameter string // the form field that holds the token
}

func (i *Introspection) claims(ctx context.Context, token string) (map[string]any, error) {
	claims, err := i.Endpoint.fetchClaims(ctx, url.Values{i.Parameter: {token}}, "")
	if err != nil {
		return nil, err
	}
	if active, _ := claims["active"].(bool); !active {
		return nil, errors.New("the provider says that the token is not active")
	}
	return claims, nil
}

// UserInfo returns what a UserInfo endpoint of OpenID Connect knows about a token's owner.
func UserInfo(ctx context.Context, e Endpoint, token string) (map[string]any, error) {
	return e.fetchClaims(ctx, nil, "Bearer "+token)
}

func (e Endpoint) fetchClaims(
	ctx context.Context, form url.Values, authorization string,
) (claims map[string]any, err error) {
	body, err := e.fetch(ctx, form, authorization)
	if err != nil {
		return nil, err
	}
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.UseNumber()
	if decoder.Decode(&claims) != nil {
		return nil, fmt.Errorf("the response of %s is not a JSON object", e)
	}
	return claims, nil
}
