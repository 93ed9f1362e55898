package wire

import (
	"math/bits"
	"sync"

	"github.com/kalda/kalda/internal/platform/garbage"
)

// Buffers come in size classes: the powers of two from smallBufferBytes to largeBufferBytes, and then four
// classes for each power of two, so that a large frame wastes at most a quarter of its size.
const (
	smallBufferBytes  = 4 << 10
	largeBufferBytes  = 256 << 10 // a busy connection's read size: a few batches, within a CPU cache
	powerOfTwoClasses = 7
	sizeClassCount    = powerOfTwoClasses + 4*14
)

// buffer is a byte slice from a pool. The code that takes one is responsible for counting it in the budget.
type buffer struct {
	b     []byte
	class int // its size class, which is an index into bufferPools
}

var bufferPools [sizeClassCount]sync.Pool

// sizeClassOf returns the smallest size class that holds n bytes, and the size of its buffers.
func sizeClassOf(n int) (class, size int) {
	if n <= largeBufferBytes {
		class = bits.Len(uint(max(n-1, 0) / smallBufferBytes))
		return class, smallBufferBytes << class
	}
	top := bits.Len(uint(n-1)) - 1 // 2^top < n <= 2^(top+1)
	quarter := 1 << (top - 2)
	k := (n - 1<<top + quarter - 1) / quarter // 1..4
	return powerOfTwoClasses + 4*(top-18) + k - 1, 1<<top + k*quarter
}

// bufferSize returns the size of the buffer that newBuffer(n) returns.
func bufferSize(n int) int {
	_, size := sizeClassOf(n)
	return size
}

func newBuffer(n int) *buffer {
	class, size := sizeClassOf(n)
	if b, ok := bufferPools[class].Get().(*buffer); ok {
		return b
	}
	garbage.Pace(size)
	return &buffer{make([]byte, size), class}
}

func (b *buffer) free() { bufferPools[b.class].Put(b) }
