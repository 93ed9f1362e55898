package zabnet

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/zab"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/zookeeper/security"
)

const (
	readBufferSize = 128 << 10
	maxDirectWrite = 64 << 10
	maxSpareBuffer = 1 << 20
	maxInfoPacket  = 1 << 10 // all that a connection may send before it has introduced itself
	closeTimeout   = time.Second
)

// Link is a connection between a learner and a leader. Its owner calls its methods one at a time.
type Link struct {
	ID zab.LinkID

	peers   *Peers
	ctx     context.Context
	fail    context.CancelCauseFunc
	wake    chan struct{}
	pending []byte // the owner's: sent and not flushed
	closed  bool   // the owner's

	mu          sync.Mutex
	remote      net.Addr
	established time.Time
	queue       []segment
	queued      int // bytes
	unwritten   int // segments that are queued or being written
	tryWrite    func([]byte) int
	spare       []byte
}

// segment is encoded packets, followed by what stream writes if it is set.
type segment struct {
	packets []byte
	stream  func(io.Writer) error
}

func (p *Peers) newLink() *Link {
	l := &Link{ID: zab.LinkID(p.lastLink.Add(1)), peers: p, wake: make(chan struct{}, 1)}
	l.ctx, l.fail = context.WithCancelCause(p.ctx)
	return l
}

// Dial opens a link to a leader in the background.
func (p *Peers) Dial(leader int64) *Link {
	l, deadline := p.newLink(), time.Now().Add(p.cfg.InitTimeout)
	p.wg.Go(func() {
		nc, err := p.dial(l.ctx, p.server(leader).QuorumAddrs(), nil)
		if err == nil {
			defer l.start(nc)()
			source := &progressReader{r: nc, link: l}
			// A synchronization can bring a transaction that is larger than this server's queue limit.
			limit := p.cfg.MaxQueued + p.cfg.MaxRequest
			r := &jute.PacketReader{R: bufio.NewReaderSize(source, readBufferSize), Limit: limit}
			// The owner ends a silent link, which lingers for closeTimeout. The deadline only shows the
			// transport.AddressRotator that the wait timed out; CheckForUnexpectedHandshake does not return that
			// error.
			_ = nc.SetReadDeadline(deadline)
			if err = security.CheckForUnexpectedHandshake(nc); err == nil {
				_ = nc.SetReadDeadline(time.Time{})
				err = l.readLoop(r, source)
			}
		}
		l.finish(err)
	})
	return l
}

func (p *Peers) serveLearner(nc *security.PeekConn) {
	if !p.authenticate(nc) {
		return
	}
	if err := security.CheckForUnexpectedHandshake(nc); err != nil {
		p.reject(nc, err)
		return
	}
	r := &jute.PacketReader{R: bufio.NewReaderSize(nc, maxInfoPacket), Limit: maxInfoPacket}
	info, err := r.Read()
	if err != nil {
		if errors.Is(err, jute.ErrMalformed) {
			p.reject(nc, err)
		}
		return
	}
	_ = nc.SetDeadline(time.Time{})
	r.R, r.Limit = bufio.NewReaderSize(r.R, readBufferSize), p.cfg.MaxRequest
	l := p.newLink()
	defer l.start(nc)()
	p.cfg.Handler.OnPackets(l, []jute.Packet{info})
	l.finish(l.readLoop(r, nil))
}

func (l *Link) start(nc net.Conn) (closeConn func()) {
	l.mu.Lock()
	l.remote, l.established, l.tryWrite = nc.RemoteAddr(), time.Now(), nonBlockingWriter(nc)
	l.mu.Unlock()
	l.peers.wg.Go(func() { l.fail(l.writeLoop(nc)) })
	return closeWith(l.ctx, nc)
}

func (l *Link) finish(err error) {
	l.fail(err)
	l.peers.cfg.Handler.OnLinkClosed(l, context.Cause(l.ctx))
}

