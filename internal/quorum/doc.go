// Package quorum runs one replica of a KRaft quorum, by driving core/kraft. It owns the metadata log on disk,
// its snapshots, the quorum-state file, the connections to the other voters, and the goroutine that runs them
// all. It delivers the log to a Machine, which holds the replicated state.
//
// That goroutine works in rounds. A round takes all queued inputs, passes them to the core, carries out the
// core's effects, and applies what has been committed. Engine implements a round, and Quorum adds the
// goroutine, the clock and the sockets. A round does not wait for appends and their syncs; see disk_jobs.go.
//
// The Machine's methods are called from that one goroutine, in log order, and only with committed batches.
// Only the iterator that Machine.Snapshot returns runs on another goroutine, so it must read immutable state.
//
// Damage that a leader finds while it runs is handled in serve.go, and damage at a start in repair_plan.go.
//
// A slow disk still delays a voter in three places. An election takes about twelve syncs in a row. A voter is
// silent while it truncates its log or installs a snapshot. And the loop itself reads old records for a
// follower that is far behind.
package quorum
