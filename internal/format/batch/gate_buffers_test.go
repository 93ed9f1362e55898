package batch

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"

	"github.com/pierrec/lz4/v4"

	"github.com/kalda/kalda/internal/testing/alloctest"
)

func allocatedPerRun(runs int, f func()) uint64 {
	f()
	total := alloctest.Bytes(func() {
		for range runs {
			f()
		}
	})
	return total / uint64(runs)
}

// lz4WithLargeBlocks compresses about size bytes with the library's default blocks of 4 MiB, as franz-go does.
func lz4WithLargeBlocks(size int) []byte {
	var plain, src bytes.Buffer
	r := rand.New(rand.NewPCG(1, 2))
	for plain.Len() < size {
		fmt.Fprintf(&plain, `{"user":%d,"event":"click","time":%d}`, r.Int32(), r.Int32())
	}
	w := lz4.NewWriter(&src)
	_, _ = w.Write(plain.Bytes())
	_ = w.Close()
	return src.Bytes()
}

func TestGate_ReusesBuffersForLargeLZ4Blocks(t *testing.T) {
	for _, gate := range []int64{8 << 20, 64 << 20} {
		for _, size := range []int{100_000, 500_000, 1_000_000} {
			src := lz4WithLargeBlocks(size)
			d := &Decompressor{Gate: NewGate(gate)}
			got := allocatedPerRun(50, func() {
				u, err := d.decompress(LZ4, src, strict)
				if err != nil {
					t.Fatal(err)
				}
				u.free()
			})
			if got > 1<<20 {
				t.Errorf("gate %d: a batch of %d bytes allocates %d; want a pooled buffer", gate, size, got)
			}
		}
	}
}

// Gosched stands for the other cores that hold a batch meanwhile.
func TestGate_ReusesBuffersWhileCallersWait(t *testing.T) {
	const producers, batches = 16, 20
	src := lz4WithLargeBlocks(100_000)
	for _, gate := range []int64{8 << 20, 16 << 20, 32 << 20} { // memory limits of 128, 256 and 512 MiB
		d := &Decompressor{Gate: NewGate(gate)}
		round := func() {
			var all sync.WaitGroup
			for range producers {
				all.Go(func() {
					for range batches {
						u, err := d.decompress(LZ4, src, strict)
						if err != nil {
							t.Error(err)
							return
						}
						runtime.Gosched()
						u.free()
					}
				})
			}
			all.Wait()
		}
		each := allocatedPerRun(1, round) / (producers * batches)
		if each > 512<<10 {
			t.Errorf("gate of %d MiB: a batch of 100 kB allocates %d bytes; want a pooled buffer", gate>>20, each)
		}
	}
}