// readLoop hands over in one call all the packets that have arrived together. leader is what r reads from on
// a learner, and nil on a leader.
func (l *Link) readLoop(r *jute.PacketReader, leader *progressReader) error {
	h := l.peers.cfg.Handler
	var batch []jute.Packet
	for {
		p, err := r.Read()
		if err != nil {
			return err
		}
		snap := leader != nil && p.Type == jute.PacketSnap
		if !snap {
			batch = append(batch, p)
		}
		if len(batch) > 0 && (snap || !r.Ready()) {
			h.OnPackets(l, batch)
			clear(batch)
			batch = batch[:0]
		}
		if snap {
			leader.inSnapshot = true
			if err := h.OnSnapshot(l, p, r.R); err != nil {
				return fmt.Errorf("receiving a snapshot: %w", err)
			}
			leader.inSnapshot = false
		}
	}
}

func (l *Link) writeLoop(nc net.Conn) error {
	var segments []segment
	for {
		select {
		case <-l.ctx.Done():
			return l.ctx.Err()
		case <-l.wake:
		}
		l.mu.Lock()
		segments, l.queue = l.queue, segments[:0]
		l.mu.Unlock()
		for i, s := range segments {
			segments[i] = segment{}
			if err := l.write(nc, s); err != nil {
				return err
			}
		}
	}
}

func (l *Link) write(nc net.Conn, s segment) error {
	_, err := nc.Write(s.packets)
	if err == nil && s.stream != nil {
		err = s.stream(nc)
	}
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queued, l.unwritten = l.queued-len(s.packets), l.unwritten-1
	if cap(s.packets) <= maxSpareBuffer {
		l.spare = s.packets[:0]
	}
	return nil
}

// Stats describes a link that is connected.
func (l *Link) Stats() (remote net.Addr, established time.Time, queuedBytes int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.remote, l.established, l.queued
}

// Send encodes a packet, which goes out with the next Flush.
func (l *Link) Send(p *jute.Packet) { l.pending = p.Append(l.pending) }

// Flush sends the packets encoded so far. A few bytes go straight to an idle socket, which is cheaper than
// waking the link's writer.
func (l *Link) Flush() {
	if len(l.pending) == 0 {
		return
	}
	l.mu.Lock()
	idle := l.unwritten == 0 && l.queued == 0 && l.tryWrite != nil
	l.mu.Unlock()
	if idle && len(l.pending) <= maxDirectWrite {
		l.pending = l.pending[:copy(l.pending, l.pending[l.tryWrite(l.pending):])]
	}
	if len(l.pending) > 0 {
		l.Stream(nil)
	}
}

// Stream has write run on the link's writer, behind the packets sent so far. Later packets queue meanwhile.
func (l *Link) Stream(write func(io.Writer) error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ctx.Err() != nil {
		l.pending = nil
		return
	}
	l.queued += len(l.pending)
	limit := l.peers.cfg.MaxQueued
	if l.peers.cfg.QueueLimit != nil {
		limit = l.peers.cfg.QueueLimit()
	}
	switch last := len(l.queue) - 1; {
	case l.queued > limit:
		l.fail(fmt.Errorf("it is too slow: more than %d bytes are waiting to be sent to it (kalda.maxQuorumQueueBytes)",
			limit))
		l.pending = nil
	case last >= 0 && l.queue[last].stream == nil && len(l.queue[last].packets) < maxSpareBuffer:
		l.queue[last] = segment{append(l.queue[last].packets, l.pending...), write}
		l.pending = l.pending[:0]
	default:
		l.queue = append(l.queue, segment{l.pending, write})
		l.pending, l.spare = l.spare, nil
		l.unwritten++
	}
	clock.Wake(l.wake)
}

// Abort breaks the link. The Handler hears of it with this cause.
func (l *Link) Abort(cause error) { l.fail(cause) }

// Close gives the queued packets a moment to go out, and then closes the link.
func (l *Link) Close() {
	l.closed = true
	l.Stream(func(w io.Writer) error {
		// Closing with unread input would reset the connection and could discard the last packets.
		if half, ok := w.(interface{ CloseWrite() error }); ok {
			return half.CloseWrite()
		}
		return net.ErrClosed
	})
	timer := time.AfterFunc(closeTimeout, func() { l.fail(net.ErrClosed) })
	context.AfterFunc(l.ctx, func() { timer.Stop() })
}

// Closed reports whether the owner has called Close.
func (l *Link) Closed() bool { return l.closed }
