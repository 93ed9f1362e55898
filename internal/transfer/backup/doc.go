// Package backup copies a running cluster to an object store, and restores it with the same offsets. It puts
// the mirror's reader in front of the store, and the mirror's writer behind it.
//
// Nothing here takes a lock, so a killed command never holds up the next one. Instead, no object changes once
// it is written, and each command orders its steps so that it may end, or overlap with another, at any point.
//
// A backup writes a lease, then its packs, then its manifest, and deletes its leases. It writes another lease
// every 10 minutes. In its first round it then also writes a partial manifest, and goes on under a new id.
// For two days, the next backup continues that, unless it leaves out some of those topics.
//
// A prune deletes old manifests, then the packs that no other backup needs. It replaces each partly needed
// pack by a higher revision, so it frees only whole chunks. It keeps the latest backup, each that a lease of
// the last hour names, and those that backup.LastCopies finds. If a later backup is whole, it first replaces
// a last copy's manifest by a revision without the other topics. It frees nothing while a manifest that it
// must keep is damaged.
//
// The store must list what has been written, as S3 does, and the commands' clocks must agree within 10
// minutes.
package backup
