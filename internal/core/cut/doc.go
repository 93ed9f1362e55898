// Package cut decides which transactions a restore commits, so that each is whole or absent. It does no I/O.
//
// A transaction has a part in each of its partitions: some batches, and then a marker. The partitions of a
// copy end at different times, so the copy may have only some parts of the last transactions. A cut undoes
// those: the restore writes abort markers in place of their commit markers.
//
// A [Window] finds the cut at the end of a backup, and a [Limit] that of a restore up to a time. [Ends] names
// the transactions at risk in a copy that has no cut. The argument is in docs/adr/0023-transaction-cuts.md.
package cut
