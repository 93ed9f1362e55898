package partition

import (
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
)

func TestDeferredRoleRefusesAppendsIfItEndsTheLeadership(t *testing.T) {
	for name, c := range map[string]struct {
		state  *meta.Partition
		active bool
		want   kerr.Code
	}{
		"same epoch":     {ledBy(1, 0), true, kerr.None},
		"next epoch":     {ledBy(1, 1), true, kerr.None},
		"later epoch":    {ledBy(1, 2), true, kerr.NotLeaderOrFollower},
		"another leader": {ledBy(2, 1), true, kerr.NotLeaderOrFollower},
		"inactive":       {ledBy(1, 0), false, kerr.NotLeaderOrFollower},
	} {
		p := openReplica(t, ledBy(1, 0))
		p.DeferRole(c.state, c.active)
		if got := produce(p, 0).Code; got != c.want {
			t.Errorf("%s: produce() = %v, want %v", name, got, c.want)
		}
	}
}
