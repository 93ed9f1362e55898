package clock

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestBackoffDoublesUpToItsLimit(t *testing.T) {
	for b, want := range map[Backoff][]time.Duration{
		{10, 75}: {0, 10, 20, 40, 75, 75},
		{10, 40}: {0, 10, 20, 40, 40},
		{10, 41}: {0, 10, 20, 40, 41},
		{10, 10}: {0, 10, 10, 10},
		{10, 0}:  {0, 10, 0, 0},
		{0, 10}:  {0, 0, 0, 0},
	} {
		for failures, pause := range want {
			if got := b.Pause(failures); got != pause {
				t.Errorf("%+v after %d failures: got %v, want %v", b, failures, got, pause)
			}
		}
	}
}

func TestBackoffDoesNotOverflow(t *testing.T) {
	b := Backoff{First: time.Second, Max: math.MaxInt64}
	for _, failures := range []int{35, 64, 65, math.MaxInt} {
		if got := b.Pause(failures); got != b.Max {
			t.Errorf("after %d failures: %v", failures, got)
		}
	}
}

func TestRetry(t *testing.T) {
	errFailed := errors.New("failed")
	for name, c := range map[string]struct {
		succeedsAt, refusedAt int // the number of an attempt, or 0
		wantSeconds           []int
		wantErr               error
	}{
		"success":   {3, 0, []int{0, 1, 3}, nil},
		"refusal":   {0, 2, []int{0, 1}, errFailed},
		"cancelled": {0, 0, []int{0, 1, 3, 6, 9}, errFailed},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			start := time.Now()
			var seconds []int
			attempt := func() error {
				seconds = append(seconds, int(time.Since(start).Seconds()))
				if len(seconds) == c.succeedsAt {
					return nil
				}
				return errFailed
			}
			mayRetry := func(_ error, failures int) bool { return failures != c.refusedAt }
			err := Backoff{First: time.Second, Max: 3 * time.Second}.Retry(ctx.Done(), attempt, mayRetry)
			if !errors.Is(err, c.wantErr) || !slices.Equal(seconds, c.wantSeconds) {
				t.Errorf("%s: got %v after attempts at the seconds %v", name, err, seconds)
			}
		})
	}
}
