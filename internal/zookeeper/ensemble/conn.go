package ensemble

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/core/ztree"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/platform"
	"github.com/kalda/kalda/internal/platform/garbage"
	"github.com/kalda/kalda/internal/security/zkauth"
	"github.com/kalda/kalda/internal/transport"
)

// conn is one client's connection.
type conn struct {
	s      *Server
	id     int64
	nc     net.Conn
	remote netip.AddrPort
	since  time.Time

	securePort  bool                    // accepted on secureClientPort
	observer    transport.ReplyObserver // nc, if it is one; it sees only the replies that the engine makes
	interceptor transport.Interceptor   // nc, if it is one

	// The handshake sets these before the connection's first request reaches the engine.
	stream      net.Conn // nc, or TLS on top of it
	sock        socket
	service     *service
	hasReadOnly bool // the handshake had the readOnly byte, so the answer has it too

	// Owned by the connection's goroutine.
	in          []byte // nil while it is empty
	r, w        int    // in[r:w] is not handled yet
	nextBufSize int    // size of the next read buffer
	reader      queryReader
	direct      []byte      // replies to reads that this goroutine answered, not yet merged into out
	directView  *ztree.View // the View that those reads saw
	directCount int64
	directOp    jute.OpCode // the type of the last of those reads
	directXid   int32
	ops         []*op // writes that are not yet submitted to the engine
	frames      int64 // received and not yet counted
	largeBytes  int   // size of the current frame, if it counts against largeRequestMaxBytes
	maxWrite    int   // size of the largest write since fifo was last empty
	now         int64 // when the buffered bytes arrived, on the server's clock
	closeReason string
	maxFrame    int  // small until the connection is admitted
	admitted    bool // it has a session and any identity that the server requires
	hasWaited   bool // It has waited at globalOutstandingLimit. Only the first wait is logged.
	sasl        zkauth.ServerExchange

	// holdsFrameSlot is set while the connection holds or awaits one of clientMemory.frameSlots, which it
	// needs to read a large request.
	holdsFrameSlot bool
	uploadDue      atomic.Int64 // while it reads in that slot, when it counts as stalled; else 0

	// Owned by the engine.
	reported int64 // the last activity that was reported to the leader
	fenced   bool  // its requests that are not yet proposed or forwarded never will be

	auth    atomic.Pointer[[]jute.ID] // its identities; a new list for each change
	heard   atomic.Int64              // the client's last sign of life, on the sessionClock
	dead    atomic.Bool
	parked  atomic.Bool  // its goroutine waits and does not read
	pending atomic.Int32 // len(fifo) + popped; changes under mu
	wake    chan struct{}

	mu             sync.Mutex
	session        jute.SessionID
	timeout        int32
	fifo           []*op  // unanswered requests, from the oldest write on
	popped         int    // answered and not yet released
	replyEstimate  int    // estimated size of the replies to the reads in fifo
	staged         []byte // the engine's output, held until the View shows it
	stagedZxid     jute.Zxid
	inStagedList   bool   // in applier.staged
	reading        bool   // direct is being filled from directView
	held           []byte // notifications that are newer than directView, and follow direct
	out            []byte // to be sent
	writing        bool   // a goroutine is sending out
	closing        bool   // the connection ends once out is sent
	watchesDropped bool   // no more watches may be set; guarded by watchMu
	stats          connCounters

	// These are kept only under a memory limit, and are guarded by mu too.
	sending       int   // the size of the buffer that is being written to the socket
	sendingSince  int64 // on the server's clock
	admittedReply int   // the room that is set aside for coming output, until the next flush
	countedOut    int   // its part of clientMemory.replies
}

func newConn(s *Server, nc net.Conn) *conn {
	c := &conn{s: s, nc: nc, since: time.Now(), wake: make(chan struct{}, 1), nextBufSize: smallBuf}
	addr := nc.RemoteAddr().(*net.TCPAddr).AddrPort()
	c.remote = netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port())
	c.auth.Store(&[]jute.ID{{Scheme: "ip", ID: c.remote.Addr().WithZone("").String()}})
	c.observer, _ = nc.(transport.ReplyObserver)
	c.interceptor, _ = nc.(transport.Interceptor)
	c.markHeard()
	c.stats.reset()
	c.stream, c.sock = nc, newSocket(c)
	c.maxFrame = min(s.opts.maxFrame, maxUnauthenticatedFrame)
	return c
}

func (c *conn) identities() []jute.ID { return *c.auth.Load() }

