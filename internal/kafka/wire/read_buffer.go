package wire

import "time"

// A connection's read buffer is in one of four states. The share of its reservation, Conn.readMemory, tells
// which:
//
//   - There is no buffer and no reservation, because nothing has arrived or everything has been handled.
//   - In perConnection, it is the smallest buffer, which is always available.
//   - In readAhead, it is a larger buffer. That grows with the bytes that have arrived, not with the size
//     that the frame announces, so that a client cannot reserve memory without sending data.
//   - In one of the shares for frames, it has room for exactly one whole request. The connection waited for
//     it because readAhead was full.

// readSpace returns the part of the read buffer that the next read fills. It takes a buffer from the pool if
// there is none.
func (c *Conn) readSpace() []byte {
	if c.in == nil {
		if c.readSize <= smallBuffer || !c.srv.budget.tryAcquire(&c.readMemory, readAhead, c.readSize) {
			c.srv.budget.record(&c.readMemory, perConnection, smallBuffer)
		}
		c.in = newBuffer(c.readMemory.bytes)
	}
	if c.r == c.w {
		c.r, c.w = 0, 0
	}
	end := len(c.in.b)
	switch {
	// Stop at the end of the frame. Bytes of the next one would have to be moved, or would keep a queued share
	// reserved after this request.
	case c.need > busyBuffer/2, c.readMemory.share.isQueued():
		end = min(end, c.r+c.need)
	case c.r == c.w:
		end = min(end, busyBuffer)
	}
	return c.in.b[c.w:end]
}

// adaptReadSize chooses the size of the next read buffer, after a read that returned n bytes and had room for
// space. One full read quadruples the size, and 16 short reads in a row quarter it.
func (c *Conn) adaptReadSize(n, space int) {
	switch {
	case n == space && space >= c.readSize && c.readSize < busyBuffer:
		c.readSize, c.shortReads = max(c.readSize, smallBuffer)*4, 0
	case n <= c.readSize/4:
		if c.shortReads++; c.shortReads >= 16 {
			c.readSize, c.shortReads = max(c.readSize/4, smallBuffer), 0
		}
	default:
		c.shortReads = 0
	}
}

// makeRoom makes room to read more of the partial frame, by moving it to the start of the buffer or into a
// larger one. It may wait for memory, and returns false if the connection closed first.
func (c *Conn) makeRoom() bool {
	have, size := c.w-c.r, len(c.in.b)
	switch {
	case c.need > 0 && c.r+c.need <= size, c.r == 0 && c.w < size:
		return true
	case have < size:
		copy(c.in.b, c.in.b[c.r:c.w])
		c.r, c.w = 0, have
		return true
	}
	n := c.need
	if n > 8*have {
		n = 2 * have
		if have >= busyBuffer { // Larger steps save copies.
			n = 4 * have
		}
	}
	if !c.srv.budget.tryAcquire(&c.nextReadMemory, readAhead, bufferSize(max(n, c.readSize))) &&
		!c.reserveWholeFrame() {
		return false
	}
	c.replaceReadBuffer()
	return true
}

// reserveWholeFrame waits until c.nextReadMemory holds enough memory for the whole of the partial frame. It
// returns false if the connection closed first.
func (c *Conn) reserveWholeFrame() bool {
	began := c.srv.ticks(time.Now())
	// Deferred replies depend on other nodes, and a connection must not wait for another node while it holds a
	// queued share. So it waits for those replies first.
	for !c.mayServe(c.in.b[c.r+4 : c.w]) {
		if c.awaitOneDeferred(); c.dead.Load() {
			return false
		}
	}
	s := c.frameShare(c.in.b[c.r:c.w], c.need)
	c.inbound.queuedUntil.Store(c.srv.ticks(time.Now().Add(c.srv.cfg.SlowFrame)))
	ok := c.waitFor(&c.nextReadMemory, s, bufferSize(c.need))
	c.inbound.queuedUntil.Store(0)
	c.recordActivity()
	c.inbound.waited.Add(c.srv.ticks(time.Now()) - began)
	return ok
}

// replaceReadBuffer moves the unhandled bytes into a buffer of the size that c.nextReadMemory holds.
func (c *Conn) replaceReadBuffer() {
	in := newBuffer(c.nextReadMemory.bytes)
	have := copy(in.b, c.in.b[c.r:c.w])
	c.releaseReadBuffer()
	c.in, c.w = in, have
	c.readMemory, c.nextReadMemory = c.nextReadMemory, reservation{}
}

// trimReadBuffer releases the read buffer if it is empty, and shrinks it if it is nearly empty.
func (c *Conn) trimReadBuffer() {
	if c.in == nil {
		return
	}
	have, size := c.w-c.r, len(c.in.b)
	switch {
	case have == 0:
		c.releaseReadBuffer()
		c.need = 0
	case c.readMemory.share != readAhead || size <= 4*smallBuffer:
	case have < smallBuffer:
		c.srv.budget.record(&c.nextReadMemory, perConnection, smallBuffer)
		c.replaceReadBuffer()
		c.inbound.stop() // The connection no longer holds memory that others could be waiting for.
	case have <= size/8 && c.srv.budget.usedAbove(readAhead, 2):
		// The buffer gets one spare byte, because a read of zero bytes would look like the end of the stream.
		c.srv.budget.record(&c.nextReadMemory, readAhead, bufferSize(have+1))
		c.replaceReadBuffer()
	}
}

func (c *Conn) releaseReadBuffer() {
	if c.in != nil {
		c.in.free()
		c.in = nil
		c.srv.budget.release(&c.readMemory)
	}
	c.r, c.w = 0, 0
}
