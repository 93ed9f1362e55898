package node

import (
	"fmt"
	"log/slog"
	"math"
	"slices"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/kafka/wire"
	"github.com/kalda/kalda/internal/platform"
)

// memory is how many bytes the node may use; zero is no limit.
type memory struct {
	limit int64
	tls   bool // a listener uses TLS
}

// bound fits the sockets' bounds into the memory that this process may use.
func (n *Node) bound(w *wire.Config) {
	n.memoryForListeners().bound(n.cfg, w, platform.MaxOpenFiles(), n.log)
	w.MaxConnsByFileLimit = n.descriptors.forConnections
	n.conns.text = limitsText(n.cfg.Scope)
}

func (n *Node) memoryForListeners() memory {
	m := n.memory
	m.tls = slices.ContainsFunc(n.listeners.applied.Load().BrokerListeners, func(l config.Listener) bool {
		return n.security.Certificate(l.Name) != nil
	})
	return m
}

// unpacked is the most that a batch of records may decompress to: one at a time is that large, and takes
// twice as much while it grows. 0: no limit is known.
func (m memory) unpacked() int {
	if m.limit <= 0 {
		return 0
	}
	return int(max(min(m.limit/unpackShare, math.MaxInt32), minUnpacked))
}

// Shares of the limit, and what a connection is reckoned to take when it has nothing to do.
const (
	requestShare = 4
	frameShare   = 2
	connShare    = 2
	connBytes    = 10 << 10
	tlsConnBytes = 64 << 10 // crypto/tls keeps its read buffer
	bodyShare    = 256
	unpackShare  = 8
	minUnpacked  = 8 << 20
	minBody      = 1 << 20
	maxBody      = 16 << 20
	logFiles     = 4096 // are kept for logs, when there are that many
)

// bound fits the bounds of the sockets into the memory, and into the files that may be open.
func (m memory) bound(c *config.Server, w *wire.Config, files uint64, log *slog.Logger) {
	w.MemoryBudget = c.Int64(setting.QueuedMaxRequestBytes)
	if m.limit > 0 {
		if w.MemoryBudget <= 0 {
			w.MemoryBudget = m.limit / requestShare
		}
		if most := m.limit / frameShare; int64(w.MaxFrame) > most {
			w.MaxFrame = int32(most)
			log.Warn(fmt.Sprintf("requests of more than %d bytes are refused: socket.request.max.bytes is more than half of the memory", most))
		}
		w.MaxBody = int(min(max(m.limit/bodyShare, minBody), maxBody))
	}
	w.MaxConns = min(w.MaxConns, m.connections(files))
}

// connections is how many there may be, whatever the configuration says.
func (m memory) connections(files uint64) int {
	most := uint64(math.MaxInt32)
	each := int64(connBytes)
	if m.tls {
		each = tlsConnBytes
	}
	if m.limit > 0 {
		most = min(most, uint64(m.limit/connShare/each))
	}
	if files > 0 { // a quarter is for logs
		most = min(most, files-min(files/4, logFiles))
	}
	return int(most)
}
