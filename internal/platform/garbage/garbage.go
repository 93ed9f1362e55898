// Package garbage makes work that allocates quickly wait for the garbage collector.
//
// Go's memory limit is soft. When collections take half of the processor, as they do with a nearly full heap
// or a small CPU quota, the runtime lets the heap grow beyond the limit, and the kernel kills the process.
package garbage

import (
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
)

// checksPerLimit is how often the memory is checked while as many bytes as the limit are allocated.
const checksPerLimit = 64

var (
	limit     atomic.Int64
	unchecked atomic.Int64 // the bytes that were reported since the last check
	checking  sync.Mutex
)

// SetLimit sets the memory of the runtime that Pace enforces in this process. Zero turns Pace off.
func SetLimit(bytes int64) { limit.Store(bytes) }

// Pace reports that the caller allocates about n bytes. If the process is over its limit, Pace waits until
// the garbage is returned to the system.
//
// The counter and the lock belong to the whole process, as the limit does: all who allocate must wait for the
// collection. Requests that find their buffers in a pool do not call Pace, and the others take the lock only
// when a check is due.
func Pace(n int) {
	most := limit.Load()
	step := most / checksPerLimit
	if most == 0 || unchecked.Add(int64(n)) < step {
		return
	}
	checking.Lock()
	defer checking.Unlock()
	if unchecked.Load() < step { // Another caller has just checked.
		return
	}
	if mappedBytes()+int64(n) > most+step {
		debug.FreeOSMemory()
	}
	unchecked.Store(0)
}

func mappedBytes() int64 {
	s := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(s)
	return int64(s[0].Value.Uint64() - s[1].Value.Uint64())
}
