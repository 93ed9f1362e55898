package wire

import "time"

// reader holds the bytes that a connection has read but not yet served, and decides how large a buffer they
// get. Only the connection's goroutine uses it, except that the deadline checker reads transit.
//
// Invariant: the reader has a buffer exactly while it holds a reservation of that buffer's size, and no
// change of the buffer loses or reorders the bytes in buffer.b[start:end].
//
// The reservation's share of the memory budget (see budget.go) shows which of four states the buffer is in:
//
//   - There is no buffer and no reservation, because nothing has arrived or everything has been handled.
//   - In perConnection, it is the smallest buffer, which is always available.
//   - In readAhead, it is a larger buffer. That grows with the bytes that have arrived, not with the size
//     that the frame announces, so that a client cannot reserve memory without sending data.
//   - In one of the shares for frames, it has room for exactly one whole request. The connection waited for
//     it because readAhead was full.
type reader struct {
	srv *Server // for its budget and its clock

	buffer     *buffer     // taken from the pool for a read, and returned once it is empty
	start, end int         // buffer.b[start:end] has been read but not handled
	memory     reservation // for buffer
	nextMemory reservation // for the buffer that is about to replace buffer; otherwise released

	nextSize   int // the size of the next buffer, which follows the sizes of recent reads
	shortReads int // consecutive reads that would have fitted a quarter of nextSize

	lastReadTime     time.Time        // when the latest read returned
	partialFrameSize int              // of the incomplete frame at start, including its size field; else 0
	transit          requestInTransit // the progress of that frame
	largestFastFrame int              // the largest frame since the last one that arrived slowly
	sawFrame         bool             // at least one frame has been consumed
}

func (r *reader) init(srv *Server) { r.srv = srv }

// isEmpty reports whether every byte that was read has been handled.
func (r *reader) isEmpty() bool { return r.start == r.end }

func (r *reader) hasBuffer() bool { return r.buffer != nil }

// buffered returns the bytes that have been read but not handled. The reader must have a buffer. The result
// is invalid after a call that may replace the buffer, such as trim.
func (r *reader) buffered() []byte { return r.buffer.b[r.start:r.end] }

// space returns the part of the buffer that the next read fills. It takes a buffer from the pool if there is
// none.
func (r *reader) space() []byte {
	if r.buffer == nil {
		if r.nextSize <= smallBufferBytes || !r.srv.budget.tryAcquire(&r.memory, readAhead, r.nextSize) {
			r.srv.budget.forceAcquire(&r.memory, perConnection, smallBufferBytes)
		}
		r.buffer = newBuffer(r.memory.bytes)
	}
	if r.isEmpty() {
		r.start, r.end = 0, 0
	}
	limit := len(r.buffer.b)
	switch {
	// Stop at the end of the frame. Bytes of the next one would have to be moved, or would keep a queued share
	// reserved after this request.
	case r.partialFrameSize > largeBufferBytes/2, r.memory.share.isQueued():
		limit = min(limit, r.start+r.partialFrameSize)
	case r.isEmpty():
		limit = min(limit, largeBufferBytes)
	}
	return r.buffer.b[r.end:limit]
}

// recordRead adds the n bytes that a read has just put into space.
func (r *reader) recordRead(n int) {
	r.end += n
	r.lastReadTime = time.Now()
}

// adaptSize chooses the size of the next buffer. The last read returned n bytes, and could have returned up
// to space bytes. One read that fills the buffer quadruples the size, and 16 short reads in a row divide it
// by four.
func (r *reader) adaptSize(n, space int) {
	switch {
	case n == space && space >= r.nextSize && r.nextSize < largeBufferBytes:
		r.nextSize, r.shortReads = max(r.nextSize, smallBufferBytes)*4, 0
	case n <= r.nextSize/4:
		r.shortReads++
		if r.shortReads >= 16 {
			r.nextSize, r.shortReads = max(r.nextSize/4, smallBufferBytes), 0
		}
	default:
		r.shortReads = 0
	}
}

// recordPartialFrame records that the buffered bytes, if there are any, are an incomplete frame. size
// includes the frame's size field, and is 0 if that field is incomplete too. isNew means that the frame has
// just begun.
func (r *reader) recordPartialFrame(size int, isNew bool) {
	r.partialFrameSize = size
	if r.isEmpty() {
		return
	}
	if isNew {
		r.transit.startMs.Store(r.srv.uptimeMs(time.Now()))
		r.transit.memoryWaitMs.Store(0)
	}
	r.transit.receivedBytes.Store(int64(r.end - r.start))
}

