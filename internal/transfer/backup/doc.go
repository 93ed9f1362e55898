// Package backup copies a running cluster to an object store, and restores it with the same offsets. A backup
// reads the cluster with the mirror's reader, and a restore writes to a cluster with the mirror's writer.
//
// The store holds three kinds of objects, which package backupfile encodes. A pack holds chunks, each a run
// of one partition's batches. A manifest describes one backup. A lease says that a backup is still running,
// and which earlier backup it continues.
//
// Nothing here takes a lock, so a killed command never holds up the next one. Instead, no object changes once
// it is written, and each command orders its steps so that it may end, or overlap with another, at any point.
// For that, the store must list every object that has been written, as S3 does, and the commands' clocks must
// agree within 10 minutes.
//
// # Backing up
//
// A backup takes these steps:
//
//  1. It writes a lease, and then another every 10 minutes.
//  2. It writes its packs, in one or more rounds over the cluster.
//  3. It writes its manifest.
//  4. It deletes its leases.
//
// During the first round, the backup also saves its progress every 10 minutes. It writes a partial manifest,
// and continues under a new id. A backup that starts within two days resumes from the partial manifest, if it
// selects every topic that is unfinished there.
//
// # Pruning
//
// A prune deletes the old manifests first, and then the packs that no remaining backup needs. If only some
// chunks of a pack are needed, the prune replaces the pack by a higher revision with those chunks. It never
// divides a chunk.
//
// Whatever their age, a prune keeps these backups:
//
//   - the latest one;
//   - each one that a lease of the last hour names;
//   - the last whole one, and each that holds the last whole copy of something (see backup.LastCopies).
//
// If a later backup is whole, a backup of the third kind need not keep its other topics. The prune first
// replaces its manifest by a revision without them. A prune frees nothing while a manifest that it must keep
// is damaged, because it cannot know which packs that backup needs.
package backup
