package oauth

import (
	"bytes"
	"crypto"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"
)

const minRSABits = 2048

// webKey has the members of a JSON Web Key (RFC 7517) that verification needs. The others, such as x5c and
// x5t, are not passed to go-jose, which would refuse a key for mistakes in them that Java ignores.
type webKey struct {
	Kty, Kid, Use, Alg, Crv string
	Operations              []string `json:"key_ops"`
	N, E, X, Y              string

	public crypto.PublicKey
}

// parseKeySet skips the keys that it cannot use, as RFC 7517 asks.
func parseKeySet(document []byte, use KeyUse) (usable []webKey, err error) {
	var set struct{ Keys []json.RawMessage }
	if err := json.Unmarshal(document, &set); err != nil {
		return nil, fmt.Errorf("not a JSON Web Key Set: %w", err)
	}
	if set.Keys == nil {
		return nil, errors.New(`not a JSON Web Key Set: "keys" is missing`)
	}
	for _, text := range set.Keys {
		var k webKey
		if json.Unmarshal(text, &k) != nil || !k.isForVerifying(use) {
			continue
		}
		k.public = k.publicKey()
		if k.public != nil {
			usable = append(usable, k)
		}
	}
	return usable, nil
}

// KeyUse says what the "use" of a key must be for it to verify tokens.
type KeyUse int

// Apache Kafka's rule, and Strimzi's two.
const (
	SigningOrNoUse KeyUse = iota
	SigningUse
	AnyUse
)

func (k *webKey) isForVerifying(use KeyUse) bool {
	signs := k.Use == "sig" || k.Use == "" && use == SigningOrNoUse
	verifies := k.Operations == nil || slices.Contains(k.Operations, "verify")
	return use == AnyUse || signs && verifies
}

// publicKey returns nil for a key that is invalid, symmetric or too short.
func (k *webKey) publicKey() crypto.PublicKey {
	size := map[string]int{"P-256": 32, "P-384": 48, "P-521": 66, "Ed25519": 32}[k.Crv]
	members := map[string]string{"kty": k.Kty, "crv": k.Crv}
	for name, text := range map[string]string{"n": k.N, "e": k.E, "x": k.X, "y": k.Y} {
		if text != "" {
			members[name] = strictEncoding(text, size)
		}
	}
	var key jose.JSONWebKey
	if text, err := json.Marshal(members); err != nil || key.UnmarshalJSON(text) != nil || !key.IsPublic() {
		return nil
	}
	if rsaKey, ok := key.Key.(*rsa.PublicKey); ok && rsaKey.N.BitLen() < minRSABits {
		return nil
	}
	return key.Key
}

// strictEncoding rewrites a number as RFC 7518 demands it, in at least size bytes. Some providers publish
// standard base64, and add or drop leading zeros. The result is empty for other text.
func strictEncoding(text string, size int) string {
	text = strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(text)
	number, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return ""
	}
	number = bytes.TrimLeft(number, "\x00")
	return base64.RawURLEncoding.EncodeToString(append(make([]byte, max(0, size-len(number))), number...))
}
