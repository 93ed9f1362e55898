// Package ensemble is a ZooKeeper server: standalone, or a leader, follower or observer. It drives core/zab
// and core/ztree.
//
// # Writes
//
// The engine orders all writes. Each connection, each link to another server and the disk have goroutines of
// their own, so the engine never waits for them. It works in turns, on its own goroutine or, when it is idle,
// on the one that brings the input (inbox.go).
//
//	request.go    a connection decodes a write and submits it
//	forwarder.go  a learner passes it to the leader
//	proposer.go   the leader makes a transaction of it and proposes that
//	storage.go    every server logs it, with one sync for all that have queued up
//	apply.go      once a quorum has, every server applies it, publishes a View, and notifies and replies
//
// A standalone server is the leader of a quorum of one.
//
// # Reads
//
// A connection's goroutine answers reads from the newest View, without a lock. A read behind an unanswered
// write of the same connection waits in conn.fifo, and the engine answers it right after that write. If the
// read is expensive, the connection waits for the write and answers it itself.
//
// # Sessions
//
// The leader expires sessions in batches (expiry.go), by a clock that stops while the server is stalled
// (session_clock.go). A connection that is not being read still shows that its client lives
// (backpressure.go).
//
// # Order
//
// A client gets its replies in the order of its requests. It gets a notification before any reply that shows
// the change, after every reply that does not, and not before the View has the change. So the engine stages
// its output (conn.staged) before it publishes a View and releases it afterwards. A connection that begins to
// read from a View first releases what that View shows (conn.beginReading), and later notifications are held
// until its replies are queued (conn.mergeDirectReplies). A watch is set under watchMu, so no change can come
// between it and its read.
//
// A session's order also spans its connections. When it is resumed, the old connection is fenced, and the new
// one is not read until the writes that the old one had in flight are applied (engine.awaitEarlierWrites).
//
// # Locks
//
// engine.turnMu comes first, then Server.watchMu, then connTable.mu or conn.mu, which are never held
// together. None is held across I/O that may block.
package ensemble
