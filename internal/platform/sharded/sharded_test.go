package sharded

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
)

func TestShardsAddUp(t *testing.T) {
	const writers, additions = 32, 10_000
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for processors, wantShards := range map[int]int{1: 1, fewProcessors: 1, 32: 32, 100: maxShards} {
		runtime.GOMAXPROCS(processors)
		var v Value[atomic.Int64]
		for range v.All {
			t.Fatal("a Value has a shard before its first write")
		}
		var wg sync.WaitGroup
		for range writers {
			wg.Go(func() {
				for range additions {
					v.Local().Add(1)
				}
			})
		}
		wg.Wait()
		shards, sum := 0, int64(0)
		for shard := range v.All {
			shards++
			sum += shard.Load()
		}
		if shards != wantShards || sum != writers*additions {
			t.Errorf("%d processors: %d shards with a sum of %d; want %d and %d",
				processors, shards, sum, wantShards, writers*additions)
		}
	}
}

func TestProcessorsGetDifferentShards(t *testing.T) {
	const processors = 8
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(processors))
	var v Value[atomic.Int64]
	used := map[*atomic.Int64]bool{}
	for range processors {
		used[v.Local()] = true
		// Two collections empty a pool, so the next call is like the first one on another processor.
		runtime.GC()
		runtime.GC()
	}
	if len(used) != processors {
		t.Errorf("%d processors use %d shards; want one each", processors, len(used))
	}
}
