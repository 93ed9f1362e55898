// Package zabnet holds the sockets between the servers of an ensemble: one election connection for each pair
// of servers, and one link from each learner to its leader. It moves messages and makes no protocol
// decisions. Sending never blocks.
package zabnet

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/server/ensemble/security"
	"github.com/kalda/kalda/internal/transport"
)

// maxInbound bounds the connections on the quorum and election ports together.
const maxInbound = 1024

// Handler receives what other servers send. Its methods run on the connections' goroutines, and may block to
// slow the sender down.
type Handler interface {
	OnNotification(from int64, m jute.Notification)
	// OnPackets may keep the packets, but not the slice.
	OnPackets(l *Link, packets []jute.Packet)
	// OnSnapshot must consume the snapshot that follows a leader's SNAP packet.
	OnSnapshot(l *Link, snap jute.Packet, r *bufio.Reader) error
	// OnLinkClosed is the last call for a link.
	OnLinkClosed(l *Link, cause error)
}

// Config configures Peers.
type Config struct {
	ID       int64
	Network  transport.Network
	Log      *slog.Logger
	Handler  Handler
	Security security.Quorum

	ListenOnAllIPs bool
	DialTimeout    time.Duration
	ReplyTimeout   time.Duration // for a connection's first message, and for the answer to a vote
	MaxRequest     int           // bytes in a packet from a learner
	MaxQueued      int           // bytes that wait for one link, and bytes in a packet from a leader
}

// Peers is one server's connections to the others.
type Peers struct {
	cfg              Config
	quorum, election Port
	ctx              context.Context
	cancel           context.CancelFunc
	wg               sync.WaitGroup
	inbound          atomic.Int64
	lastLink         atomic.Int64

	mu        sync.Mutex
	servers   map[int64]zoocfg.Server
	hosts     []string // of the current members only; replaced, never changed
	mailboxes map[int64]*mailbox
}

// New returns Peers that do not listen yet.
func New(cfg Config) *Peers {
	p := &Peers{cfg: cfg, servers: map[int64]zoocfg.Server{}, mailboxes: map[int64]*mailbox{}}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.quorum = Port{Network: cfg.Network, Log: cfg.Log, Accept: p.acceptWith(p.serveLearner)}
	p.election = Port{Network: cfg.Network, Log: cfg.Log, Accept: p.acceptWith(p.serveVoter)}
	return p
}

// SetAddresses adds or updates the addresses of servers.
func (p *Peers) SetAddresses(servers []zoocfg.Server) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hosts = nil
	for _, s := range servers {
		p.servers[s.ID] = s
		for _, a := range s.Addrs {
			if !slices.Contains(p.hosts, a.Host) {
				p.hosts = append(p.hosts, a.Host)
			}
		}
	}
}

func (p *Peers) server(id int64) zoocfg.Server {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.servers[id]
}

// Listen binds the quorum and election ports of this server's line, or moves them there.
func (p *Peers) Listen() error {
	self := p.server(p.cfg.ID)
	if p.cfg.ListenOnAllIPs {
		self.Addrs = slices.Clone(self.Addrs)
		for i := range self.Addrs {
			self.Addrs[i].Host = ""
		}
	}
	err := p.quorum.Bind(slices.Compact(self.QuorumAddrs())...)
	if err == nil {
		err = p.election.Bind(slices.Compact(self.ElectionAddrs())...)
	}
	if err != nil {
		return fmt.Errorf("binding the ports of server.%d, which myid says is this server: %w", self.ID, err)
	}
	return nil
}

// Close closes everything and waits for all goroutines.
func (p *Peers) Close() {
	p.quorum.Close()
	p.election.Close()
	p.cancel()
	p.wg.Wait()
}

func (p *Peers) acceptWith(serve func(*security.PeekConn)) func(net.Conn) {
	return func(nc net.Conn) {
		if p.inbound.Load() >= maxInbound {
			p.reject(nc, fmt.Errorf("%d connections are open already", maxInbound))
			return
		}
		p.inbound.Add(1)
		p.wg.Go(func() {
			defer p.inbound.Add(-1)
			defer closeWith(p.ctx, nc)()
			_ = nc.SetDeadline(time.Now().Add(p.cfg.ReplyTimeout))
			if c, err := p.cfg.Security.AcceptTLS(p.ctx, nc, p.memberHosts()); err == nil {
				serve(c)
			} else if !errors.Is(err, security.ErrSilent) {
				p.reject(nc, err)
			}
		})
	}
}

// authenticate checks the login on an accepted connection, or rejects it.
func (p *Peers) authenticate(c *security.PeekConn) bool {
	err := p.cfg.Security.AcceptSASL(p.ctx, c, p.memberHosts(), time.Now().Add(p.cfg.ReplyTimeout))
	if err != nil {
		p.reject(c, err)
	}
	return err == nil
}

func (p *Peers) memberHosts() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.hosts
}

func (p *Peers) reject(nc net.Conn, cause error) {
	p.cfg.Log.Warn("rejecting a connection to a port that is for the ensemble's servers",
		"local", nc.LocalAddr(), "remote", nc.RemoteAddr(), "error", cause)
	_ = nc.Close()
}

// closeWith closes a connection when ctx ends or the returned function is called.
func closeWith(ctx context.Context, nc net.Conn) func() {
	stop := context.AfterFunc(ctx, func() { _ = nc.Close() })
	return func() {
		stop()
		_ = nc.Close()
	}
}

// dial connects to the first address that answers. hello is nil on the quorum port.
func (p *Peers) dial(ctx context.Context, addrs []string, hello []byte) (c *security.PeekConn, err error) {
	err = errors.New("the server is not in the configuration")
	for _, addr := range addrs {
		if c, err = p.connect(ctx, addr, hello); err == nil {
			break
		}
	}
	return c, err
}

func (p *Peers) connect(ctx context.Context, addr string, hello []byte) (*security.PeekConn, error) {
	attempt, cancel := context.WithTimeout(ctx, p.cfg.DialTimeout)
	nc, err := p.cfg.Network.Dial(attempt, addr)
	if cancel(); err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = nc.Close() })()
	_ = nc.SetDeadline(time.Now().Add(p.cfg.ReplyTimeout))
	c, err := p.cfg.Security.Connect(ctx, nc, addr, hello)
	if err != nil {
		p.logHandshakeFailure(ctx, nc, err)
		_ = nc.Close()
		return nil, err
	}
	_ = nc.SetDeadline(time.Time{})
	return c, nil
}

func (p *Peers) logHandshakeFailure(ctx context.Context, nc net.Conn, cause error) {
	if ctx.Err() == nil {
		p.cfg.Log.Warn("the handshake with another server failed", "remote", nc.RemoteAddr(), "error", cause)
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
