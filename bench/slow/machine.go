//go:build linux

package slow

import (
	"runtime"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Machine applies Conditions to this process and to its children. The zero value delays nothing.
type Machine struct {
	packets, syncs delay
	capacities     map[time.Duration]Capacity // by round trip
}

// New moves the program into a private network namespace, in which FarHost is reachable. It does so by
// executing the program again from its start, so call it before anything that must happen only once.
// Syncs can be delayed only if withSyncs is set, which adds some microseconds to each.
func New(withSyncs bool) (*Machine, error) {
	if err := enterNamespace(); err != nil {
		return nil, err
	}
	// These goroutines block in system calls, and must not wait for the load's goroutines when they wake.
	const blockingGoroutines = 4
	runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + blockingGoroutines)
	m := &Machine{capacities: map[time.Duration]Capacity{}}
	if err := startLink(&m.packets); err != nil {
		return nil, err
	}
	if withSyncs {
		return m, interceptSyncs(&m.syncs)
	}
	return m, nil
}

// Apply changes the conditions, and returns a function that restores the earlier ones.
func (m *Machine) Apply(c Conditions) (restore func()) {
	oneWay := m.packets.Swap(int64(c.RoundTrip / 2))
	sync := m.syncs.Swap(int64(c.Sync))
	return func() {
		m.packets.Store(oneWay)
		m.syncs.Store(sync)
	}
}

// delay is a duration that can change while it is in use.
type delay struct{ atomic.Int64 }

// maxDelayed bounds the items in a delay line.
const maxDelayed = 8192

// delayLine returns a function whose arguments reach deliver in order, each after the delay.
func delayLine[T any](d *delay, deliver func(T)) func(T) {
	type entry struct {
		item T
		due  time.Time
	}
	queue := make(chan entry, maxDelayed)
	go func() {
		for e := range queue {
			sleepUntil(e.due)
			deliver(e.item)
		}
	}()
	return func(item T) { queue <- entry{item, time.Now().Add(time.Duration(d.Load()))} }
}

// sleepUntil is more precise than time.Sleep, which can be a millisecond late.
func sleepUntil(due time.Time) {
	for wait := time.Until(due); wait > 0; wait = time.Until(due) {
		interval := unix.NsecToTimespec(int64(wait))
		_ = unix.Nanosleep(&interval, nil) // The loop goes on after a signal.
	}
}
