// Package logdirs manages a broker's log directories: it places and opens the logs of partitions, moves them
// between directories, takes failed directories offline, and runs checkpoints, retention and compaction.
package logdirs
