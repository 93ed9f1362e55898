package wire

// replier collects a connection's replies until they are written, and holds their memory. Deferred replies
// bypass it and wait in the pipeline.
//
// It belongs to the goroutine that is resuming or answering the current request, and at all other times to
// the connection's goroutine. The deadline checker reads transit.
//
// Invariant: replies that hold a reservation are sent, and their memory is released, before the next request
// is served (see mustFlush). A request therefore never waits for memory that its own connection has reserved
// for an earlier reply.
type replier struct {
	budget *budget

	out       ReplyWriter // the replies that have not been written yet
	buffer    *buffer     // the pooled buffer in which out.B began; nil while out is empty
	sizeHint  int         // the size of the next buffer, which follows the size of the last write
	separated int         // requests from the latest read that asked for their reply to be written separately

	traffic     trafficKind // of the current request; it selects the shares of the three reservations
	estimate    int         // bytes to reserve before that request is served or resumed; 0 for a short reply
	memory      reservation // for out: its estimate at first, and its real size while it is written
	copyMemory  reservation // for the records that a handler has copied into out
	pieceMemory reservation // for a buffer that copies a file or encrypts, while out is written

	lastFetchSize      int // the memory that the last fetch's reply required, which predicts the next one's
	refusedRecordBytes int // what reserveRecords has refused the current fetch

	transit        frameInTransit // the share of a long reply, while it is written
	lastLongSendMs int64          // how long the last long reply took to send
}

func (r *replier) init(b *budget) { r.budget = b }

// isEmpty reports whether no reply waits to be written.
func (r *replier) isEmpty() bool { return len(r.out.B) == 0 }

// writer returns the ReplyWriter to which the next reply is appended. It takes a buffer from the pool if
// there is none.
func (r *replier) writer() *ReplyWriter {
	if r.buffer == nil {
		r.buffer = newBuffer(r.sizeHint)
		r.out.B, r.out.replier = r.buffer.b[:0], r
	}
	return &r.out
}

// expect sets the kind of the next request, and the result of Conn.estimateReply for it.
func (r *replier) expect(traffic trafficKind, estimate int) {
	r.traffic, r.estimate = traffic, estimate
}

// needsReservation reports whether memory must be reserved before the current request is served or resumed.
func (r *replier) needsReservation() bool { return r.estimate > 0 }

// wantedReservation returns the reservation for the current reply, with the share and size to acquire.
func (r *replier) wantedReservation() (*reservation, share, int) {
	return &r.memory, sharesOf[r.traffic].replies, r.estimate
}

// tryReserve is like Conn.reserveReply, but returns false instead of waiting. It is for goroutines other than
// the connection's, which must not block.
func (r *replier) tryReserve() bool {
	return !r.needsReservation() || r.budget.tryAcquire(r.wantedReservation())
}

// cancelReservation releases the memory that was reserved for a reply which has not been given.
func (r *replier) cancelReservation() { r.budget.release(&r.memory) }

// isContended reports whether the current reply needs a reservation in a share that is more than half full.
func (r *replier) isContended() bool {
	return r.needsReservation() && r.budget.usageExceedsFraction(sharesOf[r.traffic].replies, 2)
}

// maxCopiedBytes implements Conn.MaxCopiedBytes.
func (r *replier) maxCopiedBytes() int {
	const least, most = 64 << 10, 4 << 20
	s := &r.budget.shares[sharesOf[r.traffic].copies]
	return int(min(max((s.capacity-s.used.Load())/3, least), most))
}

// reserveRecords implements Conn.ReserveRecords.
func (r *replier) reserveRecords(n int) bool {
	// Twice the estimate is allowed, so that a fetch which has queued is not refused for a few more bytes.
	if n <= r.maxCopiedBytes() || n <= 2*r.estimate {
		return true
	}
	var grant reservation
	if !r.budget.tryAcquire(&grant, sharesOf[r.traffic].replies, n) {
		r.refusedRecordBytes = n
		return false
	}
	r.budget.release(&r.memory)
	r.memory, r.estimate = grant, n
	return true
}

// learnFetchSize records that the reply to a fetch required n bytes, or more if it was refused records.
func (r *replier) learnFetchSize(n int) {
	r.lastFetchSize, r.refusedRecordBytes = max(n, r.refusedRecordBytes), 0
}

