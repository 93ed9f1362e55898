package zabnet

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/zookeeper/security"
)

// maxMailboxes bounds the server ids that connections can introduce.
const maxMailboxes = 1024

// mailbox sends notifications to one server. Only the newest is kept.
//
// Two servers share one connection, which the one with the larger id opens. The other asks for it by dialing,
// introducing itself and hanging up.
type mailbox struct {
	peers *Peers
	id    int64

	mu          sync.Mutex
	conn        *voteConn
	message     jute.Notification
	unsent      bool
	dialing     bool
	accepting   int      // connections from the server that may still start an optional login
	redial      bool     // a reason to dial came up during the present attempt
	unreachable bool     // and logged as such
	announced   []string // the addresses that the server gave for itself
}

type voteConn struct {
	*security.PeekConn
	wake chan struct{}

	// These are guarded by mailbox.mu.
	awaiting bool // a vote is unanswered
	unproven bool // this server dialed it, and nothing has arrived yet
}

func (p *Peers) mailbox(id int64) *mailbox {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, member := p.servers[id]; p.mailboxes[id] == nil && (member || len(p.mailboxes) < maxMailboxes) {
		p.mailboxes[id] = &mailbox{peers: p, id: id}
	}
	return p.mailboxes[id]
}

// Notify sends a notification to a member, or to a server that has sent one.
func (p *Peers) Notify(to int64, n jute.Notification) {
	m := p.mailbox(to)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.message, m.unsent = n, true
	if m.conn != nil {
		clock.Wake(m.conn.wake)
	} else if m.accepting == 0 {
		m.startDial()
	}
}

// startDial keeps at most one attempt in flight. The caller holds mu.
func (m *mailbox) startDial() {
	m.redial = m.dialing
	if m.dialing || m.peers.ctx.Err() != nil {
		return
	}
	m.dialing = true
	addrs := slices.Compact(append(m.peers.server(m.id).ElectionAddrs(), m.announced...))
	m.peers.wg.Go(func() { m.dial(addrs) })
}

func (m *mailbox) dial(addrs []string) {
	p := m.peers
	hello := jute.ElectionHello{Server: p.cfg.ID, Addrs: p.server(p.cfg.ID).ElectionAddrs()}
	nc, err := p.dial(p.ctx, addrs, hello.Append(nil))
	if err == nil {
		defer closeWith(p.ctx, nc)()
	}
	var c *voteConn
	m.mu.Lock()
	if err != nil && !m.unreachable && p.ctx.Err() == nil {
		p.cfg.Log.Warn("cannot reach a server's election port", "server", m.id, "error", err)
	}
	m.dialing, m.unreachable = false, err != nil
	if err == nil && p.cfg.ID > m.id {
		c = m.attach(nc)
		c.unproven = true
	} else if err != nil && m.redial && m.conn == nil {
		m.startDial()
	}
	m.mu.Unlock()
	if c != nil {
		m.serve(c)
	} else if err == nil {
		// The other server hangs up in turn. If it does not, the timeout leads to the name's next address.
		_ = nc.SetDeadline(time.Now().Add(p.cfg.ReplyTimeout))
		_ = nc.CloseWrite()
		_, _ = nc.Peek(1)
	}
}

func (p *Peers) serveVoter(nc *security.PeekConn) {
	if first, _ := nc.Peek(len(jute.ProbeHello)); string(first) == jute.ProbeHello {
		p.serveProbe(nc)
		return
	}
	hello, err := jute.ReadElectionHello(nc)
	if err != nil {
		if errors.Is(err, jute.ErrMalformed) {
			p.reject(nc, err)
		}
		return
	}
	if !p.authenticateVoter(nc, hello.Server) {
		return
	}
	switch m := p.mailbox(hello.Server); {
	case hello.Server == p.cfg.ID:
		p.reject(nc, fmt.Errorf("it has this server's id %d; check the myid files and server lines", p.cfg.ID))
	case m == nil:
		p.reject(nc, fmt.Errorf("more than %d server ids have connected", maxMailboxes))
	case hello.Server < p.cfg.ID:
		m.announce(hello.Addrs)
		m.callBack()
	default:
		m.announce(hello.Addrs)
		_ = nc.SetDeadline(time.Time{})
		m.mu.Lock()
		c := m.attach(nc)
		m.mu.Unlock()
		m.serve(c)
	}
}

