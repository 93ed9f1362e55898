// Package startup decides what a broker's start does with the folders in its log directories.
//
// Make turns the surveys of the directories and the node's copy of the metadata into a Plan, which `kalda
// doctor` prints and a start executes. Choose picks the current folder of one replica. Make uses it, and the
// broker calls it again when it opens the log, because the metadata may have changed or a disk may have
// failed by then.
//
// Three rules shape a plan:
//
//  1. The segments are the truth. Checkpoints and markers are hints, because copies falsify them.
//  2. A log that lacks its newest records is opened in doubt. One that lacks older records is opened as it
//     is, and copied again only once a running replica has shown that it has them.
//  3. A replica stays offline only if opening it could destroy or hide the last copy of a record, or reuse
//     its offset. The whole start is refused only if the cause is a missing directory or the metadata.
//
// The terms of package seglog apply.
//
// Some losses leave no trace in Kafka's files: a compacted log's middle segment with all its indexes, records
// that no checkpoint or snapshot had covered before a crash, and log-start-offset-checkpoint. Without that
// checkpoint, deleted records are readable until their segment goes. A mirror's copy of thinned batches
// counts as compacted too.
package startup
