package wire

import (
	"encoding/binary"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/obs"
)

// This file decides which share of the memory budget (see budget.go) a request uses, and how much of it.

const (
	// maxSmallFrameBytes is the size of the largest frame that uses the share smallProduceFrames. (A frame is
	// one request or reply with its 4-byte size field.) This size has room for eight batches of a producer's
	// default batch.size.
	maxSmallFrameBytes = 128 << 10
	// largeFrameThreshold is the size above which a client's frame uses largeFrames. It is twice a producer's
	// default max.request.size.
	largeFrameThreshold = 2 << 20
	// maxFastUploadTime is the longest time that a frame may take to arrive and still count as fast. See
	// reader.recordCompleteFrame.
	maxFastUploadTime = time.Second
	// maxShortReplyBytes is the size of the longest reply that needs no reservation: 64 KiB of records and their
	// headers.
	maxShortReplyBytes = 68 << 10
	// maxSmallBodyBytes is the longest body that is decoded without a reservation.
	maxSmallBodyBytes = 16 << 10
	// decodeFactor is how many times larger structures can be than the bytes that they were decoded from.
	decodeFactor = 64
	// fetchReplyFactor is how many times more memory a partition's entry takes in a Fetch reply than in the
	// request, not counting records.
	fetchReplyFactor = 5
	// contendedFetchBytes limits the records in a Fetch reply while the share for such replies is more than half
	// full. See Request.MaxFetchBytes.
	contendedFetchBytes = 1 << 20
	// slowReaderPenalty moves a slow client back in the queue of a share: its connection is queued as if it had
	// arrived later, by this factor times the time that its last long reply took to send. See waitForMemory.
	slowReaderPenalty = 4
)

// trafficKind is a kind of request. The kind decides which shares of the budget the request uses.
type trafficKind uint8

const (
	otherTraffic trafficKind = iota
	produceTraffic
	fetchTraffic
	nodeTraffic // requests from other nodes of the cluster; see Table.IdentifyNodes
)

// sharesOf gives the shares that each kind of request uses for its frame, its reply, copied records and its
// decoded body.
var sharesOf = [...]struct{ frames, replies, copies, decoding share }{
	otherTraffic:   {otherFrames, otherReplies, clientCopies, clientDecoding},
	produceTraffic: {produceFrames, otherReplies, clientCopies, clientDecoding},
	fetchTraffic:   {fetchFrames, fetchReplies, clientCopies, clientDecoding},
	nodeTraffic:    {nodeFrames, nodeReplies, nodeCopies, nodeDecoding},
}

