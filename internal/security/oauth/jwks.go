package oauth

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

const (
	// minRefetch keeps tokens with made-up key ids from flooding the identity provider.
	minRefetch = 10 * time.Second
	// refetchTimeout bounds how long a login waits for the provider.
	refetchTimeout = 5 * time.Second
	minRSABits     = 2048
)

// KeySet is a provider's JSON Web Key Set (RFC 7517). A login fetches it again when it is older than the
// refresh interval or lacks the token's key. If that fails, the previous keys stay in use.
type KeySet struct {
	endpoint Endpoint
	refresh  time.Duration
	log      *slog.Logger
	current  atomic.Pointer[fetchedKeys]

	mu        sync.Mutex
	attempted time.Time     // when the last fetch by a login began
	fetched   chan struct{} // closed when that fetch has ended
}

type fetchedKeys struct {
	keys []webKey
	at   time.Time
}

// LoadKeySet fetches the keys for the first time.
func LoadKeySet(ctx context.Context, e Endpoint, refresh time.Duration, log *slog.Logger) (*KeySet, error) {
	s := &KeySet{endpoint: e, refresh: refresh, log: log}
	if e.IsFile() {
		s.refresh = min(refresh, minRefetch)
	}
	if err := s.fetch(ctx); err != nil {
		return nil, err
	}
	if len(s.current.Load().keys) == 0 {
		return nil, fmt.Errorf("%s has no usable signing key (RSA of %d bits or more, EC or Ed25519)",
			e, minRSABits)
	}
	s.endpoint.RetryFor = 0
	return s, nil
}

func (s *KeySet) fetch(ctx context.Context) error {
	document, err := s.endpoint.fetch(ctx, nil, "")
	if err != nil {
		return err
	}
	keys, err := parseKeySet(document)
	if err != nil {
		return fmt.Errorf("%s: %w", s.endpoint, err)
	}
	s.current.Store(&fetchedKeys{keys, time.Now()})
	return nil
}

// refetch fetches the keys, or waits for a fetch that began recently.
func (s *KeySet) refetch() {
	s.mu.Lock()
	due := time.Since(s.attempted) >= min(minRefetch, s.refresh)
	if due {
		s.attempted, s.fetched = time.Now(), make(chan struct{})
	}
	fetched := s.fetched
	s.mu.Unlock()
	if !due {
		<-fetched
		return
	}
	defer close(fetched)
	ctx, cancel := context.WithTimeout(context.Background(), refetchTimeout)
	defer cancel()
	if err := s.fetch(ctx); err != nil {
		s.log.Warn("cannot refresh the OAuth signing keys; keeping the previous ones", "error", err)
	}
}

// keysFor is a jwt.Keyfunc.
func (s *KeySet) keysFor(token *jwt.Token) (any, error) {
	if _, critical := token.Header["crit"]; critical {
		return nil, errors.New("critical header extensions are not supported")
	}
	if known := s.current.Load(); time.Since(known.at) >= s.refresh || len(known.matching(token)) == 0 {
		s.refetch()
	}
	keys := s.current.Load().matching(token)
	if len(keys) == 0 {
		return nil, fmt.Errorf("%s has no key with the token's key id and algorithm", s.endpoint)
	}
	return jwt.VerificationKeySet{Keys: keys}, nil
}

func (f *fetchedKeys) matching(token *jwt.Token) (keys []jwt.VerificationKey) {
	id, _ := token.Header["kid"].(string)
	for i := range f.keys {
		if k := &f.keys[i]; (id == "" || id == k.Kid) && (k.Alg == "" || k.Alg == token.Method.Alg()) {
			keys = append(keys, k.public)
		}
	}
	return keys
}

// webKey has the members of RFC 7518, section 6.
type webKey struct {
	Kty, Kid, Use, Alg, Crv string
	N, E, X, Y              string

	public crypto.PublicKey
}

// parseKeySet skips the keys that it cannot use, as RFC 7517 asks.
func parseKeySet(document []byte) (usable []webKey, err error) {
	var set struct{ Keys []webKey }
	if err := json.Unmarshal(document, &set); err != nil {
		return nil, fmt.Errorf("not a JSON Web Key Set: %w", err)
	}
	if set.Keys == nil {
		return nil, errors.New(`not a JSON Web Key Set: "keys" is missing`)
	}
	for i := range set.Keys {
		k := &set.Keys[i]
		if k.public = k.publicKey(); k.public != nil && (k.Use == "" || k.Use == "sig") {
			usable = append(usable, *k)
		}
	}
	return usable, nil
}

func (k *webKey) publicKey() crypto.PublicKey {
	switch k.Kty {
	case "RSA":
		if n, e := decodeInt(k.N), decodeInt(k.E); n.BitLen() >= minRSABits && e.BitLen() < 32 {
			return &rsa.PublicKey{N: n, E: int(e.Int64())}
		}
	case "EC":
		for _, curve := range []elliptic.Curve{elliptic.P256(), elliptic.P384(), elliptic.P521()} {
			if curve.Params().Name == k.Crv {
				return curvePoint(curve, decodeInt(k.X), decodeInt(k.Y))
			}
		}
	case "OKP":
		if x := decodeBytes(k.X); k.Crv == "Ed25519" && len(x) == ed25519.PublicKeySize {
			return ed25519.PublicKey(x)
		}
	}
	return nil
}

func curvePoint(curve elliptic.Curve, x, y *big.Int) crypto.PublicKey {
	const uncompressed = 4
	size := (curve.Params().BitSize + 7) / 8
	point := []byte{uncompressed}
	for _, coordinate := range []*big.Int{x, y} {
		if coordinate.BitLen() > 8*size {
			return nil
		}
		point = append(point, coordinate.FillBytes(make([]byte, size))...)
	}
	if key, err := ecdsa.ParseUncompressedPublicKey(curve, point); err == nil {
		return key
	}
	return nil
}

func decodeInt(text string) *big.Int { return new(big.Int).SetBytes(decodeBytes(text)) }

// decodeBytes also accepts standard base64, which some providers publish. It returns nil for other text.
func decodeBytes(text string) []byte {
	text = strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(text)
	if b, err := base64.RawURLEncoding.DecodeString(text); err == nil {
		return b
	}
	return nil
}