func (c *conn) sessionID() jute.SessionID {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.session
}

// halfCloser is a connection that can be shut down without waiting for its reader and writer.
type halfCloser interface {
	CloseRead() error
	CloseWrite() error
}

// kill ends the connection at once, from any goroutine.
func (c *conn) kill() {
	if !c.dead.Swap(true) {
		if half, ok := c.nc.(halfCloser); ok {
			_ = half.CloseRead()
			_ = half.CloseWrite()
		} else {
			_ = c.nc.Close()
		}
	}
	signal(c.wake)
}

// lingerTimeout is how long a connection that is closing waits for its client.
const lingerTimeout = time.Second

// disconnect ends the connection once the replies that are already released have been sent.
func (c *conn) disconnect() {
	c.mu.Lock()
	idle, wasClosing := !c.writing && len(c.out) == 0, c.closing
	c.closing = true
	c.mu.Unlock()
	switch {
	case idle:
		c.kill()
	case !wasClosing:
		_ = c.nc.SetWriteDeadline(time.Now().Add(lingerTimeout))
	}
}

// unpark has a parked connection check its condition again.
func (c *conn) unpark() {
	if c.parked.Load() {
		signal(c.wake)
	}
}

// park stops reading until the condition holds. It reports false if the connection ends first.
func (c *conn) park(until func() bool) bool { return c.parkAndPoll(until, nil, nil) }

// parkAndPoll is park, but calls poll at every tick.
func (c *conn) parkAndPoll(until func() bool, ticks <-chan time.Time, poll func()) bool {
	c.parked.Store(true)
	defer c.parked.Store(false)
	for !until() {
		if c.dead.Load() {
			return false
		}
		select {
		case <-c.wake:
		case <-ticks:
			poll()
		}
	}
	return !c.dead.Load()
}

// serve is the connection's goroutine.
func (c *conn) serve() {
	defer c.cleanup()
	err := c.readLoop()
	session := c.sessionID()
	if session != 0 && !c.admitted && errors.Is(err, os.ErrDeadlineExceeded) {
		c.closeReason = "it did not authenticate within nio.sessionlessCnxnTimeout"
	}
	switch {
	case c.closeReason != "":
		c.s.limitedLog.Warn("closing connection", "remote", c.remote, "session", session, "reason", c.closeReason)
	case err == nil, errors.Is(err, io.EOF), errors.Is(err, net.ErrClosed), errors.Is(err,
		platform.ErrConnReset),
		errors.Is(err, platform.ErrBrokenPipe):
		c.s.log.Debug("connection ended", "remote", c.remote, "session", session)
	default:
		c.s.log.Info("connection failed", "remote", c.remote, "session", session, "error", err)
	}
}

func (c *conn) readLoop() error {
	if err := c.handshake(); err != nil || c.session == 0 {
		return err
	}
	c.updateAdmission()
	for {
		if c.r == c.w || !c.hasWholeFrame() {
			if err := c.fill(); err != nil {
				if errors.Is(err, io.EOF) { // The client may have closed only its own direction.
					c.park(c.allSent)
				}
				return err
			}
		}
		ok := c.handleFrames()
		c.submitAndFlush()
		if !ok {
			c.linger()
			return nil
		}
	}
}

// watchDropBatch is how many watches of a closed connection are removed under one hold of watchMu.
const watchDropBatch = 2000

// cleanup releases the watches, queued requests and buffers of a connection that has ended, and closes it.
func (c *conn) cleanup() {
	c.dead.Store(true)
	for more := true; more; {
		c.s.watchMu.Lock()
		c.watchesDropped = true
		more = c.s.watches.DropSome(ztree.WatcherID(c.id), watchDropBatch)
		c.s.watchMu.Unlock()
	}
	c.mu.Lock()
	for _, o := range c.fifo {
		if o.kind == opQuery {
			c.s.outstanding.Add(-1)
		}
	}
	c.s.largeBytes.Add(-int64(c.largeBytes))
	c.fifo, c.staged, c.held = nil, nil, nil
	c.countOutput()
	c.mu.Unlock()
	c.releaseFrameSlot()
	c.releaseBuffer()
	c.s.conns.remove(c)
	c.s.metrics.Drops.Inc()
	_ = c.nc.Close()
}

// hasWholeFrame reports whether the buffer holds a whole frame or an invalid length.
func (c *conn) hasWholeFrame() bool {
	if c.w-c.r < 4 {
		return false
	}
	n := int32(binary.BigEndian.Uint32(c.in[c.r:]))
	return n < 0 || int(n) > c.maxFrame || c.w-c.r-4 >= int(n)
}

