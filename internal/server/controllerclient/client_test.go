package controllerclient

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/server/quorum"
)

// fixedQuorum has one status for ever.
type fixedQuorum quorum.Status

func (q fixedQuorum) Status() quorum.Status { return quorum.Status(q) }

func (q fixedQuorum) Await(ctx context.Context, ok func(quorum.Status) bool) (quorum.Status, error) {
	if ok(q.Status()) {
		return q.Status(), nil
	}
	<-ctx.Done()
	return q.Status(), ctx.Err()
}

func TestAReelectedControllerHasTimeToAnswer(t *testing.T) {
	const timeout = time.Minute
	for name, tc := range map[string]struct {
		now  fixedQuorum
		want time.Duration
	}{
		"same epoch":     {fixedQuorum{Leader: 4, Epoch: 1}, timeout},
		"same leader":    {fixedQuorum{Leader: 4, Epoch: 2}, reelectionGrace},
		"another leader": {fixedQuorum{Leader: 5, Epoch: 2}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			c, start := &Client{cfg: Config{Quorum: tc.now}}, time.Now()
			c.awaitReplacement(ctx, quorum.Status{Leader: 4, Epoch: 1})
			if got := time.Since(start); got != tc.want {
				t.Errorf("%s: the attempt ended after %v of virtual time, want %v", name, got, tc.want)
			}
		})
	}
}
