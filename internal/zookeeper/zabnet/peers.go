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

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/transport"
	"github.com/kalda/kalda/internal/zookeeper/security"
)

// maxInbound bounds the connections on the quorum and election ports together.
const maxInbound = 1024

// dialStagger is how long one address of a server may stay silent before the next is tried beside it (RFC
// 8305).
const dialStagger = 250 * time.Millisecond

// Handler receives what other servers send. Its methods run on the connections' goroutines, and may block to
// slow the sender down.
type Handler interface {
	OnNotification(from int64, m jute.Notification)
	// OnPackets may keep the packets, but not the slice.
	OnPackets(l *Link, packets []jute.Packet)
	// OnSnapshot must consume the snapshot that follows a leader's SNAP packet.
	OnSnapshot(l *Link, snap jute.Packet, r *bufio.Reader) error
	// OnProgress says, at most once in ProgressInterval, that more of a Transfer or a snapshot has passed.
	OnProgress(l *Link)
	// OnLinkClosed is the last call for a link, but for OnProgress.
	OnLinkClosed(l *Link, cause error)
	// OnQuorumPort says that learners cannot connect to this server, or that they can again. It must not block.
	OnQuorumPort(open bool)
	// OnListenFailed says that the election port could not be bound after Listen had returned.
	OnListenFailed(cause error)
}

// Config configures Peers.
type Config struct {
	ID       int64
	Network  transport.Network
	Log      *slog.Logger
	Handler  Handler
	Security security.Quorum

	ProgressInterval time.Duration

	ListenOnAllIPs bool
	BindTimeout    time.Duration // for the election port's first address; 0 is for ever
	DialTimeout    time.Duration
	ReplyTimeout   time.Duration // for a connection's first message, and for the answer to a vote
	InitTimeout    time.Duration // how long a learner waits for its leader's first packet
	MaxRequest     int           // bytes in a packet from a learner
	MaxQueued      int           // bytes that wait for one link; a leader's packet may have MaxRequest more
	QueueLimit     func() int    // if set, what is left of MaxQueued at the moment
}

// Peers is one server's connections to the others.
type Peers struct {
	cfg              Config
	dialer           *transport.AddressRotator
	quorum, election Port
	ctx              context.Context
	cancel           context.CancelFunc
	wg               sync.WaitGroup
	inbound          atomic.Int64
	lastLink         atomic.Int64
	leading          atomic.Bool
	rebind           chan struct{} // wakes the binder

	mu        sync.Mutex
	servers   map[int64]zoocfg.Server
	hosts     []string // of the current members only; replaced, never changed
	mailboxes map[int64]*mailbox
}

// New returns Peers that do not listen yet.
func New(cfg Config) *Peers {
	p := &Peers{
		cfg: cfg, servers: map[int64]zoocfg.Server{}, mailboxes: map[int64]*mailbox{},
		rebind: make(chan struct{}, 1), dialer: transport.NewAddressRotator(cfg.Network),
	}
	p.dialer.IgnoreHangUps = true // A server that does not lead yet closes its learners' connections.
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.quorum = Port{Network: cfg.Network, Log: cfg.Log, Accept: p.acceptWith(p.serveLearner)}
	p.election = Port{Network: cfg.Network, Log: cfg.Log, Accept: p.acceptWith(p.serveVoter)}
	return p
}

// SetAddresses adds or updates the addresses of servers. This server's ports move to its own.
func (p *Peers) SetAddresses(servers []zoocfg.Server) {
	p.mu.Lock()
	defer p.mu.Unlock()
	clock.Wake(p.rebind)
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
			p.reject(nc, fmt.Errorf("%d connections are open already, which is the limit for the election and quorum ports", maxInbound))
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

// dial connects to the first address that answers and completes the handshake. hello is nil on the quorum
// port.
func (p *Peers) dial(ctx context.Context, addrs []string, hello []byte) (*security.PeekConn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type attempt struct {
		addr string
		nc   net.Conn
		err  error
	}
	attempts := make(chan attempt)
	begin := func(addr string) {
		limited, release := context.WithTimeout(ctx, p.cfg.DialTimeout)
		defer release()
		nc, err := p.dialer.Dial(limited, addr)
		select {
		case attempts <- attempt{addr, nc, err}:
		case <-ctx.Done():
			if err == nil {
				_ = nc.Close()
			}
		}
	}
	err := errors.New("the server is not in the configuration")
	for pending := 0; pending+len(addrs) > 0; {
		if len(addrs) > 0 {
			addr := addrs[0]
			addrs, pending = addrs[1:], pending+1
			p.wg.Go(func() { begin(addr) })
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(dialStagger):
		case a := <-attempts:
			if pending, err = pending-1, a.err; err != nil {
				continue
			}
			var c *security.PeekConn
			if c, err = p.handshake(ctx, a.nc, a.addr, hello); err == nil {
				return c, nil
			}
		}
	}
	return nil, err
}

func (p *Peers) handshake(
	ctx context.Context, nc net.Conn, addr string, hello []byte,
) (*security.PeekConn, error) {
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
