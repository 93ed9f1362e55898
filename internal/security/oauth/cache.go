package oauth

import (
	"context"
	"math/rand/v2"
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

// Cache shares a token among connections. While the source fails, the last token is used until it expires. A
// token without an exp claim is not cached.
func Cache(source Source, refresh Refresh) Source {
	var (
		turn               = make(chan struct{}, 1)
		token              string
		refreshAt, expires time.Time
	)
	return func(ctx context.Context) (string, error) {
		select {
		case turn <- struct{}{}:
			defer func() { <-turn }()
		case <-ctx.Done():
			return "", ctx.Err()
		}
		if time.Now().Before(refreshAt) {
			return token, nil
		}
		fresh, err := source(ctx)
		switch left := time.Until(expires); {
		case err == nil:
			token, expires = fresh, expiry(fresh)
			if refresh.MaxLifetime > 0 && time.Until(expires) > refresh.MaxLifetime {
				expires = time.Now().Add(refresh.MaxLifetime)
			}
			refreshAt = time.Now().Add(refresh.after(max(time.Until(expires), 0)))
		case left > 0:
			refreshAt = time.Now().Add(min(minRefetch, left))
		default:
			return "", err
		}
		return token, nil
	}
}

func expiry(token string) time.Time {
	var claims jwt.RegisteredClaims
	if _, _, err := jwt.NewParser().ParseUnverified(token, &claims); err != nil || claims.ExpiresAt == nil {
		return time.Time{}
	}
	return claims.ExpiresAt.Time
}
