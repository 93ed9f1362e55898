package wire

import (
	"errors"
	"math"
	"net"
	"net/netip"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/principal"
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
	case table.vital:
		return controllerPriority
	case l.Name == s.cfg.InterBrokerListener:
		return interBrokerPriority
	}
	return clientPriority
}

// source identifies the connections that count together towards max.connections.per.ip. Connections to a
// node's broker and to its controller are counted separately.
type source struct {
	ip           netip.Addr
	toController bool
}

func (c *Conn) source() source {
	return source{c.Remote.Addr().Unmap(), c.priority == controllerPriority}
}

// accept accepts a listener's connections until the listener is unbound or the server stops.
func (s *Server) accept(l *listener, table *Table) {
	for s.awaitSlot(l, s.priorityOf(l, table)) {
		nc, err := l.socket.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // The process is probably out of file descriptors, so an immediate retry would fail too.
			s.refusals.Error("cannot accept a connection; will retry", "listener", l.Name, "error", err)
			if !clock.Sleep(s.stop, 100*time.Millisecond) {
				return
			}
			continue
		}
		s.cfg.Metrics.Accepted.Inc()
		c := s.newConn(l, nc, table)
		delay := s.connectionDelay(c)
		if !s.admit(l, c, delay > 0) {
			s.cfg.Metrics.Refused.Inc()
			_ = nc.Close()
			continue
		}
		if delay > 0 {
			s.cfg.Metrics.Refused.Inc()
			s.wg.Go(func() { s.hold(c, delay) })
			continue
		}
		if err := c.initIO(); err != nil {
			s.forget(c)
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
	return s.cfg.Quotas.Connect(c.Remote.Addr().Unmap())
}

// awaitSlot waits until the server's and the listener's limits allow another connection of priority p. It
// returns false if the listener is unbound or the server stops first.
func (s *Server) awaitSlot(l *listener, p priority) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for !s.stopped && !l.unbound {
		if s.countAtOrAbove(p) < s.maxConns() && (l.MaxConns <= 0 || s.perName[l.Name] < l.MaxConns) {
			return true
		}
		s.change.Wait()
	}
	return false
}

// maxConns returns the current limit on all connections. The caller holds mu.
func (s *Server) maxConns() int {
	limit := math.MaxInt
	if s.cfg.MaxConns > 0 {
		limit = s.cfg.MaxConns
	}
	if s.cfg.Descriptors != nil {
		limit = min(limit, s.cfg.Descriptors())
	}
	return limit
}

// countAtOrAbove returns the number of connections that a new one of priority p cannot evict. The caller
// holds mu.
func (s *Server) countAtOrAbove(p priority) int {
	n := 0
	for _, count := range s.perPriority[p:] {
		n += count
	}
	return n
}

// evictBelow closes one connection whose priority is below p, if there is any. It chooses the lowest
// priority, and within that the least recently active connection. The caller holds mu.
func (s *Server) evictBelow(p priority) {
	var victim *Conn
	for c := range s.conns {
		if c.priority >= p || c.dead.Load() {
			continue
		}
		if victim == nil || c.priority < victim.priority ||
			c.priority == victim.priority && c.last.Load() < victim.last.Load() {
			victim = c
		}
	}
	if victim != nil {
		s.refusals.Warn("closing connection: max.connections is reached and a node needs its slot",
			"remote", victim.Remote, "listener", victim.Listener)
		victim.kill()
	}
}

// Limit replaces the limits on connections (in total, per listener and per address) with those in c.
// Connections that are already open stay open.
func (s *Server) Limit(c *Config) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cfg.MaxConns, s.cfg.MaxConnsPerIP, s.cfg.PerIP = c.MaxConns, c.MaxConnsPerIP, c.PerIP
	for i := range c.Listeners {
		if l := s.listeners[c.Listeners[i].Name]; l != nil {
			l.MaxConns = c.Listeners[i].MaxConns
		}
	}
	s.change.Broadcast()
}

func (s *Server) newConn(l *listener, nc net.Conn, table *Table) *Conn {
	c := &Conn{
		ID: s.nextID.Add(1), Listener: l.Name, Principal: principal.Anonymous(), srv: s, table: table, nc: nc,
		wake: make(chan struct{}, 1), req: new(Request), priority: s.priorityOf(l, table),
	}
	c.Local = addrPort(nc.LocalAddr())
	c.Remote = addrPort(nc.RemoteAddr())
	c.last.Store(s.ticks(time.Now()))
	c.secure(l)
	if tcp, ok := nc.(*net.TCPConn); ok {
		if s.cfg.SendBuffer <= 0 || c.tls != nil && s.cfg.AutoSizeTLS {
			limitUnsentBytes(tcp)
		} else {
			_ = tcp.SetWriteBuffer(s.cfg.SendBuffer)
		}
	}
	return c
}

// admit adds c to the server's connections, and evicts another one if max.connections is reached. It returns
// false if c's address has too many connections, or the listener has closed. A throttled connection will
// never be served, so it is refused rather than allowed to evict another.
func (s *Server) admit(l *listener, c *Conn, throttled bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped || l.unbound {
		return false
	}
	from := c.source()
	limit, over := s.cfg.PerIP[from.ip.String()]
	if !over {
		limit = s.cfg.MaxConnsPerIP
	}
	if (limit > 0 || over) && s.perIP[from] >= limit {
		s.refusals.Info("refusing connection: too many connections from one address (max.connections.per.ip)", "remote", c.Remote, "limit", limit)
		return false
	}
	if len(s.conns) >= s.maxConns() {
		if throttled {
			return false
		}
		s.evictBelow(c.priority)
	}
	s.conns[c] = struct{}{}
	s.connCount.Add(1)
	s.perIP[from]++
	s.perPriority[c.priority]++
	s.perName[c.Listener]++
	s.cfg.Metrics.Connections.Add(1)
	return true
}

// forget removes c from the server's connections, and wakes the listeners that wait for a free slot.
func (s *Server) forget(c *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
	s.connCount.Add(-1)
	from := c.source()
	if s.perIP[from]--; s.perIP[from] <= 0 {
		delete(s.perIP, from)
	}
	s.perPriority[c.priority]--
	s.perName[c.Listener]--
	s.cfg.Metrics.Connections.Add(-1)
	s.change.Broadcast()
}
