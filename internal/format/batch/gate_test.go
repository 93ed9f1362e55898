package batch

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/klauspost/compress/zstd"
)

func TestGate_BoundsTheBatchesThatAreHeld(t *testing.T) {
	for size, want := range map[int]int{1 << 20: 8, 2 << 20: 4, 3 << 20: 1, 5 << 20: 0} {
		synctest.Test(t, func(t *testing.T) {
			d := &Decompressor{MaxBytes: 4 << 20, Gate: NewGate(8 << 20)}
			packed, _ := Compress(nil, LZ4, DefaultLevel, make([]byte, size))
			var held atomic.Int32
			release := make(chan struct{})
			defer close(release) // A slot that is not given back leaves a goroutine blocked.
			for range 10 {
				go func() {
					if u, err := d.decompress(LZ4, packed, strict); err == nil && len(*u.buf) == size {
						held.Add(1)
						<-release
						u.free()
					}
				}()
			}
			synctest.Wait()
			if got := int(held.Load()); got != want {
				t.Errorf("%d batches of %d bytes are held, want %d", got, size, want)
			}
		})
	}
}

// A streaming producer does not declare the size, and at higher levels refers back by several megabytes.
func TestGate_AZstdMatchMayReachBeyondTheSmallLimit(t *testing.T) {
	const smallLimit = 2 << 20
	value := make([]byte, 4096)
	rand.Read(value)
	raw := slices.Concat(value, make([]byte, smallLimit), value)
	var packed bytes.Buffer
	w, _ := zstd.NewWriter(&packed, zstd.WithWindowSize(4<<20))
	w.Write(raw)
	w.Close()

	d := &Decompressor{MaxBytes: 16 << 20, Gate: NewGate(8 << 20)}
	u, err := d.decompress(Zstd, packed.Bytes(), strict)
	if err != nil {
		t.Fatal(err)
	}
	defer u.free()
	if !bytes.Equal(*u.buf, raw) {
		t.Error("the records differ")
	}
	exact := &Decompressor{MaxBytes: smallLimit}
	if _, err := exact.Decompress(nil, Zstd, packed.Bytes()); !errors.Is(err, ErrTooBig) {
		t.Errorf("above the limit: %v", err)
	}
}

// logLines returns size bytes that compress to about a tenth, as logs do.
func logLines(size int) []byte {
	var b []byte
	for i := 0; len(b) < size; i++ {
		b = fmt.Appendf(b, `{"level":"INFO","service":"checkout","path":"/api/v1/orders","trace":"%x"}`, i*7919)
	}
	return b[:size]
}

// encodings returns raw in each codec, by name. A zstd stream does not declare its size.
func encodings(raw []byte) map[string]compressed {
	all := map[string]compressed{}
	for _, c := range []Codec{Gzip, Snappy, LZ4, Zstd} {
		packed, _ := Compress(nil, c, DefaultLevel, raw)
		all[fmt.Sprint(c)] = compressed{c, packed, strict}
	}
	all["zstd stream"] = compressed{Zstd, zstdStream(raw, len(raw)), strict}
	return all
}

func zstdStream(raw []byte, flushEvery int) []byte {
	var packed bytes.Buffer
	w, _ := zstd.NewWriter(&packed, zstd.WithEncoderConcurrency(1)) // Its blocks have up to 128 KiB, as Java's.
	for chunk := range slices.Chunk(raw, max(flushEvery, 1)) {
		w.Write(chunk)
		w.Flush()
	}
	w.Close()
	return packed.Bytes()
}

// The sizes are those of a memory limit of 1 GiB. A second attempt would allocate a second time.
func TestGate_AdmitsEightBatchesOf6MBInOneAttemptEach(t *testing.T) {
	raw := logLines(6_000_000)
	for name, in := range encodings(raw) {
		d := &Decompressor{MaxBytes: 128 << 20, Gate: NewGate(64 << 20)}
		u, err := d.decompress(in.codec, in.src, in.mode)
		if err != nil || !bytes.Equal(*u.buf, raw) {
			t.Fatalf("%s: decompress() = %v, or the records differ", name, err)
		}
		first := estimateSize(in.codec, in.src, d.Gate.ordinary.limit()).limit
		if u.reserved.from != &d.Gate.ordinaryBytes || u.reserved.amount != int64(first) || 8*first > 64<<20 {
			t.Errorf("%s: the batch holds %d; want its first estimate of %d bytes, at most 8 MiB",
				name, u.reserved.amount, first)
		}
	}
}

