// Package kraft implements the consensus protocol for one replica of a KRaft quorum: elections with
// pre-votes, log reconciliation, the high watermark, snapshot transfer, changes of the voter set,
// linearizable reads and leadership transfer. See KIP-595, KIP-630, KIP-853 and KIP-996.
//
// Core is a pure state machine. It never reads a clock, a file or a socket, its randomness comes from a seed,
// and the only records that it decodes are control records. A driver passes each input and the current time
// to Step, calls Drain, and carries out the Effects in this order:
//
//  1. Make the election state durable.
//  2. Perform the disk operations in order.
//  3. Send the replies and the requests.
//  4. Sync the log, and report that with a LogSynced input.
//
// The driver may leave the appends of step 2, and step 4, to the background. Until LogSynced, a follower does
// not advance its fetch offset, because a fetch acknowledges everything before it. Likewise, a leader does
// not count its own new records toward the high watermark until then. So a leader syncs while its followers
// fetch, and yet nothing is committed before a majority has it on disk. In contrast, Apache Kafka's leader
// counts its own records before it has synced them.
//
// # States
//
// A replica is Unattached, Prospective, Candidate, Leader, Follower or Resigned, and states.go lists the
// allowed transitions. The state Voted of KIP-595 is Unattached with a vote. An observer is a replica that is
// not in the newest voter set. A removed voter may still start elections until its removal is committed.
// Apart from that, an observer is only ever Unattached or a Follower.
//
// # Invariants
//
//   - The epoch never decreases.
//   - Within an epoch, a replica never forgets its vote or the leader.
//   - The high watermark never decreases, and nothing below it is truncated.
//   - A fetch offset is durable on its sender, and only fetch offsets count toward a commit. That also holds
//     with several fetches in flight; see pipeline.go.
//   - A replica that learns of two leaders in one epoch stops, through Effects.Fatal.
package kraft
