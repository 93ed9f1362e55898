package sim

import (
	"flag"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/testing/explorer/search"
)

const (
	canaryPatches  = "testdata/canaries/*.patch"
	repositoryRoot = "../../.."
)

var (
	seedFlag  = flag.Uint64("sim.seed", 0, "run this seed alone")
	seedsFlag = flag.Uint64("sim.seeds", defaultSeeds, "how many seeds to run")
)

// scenario derives everything from the seed, so that the seed alone repeats it.
func scenario(seed uint64) *KRaft {
	return &KRaft{
		Seed: seed, Voters: []int{1, 3, 3, 5, 3, 2}[seed%6], Observers: int(seed/6) % 3, Dynamic: seed/2%2 == 1,
		Reconfigure: seed%5 < 3, FastFailover: seed%7 < 4, Library: seed%11 < 5, Faults: true, Time: 40 * time.Second,
		Pipelined: seed%13 < 8,
	}
}

func TestKRaft(t *testing.T) {
	if *seedFlag != 0 {
		run(t, *seedFlag)
		return
	}
	fetches, chunks := 0, 0
	for seed := uint64(1); seed <= *seedsFlag; seed++ {
		k := run(t, seed)
		fetches += k.check.pipelinedFetches
		chunks += k.check.pipelinedChunks
	}
	t.Logf("pipelines made %d requests for the log, and %d for snapshots", fetches, chunks)
	if *seedsFlag >= 60 && min(fetches, chunks) == 0 {
		t.Error("a kind of pipeline never ran")
	}
}

func run(t *testing.T, seed uint64) *KRaft {
	k := scenario(seed)
	if err := k.Run(); err != nil {
		t.Fatalf("%v\nrepeat: go test ./internal/testing/sim -run TestKRaft -sim.seed=%d", err, seed)
	}
	return k
}

// TestCanary, behind the build tag long, needs the patches to match the code.
func TestCanariesApply(t *testing.T) {
	search.CheckCanaries(t, canaryPatches, repositoryRoot)
}

// TestSameSeedSameRun: what a failure prints must be enough to repeat it.
func TestSameSeedSameRun(t *testing.T) {
	a, b := scenario(4), scenario(4)
	if err := a.Run(); err != nil {
		t.Fatal(err)
	}
	if err := b.Run(); err != nil {
		t.Fatal(err)
	}
	if a.seq != b.seq || a.describe() != b.describe() {
		t.Errorf("%d events, then %d:%s\n%s", a.seq, b.seq, a.describe(), b.describe())
	}
}
