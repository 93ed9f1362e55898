package wire

import "time"

// A connection's read buffer is in one of four states. The state shows in the share of the memory budget (see
// budget.go) in which the buffer's reservation, Conn.readMemory, is counted:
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
	if c.readBuffer == nil {
		if c.nextReadSize <= smallBufferBytes ||
			!c.srv.budget.tryAcquire(&c.readMemory, readAhead, c.nextReadSize) {
			c.srv.budget.forceAcquire(&c.readMemory, perConnection, smallBufferBytes)
		}
		c.readBuffer = newBuffer(c.readMemory.bytes)
	}
	if c.readPos == c.writePos {
		c.readPos, c.writePos = 0, 0
	}
	end := len(c.readBuffer.b)
	switch {
	// Stop at the end of the frame. Bytes of the next one would have to be moved, or would keep a queued share
	// reserved after this request.
	case c.partialFrameSize > largeBufferBytes/2, c.readMemory.share.isQueued():
		end = min(end, c.readPos+c.partialFrameSize)
	case c.readPos == c.writePos:
		end = min(end, largeBufferBytes)
	}
	return c.readBuffer.b[c.writePos:end]
}

// adaptReadSize chooses the size of the next read buffer. The last read returned n bytes, and could have
// returned up to space bytes. One read that fills the buffer quadruples the size, and 16 short reads in a row
// divide it by four.
func (c *Conn) adaptReadSize(n, space int) {
	switch {
	case n == space && space >= c.nextReadSize && c.nextReadSize < largeBufferBytes:
		c.nextReadSize, c.shortReads = max(c.nextReadSize, smallBufferBytes)*4, 0
	case n <= c.nextReadSize/4:
		c.shortReads++
		if c.shortReads >= 16 {
			c.nextReadSize, c.shortReads = max(c.nextReadSize/4, smallBufferBytes), 0
		}
	default:
		c.shortReads = 0
	}
}

// ensureReadSpace makes room to read more of the partial frame, by moving it to the start of the buffer or
// into a larger one. It may wait for memory, and returns false if the connection closed first.
func (c *Conn) ensureReadSpace() bool {
	buffered, size := c.writePos-c.readPos, len(c.readBuffer.b)
	switch {
	case c.partialFrameSize > 0 && c.readPos+c.partialFrameSize <= size, c.readPos == 0 && c.writePos < size:
		return true
	case buffered < size:
		copy(c.readBuffer.b, c.readBuffer.b[c.readPos:c.writePos])
		c.readPos, c.writePos = 0, buffered
		return true
	}
	n := c.partialFrameSize
	if n > 8*buffered {
		n = 2 * buffered
		if buffered >= largeBufferBytes { // Larger steps save copies.
			n = 4 * buffered
		}
	}
	if !c.srv.budget.tryAcquire(&c.nextReadMemory, readAhead, bufferSize(max(n, c.nextReadSize))) &&
		!c.reserveWholeFrame() {
		return false
	}
	c.replaceReadBuffer()
	return true
}

// reserveWholeFrame waits until c.nextReadMemory holds enough memory for the whole of the partial frame. It
// returns false if the connection closed first.
func (c *Conn) reserveWholeFrame() bool {
	began := c.srv.uptimeMs(time.Now())
	// Deferred replies depend on other nodes, and a connection must not wait for another node while it holds a
	// queued share. So it waits for those replies first.
	for !c.canServeNow(c.readBuffer.b[c.readPos+4 : c.writePos]) {
		c.waitForOneDeferredReply()
		if c.closing.Load() {
			return false
		}
	}
	s := c.frameShare(c.readBuffer.b[c.readPos:c.writePos], c.partialFrameSize)
	c.inboundFrame.memoryDeadlineMs.Store(c.srv.uptimeMs(time.Now().Add(c.srv.cfg.SlowFrameTimeout)))
	ok := c.waitForMemory(&c.nextReadMemory, s, bufferSize(c.partialFrameSize))
	c.inboundFrame.memoryDeadlineMs.Store(0)
	c.recordActivity()
	c.inboundFrame.memoryWaitMs.Add(c.srv.uptimeMs(time.Now()) - began)
	return ok
}

// replaceReadBuffer moves the unhandled bytes into a buffer of the size that c.nextReadMemory holds.
func (c *Conn) replaceReadBuffer() {
	in := newBuffer(c.nextReadMemory.bytes)
	buffered := copy(in.b, c.readBuffer.b[c.readPos:c.writePos])
	c.releaseReadBuffer()
	c.readBuffer, c.writePos = in, buffered
	c.readMemory, c.nextReadMemory = c.nextReadMemory, reservation{}
}

// trimReadBuffer releases the read buffer if it is empty, and shrinks it if it is nearly empty.
func (c *Conn) trimReadBuffer() {
	if c.readBuffer == nil {
		return
	}
	buffered, size := c.writePos-c.readPos, len(c.readBuffer.b)
	switch {
	case buffered == 0:
		c.releaseReadBuffer()
		c.partialFrameSize = 0
	case c.readMemory.share != readAhead || size <= 4*smallBufferBytes:
	case buffered < smallBufferBytes:
		c.srv.budget.forceAcquire(&c.nextReadMemory, perConnection, smallBufferBytes)
		c.replaceReadBuffer()
		c.inboundFrame.stop() // The connection no longer holds memory that others could be waiting for.
	case buffered <= size/8 && c.srv.budget.usageExceedsFraction(readAhead, 2):
		// The buffer gets one spare byte, because a read of zero bytes would look like the end of the stream.
		c.srv.budget.forceAcquire(&c.nextReadMemory, readAhead, bufferSize(buffered+1))
		c.replaceReadBuffer()
	}
}

func (c *Conn) releaseReadBuffer() {
	if c.readBuffer != nil {
		c.readBuffer.free()
		c.readBuffer = nil
		c.srv.budget.release(&c.readMemory)
	}
	c.readPos, c.writePos = 0, 0
}
