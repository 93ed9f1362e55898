// Package mirror keeps topics of another cluster copied with the same offsets, and ends that by a promotion
// or a failover. See docs/adr/0022-mirroring-and-backups.md.
//
// A copier joins a source.Reader to a destination.Writer (sink.go). Beside them it runs four loops, so that
// a cluster or a partition that hangs holds up only what depends on it:
//
//   - topics.go compares the clusters' topics, and creates, grows or stops the copies.
//   - resume.go finds the end of each waiting partition's copy, and assigns it to the reader.
//   - groups.go copies the groups' offsets.
//   - checkpoints.go writes positions, stops and the heartbeat to the journal, which is a compacted topic.
//
// omissions.go finds what is selected and not being copied.
//
// All lasting state is on the destination, so a process can be killed at any time, and several can run.
//
// If the journal is deleted, stops and promotions are forgotten. A restarted mirror takes the copies for
// first ones, so it can miss a tombstone. The same can happen after an unclean election of a very stale
// replica on the destination, because the guard against compaction then takes the age of the lost tail.
package mirror