// grow implements ReplyWriter.Grow for out.
func (r *replier) grow(required, optional int) bool {
	o := &r.out
	size := len(o.B) + required + optional
	if size > max(cap(o.B), maxShortReplyBytes) {
		var grant reservation
		if optional == 0 || !r.budget.tryAcquire(&grant, sharesOf[r.traffic].copies, bufferSize(size)) {
			r.growBuffer(len(o.B) + required)
			return false
		}
		r.budget.release(&r.copyMemory)
		r.copyMemory = grant
	}
	r.growBuffer(size)
	o.optionalBytes += optional
	return true
}

// growBuffer moves out into a buffer of at least n bytes.
func (r *replier) growBuffer(n int) {
	if n > cap(r.out.B) {
		larger := newBuffer(n)
		r.out.B = append(larger.b[:0], r.out.B...)
		r.buffer.free()
		r.buffer = larger
	}
}

// maxSeparatedReplies limits how many of the requests from one read may delay their replies, because the
// delays add up. See Conn.MaySeparateReply.
const maxSeparatedReplies = 4

// resetSeparated restarts the count of separated replies, for the requests from a new read.
func (r *replier) resetSeparated() { r.separated = 0 }

// maySeparate implements Conn.MaySeparateReply.
func (r *replier) maySeparate() bool {
	if r.isEmpty() {
		return false
	}
	r.separated++
	return r.separated <= maxSeparatedReplies
}

// mustFlush reports whether the replies so far must be sent before the next request is served. Only short
// replies, which hold no reservation, are collected for a common write.
func (r *replier) mustFlush() bool {
	return r.memory.state == held || r.copyMemory.state == held ||
		len(r.out.B) >= maxShortReplyBytes/2 || len(r.out.files) >= 64
}

// fitsOneWrite reports whether the replies are short and contain no range of a file.
func (r *replier) fitsOneWrite() bool {
	return len(r.out.files) == 0 && len(r.out.B)+len(r.out.borrowed) <= maxShortReplyBytes
}

// dropWritten removes the first n bytes of replies that fit one write, and reports whether that was all of
// them. What is left no longer depends on borrowed bytes.
func (r *replier) dropWritten(n int) bool {
	o := &r.out
	if n < len(o.B)+len(o.borrowed) {
		o.copyBorrowed()
		o.B = append(o.B[:0], o.B[n:]...)
		return false
	}
	o.timer.SentAtOnce()
	r.release()
	return true
}

// recordMemory replaces the reservation that was made for the estimated size of the reply with one for the
// memory that the replies in out really use. It reports whether they are long: they were expected to need a
// reservation, or are now counted in a queued share.
func (r *replier) recordMemory() (isLong bool) {
	n := cap(r.out.B) + len(r.out.files)*fileRangeBytes - r.copyMemory.bytes
	// Replies above maxShortReplyBytes are counted in the share for replies. The threshold is doubled for a
	// reply that was expected to be short, because n counts the whole buffer, of which the reply may fill only
	// half.
	threshold := 2 * maxShortReplyBytes
	if r.needsReservation() {
		threshold = maxShortReplyBytes
	}
	s := perConnection
	if n > threshold {
		s = sharesOf[r.traffic].replies
	}
	r.budget.forceAcquire(&r.memory, s, n)
	return r.needsReservation() || r.memory.share.isQueued()
}

// beginLongSend tells the deadline checker which share the replies hold while they are written.
func (r *replier) beginLongSend() { r.transit.start(r.memory.share) }

// endLongSend records that the write has ended, after durationMs.
func (r *replier) endLongSend(durationMs int64) {
	r.transit.stop()
	r.lastLongSendMs = durationMs
}

// pieceSize returns how many of n bytes to read from a file or to encrypt at a time. For a large piece it
// reserves memory for the piece and its TLS records, which stays reserved until releasePiece.
func (r *replier) pieceSize(n int) int {
	if n > smallPieceBytes && r.pieceMemory.state != held &&
		!r.budget.tryAcquire(&r.pieceMemory, sharesOf[r.traffic].copies, 2*largeBufferBytes) {
		return smallPieceBytes
	}
	return min(n, largePieceBytes)
}

func (r *replier) releasePiece() { r.budget.release(&r.pieceMemory) }

// release discards the replies, and releases their buffer and memory.
func (r *replier) release() {
	if r.buffer != nil {
		r.sizeHint = min(len(r.out.B), largeBufferBytes/4)
		r.out.discard()
		r.buffer.free()
		r.buffer, r.out.B = nil, nil
	}
	r.budget.release(&r.copyMemory)
	r.budget.release(&r.memory)
}
