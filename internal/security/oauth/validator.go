package oauth

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kalda/kalda/internal/security/sasl"
)

// LoginTimeout bounds the requests that a server makes to a provider for one step of a login.
const LoginTimeout = 30 * time.Second

// Validator accepts tokens that a key of the provider has signed, or that the provider vouches for.
type Validator struct {
	Keys          *KeySet
	Introspection *Introspection // if set, it replaces Keys
	Audiences     []string       // a token must name one of them; empty: not checked
	Issuer        string         // empty: not checked
	SubjectClaim  string
	ClockSkew     time.Duration
	// Identify, if set, makes further checks and names the user. It replaces Apache Kafka's rule, which asks for
	// an iat claim and takes SubjectClaim.
	Identify func(ctx context.Context, token string, claims jwt.MapClaims) (sasl.Identity, error)
}

// Validate is a sasl.TokenValidator.
func (v *Validator) Validate(token string) (sasl.Identity, error) {
	ctx, cancel := context.WithTimeout(context.Background(), LoginTimeout)
	defer cancel()
	claims, err := v.verifiedClaims(ctx, token)
	if err != nil {
		return sasl.Identity{}, err
	}
	if v.Identify != nil {
		return v.Identify(ctx, token, claims)
	}
	if issued, _ := claims.GetIssuedAt(); issued == nil {
		return sasl.Identity{}, errors.New("the token has no iat claim")
	}
	return identify(claims, v.SubjectClaim)
}

func (v *Validator) verifiedClaims(ctx context.Context, token string) (jwt.MapClaims, error) {
	checks := []jwt.ParserOption{
		jwt.WithLeeway(v.ClockSkew), jwt.WithAudience(v.Audiences...), jwt.WithIssuer(v.Issuer),
	}
	if v.Introspection == nil {
		asymmetric := strings.Fields("RS256 RS384 RS512 PS256 PS384 PS512 ES256 ES384 ES512 EdDSA")
		checks = append(checks, jwt.WithValidMethods(asymmetric), jwt.WithJSONNumber())
		return verify(token, v.Keys.keysFor, checks...)
	}
	claims, err := v.Introspection.claims(ctx, token)
	if err != nil {
		return nil, err
	}
	checks = append(checks, jwt.WithExpirationRequired())
	return claims, jwt.NewValidator(checks...).Validate(jwt.MapClaims(claims))
}

func verify(token string, keys jwt.Keyfunc, options ...jwt.ParserOption) (jwt.MapClaims, error) {
	claims := jwt.MapClaims{}
	_, err := jwt.ParseWithClaims(token, claims, keys, append(options, jwt.WithExpirationRequired())...)
	return claims, err
}

func identify(claims jwt.MapClaims, subjectClaim string) (sasl.Identity, error) {
	subject, _ := claims[subjectClaim].(string)
	expires, _ := claims.GetExpirationTime()
	subject = strings.TrimSpace(subject)
	if subject == "" || expires == nil {
		return sasl.Identity{}, fmt.Errorf("the token lacks the subject claim %s or the exp claim", subjectClaim)
	}
	return sasl.Identity{User: subject, Expires: expires.Time}, nil
}
