package node

import (
	"fmt"
	"log/slog"
	"slices"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/memory"
	"github.com/kalda/kalda/internal/kafka/coordinator"
	"github.com/kalda/kalda/internal/kafka/wire"
	"github.com/kalda/kalda/internal/platform"
)

// socketMemory derives the node's limits on requests and connections from its memory limit.
type socketMemory struct {
	limit memory.Limit
	tls   bool // a listener uses TLS
}

// bound lowers the limits in w to fit the memory and the file descriptors that this process may use.
func (n *Node) bound(w *wire.Config) {
	n.memoryForListeners().bound(n.cfg, w, platform.MaxOpenFiles(), n.log)
	w.MaxConnsByFileLimit = n.descriptors.forConnections
	n.conns.max.Store(int64(w.MaxConns))
	n.conns.text = limitsText(n.cfg.Scope)
}

func (n *Node) memoryForListeners() socketMemory {
	m := socketMemory{limit: n.memory}
	m.tls = slices.ContainsFunc(n.listeners.applied.Load().BrokerListeners, func(l config.Listener) bool {
		return n.security.Certificate(l.Name) != nil
	})
	return m
}

// loadBufferBytes returns the size of a coordinator's read buffer, which the given key asks for.
func (n *Node) loadBufferBytes(key setting.Int) int {
	const buffers = 3 * coordinator.MaxConcurrentLoads // for groups, transactions and share groups
	return int(min(n.cfg.Int64(key), n.memory.Of(memory.CoordinatorLoads)/buffers))
}

const (
	bodyFactor = 64 // how many times larger a request's body can become when it is decoded
	minBody    = 1 << 20
	maxBody    = 16 << 20
	logFiles   = 4096 // the most file descriptors that are reserved for logs
)

// bound lowers the limits in w to fit the memory limit and files, the limit on open files.
func (m socketMemory) bound(c *config.Server, w *wire.Config, files uint64, log *slog.Logger) {
	w.MemoryBudget = c.Int64(setting.QueuedMaxRequestBytes)
	if m.limit > 0 {
		if w.MemoryBudget <= 0 {
			w.MemoryBudget = m.limit.Of(memory.Requests)
		}
		if most := m.limit.Of(memory.ConfiguredRequests); w.MemoryBudget > most {
			w.MemoryBudget = most
			log.Warn(fmt.Sprintf("queued.max.request.bytes is lowered to %d, which is half of the node's memory limit", most))
		}
		if most := m.limit.Of(memory.LargestRequest); int64(w.MaxFrame) > most {
			w.MaxFrame = int32(most)
			log.Warn(fmt.Sprintf("requests of more than %d bytes are refused: socket.request.max.bytes is more than half of the node's memory limit", most))
		}
		w.MaxBody = int(min(max(m.limit.Of(memory.Requests)/bodyFactor, minBody), maxBody))
	}
	w.MaxConns = min(w.MaxConns, m.connections(files))
}

// connections returns how many connections the memory and the limit on open files allow, whatever
// max.connections says.
func (m socketMemory) connections(files uint64) int {
	most := uint64(m.limit.MaxConnections(m.tls))
	if files > 0 { // A quarter of the files, up to logFiles, is reserved for logs.
		most = min(most, files-min(files/4, logFiles))
	}
	return int(most)
}
