// Package storage formats a node's log directories and describes them, as kafka-storage does, and checks them
// before the node starts.
//
// A directory is formatted if it has a meta.properties. That file is written last, so an interrupted format
// leaves the directory unformatted. A controller's metadata directory also gets the bootstrap snapshot, at
// offset 0 and epoch 0, with the records that an empty metadata log begins with.
//
// Before a start, an Inspection surveys the directories, checks the metadata log, and has package startup
// make a plan for the partitions. Check executes it, but changes nothing unless all findings allow the start.
// docs/dev/replica.md lists what is refused. While the node runs, a History records how far it has
// seen the metadata advance, so that a later start can detect metadata that was rolled back.
//
// RebuildQuorum and JoinQuorum implement `kalda recover-quorum`.
//
// # Terms
//
// The terms of package seglog apply. In addition:
//
//   - To set a folder aside is to rename it with the suffix -stray, so that it is kept but not served.
//   - A replica is in doubt if it may lack records that it once had. See replica.Doubt.
package storage
