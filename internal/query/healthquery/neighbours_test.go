package healthquery

import (
	"context"
	"math/rand/v2"
	"testing"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
)

// scrapeAs returns the brokers that a node asks, and those whose groups it examines. reports has each
// broker's answer, by id.
func scrapeAs(self meta.NodeID, reports []*health.Report) (asked, covered map[meta.NodeID]bool) {
	return scrapeWith(&Collector{Self: self}, reports)
}

func scrapeWith(k *Collector, reports []*health.Report) (asked, covered map[meta.NodeID]bool) {
	var brokers []*health.Broker
	for id := range reports {
		brokers = append(brokers, &health.Broker{ID: meta.NodeID(id), Addr: "host:9092"})
	}
	ring, asked := ringFrom(k.Self, brokers), map[meta.NodeID]bool{}
	k.examineShare(ring, func(some []*health.Broker) {
		for _, b := range some {
			asked[b.ID], b.Report = true, reports[b.ID]
		}
	})
	return asked, coveredCoordinators(k.Self, ring)
}

func kaldaReports(brokers int) (reports []*health.Report) {
	for range brokers {
		reports = append(reports, &health.Report{ExportsFindings: true})
	}
	return reports
}

func TestGrowth_AScrapeAsksAFixedNumberOfBrokers(t *testing.T) {
	for _, brokers := range []int{5, 50} {
		asked, covered := scrapeAs(3, kaldaReports(brokers))
		if len(asked) != 5 || len(covered) != 1 || !covered[3] {
			t.Errorf("of %d brokers, node 3 asks %v and covers %v; want five, and only itself", brokers, asked, covered)
		}
	}
}

func TestScrapesTogetherCoverAMixedCluster(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		reports, share := kaldaReports(2+random.IntN(30)), random.Float64()
		for id := 1; id < len(reports); id++ {
			if random.Float64() < share {
				reports[id] = nil
			}
		}
		askers, owners := map[meta.NodeID]int{}, map[meta.NodeID]int{}
		for self, report := range reports {
			if report == nil {
				continue
			}
			asked, covered := scrapeAs(meta.NodeID(self), reports)
			for id := range asked {
				askers[id]++
			}
			for id := range covered {
				owners[id]++
			}
		}
		for id := range meta.NodeID(len(reports)) {
			if askers[id] == 0 || owners[id] != 1 {
				t.Fatalf("seed %d: %d nodes ask broker %d, and %d examine its groups; want some, and one",
					seed, askers[id], id, owners[id])
			}
		}
	}
}

func TestAScrapeAsksAllOnceANeighbourHasABrokenLink(t *testing.T) {
	reports := kaldaReports(30)
	reports[2].BrokenLinks = []health.BrokenLink{{To: 20}}
	if asked, _ := scrapeAs(0, reports); len(asked) != 30 {
		t.Errorf("node 0 asks %v; want all", asked)
	}
}

func TestAScrapeAsksAllOnceItsSurveyOfGroupsHasAFailedCall(t *testing.T) {
	for failure, want := range map[error]int{context.DeadlineExceeded: 30, errUnfinished: 5, errTooManyReads: 5} {
		k := &Collector{groups: groupSurveys{failure: failure}}
		if asked, _ := scrapeWith(k, kaldaReports(30)); len(asked) != want {
			t.Errorf("after %q, node 0 asks %d brokers; want %d", failure, len(asked), want)
		}
	}
}
