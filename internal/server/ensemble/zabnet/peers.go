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
	ID      int64
	Network transport.Network
	Log     *slog.Logger
	Handler Handler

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
	for _, s := range servers {
		p.servers[s.ID] = s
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

func (p *Peers) acceptWith(serve func(net.Conn)) func(net.Conn) {
	return func(nc net.Conn) {
		if p.inbound.Load() >= maxInbound {
			p.reject(nc, fmt.Errorf("%d connections are open already", maxInbound))
			return
		}
		p.inbound.Add(1)
		p.wg.Go(func() {
			defer p.inbound.Add(-1)
			defer closeWith(p.ctx, nc)()
			_ = nc.SetReadDeadline(time.Now().Add(p.cfg.ReplyTimeout))
			serve(nc)
		})
	}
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

// dial connects to the first address that answers.
func (p *Peers) dial(ctx context.Context, addrs []string) (nc net.Conn, err error) {
	err = errors.New("the server is not in the configuration")
	for _, addr := range addrs {
		attempt, cancel := context.WithTimeout(ctx, p.cfg.DialTimeout)
		nc, err = p.cfg.Network.Dial(attempt, addr)
		if cancel(); err == nil {
			break
		}
	}
	return nc, err
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