// nextFrame consumes the next frame, which is valid until the next fill. b is nil if the frame is incomplete.
// If ok is false, the frame is refused and closeReason is set.
func (c *conn) nextFrame() (b []byte, ok bool) {
	if c.w-c.r < 4 {
		return nil, true
	}
	n := int(int32(binary.BigEndian.Uint32(c.in[c.r:])))
	if n < 0 || n > c.s.opts.maxFrame {
		c.closeReason = "a frame of " + itoa(n) + " bytes; jute.maxbuffer is " + itoa(c.s.opts.maxFrame)
		return nil, false
	}
	if n > c.maxFrame {
		c.closeReason = "a frame of " + itoa(n) + " bytes before authentication; the limit is " + itoa(c.maxFrame)
		return nil, false
	}
	if !c.reserveLarge(n) {
		c.closeReason = "a request of " + itoa(n) + " bytes would take the large requests in process above largeRequestMaxBytes"
		return nil, false
	}
	if c.w-c.r-4 < n {
		return nil, true
	}
	b = c.in[c.r+4 : c.r+4+n : c.r+4+n]
	c.r += 4 + n
	c.frames++
	return b, true
}

// fill reads more bytes from the socket. If no input is buffered, it holds no buffer while it waits.
func (c *conn) fill() error {
	if c.dead.Load() || !c.awaitFrameMemory() {
		return io.EOF
	}
	if c.r < c.w {
		c.growReadBuffer()
	}
	n, err := c.readSocket()
	if err != nil {
		return err
	}
	garbage.Pace(n)
	c.w += n
	c.now = c.s.clock.now()
	c.s.metrics.BytesReceived.Add(int64(n))
	return nil
}

// growReadBuffer makes space for the rest of the incomplete frame that starts at r.
func (c *conn) growReadBuffer() {
	have := c.w - c.r
	need := smallBuf
	if have >= 4 {
		need = 4 + int(binary.BigEndian.Uint32(c.in[c.r:]))
	}
	switch {
	case c.r+need <= len(c.in):
	case need <= len(c.in):
		copy(c.in, c.in[c.r:c.w])
		c.r, c.w = 0, have
	default:
		// The buffer grows only as bytes arrive, so a client cannot reserve memory by announcing a large frame.
		in := getReadBuf(largeBuf)
		if n := min(need, 4*have); n > len(in) {
			putReadBuf(in)
			in = make([]byte, n)
		}
		copy(in, c.in[c.r:c.w])
		c.releaseBuffer()
		c.in, c.r, c.w = in, 0, have
	}
}

// readSpace returns the free part of the read buffer, and takes a buffer from the pool if there is none.
func (c *conn) readSpace() []byte {
	if c.in == nil {
		c.in = getReadBuf(c.nextBufSize)
		c.r, c.w = 0, 0
	}
	if c.r == c.w {
		c.r, c.w = 0, 0
	}
	return c.in[c.w:]
}

// adaptBufferSize sizes the next buffer after a read of n bytes into a space of the given size.
func (c *conn) adaptBufferSize(n, size int) {
	switch {
	case n == size:
		c.nextBufSize = largeBuf
	case n < smallBuf/2:
		c.nextBufSize = smallBuf
	}
}

// releaseIdleBuffer is called before the goroutine waits for bytes.
func (c *conn) releaseIdleBuffer() {
	if c.r == c.w {
		c.releaseBuffer()
	}
}

func (c *conn) releaseBuffer() {
	putReadBuf(c.in)
	c.in, c.r, c.w = nil, 0, 0
	// The last query aliases the buffer, and would keep it allocated for as long as the connection is idle.
	c.reader.dec.Reset(nil)
	c.reader.pathWatch.Path, c.reader.pathOnly.Path = "", ""
}

func (c *conn) allSent() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.writing && len(c.out) == 0
}

// killIfSilent ends a connection whose client has shown no sign of life for its session timeout.
func (c *conn) killIfSilent() {
	if c.s.sessionClock.now()-c.heard.Load() > int64(max(c.timeout, c.s.opts.minTimeout)) {
		c.kill()
	}
}

// linger lets the client read the last replies. Closing a socket with unread input would reset it.
func (c *conn) linger() {
	if c.dead.Load() {
		return
	}
	check := time.NewTicker(lingerTimeout)
	defer check.Stop()
	c.parkAndPoll(c.allSent, check.C, c.killIfSilent) // After closeSession, no expiry would end the wait.
	if half, ok := c.stream.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
	_ = c.nc.SetReadDeadline(time.Now().Add(lingerTimeout))
	var b [512]byte
	for range 1 << 12 {
		if _, err := c.nc.Read(b[:]); err != nil {
			return
		}
	}
}

