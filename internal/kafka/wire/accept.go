package wire

import (
	"errors"
	"math"
	"net"
	"net/netip"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/principal"
	"github.com/kalda/kalda/internal/transport"
)

// priority ranks connections when max.connections is reached. A new connection then evicts one of a lower
// priority, so that clients cannot lock out followers, brokers and voters.
type priority uint8

const (
	clientPriority priority = iota
	interBrokerPriority
	controllerPriority
	priorityCount
)

func (s *Server) priorityOf(l *listener, table *Table) priority {
	switch {
	case table.isController:
		return controllerPriority
	case l.Name == s.cfg.InterBrokerListener:
		return interBrokerPriority
	}
	return clientPriority
}

// perIPKey identifies the connections that count together towards max.connections.per.ip. Connections to a
// node's broker and to its controller are counted separately.
type perIPKey struct {
	ip           netip.Addr
	toController bool
}

func (c *Conn) perIPKey() perIPKey {
	return perIPKey{c.Remote.Addr().Unmap(), c.priority == controllerPriority}
}

// acceptLoop accepts a listener's connections until the listener is unbound or the server stops.
func (s *Server) acceptLoop(l *listener, table *Table) {
	for s.waitForConnectionSlot(l, s.priorityOf(l, table)) {
		nc, err := l.socket.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // The process is probably out of file descriptors, so an immediate retry would fail too.
			s.limitedLog.Error("cannot accept a connection; will retry", "listener", l.Name, "error", err)
			if !clock.Sleep(s.stop, 100*time.Millisecond) {
				return
			}
			continue
		}
		s.cfg.Metrics.Accepted.Inc()
		c := s.newConn(l, nc, table)
		delay := s.connectionDelay(c)
		if delay > 0 {
			s.limitedLog.Info("refusing connection: its address has exceeded the quota connection_creation_rate",
				"remote", c.Remote, "listener", l.Name)
		}
		if !s.register(l, c, delay > 0) {
			s.cfg.Metrics.Refused.Inc()
			_ = nc.Close()
			continue
		}
		if delay > 0 {
			s.cfg.Metrics.Refused.Inc()
			s.wg.Go(func() { s.closeAfterDelay(c, delay) })
			continue
		}
		if err := c.stream.initIO(); err != nil {
			s.unregister(c)
			_ = nc.Close()
			continue
		}
		s.wg.Go(c.serve)
	}
}

// connectionDelay charges a new connection to the connection rate quota of its address. A positive result
// means that the quota is exceeded.
func (s *Server) connectionDelay(c *Conn) time.Duration {
	if s.cfg.Quotas == nil {
		return 0
	}
	return s.cfg.Quotas.RecordConnection(c.Remote.Addr().Unmap())
}

// waitForConnectionSlot waits until the server's and the listener's limits allow another connection of
// priority p. It returns false if the listener is unbound or the server stops first.
func (s *Server) waitForConnectionSlot(l *listener, p priority) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for waited := false; !s.stopped && !l.unbound; waited = true {
		if s.countConnsAtOrAbove(p) < s.maxConns() && (l.MaxConns <= 0 || s.connsPerListener[l.Name] < l.MaxConns) {
			return true
		}
		if !waited {
			s.cfg.Metrics.ConnectionWaits.Inc()
			s.limitedLog.Warn("new connections wait: max.connections or the limit on open files is reached, or kalda.memory.limit allows no more",
				"listener", l.Name, "onListener", s.connsPerListener[l.Name], "onNode", len(s.conns))
		}
		s.slotsChanged.Wait()
	}
	return false
}

// maxConns returns the current limit on all connections. The caller holds mu.
func (s *Server) maxConns() int {
	limit := math.MaxInt
	if s.cfg.MaxConns > 0 {
		limit = s.cfg.MaxConns
	}
	if s.cfg.MaxConnsByFileLimit != nil {
		limit = min(limit, s.cfg.MaxConnsByFileLimit())
	}
	return limit
}

// countConnsAtOrAbove returns the number of connections that a new one of priority p cannot evict. The caller
// holds mu.
func (s *Server) countConnsAtOrAbove(p priority) int {
	n := 0
	for _, count := range s.connsPerPriority[p:] {
		n += count
	}
	return n
}

