package batch

import (
	"errors"
	"sync"
)

const (
	// minGateBytes lets a Gate admit four batches of guessedBytes.
	minGateBytes = 4 * guessedBytes
	// minReservedBytes is what the smallest batch counts as, because its decoder takes memory too.
	minReservedBytes = 256 << 10
	// spareBytes is the room that decoders need after their output, or they would grow the buffer.
	spareBytes = 64
)

// Gate bounds the memory of the batches that are decompressed at the same time, by making callers wait in
// the order of their arrival.
//
// An ordinary batch takes at most a quarter of the Gate's bytes. It reserves the size that its compressed
// form suggests, and is decompressed with that size as its limit. If it turns out larger, it gives the
// reservation back and starts again with a whole quarter. Batches that are larger still pass one at a time,
// beside the ordinary ones. An lz4 batch also reserves the room that its decoder needs for a block, which is
// up to 4 MiB. No caller waits while it holds a reservation, so callers cannot deadlock.
//
// A goroutine must close its Reader before it opens another through the same Gate.
type Gate struct {
	// OnAllocated, if set, is told of the memory that a batch took beyond a pooled buffer. It may block.
	OnAllocated func(bytes int)

	ordinaryBytes, largeBatches semaphore
	buffers                     sync.Pool // of *[]byte

	// A zstd decoder has a fixed limit. These have guessedBytes, and the size of the largest ordinary batch.
	small, ordinary Decompressor
}

// NewGate returns a Gate whose ordinary batches together take about the given number of bytes, but at least
// 8 MiB.
func NewGate(bytes int64) *Gate {
	bytes = max(bytes, minGateBytes)
	g := &Gate{
		small:    Decompressor{MaxBytes: guessedBytes},
		ordinary: Decompressor{MaxBytes: int(min(bytes/4, 1<<30))},
	}
	g.ordinaryBytes.release(bytes)
	g.largeBatches.release(1)
	return g
}

// Ungated returns a Decompressor with the same limit and no Gate. It is for background work that waits for
// other nodes while it holds a Reader, and so would keep clients from passing the Gate.
func (d *Decompressor) Ungated() *Decompressor {
	if d.Gate == nil {
		return d
	}
	return &Decompressor{MaxBytes: d.MaxBytes}
}

// reservation is what a batch holds of a Gate until it is freed.
type reservation struct {
	gate   *Gate
	from   *semaphore
	amount int64
}

// release gives back the reservation and the buffer that it stands for.
func (r reservation) release(buf *[]byte) {
	if cap(*buf) <= maxPooledBufferSize+spareBytes {
		r.gate.buffers.Put(buf)
	}
	r.from.release(r.amount)
}

func (g *Gate) decompress(d *Decompressor, c Codec, src []byte, mode strictness) (decompressed, error) {
	largest := g.ordinary.limit()
	size := estimateSize(c, src, largest)
	limit := min(size.limit, d.limit())
	for limit <= largest {
		u := g.admitOrdinary(max(limit, size.room), min(size.buffer, limit))
		err := g.decode(u, g.decoderFor(d, limit), limit, compressed{c, src, mode})
		if err == nil {
			return u, nil
		}
		if !errors.Is(err, ErrTooBig) || limit == d.limit() {
			return decompressed{}, err
		}
		if limit == largest {
			break
		}
		limit = min(largest, d.limit())
	}
	if size.buffer > d.limit() {
		size.buffer = 0 // The batch will be refused, unless the size that it declares is wrong.
	}
	u := g.admitLarge(size.buffer)
	if err := g.decode(u, d, d.limit(), compressed{c, src, mode}); err != nil {
		return decompressed{}, err
	}
	return u, nil
}

// decoderFor returns the Decompressor for an attempt with a limit. A zstd decoder stops only at its own
// limit. The attempt's limit equals that, or comes from headers that the decoder enforces: see estimateSize.
func (g *Gate) decoderFor(d *Decompressor, limit int) *Decompressor {
	switch {
	case limit == d.limit():
		return d
	case limit <= g.small.limit():
		return &g.small
	}
	return &g.ordinary
}

// admitOrdinary waits for room for limit bytes, and returns it with a buffer for at least bufferSize.
func (g *Gate) admitOrdinary(limit, bufferSize int) decompressed {
	amount := int64(max(limit, minReservedBytes))
	g.ordinaryBytes.acquire(amount)
	buf := g.pooledBuffer()
	// A pooled buffer may be larger than the reservation. It is used only if the rest is free too.
	if excess := int64(cap(*buf)-spareBytes) - amount; excess > 0 {
		if g.ordinaryBytes.tryAcquire(excess) {
			amount += excess
		} else {
			*buf = nil
		}
	}
	g.enlarge(buf, bufferSize)
	return decompressed{buf: buf, reserved: reservation{g, &g.ordinaryBytes, amount}}
}

// admitLarge waits until no other large batch is held, and returns a buffer for at least bufferSize.
func (g *Gate) admitLarge(bufferSize int) decompressed {
	g.largeBatches.acquire(1)
	buf := g.pooledBuffer()
	g.enlarge(buf, bufferSize)
	return decompressed{buf: buf, reserved: reservation{g, &g.largeBatches, 1}}
}

func (g *Gate) pooledBuffer() *[]byte {
	if buf, ok := g.buffers.Get().(*[]byte); ok {
		return buf
	}
	return new([]byte)
}

// enlarge replaces a buffer that has no room for size bytes.
func (g *Gate) enlarge(buf *[]byte, size int) {
	size = max(size, initialBufferSize) + spareBytes
	if cap(*buf) < size {
		g.reportAllocation(size)
		*buf = make([]byte, 0, size)
	}
}

func (g *Gate) reportAllocation(bytes int) {
	if g.OnAllocated != nil {
		g.OnAllocated(bytes)
	}
}

// decode fills the buffer of u. It frees u if that fails.
func (g *Gate) decode(u decompressed, d *Decompressor, limit int, in compressed) error {
	out, err := d.decodeUpTo((*u.buf)[:0], in, limit)
	allocated := cap(out)
	if errors.Is(err, ErrTooBig) {
		allocated = max(allocated, limit)
	}
	if allocated > cap(*u.buf) {
		g.reportAllocation(allocated)
	}
	if err != nil {
		u.free()
		return err
	}
	*u.buf = out
	return nil
}
