package wire

import (
	"encoding/binary"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file decides which share of the budget a request uses, and how much of it.

const (
	// smallFrame holds eight batches of a producer's default batch.size.
	smallFrame = 128 << 10
	// largeFrame is twice the default of a producer's max.request.size.
	largeFrame = 2 << 20
	// fastUpload is the longest that a frame of a fast connection takes to arrive.
	fastUpload = time.Second
	// shortReply is the longest reply that needs no reservation: 64 KiB of records and their headers.
	shortReply = 68 << 10
	// smallBody is the longest body that is decoded without a reservation.
	smallBody = 16 << 10
	// decodeFactor is how much larger structures can be than the bytes that they were decoded from.
	decodeFactor = 64
	// fetchReplyFactor is how much more memory a partition takes in a Fetch reply than in the request.
	fetchReplyFactor = 5
	// crowdedFetchBytes bounds the records in a fetch reply while its share is crowded. See MaxFetchBytes.
	crowdedFetchBytes = 1 << 20
	// slowReaderPenalty is explained at waitFor.
	slowReaderPenalty = 4
)

// traffic is a kind of request. Each kind has shares of its own.
type traffic uint8

const (
	otherTraffic traffic = iota
	produceTraffic
	fetchTraffic
	nodeTraffic // see Table.IdentifyNodes
)

var sharesOf = [...]struct{ frames, replies, copies, decoding share }{
	otherTraffic:   {otherFrames, otherReplies, copies, decoding},
	produceTraffic: {produceFrames, otherReplies, copies, decoding},
	fetchTraffic:   {fetchFrames, fetchReplies, copies, decoding},
	nodeTraffic:    {nodeFrames, nodeReplies, nodeCopies, nodeDecoding},
}

// trafficOf classifies a request by its header.
func (c *Conn) trafficOf(r *Request) traffic {
	switch {
	case r.api == nil, c.authDeadline.Load() != 0: // The principal is not known yet.
		return otherTraffic
	case c.table.isFromNode != nil && c.table.isFromNode(r):
		return nodeTraffic
	case r.Key == int16(kmsg.Produce):
		return produceTraffic
	case isFetch(r.Key):
		return fetchTraffic
	}
	return otherTraffic
}

func isFetch(key int16) bool { return key == int16(kmsg.Fetch) || key == int16(kmsg.ShareFetch) }

// isListing reports whether a short request of an API can have a long reply that is not records.
func isListing(key int16) bool {
	switch kmsg.Key(key) {
	case kmsg.Metadata, kmsg.OffsetFetch, kmsg.DescribeGroups, kmsg.ListGroups, kmsg.DescribeACLs,
		kmsg.DescribeConfigs, kmsg.DescribeLogDirs, kmsg.DescribeClientQuotas, kmsg.DescribeUserSCRAMCredentials,
		kmsg.DescribeProducers, kmsg.ListTransactions, kmsg.ConsumerGroupDescribe, kmsg.ListConfigResources,
		kmsg.DescribeTopicPartitions, kmsg.ShareGroupDescribe, kmsg.DescribeShareGroupOffsets,
		kmsg.StreamsGroupDescribe:
		return true
	}
	return false
}

// frameShare returns the share for the frame of size bytes that begins with prefix. No request is in
// progress, so c.req is free to take the header.
func (c *Conn) frameShare(prefix []byte, size int) share {
	kind := otherTraffic
	if c.parseHeader(c.req, prefix[4:]) == "" {
		kind = c.trafficOf(c.req)
	}
	c.req.Body = nil
	switch {
	case kind != nodeTraffic && size > largeFrame:
		return largeFrames
	case kind == produceTraffic && size <= smallFrame:
		return smallProduceFrames
	case kind == produceTraffic && size <= 2*c.fastFrame:
		return fastProduceFrames
	}
	return sharesOf[kind].frames
}

// recordUpload notes how quickly a whole frame has arrived. Stalled and slow uploads cannot be recognized in
// advance, so a connection has to show that it is fast, and one slow frame ends that.
func (c *Conn) recordUpload(size int, wasPartial bool) {
	if wasPartial &&
		c.srv.ticks(c.now)-c.inbound.began.Load()-c.inbound.waited.Load() > fastUpload.Milliseconds() {
		c.fastFrame = 0
	} else {
		c.fastFrame = max(c.fastFrame, size)
	}
}

// waitFor reserves n bytes of a queued share, on the connection's goroutine. It returns false if the
// connection ended first.
//
// A connection is ranked as if it had arrived later, by a multiple of the time that its last long reply took
// to send. Fast readers thus overtake slow ones, and a slow one is overtaken only for that long.
func (c *Conn) waitFor(r *reservation, s share, n int) bool {
	b := &c.srv.budget
	if b.tryAcquire(r, s, n) {
		return true
	}
	c.waitsForMemory.Store(true)
	c.parked.Store(true)
	b.acquire(r, s, n, c.srv.ticks(time.Now())+slowReaderPenalty*c.lastSendMs, c.wake)
	for !b.isHeld(r) && !c.dead.Load() {
		<-c.wake
	}
	c.parked.Store(false)
	c.recordActivity() // The silence was the node's, not the client's.
	c.waitsForMemory.Store(false)
	if c.dead.Load() {
		b.release(r)
		return false
	}
	return true
}

// estimateReply returns how much memory to reserve before r is served, or 0 if its reply should be short.
// Controller listeners reserve nothing: a broker that is slow to read the metadata log must not delay a
// voter.
func (c *Conn) estimateReply(r *Request) int {
	n := 0
	switch {
	case c.table.vital:
	case isFetch(r.Key): // In a session the request is short, and the last reply is the better guide.
		n = max(fetchReplyFactor*len(r.Body), c.lastFetchReply)
	case isListing(r.Key):
		n = int(c.srv.recentReplySize(r).Load())
	}
	if n <= shortReply {
		return 0
	}
	return n
}

// recentReplySize returns the estimate for a listing. Every client needs the Metadata of its own topics, so
// that is not judged by the listings of all topics, and does not wait behind their readers.
func (s *Server) recentReplySize(r *Request) *atomic.Int64 {
	if r.namesTopics {
		return &s.recentNamedMetadata
	}
	return &s.recentListing[r.Key]
}

// namesTopics reports whether r is a Metadata request for certain topics, or for none.
func namesTopics(r *Request) bool {
	switch {
	case r.Key != int16(kmsg.Metadata) || len(r.Body) < 4:
		return false
	case flexible(r.Key, r.Version):
		return r.Body[0] != 0 // The null array means all topics.
	}
	count := int32(binary.BigEndian.Uint32(r.Body))
	return count > 0 || count == 0 && r.Version > 0
}

// learnReplySize updates the estimates with a finished reply. The estimate for a listing rises at once and
// falls slowly.
func (c *Conn) learnReplySize(r *Request, n int) {
	if isFetch(r.Key) {
		c.lastFetchReply = n
		return
	}
	recent := c.srv.recentReplySize(r)
	if was := recent.Load(); int64(n) > was {
		recent.Store(int64(n))
	} else if was > shortReply {
		recent.Store(was - (was-int64(n))/8)
	}
}

// reserveReply waits for the memory of the current request's reply. It returns false if the connection ended
// first.
func (c *Conn) reserveReply() bool {
	return c.replyEstimate == 0 || c.waitFor(&c.replyMemory, sharesOf[c.traffic].replies, c.replyEstimate)
}

// tryReserveReply is reserveReply for another goroutine, which must not wait.
func (c *Conn) tryReserveReply() bool {
	return c.replyEstimate == 0 ||
		c.srv.budget.tryAcquire(&c.replyMemory, sharesOf[c.traffic].replies, c.replyEstimate)
}

// MaxFetchBytes lowers a fetch's limit on records if its reply needs a share that is crowded. Slow readers
// then hold that share for seconds instead of minutes, and the queue for it keeps moving.
func (r *Request) MaxFetchBytes(limit int) int {
	if c := r.Conn; c.replyEstimate > 0 && c.srv.budget.usedAbove(sharesOf[c.traffic].replies, 2) {
		return min(limit, crowdedFetchBytes)
	}
	return limit
}

// MaxCopiedBytes bounds the records of a reply that cannot be sent from a file, so that Out.Grow finds room
// for them in the share for copies. If slow readers hold all of that, it allows a short reply.
func (c *Conn) MaxCopiedBytes() int {
	const least, most = 64 << 10, 4 << 20
	s := &c.srv.budget.shares[sharesOf[c.traffic].copies]
	return int(min(max((s.capacity-s.used.Load())/3, least), most))
}

// reserveDecoding waits for the memory to decode a body. It returns false if the connection ended first.
func (c *Conn) reserveDecoding(bodyBytes int) bool {
	if bodyBytes <= smallBody {
		return true
	}
	c.srv.budget.release(&c.decodeMemory)
	return c.waitFor(&c.decodeMemory, sharesOf[c.traffic].decoding, bodyBytes*decodeFactor)
}

// releaseRequestMemory releases the queued shares that a request needed until its handler returned. If it
// still waits for its answer, what it was decoded into counts for the connection instead.
func (c *Conn) releaseRequestMemory(answered bool) {
	if n := c.decodeMemory.bytes; n > 0 && !answered {
		c.srv.budget.record(&c.decodeMemory, perConnection, n)
	} else {
		c.srv.budget.release(&c.decodeMemory)
	}
	if c.readMemory.share.isQueued() { // The buffer holds that request and nothing else.
		c.releaseReadBuffer()
	}
}
