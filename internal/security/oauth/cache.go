package oauth

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// Refresh says when a token is replaced: the keys sasl.login.refresh.*.
type Refresh struct {
	Factor, Jitter    float64 // of the token's lifetime
	MinPeriod, Buffer time.Duration
	MaxLifetime       time.Duration // if positive, a token is taken to expire after this at the latest
}

func (r Refresh) after(lifetime time.Duration) time.Duration {
	wait := time.Duration(float64(lifetime) * min(r.Factor+r.Jitter*rand.Float64(), 1))
	if r.MinPeriod+r.Buffer > lifetime {
		return wait
	}
	return min(max(wait, r.MinPeriod), lifetime-r.Buffer)
}

const (
	// renewalWait is how long a renewal may delay the logins that could use the previous token.
	renewalWait = 250 * time.Millisecond
	// renewalTimeout bounds a renewal whose source has no timeout.
	renewalTimeout = 2 * time.Minute
)

// Cache shares a token among connections. While the source is slow or fails, the last token is used until it
// expires. A renewal outlasts the login that began it, because the quorum's requests have shorter deadlines
// than a provider may need.
type Cache struct {
	source  Source
	refresh Refresh

	mu                          sync.Mutex
	token                       string
	renewed, refreshAt, expires time.Time
	running                     *renewal // nil if there is none
}

// renewal is one call of the source. Its result is set before done is closed.
type renewal struct {
	began time.Time
	done  chan struct{}
	token string
	err   error
}

// NewCache returns an empty cache.
func NewCache(source Source, refresh Refresh) *Cache { return &Cache{source: source, refresh: refresh} }

// Token is a Source.
func (c *Cache) Token(ctx context.Context) (string, error) {
	c.mu.Lock()
	due := !time.Now().Before(c.refreshAt)
	if due && c.running == nil {
		c.running = &renewal{began: time.Now(), done: make(chan struct{})}
		go c.renew(context.WithoutCancel(ctx), c.running)
	}
	token, expires, r := c.token, c.expires, c.running
	c.mu.Unlock()
	if !due {
		return token, nil
	}
	var usePrevious <-chan time.Time
	if time.Until(expires) > renewalWait {
		usePrevious = time.After(renewalWait - time.Since(r.began))
	}
	select {
	case <-r.done:
		return r.token, r.err
	case <-usePrevious:
		return token, nil
	case <-ctx.Done():
		return "", fmt.Errorf("waiting for an OAuth token: %w", ctx.Err())
	}
}

func (c *Cache) renew(ctx context.Context, r *renewal) {
	defer close(r.done)
	ctx, cancel := context.WithTimeout(ctx, renewalTimeout)
	defer cancel()
	r.token, r.err = c.source(ctx)

	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	c.running, c.renewed = nil, now
	if r.err != nil {
		if left := c.expires.Sub(now); left > 0 {
			r.token, r.err = c.token, nil
			c.refreshAt = now.Add(min(minRefetch, left))
		}
		return
	}
	c.token, c.expires = r.token, expiry(r.token)
	if c.expires.IsZero() {
		// A token without an exp claim is kept only for the logins that timed out meanwhile.
		c.refreshAt = now.Add(now.Sub(r.began) - renewalWait)
		return
	}
	if limit := c.refresh.MaxLifetime; limit > 0 && c.expires.Sub(now) > limit {
		c.expires = now.Add(limit)
	}
	c.refreshAt = now.Add(c.refresh.after(max(c.expires.Sub(now), 0)))
}

// NoteRefusal has a token renewed early, because a server refused it. The provider may have a new key.
func (c *Cache) NoteRefusal(token string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if soon := c.renewed.Add(minRefetch); token == c.token && soon.Before(c.refreshAt) {
		c.refreshAt = soon
	}
}

func expiry(token string) time.Time {
	var claims jwt.RegisteredClaims
	if _, _, err := jwt.NewParser().ParseUnverified(token, &claims); err != nil || claims.ExpiresAt == nil {
		return time.Time{}
	}
	return claims.ExpiresAt.Time
}