// recordCompleteFrame records that the buffered bytes begin with a complete frame, and whether that arrived
// quickly. wasPartial means that the frame took more than one read.
//
// A stalled or slow upload cannot be recognized in advance, so a connection may use the share
// fastProduceFrames only after it has sent a frame quickly, and no longer after a single slow frame.
func (r *reader) recordCompleteFrame(size int, wasPartial bool) {
	r.partialFrameSize = 0
	if wasPartial && r.uploadMs() > maxFastUploadTime.Milliseconds() {
		r.largestFastFrame = 0
	} else {
		r.largestFastFrame = max(r.largestFastFrame, size)
	}
}

// uploadMs returns how long the latest partial frame took to arrive, without its waits for memory.
func (r *reader) uploadMs() int64 {
	return r.srv.uptimeMs(r.lastReadTime) - r.transit.startMs.Load() - r.transit.memoryWaitMs.Load()
}

// consumeFrame marks the first frame, of size bytes, as handled. Its bytes stay in the buffer for its
// handler.
func (r *reader) consumeFrame(size int) {
	r.start += size
	r.sawFrame = true
}

// beginClientWait tells the deadline checker that the connection holds its buffer while it waits for the rest
// of a frame.
func (r *reader) beginClientWait() { r.transit.start(r.memory.share) }

func (r *reader) endClientWait() { r.transit.stop() }

// tryMakeRoom makes room to read more of the partial frame, by moving it to the start of the buffer or into a
// larger one. It returns false if readAhead has no room for the larger buffer. The caller then waits for
// memory for the whole frame, and calls replaceBuffer.
func (r *reader) tryMakeRoom() bool {
	buffered, size := r.end-r.start, len(r.buffer.b)
	switch {
	case r.partialFrameSize > 0 && r.start+r.partialFrameSize <= size, r.start == 0 && r.end < size:
		return true
	case buffered < size:
		copy(r.buffer.b, r.buffered())
		r.start, r.end = 0, buffered
		return true
	}
	n := r.partialFrameSize
	if n > 8*buffered {
		n = 2 * buffered
		if buffered >= largeBufferBytes { // Larger steps save copies.
			n = 4 * buffered
		}
	}
	if !r.srv.budget.tryAcquire(&r.nextMemory, readAhead, bufferSize(max(n, r.nextSize))) {
		return false
	}
	r.replaceBuffer()
	return true
}

// beginMemoryWait starts the deadline of a wait for memory for the whole of the partial frame. It returns the
// reservation that the caller must acquire, and its size.
func (r *reader) beginMemoryWait() (memory *reservation, bytes int) {
	r.transit.memoryDeadlineMs.Store(r.srv.uptimeMs(time.Now().Add(r.srv.cfg.SlowFrameTimeout)))
	return &r.nextMemory, bufferSize(r.partialFrameSize)
}

func (r *reader) endMemoryWait() { r.transit.memoryDeadlineMs.Store(0) }

// excusePause keeps the time since beganMs, in which the node did not read, from counting against the client
// that sends the partial frame.
func (r *reader) excusePause(beganMs int64) {
	r.transit.memoryWaitMs.Add(r.srv.uptimeMs(time.Now()) - beganMs)
}

// replaceBuffer moves the unhandled bytes into a buffer of the size that nextMemory holds.
func (r *reader) replaceBuffer() {
	next := newBuffer(r.nextMemory.bytes)
	buffered := copy(next.b, r.buffered())
	r.release()
	r.buffer, r.end = next, buffered
	r.memory, r.nextMemory = r.nextMemory, reservation{}
}

// trim releases the buffer if it is empty, and shrinks it if it is nearly empty.
func (r *reader) trim() {
	if r.buffer == nil {
		return
	}
	buffered, size := r.end-r.start, len(r.buffer.b)
	switch {
	case buffered == 0:
		r.release()
		r.partialFrameSize = 0
	case r.memory.share != readAhead || size <= 4*smallBufferBytes:
	case buffered < smallBufferBytes:
		r.srv.budget.forceAcquire(&r.nextMemory, perConnection, smallBufferBytes)
		r.replaceBuffer()
		r.transit.stop() // The connection no longer holds memory that others could be waiting for.
	case buffered <= size/8 && r.srv.budget.usageExceedsFraction(readAhead, 2):
		// The buffer gets one spare byte, because a read of zero bytes would look like the end of the stream.
		r.srv.budget.forceAcquire(&r.nextMemory, readAhead, bufferSize(buffered+1))
		r.replaceBuffer()
	}
}

// releaseIfQueuedShare releases a buffer that is counted in a queued share. Such a buffer holds only one
// request, which the caller has just served.
func (r *reader) releaseIfQueuedShare() {
	if r.memory.share.isQueued() {
		r.release()
	}
}

// release returns the buffer and its memory, and drops any bytes that are left in it.
func (r *reader) release() {
	if r.buffer != nil {
		r.buffer.free()
		r.buffer = nil
		r.srv.budget.release(&r.memory)
	}
	r.start, r.end = 0, 0
}
