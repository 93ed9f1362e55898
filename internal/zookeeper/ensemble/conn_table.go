package ensemble

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/kalda/kalda/internal/format/jute"
)

// connTable holds the open connections.
type connTable struct {
	mu     sync.RWMutex
	byID   map[int64]*conn
	perIP  map[netip.Addr]int
	lastID int64

	throttledMu sync.Mutex
	throttled   []*conn
	closed      bool
}

func (t *connTable) init() {
	t.byID, t.perIP = map[int64]*conn{}, map[netip.Addr]int{}
}

// tryAdd adds c and gives it an id, or returns why it is refused.
func (t *connTable) tryAdd(c *conn, maxPerIP, maxTotal int) (why string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	ip := c.remote.Addr()
	switch {
	case t.closed:
		return "the server is stopping"
	case maxTotal > 0 && len(t.byID) >= maxTotal:
		return fmt.Sprintf("too many connections, maxCnxns is %d, as configured or as lowered by the memory limit", maxTotal)
	case maxPerIP > 0 && t.perIP[ip] >= maxPerIP:
		return fmt.Sprintf("too many connections from this address, maxClientCnxns is %d", maxPerIP)
	}
	t.lastID++
	c.id = t.lastID
	t.byID[c.id] = c
	t.perIP[ip]++
	return ""
}

// remove undoes tryAdd.
func (t *connTable) remove(c *conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.byID, c.id)
	ip := c.remote.Addr()
	t.perIP[ip]--
	if t.perIP[ip] <= 0 {
		delete(t.perIP, ip)
	}
}

// close returns all connections and admits no more.
func (t *connTable) close() []*conn {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	return t.all()
}

func (t *connTable) all() []*conn {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Collect(maps.Values(t.byID))
}

func (t *connTable) count() int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return len(t.byID)
}

// sessionsByConn returns the session of each connection, by connection id. It is 0 before the handshake.
func (t *connTable) sessionsByConn() map[int64]jute.SessionID {
	out := map[int64]jute.SessionID{}
	for _, c := range t.all() {
		c.mu.Lock()
		out[c.id] = c.session
		c.mu.Unlock()
	}
	return out
}

// throttle registers a connection that waits because the server is at globalOutstandingLimit.
func (t *connTable) throttle(c *conn) {
	t.throttledMu.Lock()
	t.throttled = append(t.throttled, c)
	t.throttledMu.Unlock()
}

// unthrottle wakes the throttled connections if the server has capacity again.
func (t *connTable) unthrottle(s *Server) {
	if !s.hasCapacity() {
		return
	}
	t.throttledMu.Lock()
	defer t.throttledMu.Unlock()
	for i, c := range t.throttled {
		signal(c.wake)
		t.throttled[i] = nil
	}
	t.throttled = t.throttled[:0]
}
