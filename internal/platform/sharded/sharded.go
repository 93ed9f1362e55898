// Package sharded keeps a copy of a counter for each processor. A cache line moves to every core that writes
// it, so one atomic that all requests write would limit a machine with many cores.
package sharded

import (
	"runtime"
	"sync"
	"sync/atomic"
)

const (
	// With up to fewProcessors, choosing a shard would cost more than sharing one does.
	fewProcessors = 4
	maxShards     = 64
)

// Value holds copies of a T, which consists of atomics. Writers change the copy of their processor, and
// readers add up all copies. The zero value is ready; it must not be copied after use.
//
// The first write allocates the copies, which take kilobytes on a large machine. So a Value is for what a
// node or a disk has once, not for what each partition or connection has.
type Value[T any] struct {
	shards atomic.Pointer[[]shard[T]]
}

type shard[T any] struct {
	value T
	_     [60]byte // keeps the next shard off this one's cache lines
}

// Local returns the copy that the caller should write. Other goroutines may get the same one.
func (v *Value[T]) Local() *T {
	shards := v.shards.Load()
	if shards == nil {
		shards = v.allocate()
	}
	count := len(*shards)
	if count == 1 {
		return &(*shards)[0].value
	}
	return &(*shards)[processorNumber()%count].value
}

func (v *Value[T]) allocate() *[]shard[T] {
	count := min(runtime.GOMAXPROCS(0), maxShards)
	if count <= fewProcessors {
		count = 1
	}
	v.shards.CompareAndSwap(nil, new(make([]shard[T], count)))
	return v.shards.Load()
}

// All yields every copy.
func (v *Value[T]) All(yield func(*T) bool) {
	shards := v.shards.Load()
	if shards == nil {
		return
	}
	for i := range *shards {
		if !yield(&(*shards)[i].value) {
			return
		}
	}
}

// Go does not tell a goroutine its processor, but a sync.Pool keeps an item for each. The items of numbers
// are bytes, which an interface holds without an allocation.
var (
	numbers    sync.Pool
	lastNumber atomic.Uint32
)

// processorNumber returns a number that stays with the caller's processor while that is busy. Two processors
// may have the same number, which only costs time.
func processorNumber() int {
	number, ok := numbers.Get().(uint8)
	if !ok {
		number = uint8(lastNumber.Add(1))
	}
	numbers.Put(number) //nolint:staticcheck // A byte needs no allocation.
	return int(number)
}
