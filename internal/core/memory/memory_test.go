package memory

import (
	"math"
	"testing"
)

func TestSharesFitIntoTheHeap(t *testing.T) {
	for role, total := range map[string]Share{
		"Kafka": Requests + CleanerMaps + CleanerBuffers + RemoteBlocks + RemoteIndexes + Decompression +
			ReplicaFetches + CoordinatorLoads + Console + ParsedSchemas,
		"ZooKeeper": Znodes + Watches + OldZnodes + ClientWrites + ClientFrames + ClientReplies + CommittedLog,
	} {
		for _, l := range []Limit{128 << 20, 1 << 30, math.MaxInt64} {
			if got := l.Of(total); got <= 0 || got > l.Heap() {
				t.Errorf("%s under a limit of %d: the shares take %d of %d", role, l, got, l.Heap())
			}
		}
	}
}

func TestFit_OnlyLowers(t *testing.T) {
	for limit, want := range map[Limit]int{0: 128 << 20, 128 << 20: 16 << 20, 8 << 30: 128 << 20} {
		if got := limit.Fit(CleanerMaps, 128<<20); got != want {
			t.Errorf("under a limit of %d: %d, want %d", limit, got, want)
		}
	}
}

func TestTree_GetsMostOfTheLimit(t *testing.T) {
	for limit, wantMiB := range map[Limit]int64{8 << 20: 0, 128 << 20: 83, 512 << 20: 404, 4 << 30: 3406} {
		if got := limit.Tree() >> 20; got != wantMiB {
			t.Errorf("under a limit of %d MiB: %d MiB, want %d", limit>>20, got, wantMiB)
		}
	}
}

func TestSpareEndsWithTheTreesRoom(t *testing.T) {
	const limit Limit = 512 << 20
	if empty, overfull := limit.Spare(0)>>20, limit.Spare(int64(limit)); empty != 101 || overfull != 0 {
		t.Errorf("%d MiB beside an empty tree, and %d bytes beside an overfull one", empty, overfull)
	}
}
