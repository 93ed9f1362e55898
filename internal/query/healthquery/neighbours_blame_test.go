package healthquery

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
)

// blamedBy30 returns the node labels of advertised-address-unreachable on all of 30 brokers together.
func blamedBy30(ownShare bool, fetches, isBroken func(from, to int) bool) []string {
	const n = 30
	reports := make([]*health.Report, n)
	for from := range reports {
		r := &health.Report{ID: int64(from), ExportsFindings: true}
		for to := range n {
			switch {
			case to == from || !fetches(from, to):
			case isBroken(from, to):
				r.BrokenLinks = append(r.BrokenLinks, health.BrokenLink{To: meta.NodeID(to), Failure: "timed out"})
			default:
				r.FetchesFrom = append(r.FetchesFrom, meta.NodeID(to))
			}
		}
		reports[from] = r
	}
	blamed := map[string]bool{}
	for self := range n {
		c := &health.Cluster{OriginObserves: true, Origin: reports[self]}
		for id := range meta.NodeID(n) {
			c.Brokers = append(c.Brokers, &health.Broker{ID: id, Addr: fmt.Sprint("k", id, ":9092")})
			c.Quorum = append(c.Quorum, health.QuorumMember{ID: id})
		}
		observe := func(some []*health.Broker) {
			for _, b := range some {
				if isBroken(self, int(b.ID)) {
					b.Contact, b.Failure = health.NoConnection, "timed out"
				} else {
					b.Contact, b.Report = health.Answered, reports[b.ID]
				}
			}
		}
		if ring := ringFrom(meta.NodeID(self), c.Brokers); ownShare {
			(&Collector{Self: meta.NodeID(self)}).examineShare(ring, observe)
		} else {
			observe(ring)
		}
		for _, f := range c.Findings(nil) {
			if f.Name == health.AddressUnreachable {
				blamed[f.Node] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(blamed))
}

func TestSharesBlameTheSameBrokersAsAWholeView(t *testing.T) {
	all := func(_, _ int) bool { return true }
	adjacent := func(from, to int) bool { return (from-to+30)%30 <= 2 || from == 3 && to == 20 }
	for name, c := range map[string]struct{ fetches, isBroken func(from, to int) bool }{
		"20 shuts out 3, 9 and 26":          {all, func(from, to int) bool { return to == 20 && (from == 3 || from == 9 || from == 26) }},
		"20 shuts out a rack":               {all, func(from, to int) bool { return to == 20 && from%3 == 0 }},
		"20 shuts out all":                  {all, func(from, to int) bool { return to == 20 && from != 20 }},
		"3 cannot reach 20, few partitions": {adjacent, func(from, to int) bool { return from == 3 && to == 20 }},
		"3 reaches nobody":                  {all, func(from, to int) bool { return from == 3 && to != 3 }},
	} {
		got, want := blamedBy30(true, c.fetches, c.isBroken), blamedBy30(false, c.fetches, c.isBroken)
		if !slices.Equal(got, want) {
			t.Errorf("%s: the shares blame %v; a whole view blames %v", name, got, want)
		}
	}
}
