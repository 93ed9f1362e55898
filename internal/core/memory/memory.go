// Package memory divides a server's memory limit among its buffers and caches.
//
// A share only lowers a size: a setting or a default that fits is kept, and without a limit nothing changes.
// When a share is used up, its users wait or work in smaller pieces. Only znodes and new watches are refused,
// with QUOTAEXCEEDED. Kafka's metadata, the state of partitions, producers and groups, and a stored ZooKeeper
// tree are loaded whatever their size.
package memory

import "math"

// Limit is the number of bytes that a server may use. Zero means no limit.
type Limit int64

// Share is a part of a Limit, in 64ths.
type Share int64

// The shares of a Kafka node. They can all be full at once, and then take two thirds of the limit. The rest
// is for metadata, the state of partitions and groups, the program's code, and garbage.
const (
	Requests         Share = 16 // requests and replies; kafka/wire divides it further
	CleanerMaps      Share = 8  // the key maps of all cleaner threads
	CleanerBuffers   Share = 1  // their read and write buffers
	RemoteBlocks     Share = 6  // cached records of remote segments
	RemoteIndexes    Share = 1  // cached indexes and aborted transactions of remote segments
	Decompression    Share = 4  // batches of ordinary size while they are decompressed
	ReplicaFetches   Share = 3  // the responses that all replica fetchers hold
	CoordinatorLoads Share = 1  // the read buffers of coordinators that load their partitions
	Console          Share = 2  // the records that the web console searches
	ParsedSchemas    Share = 1  // the schema registry's cache
)

// The shares of a ZooKeeper server. They can all be full at once, and then take three quarters of the limit.
const (
	Znodes        Share = 36 // the least that the tree gets; see Limit.Tree
	Watches       Share = 3  // what watches may use beside a full tree
	OldZnodes     Share = 3  // replaced znodes that a snapshot in progress still needs
	ClientWrites  Share = 1  // writes that are not answered yet
	ClientFrames  Share = 1  // large requests while they arrive
	ClientReplies Share = 2  // large replies that clients have not read yet
	CommittedLog  Share = 2  // recent transactions, for learners that fall behind
)

// These are ceilings for extremes, and nothing is set aside for them. Each relies on most of the shares above
// being unused at the time.
const (
	Connections        Share = 32 // all idle connections
	ConfiguredRequests Share = 32 // Requests, if queued.max.request.bytes asks for more
	LargestRequest     Share = 32
	LargestBatch       Share = 8 // one batch, decompressed
	LargestRepair      Share = 4 // the copy of one damaged range
	LargestBacklog     Share = 4 // what ZooKeeper queues for one client or learner; see Limit.Spare
	ZstdTables         Share = 8 // the tables of zstd's higher compression levels
)

// Of returns the bytes of a share, or math.MaxInt64 if there is no limit.
func (l Limit) Of(s Share) int64 {
	if l <= 0 {
		return math.MaxInt64
	}
	return max(int64(l)/64, 1) * int64(s)
}

// Fit returns the wanted number of bytes, or those of the share if that is less.
func (l Limit) Fit(s Share, wanted int) int { return int(min(int64(wanted), l.Of(s))) }

// Heap returns the limit for Go's garbage collector. It leaves room for what the runtime does not count, such
// as the program's code and the kernel's buffers.
func (l Limit) Heap() int64 {
	if l <= 0 {
		return math.MaxInt64
	}
	return int64(max(l-l/10-16<<20, l/2))
}

// Tree returns how much ZooKeeper's tree may allocate when it outgrows the share Znodes. A refused znode
// stops an application, so the tree gets the whole heap, except for room for the usual buffers and garbage.
// Peaks of the other shares then use the margin above Heap.
func (l Limit) Tree() int64 { return max(l.Heap()-int64(l)/16-8<<20, 0) }

// Spare returns what one kind of ZooKeeper's queues may hold in place of its share, while znodes and watches
// use that many bytes. It is a quarter of what they leave, because there are queues for clients and for
// learners, and a buffer needs twice its size while it grows.
func (l Limit) Spare(used int64) int64 { return max(l.Tree()-used, 0) / 4 }

// MaxConnections returns how many idle connections fit.
func (l Limit) MaxConnections(tls bool) int {
	each := int64(10 << 10)
	if tls {
		each = 64 << 10 // crypto/tls keeps its read buffer.
	}
	return int(min(l.Of(Connections)/each, math.MaxInt32))
}
