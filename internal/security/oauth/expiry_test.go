package oauth

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/security/oauth/oauthtest"
)

func TestKeysExpireOnlyAfterAnOutage(t *testing.T) {
	p := oauthtest.Start(t)
	synctest.Test(t, func(t *testing.T) {
		v, publish := validatorFor(t, p.KeySet())
		v.Keys.policy.Expiry = time.Minute
		validAfter := func(keys string, wait time.Duration) bool {
			publish(keys)
			time.Sleep(wait)
			_, err := v.Validate(p.Token("alice", nil))
			return err == nil
		}
		time.Sleep(time.Hour)
		v.Keys.RefreshIfDue(t.Context())
		synctest.Wait()
		if !validAfter("down", 59*time.Second) {
			t.Error("the keys of an idle listener did not outlast a short outage")
		}
		if validAfter("down", time.Second) {
			t.Error("expired keys were used")
		}
		if !validAfter(p.KeySet(), minRefetch) {
			t.Error("the keys were not fetched after the outage")
		}
	})
}

func TestCacheLimitsATokensLifetime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := must(UnsecuredSource(map[string]string{"unsecuredLoginStringClaim_sub": "alice"}))
		cached := NewCache(source, Refresh{Factor: 0.8, MaxLifetime: time.Minute}).Token
		first := must(cached(t.Context()))
		time.Sleep(time.Minute)
		if must(cached(t.Context())) == first {
			t.Error("the token was not replaced")
		}
	})
}
