package node

import (
	"math"
	"sync/atomic"

	"github.com/kalda/kalda/internal/disk/seglog"
)

// maxSpareFiles bounds the descriptors that are kept for files which are opened for one use, and for the
// node's own connections to others.
const maxSpareFiles = 1024

// descriptors divides the limit on open files between accepted connections and the files that logs keep open.
// Each has a bound of its own, but the two add up to more than the limit. So each also leaves what the other
// holds, and together they leave an eighth. Logs also leave a sixteenth for new connections, and close files
// as those arrive.
type descriptors struct {
	shared      int64
	logs        *seglog.FileBudget         // nil if the limit is not known
	connections atomic.Pointer[func() int] // counts them; nil until the node listens
}

func newDescriptors(limit uint64) *descriptors {
	limit = min(limit, math.MaxInt32)
	d := &descriptors{shared: int64(limit - min(limit/8, maxSpareFiles))}
	if limit > 0 {
		most, headroom := int64(limit/2), int64(limit/16)
		d.logs = seglog.NewFileBudget(func() int64 { return min(most, d.leftByConnections()-headroom) })
	}
	return d
}

// leftByConnections returns how many of the shared descriptors no connection holds.
func (d *descriptors) leftByConnections() int64 {
	if count := d.connections.Load(); count != nil {
		return d.shared - int64((*count)())
	}
	return d.shared
}

// forConnections returns how many connections there are descriptors for.
func (d *descriptors) forConnections() int {
	if d.logs == nil {
		return math.MaxInt
	}
	return int(d.shared - d.logs.Held())
}
