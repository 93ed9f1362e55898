package wire

import (
	"math/bits"
	"sync"
	"sync/atomic"
)

const (
	// The first class of a RequestPool has room for fewer than narrowRequest partitions. Each further class has
	// twice the room of the one before, and the last has all wider requests.
	narrowRequest   = 16
	widthClassCount = 16
)

// RequestPool holds decoded requests for reuse, in classes by their room for partitions.
//
// A connection takes from the class of its own widest request. With one class for all, thousands of waiting
// clients of one partition would each come to hold the arrays of the widest client. The size of the body
// cannot choose the class, because a fetch session has more partitions than its requests list.
type RequestPool[T any] struct {
	classes [widthClassCount]sync.Pool
}

// RequestWidth is a connection's class in one RequestPool.
type RequestWidth struct{ class atomic.Int32 }

// Get returns a request that was put before, or else a zero one.
func (p *RequestPool[T]) Get(width *RequestWidth) *T {
	if request, ok := p.classes[width.class.Load()].Get().(*T); ok {
		return request
	}
	return new(T)
}

// Put takes back a request that has room for that many partitions.
func (p *RequestPool[T]) Put(width *RequestWidth, request *T, partitions int) {
	needed := int32(min(bits.Len(uint(partitions/narrowRequest)), widthClassCount-1))
	if needed > width.class.Load() {
		width.class.Store(needed)
	}
	// A request with less room also goes to the connection's class, where its next Get looks.
	p.classes[width.class.Load()].Put(request)
}
