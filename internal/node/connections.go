package node

import (
	"context"
	"net"
	"strings"
	"sync"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/kafka/wire"
	"github.com/kalda/kalda/internal/platform"
)

// connLimits brings the keys about the number of connections, which may change at run time, to the sockets.
type connLimits struct {
	text string // of the keys, as last seen; publish's

	mu sync.Mutex // held while they are brought over
}

// limitConnections takes over the limits of now if they changed. Addresses may have to be looked up: nobody
// waits for that.
func (n *Node) limitConnections(now config.Scope) {
	text := limitsText(now)
	if text == n.conns.text {
		return
	}
	n.conns.text = text
	n.wg.Go(func() {
		n.conns.mu.Lock()
		defer n.conns.mu.Unlock()
		// There may be a newer image than that of now.
		w, err := wireConfig(n.listeners.applied.Load(), n.cfg.With(n.dynamic()))
		if err != nil {
			n.log.Error("limits of connections stay as they were", "error", err)
			return
		}
		w.MaxConns = min(w.MaxConns, n.memoryForListeners().connections(platform.MaxOpenFiles()))
		n.wire.SetConnectionLimits(&w)
	})
}

// limitsText is all that is set about numbers of connections, and the listeners that they apply to.
func limitsText(s config.Scope) string {
	var b strings.Builder
	for _, name := range s.Keys() {
		if strings.Contains(name, "max.connections") || name == "listeners" {
			v, _ := s.DisplayText(name)
			b.WriteString(name + "=" + v + "\n")
		}
	}
	return b.String()
}

// limitConnections sets how many connections there may be, by the values of s.
func limitConnections(w *wire.Config, s config.Scope) error {
	w.MaxConns, w.MaxConnsPerIP = s.Int(setting.MaxConnections), s.Int(setting.MaxConnectionsPerIP)
	limits, err := config.ParseIPOverrides(s.String(setting.MaxConnectionsPerIPOverrides))
	if err != nil {
		return err
	}
	w.PerIPOverrides = make(map[string]int, len(limits))
	for _, l := range limits {
		for _, addr := range addresses(l.Host) {
			w.PerIPOverrides[addr] = l.Max
		}
	}
	for i := range w.Listeners {
		l := &w.Listeners[i]
		l.MaxConns = s.OnListener(l.Name).Int(setting.MaxConnections)
	}
	return nil
}

// addresses are those that a host name stands for now; an address stands for itself, and so does what
// can't be resolved.
func addresses(host string) []string {
	if net.ParseIP(host) != nil {
		return []string{host}
	}
	found, err := net.DefaultResolver.LookupHost(context.Background(), host)
	if err != nil {
		return []string{host}
	}
	return found
}
