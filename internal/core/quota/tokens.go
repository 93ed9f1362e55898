package quota

import (
	"math"
	"time"
)

// TokenBuckets holds one token bucket for each account (KIP-599). A bucket fills at limit tokens a second, up
// to the amount of a whole window. A client is throttled while its bucket is overdrawn.
type TokenBuckets struct {
	w       Window
	buckets map[Account]*bucket
	slots   Slots[Account]
}

type bucket struct {
	limit  float64
	tokens float64
	last   time.Time
}

// NewTokenBuckets returns TokenBuckets that track at most clients accounts; see Slots.
func NewTokenBuckets(w Window, clients int) *TokenBuckets {
	return &TokenBuckets{w: w.Normalized(), buckets: map[Account]*bucket{}, slots: Slots[Account]{Max: clients}}
}

// Take takes n tokens from an account's bucket. If strict is set and the bucket is overdrawn, it takes none
// and ok is false. wait is the time until the bucket is no longer overdrawn.
func (t *TokenBuckets) Take(
	account Account, n, limit float64, strict bool, now time.Time,
) (wait time.Duration, ok bool) {
	b := t.bucket(account, limit, now)
	if strict && b.tokens < 0 {
		return b.wait(), false
	}
	b.tokens = min(b.tokens-n, t.burst(limit))
	return b.wait(), true
}

func (t *TokenBuckets) burst(limit float64) float64 { return limit * t.w.Length().Seconds() }

func (b *bucket) wait() time.Duration {
	if b.tokens >= 0 {
		return 0
	}
	ms := math.Ceil(-b.tokens / b.limit * 1000)
	if !(ms < math.MaxInt32) { // This also covers a limit of zero.
		ms = math.MaxInt32
	}
	return time.Duration(ms) * time.Millisecond
}

func (t *TokenBuckets) busyUntil(account Account) time.Time {
	b := t.buckets[account]
	return b.last.Add(b.wait())
}

func (t *TokenBuckets) bucket(account Account, limit float64, now time.Time) *bucket {
	b := t.buckets[account]
	if b == nil {
		if evicted, ok := t.slots.Add(account, t.busyUntil); ok {
			delete(t.buckets, evicted)
		}
		b = &bucket{limit: limit, tokens: t.burst(limit), last: now}
		t.buckets[account] = b
		return b
	}
	if dt := now.Sub(b.last).Seconds(); dt > 0 {
		b.tokens += limit * dt
		b.last = now
	}
	b.limit = limit
	b.tokens = min(b.tokens, t.burst(limit))
	return b
}
