// Package txn is the state machine of the transaction coordinator. It tracks which producer owns each
// transactional id, which partitions its transaction includes, and how that transaction ends.
//
// One Core holds the transactional ids of one partition of __transaction_state. Its inputs are requests, the
// records that are replayed from that partition, and the time. Its outputs are records to append, replies,
// markers to write to the partitions of a transaction, and requests for new producer ids. The core does no
// I/O. The caller, called the driver here, does that; in a broker it is package coordinator.
//
// A transactional id has these states, where Prepare* and Complete* stand for both the Commit and the Abort
// state:
//
//	from              event                                  to
//	(none)            InitProducerId                         Empty
//	Empty, Complete*  InitProducerId                         Empty, with a newer epoch or producer id
//	Empty, Complete*  partitions are added                   Ongoing
//	Ongoing           EndTxn                                 PrepareCommit, PrepareAbort
//	Ongoing           timeout, or InitProducerId             PrepareAbort, with a newer epoch
//	Empty, Complete*  EndTxn(abort), transaction.version 2   PrepareAbort, to fence batches still in transit
//	Prepare*          all markers are written                Complete*
//	Empty, Complete*  the transactional id expires           (none)
//
// Invariants:
//   - Once Prepare* is appended, the outcome never changes. Markers are sent until all are written, if
//     necessary by the next coordinator.
//   - In Prepare*, a request that would change the state is answered with CONCURRENT_TRANSACTIONS. Only
//     EndTxn before transaction.version 2, whose client keeps its epoch, has its id and epoch checked first.
//   - No client is given epoch 32,767 or may use it. It is reserved for the last marker of a producer id.
//   - A request whose producer id or epoch is not the current one changes nothing, except for the retries
//     that transaction.version 2 recognizes.
//   - No two clients are given the same pair of producer id and epoch.
//   - Nothing depends on the iteration order of a Go map.
//
// The core changes its state before the records of the change are committed. The driver therefore holds back
// replies and markers until the records that were drained with them, and all earlier ones, are committed. If
// they cannot be appended, it calls Rollback. Apache Kafka's coordinator answers CONCURRENT_TRANSACTIONS
// while a record is being replicated. Here such a request is decided from the new state, and its reply waits
// until that state is committed.
package txn
