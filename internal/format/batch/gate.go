package batch

import (
	"errors"
	"sync"
)

// Gate bounds the memory of the batches that are decompressed at the same time, by making callers wait. It
// admits several small batches and one large batch. A batch's size is not known in advance, so a large batch
// is first tried as a small one.
//
// A goroutine must close its Reader before it opens another through the same Gate.
type Gate struct {
	// OnAllocated, if set, is told of the memory that a batch took beyond a pooled buffer. It may block.
	OnAllocated func(bytes int)

	small                  Decompressor
	smallSlots, largeSlots *slots
}

// NewGate returns a Gate whose small batches together take about the given number of bytes, but at least
// 8 MiB.
func NewGate(bytes int64) *Gate {
	const (
		minSmallBytes = 2 << 20 // twice what producers put into a batch by default
		minSlots      = 4
		wantedSlots   = 32
	)
	each := min(max(bytes/wantedSlots, minSmallBytes), smallBatchBytes)
	return &Gate{
		small:      Decompressor{MaxBytes: int(each)},
		smallSlots: newSlots(max(bytes/each, minSlots)),
		largeSlots: newSlots(1),
	}
}

// Ungated returns a Decompressor with the same limit and no Gate. It is for background work that waits for
// other nodes while it holds a Reader, and so would keep clients from passing the Gate.
func (d *Decompressor) Ungated() *Decompressor {
	if d.Gate == nil {
		return d
	}
	return &Decompressor{MaxBytes: d.MaxBytes}
}

func (g *Gate) decompress(d *Decompressor, c Codec, src []byte, mode strictness) (decompressed, error) {
	if d.limit() <= g.small.limit() {
		return g.decompressInSlot(g.smallSlots, d, c, src, mode)
	}
	u, err := g.decompressInSlot(g.smallSlots, &g.small, c, src, mode)
	if errors.Is(err, ErrTooBig) {
		return g.decompressInSlot(g.largeSlots, d, c, src, mode)
	}
	return u, err
}

// decompressInSlot waits for a slot, which the result holds until it is freed.
func (g *Gate) decompressInSlot(
	from *slots, d *Decompressor, c Codec, src []byte, mode strictness,
) (decompressed, error) {
	from.acquire()
	u := decompressed{buf: getBuffer(), slots: from}
	out, err := d.decode((*u.buf)[:0], c, src, mode)
	allocated := cap(out)
	if errors.Is(err, ErrTooBig) {
		allocated = d.limit()
	}
	if g.OnAllocated != nil && allocated > cap(*u.buf) {
		g.OnAllocated(allocated)
	}
	if err != nil {
		u.free()
		return decompressed{}, err
	}
	*u.buf = out
	return u, nil
}

// slots is a lock that several callers can hold. A released slot goes straight to the longest waiter.
type slots struct {
	mu         sync.Mutex
	handedOver sync.Cond
	free       int64 // if negative, the number of waiters
}

func newSlots(n int64) *slots {
	s := &slots{free: n}
	s.handedOver.L = &s.mu
	return s
}

func (s *slots) acquire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free--
	if s.free < 0 {
		s.handedOver.Wait()
	}
}

func (s *slots) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free++
	s.handedOver.Signal()
}
