package oauth

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kalda/kalda/internal/clock"
)

// hourlyTokens returns a source that needs some time for each token.
func hourlyTokens(delay time.Duration) Source {
	return func(ctx context.Context) (string, error) {
		if !clock.Sleep(ctx.Done(), delay) {
			return "", ctx.Err()
		}
		claims := jwt.RegisteredClaims{ExpiresAt: jwt.NewNumericDate(time.Now().Add(time.Hour))}
		return jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte("key"))
	}
}

// tokenWithinASecond returns "" if the cache takes longer.
func tokenWithinASecond(t *testing.T, c *Cache) string {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	token, _ := c.Token(ctx)
	return token
}

func TestCache_ServesLoginsThatCannotWaitForTheProvider(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCache(hourlyTokens(6*time.Second), Refresh{Factor: 0.5})
		tokenWithinASecond(t, c)
		time.Sleep(6 * time.Second)
		first := tokenWithinASecond(t, c)
		if first == "" {
			t.Error("the request for a token ended with the first login")
		}
		time.Sleep(40 * time.Minute)
		if tokenWithinASecond(t, c) != first {
			t.Error("the valid token is not used during its renewal")
		}
		time.Sleep(7 * time.Second)
		if next := tokenWithinASecond(t, c); next == "" || next == first {
			t.Error("the token was not renewed")
		}
	})
}

func TestCache_RenewsARefusedTokenAfterAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCache(hourlyTokens(time.Millisecond), Refresh{Factor: 0.5})
		first := tokenWithinASecond(t, c)
		c.NoteRefusal(first)
		time.Sleep(minRefetch / 2)
		if tokenWithinASecond(t, c) != first {
			t.Error("the provider was asked without a pause")
		}
		time.Sleep(minRefetch)
		if tokenWithinASecond(t, c) == first {
			t.Error("the refused token is still used")
		}
	})
}