// authenticateVoter suspends dialing while it waits for an optional login. Otherwise each request for a
// connection would make the other server replace this one before the wait is over.
func (p *Peers) authenticateVoter(nc *security.PeekConn, id int64) bool {
	if p.cfg.Security.SASLOptional() && id > p.cfg.ID {
		if m := p.mailbox(id); m != nil {
			m.addAccepting(1)
			defer m.addAccepting(-1)
		}
	}
	return p.authenticate(nc)
}

func (m *mailbox) addAccepting(delta int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.accepting += delta
}

// announce records the addresses that a server gives for itself. They are dialed after the configured ones.
func (m *mailbox) announce(addrs []string) {
	addrs = slices.DeleteFunc(addrs, func(addr string) bool {
		host, _, _ := net.SplitHostPort(addr)
		return host == "" || net.ParseIP(host).IsUnspecified()
	})
	configured := m.peers.server(m.id).ElectionAddrs()
	m.mu.Lock()
	defer m.mu.Unlock()
	differs := len(addrs) > 0 && len(configured) > 0 && !slices.Contains(configured, addrs[0])
	if differs && !slices.Equal(addrs, m.announced) {
		m.peers.cfg.Log.Warn("a server's address is not the one configured for its id; check the myid files",
			"server", m.id, "address", addrs, "configured", configured)
	}
	m.announced = addrs
}

// callBack replaces the connection, which the other server evidently no longer has.
func (m *mailbox) callBack() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.detach()
	m.startDial()
}

// attach makes nc the connection. The caller holds mu.
func (m *mailbox) attach(nc *security.PeekConn) *voteConn {
	m.detach()
	m.conn = &voteConn{PeekConn: nc, wake: make(chan struct{}, 1)}
	clock.Wake(m.conn.wake)
	return m.conn
}

// detach gives up the connection. A vote that it may have swallowed goes out again. The caller holds mu.
//
// An unproven connection stays open until its read ends, because only a timeout makes the
// transport.AddressRotator leave an address that hangs, and requests for a new connection can come faster
// than that.
func (m *mailbox) detach() {
	if c := m.conn; c != nil {
		m.conn, m.unsent = nil, m.unsent || c.awaiting
		close(c.wake)
		if !c.unproven {
			_ = c.Close()
		} else if !c.awaiting {
			_ = c.SetReadDeadline(time.Now().Add(m.peers.cfg.ReplyTimeout))
		}
	}
}

func (m *mailbox) serve(c *voteConn) {
	m.peers.wg.Go(func() { m.writeLoop(c) })
	if err := security.CheckForUnexpectedHandshake(c.PeekConn); err != nil {
		m.peers.logHandshakeFailure(m.peers.ctx, c, err)
		c.Buffered = nil
		_ = c.Close() // The loop detaches it.
	}
	for {
		n, err := jute.ReadNotification(c)
		if errors.Is(err, jute.ErrMalformed) {
			m.peers.reject(c, err)
		}
		m.mu.Lock()
		if c.unproven && m.conn != c {
			err = net.ErrClosed // dial closes it.
		}
		if err == nil {
			c.awaiting, c.unproven = false, false
			_ = c.SetReadDeadline(time.Time{})
		} else if m.conn == c {
			m.detach()
		}
		m.mu.Unlock()
		if err != nil {
			return
		}
		m.peers.cfg.Handler.OnNotification(m.id, n)
	}
}

func (m *mailbox) writeLoop(c *voteConn) {
	for range c.wake {
		if frame := m.takeMessage(c); frame != nil {
			if _, err := c.Write(frame); err != nil {
				_ = c.Close()
			}
		}
	}
}

func (m *mailbox) takeMessage(c *voteConn) []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.conn != c || !m.unsent {
		return nil
	}
	m.unsent = false
	// After a partition TCP can take minutes to retransmit, so a connection that stays silent is replaced.
	if m.message.State == jute.Looking && !c.awaiting {
		c.awaiting = true
		_ = c.SetReadDeadline(time.Now().Add(m.peers.cfg.ReplyTimeout))
	}
	return m.message.AppendFrame(nil)
}
