// Package partition implements one hosted replica of a partition: its log, its role, its producers, and the
// requests that wait on it. Package core/replica makes the decisions; this package holds the lock and does
// the I/O. The terms of package seglog, such as hole and gap, apply here too.
//
// # Roles
//
// SetRole puts a replica into one of four roles, which Role describes:
//
//   - A leader accepts appends, and decides the high watermark and the ISR.
//   - A follower appends what it fetches from the leader.
//   - A replica that is catching up has been elected, but may lack records. It copies them from the other
//     replicas before it leads.
//   - A stopped replica does none of these.
//
// # Parts
//
// A Partition holds the log, the high watermark and the mutex. The rest of its state is in parts. Each part
// owns its fields and states its invariant, and none refers back to the Partition:
//
//   - Roles has the current role, and what is known about the next one while the disk is stalled.
//   - doubtState knows whether the replica may lack records, and holds the catch-up of an elected replica.
//   - producerState has the producers' sequences, their open transactions and the last stable offset.
//   - offsetWaiters holds the appends and DeleteRecords requests that wait for a watermark or a sync.
//   - FetchWaiters holds the parked fetches, and the sessions that have suspended the partition.
//   - Damage records the log's gaps, its failed repairs and its need of a replacement.
//   - Tombstones lets readers postpone the removal of tombstones, or learn how far it has come.
//
// # Jobs
//
// These types carry out one kind of work for a Partition, which does not keep them:
//
//   - Leadership appends a coordinator's batches during one leader epoch.
//   - Follower appends and truncates as the leader of one epoch dictates.
//   - conditionalAppend writes for a mirror, a restore or the schema registry.
//   - Retention deletes expired segments.
//   - Replayer derives producer state from a log.
//   - Replacement builds a new log in place of a damaged one.
//
// # Concurrency
//
// A Partition has no goroutine. Appends and role changes take its mutex. Ordinary reads use atomics and the
// log, and take no lock. Code that moves the high watermark collects the waiting requests in a Notifications,
// and delivers that after it has released the mutex.
package partition
