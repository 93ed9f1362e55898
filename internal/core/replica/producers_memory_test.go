//go:build long

package replica

import (
	"encoding/binary"
	"runtime"
	"testing"

	"github.com/kalda/kalda/internal/format/batch"
)

// A client that creates a producer for every record uses millions of producer ids. Neither those nor failed
// verifications may take more memory than the limit allows.
func TestProducers_AMillion(t *testing.T) {
	const limit, many = 20_000, 1_000_000
	heap := func() uint64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	p := NewProducers(limit)
	v := producerBatch(t, 0, 0, 0, 1, 0)
	before := heap()
	for id := range uint64(many) {
		binary.BigEndian.PutUint64(v[43:], id) // the producer id
		batch.Stamp(v, batch.Offset(id), 0)
		if got := p.Check(v, 0); got.Code != 0 {
			t.Fatal(got.Code)
		}
		p.Append(v)
		g, _ := p.Verify(int64(many+id), 0, false, 0)
		p.Unverified(int64(many+id), g)
	}
	if used := heap() - before; p.Len() != limit || used > 600*limit || len(p.guards) > 0 {
		t.Errorf("%d producers and %d guards in %d bytes", p.Len(), len(p.guards), used)
	}
	runtime.KeepAlive(p)
}
