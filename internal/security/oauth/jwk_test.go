package oauth

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"encoding/base64"
	"fmt"
	"testing"
)

func TestKeySetsAsProvidersPublishThem(t *testing.T) {
	key := must(ecdsa.GenerateKey(elliptic.P256(), nil)).PublicKey
	point, encode := must(key.Bytes()), base64.StdEncoding.EncodeToString
	// Standard base64, and the leading zero of Java's BigInteger.
	ec := fmt.Sprintf(`"kty":"EC","crv":"P-256","x":%q,"y":%q`, encode(append([]byte{0}, point[1:33]...)), encode(point[33:]))
	for members, usable := range map[string]bool{
		ec:                                    true,
		ec + `,"x5t":"?","x5c":["?"]`:         true,
		ec + `,"key_ops":["verify"]`:          true,
		ec + `,"key_ops":["encrypt"]`:         false,
		ec + `,"use":"enc"`:                   false,
		ec + `,"y":"AQ"`:                      false,
		`"kty":"oct","k":"AQAB"`:              false,
		`"kty":"RSA","n":"AQAB","e":"AQAB"`:   false,
		`"kty":"RSA","n":"?","e":"?"`:         false,
		`"kty":"OKP","crv":"X25519","x":"AQ"`: false,
	} {
		keys := must(parseKeySet([]byte(`{"keys":[{"kid":7},{`+members+`}]}`), SigningOrNoUse))
		if (len(keys) == 1) != usable || usable && !key.Equal(keys[0].public) {
			t.Errorf("%s: got %d keys", members, len(keys))
		}
	}
}
