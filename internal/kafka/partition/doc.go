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
// # Concurrency
//
// A Partition has no goroutine. Appends and role changes take its mutex. Ordinary reads use atomics and the
// log, and take no lock. Code that moves the high watermark collects the waiting requests in a Notifications,
// and delivers that after it has released the mutex.
package partition