func TestGate_AWrongEstimateChangesNoResult(t *testing.T) {
	const gateBytes, limit = 10 << 20, 3 << 20 // Ordinary batches have up to 2.5 MiB.
	for _, size := range []int{0, 100, guessedBytes + 1, limit, limit + 1} {
		raw := make([]byte, size)
		inputs := encodings(raw)
		gzipped := inputs[fmt.Sprint(Gzip)].src
		emptyMember, _ := Compress(nil, Gzip, DefaultLevel, nil)
		inputs["gzip that declares 0"] = compressed{Gzip, slices.Concat(gzipped, emptyMember), strict}
		inputs["gzip that declares 4 GiB"] = compressed{Gzip, slices.Concat(gzipped, []byte{255, 255, 255, 255}), strict}
		inputs["short zstd blocks"] = compressed{Zstd, zstdStream(raw, 4096), strict}
		d := &Decompressor{MaxBytes: limit, Gate: NewGate(gateBytes)}
		for name, in := range inputs {
			u, err := d.decompress(in.codec, in.src, in.mode)
			if size > limit && !errors.Is(err, ErrTooBig) || size <= limit && (err != nil || !bytes.Equal(*u.buf, raw)) {
				t.Fatalf("%s of %d bytes under a limit of %d: decompress() = %v", name, size, limit, err)
			}
			if err == nil {
				u.free()
			}
			if free := d.Gate.ordinaryBytes.free.Load(); free != gateBytes || d.Gate.largeBatches.free.Load() != 1 {
				t.Fatalf("%s of %d bytes: a reservation was not given back", name, size)
			}
		}
	}
}

func TestGate_DamagedInputFailsAsWithoutAGate(t *testing.T) {
	gated := &Decompressor{MaxBytes: 4 << 20, Gate: NewGate(8 << 20)}
	plain := gated.Ungated()
	for name, in := range encodings(logLines(300)) {
		for i := range in.src {
			flipped := slices.Clone(in.src)
			flipped[i] ^= 0x81
			for _, src := range [][]byte{in.src[:i], flipped} {
				want, wantErr := plain.decode(nil, in.codec, src, strict)
				u, err := gated.decompress(in.codec, src, strict)
				if (err == nil) != (wantErr == nil) || err == nil && !bytes.Equal(*u.buf, want) {
					t.Fatalf("%s, damaged at byte %d: decompress() = %v; want %v", name, i, err, wantErr)
				}
				if err == nil {
					u.free()
				}
			}
		}
	}
}

func TestGate_CountsAPooledBufferAtItsSize(t *testing.T) {
	g := NewGate(8 << 20)
	g.buffers.New = func() any { return new(make([]byte, 0, 3<<20)) }
	held := 0
	for range 10 {
		held += cap(*g.admitOrdinary(100, 100).buf)
	}
	if held > 8<<20 {
		t.Errorf("ten small batches hold buffers of %d bytes; want at most 8 MiB", held)
	}
}

func TestSemaphore_SmallAmountsDoNotOvertakeALargeOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s semaphore
		s.release(1) // of 4
		served := make(chan int64, 2)
		for _, amount := range []int64{4, 1} {
			go func() {
				s.acquire(amount)
				served <- amount
				s.release(amount)
			}()
			synctest.Wait()
		}
		s.release(3)
		if first, second := <-served, <-served; first != 4 || second != 1 {
			t.Errorf("served %d and then %d; want 4 and then 1", first, second)
		}
	})
}

func TestSemaphore_TakesNoLockWhileEnoughIsFree(t *testing.T) {
	var s semaphore
	s.mu.Lock()
	s.release(2)
	s.acquire(2)
}

func TestSemaphore_HoldsItsBoundAndLosesNoWaiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const total = 8
		var s semaphore
		var held atomic.Int64
		var wg sync.WaitGroup
		s.release(total)
		for i := range int64(total) {
			wg.Go(func() {
				for range 2000 {
					s.acquire(i + 1)
					if n := held.Add(i + 1); n > total {
						t.Errorf("%d are held; want at most %d", n, total)
					}
					held.Add(-i - 1)
					s.release(i + 1)
				}
			})
		}
		wg.Wait()
	})
}

func TestGate_ReservesWhatAZstdFrameMakesTheDecoderAllocate(t *testing.T) {
	// The frame declares 8 MiB, and holds one raw block of 1000 bytes.
	frame := append([]byte{0x28, 0xB5, 0x2F, 0xFD, 0xA0, 0, 0, 0x80, 0, 0x41, 0x1F, 0}, make([]byte, 1000)...)
	if got := estimateSize(Zstd, frame, 16<<20).limit; got != 8<<20 {
		t.Errorf("estimateSize().limit = %d; want the declared 8 MiB", got)
	}
}
