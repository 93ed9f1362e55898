package oauth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

const (
	// minRefetch keeps tokens with made-up key ids from flooding the identity provider.
	minRefetch = 10 * time.Second
	// refetchTimeout bounds a fetch that a login causes.
	refetchTimeout = 5 * time.Second
)

// KeyPolicy says which of a provider's keys are used, and for how long.
type KeyPolicy struct {
	Refresh  time.Duration
	MinPause time.Duration // between fetches by logins; the default is minRefetch
	// Expiry, if set, is the age at which keys are no longer used. The owner then calls RefreshIfDue, and a
	// login waits for the provider only if it has no key.
	Expiry time.Duration

	Use            KeyUse
	RequireKeyID   bool // A token without a key id matches only a key without one.
	StartIfMissing bool // LoadKeySet succeeds even if it gets no key.
}

// KeySet is a provider's JSON Web Key Set (RFC 7517). A login fetches it again when it is older than the
// refresh interval or lacks the token's key. If that fails, the previous keys stay in use.
type KeySet struct {
	endpoint Endpoint
	policy   KeyPolicy
	log      *slog.Logger
	current  atomic.Pointer[fetchedKeys]

	mu        sync.Mutex
	fetching  bool
	attempted time.Time     // when the last fetch after the first began
	fetched   chan struct{} // closed when that fetch has ended
}

type fetchedKeys struct {
	keys []webKey
	at   time.Time
}

// LoadKeySet fetches the keys for the first time.
func LoadKeySet(ctx context.Context, e Endpoint, policy KeyPolicy, log *slog.Logger) (*KeySet, error) {
	if e.IsFile() {
		policy.Refresh = min(policy.Refresh, minRefetch)
	}
	policy.MinPause = min(cmp.Or(policy.MinPause, minRefetch), policy.Refresh)
	s := &KeySet{endpoint: e, policy: policy, log: log}
	s.current.Store(new(fetchedKeys))
	err := s.fetch(ctx)
	if err == nil && len(s.current.Load().keys) == 0 {
		err = fmt.Errorf(`%s has no usable signing key (RSA of %d bits or more, EC or Ed25519, with "use":"sig")`,
			e, minRSABits)
	}
	if err != nil && !policy.StartIfMissing {
		return nil, err
	}
	if err != nil {
		log.Warn("cannot get the OAuth signing keys; tokens are refused until that succeeds", "error", err)
	}
	s.endpoint.RetryFor = 0
	return s, nil
}

func (s *KeySet) fetch(ctx context.Context) error {
	document, err := s.endpoint.fetch(ctx, nil, "")
	if err != nil {
		return err
	}
	keys, err := parseKeySet(document, s.policy.Use)
	if err != nil {
		return fmt.Errorf("%s: %w", s.endpoint, err)
	}
	s.current.Store(&fetchedKeys{keys, time.Now()})
	return nil
}

// RefreshIfDue begins to fetch keys that are older than the refresh interval, and does not wait for them.
func (s *KeySet) RefreshIfDue(ctx context.Context) {
	if s.age() >= s.policy.Refresh {
		s.refetch(ctx, minRefetch, LoginTimeout)
	}
}

func (s *KeySet) age() time.Duration { return time.Since(s.current.Load().at) }

// refetch begins a fetch, unless one is running or began less than pause ago. It returns a channel that is
// closed when the latest fetch has ended.
func (s *KeySet) refetch(ctx context.Context, pause, timeout time.Duration) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fetching || time.Since(s.attempted) < pause {
		return s.fetched
	}
	s.fetching, s.attempted, s.fetched = true, time.Now(), make(chan struct{})
	go func() { // RefreshIfDue must not wait for the provider.
		limited, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		if err := s.fetch(limited); err != nil && ctx.Err() == nil {
			s.log.Warn("cannot refresh the OAuth signing keys; keeping the previous ones", "error", err)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.fetching = false
		close(s.fetched)
	}()
	return s.fetched
}

// keysFor is a jwt.Keyfunc.
func (s *KeySet) keysFor(token *jwt.Token) (any, error) {
	if _, critical := token.Header["crit"]; critical {
		return nil, errors.New("critical header extensions are not supported")
	}
	if s.age() >= cmp.Or(s.policy.Expiry, s.policy.Refresh) || len(s.matching(token)) == 0 {
		<-s.refetch(context.Background(), s.policy.MinPause, refetchTimeout)
	}
	if s.policy.Expiry > 0 && s.age() >= s.policy.Expiry {
		return nil, fmt.Errorf("the keys of %s are missing or have expired, and cannot be fetched", s.endpoint)
	}
	keys := s.matching(token)
	if len(keys) == 0 {
		return nil, fmt.Errorf("%s has no key with the token's key id and algorithm", s.endpoint)
	}
	return jwt.VerificationKeySet{Keys: keys}, nil
}

func (s *KeySet) matching(token *jwt.Token) (keys []jwt.VerificationKey) {
	id, _ := token.Header["kid"].(string)
	anyID := id == "" && !s.policy.RequireKeyID
	for _, k := range s.current.Load().keys {
		if (anyID || id == k.Kid) && (k.Alg == "" || k.Alg == token.Method.Alg()) {
			keys = append(keys, k.public)
		}
	}
	return keys
}
