package batch

import (
	"bytes"
	"fmt"
	"math/rand/v2"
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

// franz-go writes lz4 with the library's default blocks of 4 MiB.
func TestGate_ReusesBuffersForLargeLZ4Blocks(t *testing.T) {
	for _, gate := range []int64{8 << 20, 64 << 20} {
		for _, size := range []int{100_000, 500_000, 1_000_000} {
			var plain, src bytes.Buffer
			r := rand.New(rand.NewPCG(1, 2))
			for plain.Len() < size {
				fmt.Fprintf(&plain, `{"user":%d,"event":"click","time":%d}`, r.Int32(), r.Int32())
			}
			w := lz4.NewWriter(&src)
			_, _ = w.Write(plain.Bytes())
			_ = w.Close()
			d := &Decompressor{Gate: NewGate(gate)}
			got := allocatedPerRun(50, func() {
				u, err := d.decompress(LZ4, src.Bytes(), strict)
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
