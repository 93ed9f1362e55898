// Package backupfile encodes the objects of a backup and their keys. The format has version 1. Every later
// release must read what this one writes, and a release refuses a version that it does not know.
//
// # Objects
//
// One URL holds the backups of one cluster. No object changes once it is written. Objects with other names
// than these are left alone:
//
//   - manifests/ID.manifest is one finished backup, or the progress of an unfinished one.
//   - manifests/ID_REVISION-RANDOM.manifest is what a prune has kept of that backup. A reader takes the
//     lowest intact revision. Kalda 0.4 does not see these.
//   - packs/ID_NUMBER_REVISION-RANDOM_CHUNKS.pack holds about 8 MiB of batches, of any partitions. A reader
//     may take any intact revision.
//   - leases/ID_BASE_TIME.lease holds a line feed. It says that backup ID was running at TIME, and continues
//     backup BASE, which may be empty.
//
// An id, such as 20270131T120000Z-5f3a09c1, sorts after those of the earlier backups. NUMBER, REVISION and
// CHUNKS have 8, 6 and 5 decimal digits, and RANDOM has 8 hexadecimal ones.
//
// # Manifests
//
// The first line is "kalda-backup 1 SHA256", with the hexadecimal checksum of the rest. The rest is gzipped
// JSON of at most 256 MiB, which `tail -n +2 FILE | gunzip` prints. [Manifest] defines its fields. Empty ones
// may be absent.
//
// # Packs
//
// A pack begins with KALDAPK1 and one entry for each chunk. A CRC-32C follows, of the text packs/ID_NUMBER
// and all bytes so far. Then come the chunks, in the same order. A chunk is a sequence of Kafka's record
// batches as they were fetched. An entry has these big-endian integers:
//
//	8 bytes  the log id
//	8, 8     the first offset, and the one after the last; offsets without a batch were gaps in the source
//	8        the lowest of the batches' maximum timestamps, or -1
//	4, 4     the chunk's size and CRC-32C
//
// A reader goes through a manifest's increments and their packs in order, and so meets each log's chunks in
// order. A backup is undamaged if intact chunks cover each partition. A pack that it does not need may be
// absent.
package backupfile
