package peer

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestALargeResponseBufferIsKeptOnlyWhileItIsNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c conn
		large := cap(c.responseBuffer(1 << 20))
		for range 1000 { // The fetches of in-sync partitions come between those of a throttled copy.
			if time.Sleep(time.Millisecond); cap(c.responseBuffer(100)) != large {
				t.Fatal("the buffer was released within a second")
			}
		}
		if time.Sleep(largeBufferKeptFor); cap(c.responseBuffer(100)) > maxKeptBuffer {
			t.Fatal("the buffer was kept")
		}
	})
}
