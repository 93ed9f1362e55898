package serve

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// heapSlack is how much a heap may grow between two collections, if that is more than it holds: under load, a
// small one would be collected many times a second otherwise. An idle server's stays as it is.
const heapSlack = 64 << 20

// paceCollector adjusts GOGC to heapSlack after each collection, unless the operator has set it.
func paceCollector() {
	if os.Getenv("GOGC") != "" {
		return
	}
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	current := 100
	var adjust func(*[16]byte)
	adjust = func(b *[16]byte) {
		metrics.Read(live)
		if want := gcPercent(live[0].Value.Uint64()); want != current {
			current = want
			debug.SetGCPercent(current)
		}
		runtime.SetFinalizer(b, adjust)
	}
	adjust(new([16]byte))
}

// gcPercent is GOGC for a heap: in few steps, as each change stops the world.
func gcPercent(live uint64) int {
	p := 800
	for p > 100 && live*uint64(p) > heapSlack*100 {
		p /= 2
	}
	return p
}