// evictLowerPriority closes one connection whose priority is below p, if there is any. It chooses the lowest
// priority, and within that the least recently active connection. The caller holds mu.
func (s *Server) evictLowerPriority(p priority) {
	var victim *Conn
	for c := range s.conns {
		if c.priority >= p || c.closing.Load() {
			continue
		}
		if victim == nil || c.isEvictedBefore(victim) {
			victim = c
		}
	}
	if victim != nil {
		s.limitedLog.Warn("closing connection: max.connections is reached and a node needs its slot for an inter-broker or controller connection",
			"remote", victim.Remote, "listener", victim.Listener)
		victim.kill()
	}
}

func (c *Conn) isEvictedBefore(other *Conn) bool {
	if c.priority != other.priority {
		return c.priority < other.priority
	}
	return c.stream.lastActivityMs.Load() < other.stream.lastActivityMs.Load()
}

// SetConnectionLimits replaces the limits on connections (in total, per listener and per address) with those
// in c. Connections that are already open stay open.
func (s *Server) SetConnectionLimits(c *Config) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cfg.MaxConns, s.cfg.MaxConnsPerIP, s.cfg.PerIPOverrides = c.MaxConns, c.MaxConnsPerIP, c.PerIPOverrides
	for i := range c.Listeners {
		if l := s.listeners[c.Listeners[i].Name]; l != nil {
			l.MaxConns = c.Listeners[i].MaxConns
		}
	}
	s.slotsChanged.Broadcast()
}

func (s *Server) newConn(l *listener, nc net.Conn, table *Table) *Conn {
	c := &Conn{
		ID: s.nextID.Add(1), Listener: l.Name, Principal: principal.Anonymous(), srv: s, table: table,
		req: new(Request), priority: s.priorityOf(l, table),
	}
	c.wakeup.init()
	c.reader.init(s)
	c.replier.init(&s.budget)
	c.stream.init(s, nc)
	if interceptor, ok := nc.(transport.Interceptor); ok {
		c.table = table.interceptedBy(interceptor)
	}
	c.Local = addrPort(nc.LocalAddr())
	c.Remote = addrPort(nc.RemoteAddr())
	c.login.init(s, l.Security)
	if c.login.requiresTLS() {
		c.stream.requireTLS()
	}
	c.stream.initSendBuffer()
	return c
}

// register adds c to the server's connections, and evicts another connection if max.connections is reached.
// It returns false if c's address has too many connections, or the listener has closed. throttled means that
// c exceeds the connection rate quota of its address. Such a connection will never be served, so at
// max.connections it is refused rather than allowed to evict another.
func (s *Server) register(l *listener, c *Conn, throttled bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped || l.unbound {
		return false
	}
	from := c.perIPKey()
	limit, hasOverride := s.cfg.PerIPOverrides[from.ip.String()]
	if !hasOverride {
		limit = s.cfg.MaxConnsPerIP
	}
	if (limit > 0 || hasOverride) && s.connsPerIP[from] >= limit {
		s.limitedLog.Info("refusing connection: too many connections from one address (max.connections.per.ip)", "remote", c.Remote, "limit", limit)
		return false
	}
	if len(s.conns) >= s.maxConns() {
		if throttled {
			return false
		}
		s.evictLowerPriority(c.priority)
	}
	s.conns[c] = struct{}{}
	s.connsPerIP[from]++
	s.connsPerPriority[c.priority]++
	s.connsPerListener[c.Listener]++
	s.cfg.Metrics.Connections.Add(1)
	return true
}

// unregister removes c from the server's connections, and wakes the listeners that wait for a free slot.
func (s *Server) unregister(c *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
	from := c.perIPKey()
	s.connsPerIP[from]--
	if s.connsPerIP[from] <= 0 {
		delete(s.connsPerIP, from)
	}
	s.connsPerPriority[c.priority]--
	s.connsPerListener[c.Listener]--
	s.cfg.Metrics.Connections.Add(-1)
	s.slotsChanged.Broadcast()
}