// trafficOf classifies a request by its header.
func (c *Conn) trafficOf(r *Request) trafficKind {
	switch {
	case r.api == nil, c.login.isInProgress(): // The API or the principal is not known.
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

// isListing reports whether an API lists or describes things, so that a short request can have a long reply.
// Fetches, whose replies are long because of records, are not listings.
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

// frameShare returns the share for a partial frame. prefix is the part that has arrived, and size is the size
// of the whole frame. No request is in progress, so the header can be parsed into c.req.
func (c *Conn) frameShare(prefix []byte, size int) share {
	kind := otherTraffic
	if c.parseHeader(c.req, prefix[4:]) == "" {
		kind = c.trafficOf(c.req)
	}
	c.req.Body = nil
	switch {
	case kind != nodeTraffic && size > largeFrameThreshold:
		return largeFrames
	case kind == produceTraffic && size <= maxSmallFrameBytes:
		return smallProduceFrames
	case kind == produceTraffic && size <= 2*c.reader.largestFastFrame:
		return fastProduceFrames
	}
	return sharesOf[kind].frames
}

// reserveWholeFrame waits until the reader has reserved enough memory for the whole of the partial frame. It
// returns false if the connection closed first.
func (c *Conn) reserveWholeFrame() bool {
	began := c.srv.uptimeMs(time.Now())
	// Deferred replies depend on other nodes, and a connection must not wait for another node while it holds a
	// queued share. So it waits for those replies first.
	for !c.canServeNow(c.reader.buffered()[4:]) {
		c.waitForOneDeferredReply()
		if c.closing.Load() {
			return false
		}
	}
	s := c.frameShare(c.reader.buffered(), c.reader.partialFrameSize)
	memory, bytes := c.reader.beginMemoryWait()
	ok := c.waitForMemory(memory, s, bytes)
	c.reader.endMemoryWait()
	c.stream.recordActivity()
	c.reader.excusePause(began)
	return ok
}

// waitForMemory reserves n bytes of a queued share (a share with a queue; see budget.go), and blocks the
// connection's goroutine until the bytes are granted. It returns false if the connection closed first.
//
// The connection is queued as if it had arrived later, by slowReaderPenalty times as long as its last long
// reply took to send. Clients that read quickly therefore overtake slow clients. They do so only during that
// penalty time, so that slow clients do not starve.
func (c *Conn) waitForMemory(r *reservation, s share, n int) bool {
	b := &c.srv.budget
	if b.tryAcquire(r, s, n) {
		return true
	}
	c.srv.cfg.Metrics.MemoryWaits.Inc()
	c.srv.limitedLog.Info("a request waits for memory that other requests and replies hold",
		"client", obs.Clip(c.clientID), "remote", c.Remote, "bytes", n, "limit", b.shares[s].capacity)
	c.waitsForMemory.Store(true)
	c.wakeup.arm()
	rank := c.srv.uptimeMs(time.Now()) + slowReaderPenalty*c.replier.lastLongSendMs
	b.acquire(r, s, n, rank, c.wakeup.ch)
	for !b.isHeld(r) && !c.closing.Load() {
		c.wakeup.wait()
	}
	c.wakeup.disarm()
	c.stream.recordActivity() // The node caused this wait, so it does not count as the client's idle time.
	c.waitsForMemory.Store(false)
	if c.closing.Load() {
		b.release(r)
		return false
	}
	return true
}

// estimateReply returns how much memory to reserve before r is served, or 0 if its reply should be short.
// Controller listeners reserve nothing, because a broker that is slow to read the metadata log would hold its
// reservation, and must not make a voter's request wait for that memory.
func (c *Conn) estimateReply(r *Request) int {
	n := 0
	switch {
	case c.table.isController:
	case isFetch(r.Key): // In a fetch session the request is short, so the last reply predicts better.
		n = max(fetchReplyFactor*len(r.Body), c.replier.lastFetchSize)
	case isListing(r.Key):
		n = int(c.srv.recentReplySize(r).Load())
	}
	if n <= maxShortReplyBytes {
		return 0
	}
	return n
}

// recentReplySize returns the variable that estimates the reply size of a listing (see isListing). Metadata
// requests for named topics have their own estimate. Every client depends on such requests, so they must not
// reserve as much memory as a request for all topics, and then queue behind clients that read those long
// replies slowly.
func (s *Server) recentReplySize(r *Request) *atomic.Int64 {
	if r.namesTopics {
		return &s.recentNamedMetadataSize
	}
	return &s.recentListingSize[r.Key]
}

// namesTopics reports whether r is a Metadata request for specific topics or for none, rather than for all
// topics.
func namesTopics(r *Request) bool {
	switch {
	case r.Key != int16(kmsg.Metadata) || len(r.Body) < 4:
		return false
	case isFlexible(r.Key, r.Version):
		return r.Body[0] != 0 // The null array means all topics.
	}
	count := int32(binary.BigEndian.Uint32(r.Body))
	return count > 0 || (count == 0 && r.Version > 0) // In version 0, the empty array means all topics.
}

// learnReplySize updates the estimates with the n bytes that a finished reply required. The estimate for a
// listing rises at once, and falls by an eighth of the difference with each shorter reply.
func (c *Conn) learnReplySize(r *Request, n int) {
	if isFetch(r.Key) {
		c.replier.learnFetchSize(n)
		return
	}
	recent := c.srv.recentReplySize(r)
	if previous := recent.Load(); int64(n) > previous {
		recent.Store(int64(n))
	} else if previous > maxShortReplyBytes {
		recent.Store(previous - (previous-int64(n))/8)
	}
}

// reserveReply waits for the memory of the current request's reply. It returns false if the connection closed
// first.
func (c *Conn) reserveReply() bool {
	return !c.replier.needsReservation() || c.waitForMemory(c.replier.wantedReservation())
}

// MaxFetchBytes returns how many bytes of records a fetch that asks for limit may return. It lowers the limit
// if the reply needs a reservation in a share that is more than half full. A client that reads slowly then
// holds its reservation for seconds instead of minutes, so the connections that wait for the share are served
// sooner.
func (r *Request) MaxFetchBytes(limit int) int {
	if r.Conn.replier.isContended() {
		return min(limit, contendedFetchBytes)
	}
	return limit
}

// MaxCopiedBytes returns how many bytes of records a reply may hold if the records cannot be sent from a
// file. The limit is chosen so that ReplyWriter.Grow finds room in the share for copied records (clientCopies
// or nodeCopies). The limit is at least 64 KiB, even if slow clients hold all of that share.
func (c *Conn) MaxCopiedBytes() int { return c.replier.maxCopiedBytes() }

// ReserveRecords reports whether the reply to the current fetch may hold n bytes of records that cannot be
// sent from a file. If not, the reply must leave them out, and the connection's next fetch queues for that
// much memory. Otherwise each consumer could hold one whole batch beyond MaxCopiedBytes.
func (c *Conn) ReserveRecords(n int) bool { return c.replier.reserveRecords(n) }

// reserveDecoding waits for the memory to decode a body. It returns false if the connection closed first.
func (c *Conn) reserveDecoding(bodyBytes int) bool {
	if bodyBytes <= maxSmallBodyBytes {
		return true
	}
	c.srv.budget.release(&c.decodeMemory)
	return c.waitForMemory(&c.decodeMemory, sharesOf[c.replier.traffic].decoding, bodyBytes*decodeFactor)
}

// releaseRequestMemory releases the memory in queued shares that a request needed until its handler returned.
// If the request is not answered yet, its decoded body is still in use, and is counted in the perConnection
// share from now on.
func (c *Conn) releaseRequestMemory(answered bool) {
	if n := c.decodeMemory.bytes; n > 0 && !answered {
		c.srv.budget.forceAcquire(&c.decodeMemory, perConnection, n)
	} else {
		c.srv.budget.release(&c.decodeMemory)
	}
	c.reader.releaseIfQueuedShare()
}
