package batch

import (
	"bytes"
	"crypto/rand"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/klauspost/compress/zstd"
)

func TestGate_BoundsTheBatchesThatAreHeld(t *testing.T) {
	for size, want := range map[int]int{1 << 20: 4, 3 << 20: 1, 5 << 20: 0} {
		synctest.Test(t, func(t *testing.T) {
			d := &Decompressor{MaxBytes: 4 << 20, Gate: NewGate(8 << 20)}
			packed, _ := Compress(nil, LZ4, DefaultLevel, make([]byte, size))
			var held atomic.Int32
			release := make(chan struct{})
			defer close(release) // A slot that is not given back leaves a goroutine blocked.
			for range 8 {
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
