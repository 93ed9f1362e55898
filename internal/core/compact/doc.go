// Package compact makes the decisions of log compaction: which part of which log to clean, how segments are
// grouped, and which records of each batch are kept. See KIP-58 for the minimum lag, and KIP-534 for the
// retention of tombstones and markers.
//
// A round of cleaning has two passes:
//
//  1. A Mapper reads the dirty part of the log, which is what was appended since the last round. It records
//     the newest offset of each key in an OffsetMap of bounded size. If the map fills up, the round ends at
//     that offset.
//  2. A Filter reads from the start of the log to where the first pass ended. It drops each record for whose
//     key the map has a newer offset.
//
// Both passes follow transactions with a TxnTracker. An aborted record does not count as a version of its
// key, and a marker stays as long as any batch of its transaction does.
//
// # Guarantees
//
// The package does no I/O: the caller passes in batches of any magic and writes the result. It never drops
// the newest version of a key, the batch with the last sequence of an active producer, or the last batch of a
// round, whose offset shows where the log ends. It never drops a tombstone or a marker before its delete
// horizon, or while another replica needs it (see Gate). It keeps what it cannot decode.
package compact
