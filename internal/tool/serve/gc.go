package serve

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// heapSlack is how much a small heap may grow between two garbage collections. With the default GOGC, a small
// heap under load would be collected many times a second. The slack costs an idle server no memory, because
// its heap does not grow.
const heapSlack = 64 << 20

// largeHeap is the live heap of a Kafka node with about 30,000 replicas, or 90,000 schemas of 1 KiB.
const largeHeap = 128 << 20

// tuneGC sets GOGC after each collection, to what percent returns for the size of the live heap. It does
// nothing if the operator has set GOGC. To run after each collection, it uses a finalizer that registers
// itself again.
func tuneGC(percent func(live uint64) int) {
	if os.Getenv("GOGC") != "" {
		return
	}
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/gomemlimit:bytes"}}
	current := 100
	var adjust func(*[16]byte)
	adjust = func(b *[16]byte) {
		metrics.Read(samples)
		live, limit := samples[0].Value.Uint64(), samples[1].Value.Uint64()
		want := percent(live)
		if live > limit/3 { // Garbage must leave room for bursts, and for the page cache.
			want = min(want, 50)
		}
		if want != current {
			current = want
			debug.SetGCPercent(current)
		}
		runtime.SetFinalizer(b, adjust)
	}
	adjust(new([16]byte))
}

// zooKeeperGCPercent lets a small heap grow by up to about heapSlack. It returns only 100, 200, 400 or 800,
// because each change of GOGC stops the world.
func zooKeeperGCPercent(live uint64) int {
	p := 800
	for p > 100 && live*uint64(p) > heapSlack*100 {
		p /= 2
	}
	return p
}

// kafkaGCPercent lets a large heap grow by half, where the default would double it. Most of such a heap is
// idle partitions or schemas, and producing and fetching allocate little, so collections stay rare.
func kafkaGCPercent(live uint64) int {
	if live >= largeHeap {
		return 50
	}
	return 100
}
