package batch

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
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
