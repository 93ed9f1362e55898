package oauth

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kalda/kalda/internal/security/sasl"
)

// UnsecuredValidator accepts unsigned tokens, so anybody can claim any name. options are the login module's.
func UnsecuredValidator(options map[string]string) (sasl.TokenValidator, error) {
	skew, err := number(options, "unsecuredValidatorAllowableClockSkewMs", "0")
	if err != nil {
		return nil, err
	}
	required := strings.Fields(options["unsecuredValidatorRequiredScope"])
	noKey := func(*jwt.Token) (any, error) { return jwt.UnsafeAllowNoneSignatureType, nil }
	return func(token string) (sasl.Identity, error) {
		claims, err := verify(token, noKey, jwt.WithValidMethods([]string{"none"}), jwt.WithIssuedAt(),
			jwt.WithLeeway(time.Duration(skew)*time.Millisecond))
		if err != nil {
			return sasl.Identity{}, err
		}
		scope := claims[cmp.Or(options["unsecuredValidatorScopeClaimName"], "scope")]
		granted, _ := scope.([]any)
		for _, name := range required {
			if scope != name && !slices.Contains(granted, any(name)) {
				return sasl.Identity{}, sasl.Rejectf(`{"status":"insufficient_scope", "scope":"[%s]"}`,
					strings.Join(required, ", "))
			}
		}
		return identify(claims, cmp.Or(options["unsecuredValidatorPrincipalClaimName"], "sub"))
	}, nil
}

// UnsecuredSource makes unsigned tokens with the claims in a login module's options.
func UnsecuredSource(options map[string]string) (Source, error) {
	lifetime, err := number(options, "unsecuredLoginLifetimeSeconds", "3600")
	if err != nil {
		return nil, err
	}
	fixed := jwt.MapClaims{}
	for option, value := range options {
		switch kind, name, _ := strings.Cut(option, "_"); {
		case kind == "unsecuredLoginStringClaim":
			fixed[name] = value
		case kind == "unsecuredLoginListClaim" && value != "": // The first character is the separator.
			fixed[name] = strings.Split(value[1:], value[:1])
		case kind == "unsecuredLoginNumberClaim":
			if fixed[name], err = number(options, option, ""); err != nil {
				return nil, err
			}
		}
	}
	if subject := cmp.Or(options["unsecuredLoginPrincipalClaimName"], "sub"); fixed[subject] == nil {
		return nil, fmt.Errorf("an OAUTHBEARER login needs sasl.oauthbearer.token.endpoint.url, or the JAAS option unsecuredLoginStringClaim_%s", subject)
	}
	return func(context.Context) (string, error) {
		claims, now := maps.Clone(fixed), time.Now().Unix()
		claims["iat"], claims["exp"] = now, now+int64(lifetime)
		return jwt.NewWithClaims(jwt.SigningMethodNone, claims).SignedString(jwt.UnsafeAllowNoneSignatureType)
	}, nil
}

func number(options map[string]string, name, fallback string) (float64, error) {
	n, err := strconv.ParseFloat(cmp.Or(strings.TrimSpace(options[name]), fallback), 64)
	if err != nil {
		return 0, fmt.Errorf("the JAAS option %s is not a number", name)
	}
	return n, nil
}
