// Package zklog manages ZooKeeper's data directory: the transaction logs, the snapshots and the small files
// beside them. It writes snapshots and log records in the formats of Apache ZooKeeper 3.9 byte for byte, and
// also reads those of 3.4 to 3.8.
//
//	<dataDir>/myid, initialize, version-2/snapshot.<zxid>[.gz|.snappy], acceptedEpoch, currentEpoch
//	<dataLogDir>/version-2/log.<zxid>
//
// A log file consists of a 16-byte file header, the records, and preallocated zeros. Kalda also writes a sync
// marker into the zeros, which records how far the file was synced and which Apache's servers ignore
// (append.go). A record is an Adler-32 checksum, a length, a transaction and the end mark 'B'. The zeros are
// written in advance, so that syncing a small append does not change the file's metadata. This package treats
// a transaction as bytes: the TxnHeader, the body and the optional digest, exactly as the leader proposed
// them.
//
// A transaction that was synced is either read back or reported as lost. A torn tail, which was never synced,
// is truncated. Any other unreadable record prevents the start, with an error that names the file and the
// offset. torn_tail.go tells the two apart.
//
// A start reads and checks everything before it changes anything (inspect.go). Besides Apache's files, the
// directory may contain a manifest (manifest.go), a stored membership (members.go), the history that a
// leader's SNAP or TRUNC replaced (superseded.go), and a copy of a torn tail (recover.go).
//
// A start refuses a gap in the logs, misplaced files and unreadable epoch files. It skips a damaged snapshot
// if an older one and the logs reach its zxid. Without a manifest, as in a folder that only Apache's server
// has used, nothing shows that the last log of an epoch is missing. With forceSync=no, a power cut can leave
// a hole in a log, which is refused as damage.
//
// One goroutine appends, syncs, rolls and truncates. Snapshots, purges and readers may run concurrently with
// it.
package zklog