// releaseStaged moves the staged bytes to out, or to held if replies from an older View have to go first. The
// caller holds mu.
func (c *conn) releaseStaged() {
	if c.reading {
		moveBuf(&c.held, &c.staged)
	} else {
		moveBuf(&c.out, &c.staged)
	}
}

// beginReading picks the View for the next direct replies. The notifications of the changes that it shows go
// ahead of those replies, and all later ones are held until mergeDirectReplies.
//
// It reports false if the connection is closing. That can outlast a new synchronization with the leader,
// whose snapshot changes the tree without notifying the watches.
func (c *conn) beginReading() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closing || c.dead.Load() {
		return false
	}
	c.directView = c.s.View()
	if c.directView.Zxid() >= c.stagedZxid {
		c.releaseStaged()
	}
	c.reading = true
	return true
}

// mergeDirectReplies moves the direct replies to out, followed by the notifications that were held for them.
func (c *conn) mergeDirectReplies() {
	if c.directCount == 0 && c.frames == 0 {
		return
	}
	now := c.s.clock.now()
	m := &c.s.metrics
	ms := now - c.now
	c.mu.Lock()
	moveBuf(&c.out, &c.direct)
	moveBuf(&c.out, &c.held)
	c.reading = false
	c.stats.received += c.frames
	if c.directCount > 0 {
		c.stats.recordReply(c.directOp, c.directXid, c.directView.Zxid())
		c.stats.recordLatency(c.s.clock.wall(now), c.directCount, ms)
	}
	c.mu.Unlock()
	if c.frames > 0 {
		c.markHeard()
	}
	m.Received.Add(c.frames)
	if c.directCount > 0 {
		m.Sent.Add(c.directCount)
		m.Latency.ObserveN(ms, c.directCount)
		m.ReadLatency.ObserveN(ms, c.directCount)
	}
	c.directCount, c.frames, c.directView = 0, 0, nil
	c.reader.flushMetrics(m)
}

// submitAndFlush submits the writes that were read, and flushes the replies.
func (c *conn) submitAndFlush() {
	replies := len(c.direct)
	c.mergeDirectReplies()
	if len(c.ops) > 0 {
		c.s.engine.submit(c.ops...)
		clear(c.ops)
		c.ops = c.ops[:0]
	}
	c.flush()
	garbage.Pace(replies)
}

// flush sends out, unless another goroutine is doing so. What the socket does not take at once is left to a
// new goroutine, so that the client's pings are still read.
func (c *conn) flush() {
	c.mu.Lock()
	c.admittedReply = 0
	if c.writing || len(c.out) == 0 {
		c.countOutput()
		c.mu.Unlock()
		return
	}
	b := c.out
	c.out, c.writing = nil, true
	c.setSending(len(b))
	c.mu.Unlock()
	c.writeOut(b, 0, false)
}

// writeOut sends b[sent:], then whatever has been added to out, and finally clears the writing flag.
func (c *conn) writeOut(b []byte, sent int, block bool) {
	closing := false
	for ; len(b) > 0; sent = 0 {
		var err error
		if block {
			err = c.writeInPieces(b[sent:])
		} else if sent, err = c.sock.tryWrite(b); err == nil && sent < len(b) {
			go c.writeOut(b, sent, true)
			return
		}
		putWriteBuf(b)
		if err != nil {
			c.kill()
		}
		c.mu.Lock()
		b, c.out = c.out, nil
		if c.dead.Load() {
			b = nil
		}
		c.writing, closing = len(b) > 0, c.closing
		c.setSending(len(b))
		c.mu.Unlock()
		c.unpark()
	}
	if closing {
		c.kill()
	}
}

// readIsNext reports whether the oldest unanswered request can be answered now. The caller holds mu.
func (c *conn) readIsNext() bool { return len(c.fifo) > 0 && c.fifo[0].kind == opQuery }

// popRequest takes the oldest unanswered request. The caller holds mu.
func (c *conn) popRequest() *op {
	o := popFront(&c.fifo)
	if len(c.fifo) == 0 {
		c.fifo = nil
	}
	c.popped++
	if o.kind == opQuery {
		c.replyEstimate -= o.q.replyEstimate
		c.s.outstanding.Add(-1)
	}
	return o
}
