// Package explorer searches for violations of docs/dev/promises.md by running short, random schedules
// of client requests, operator actions and faults on whole Kafka nodes (package clustertest, on its virtual
// clock).
//
//   - Generate turns a seed into a Schedule: a cluster, its topics, and a list of steps. It is pure. Each
//     seed enables a random subset of the actions, so that rare combinations become common (swarm testing).
//   - Run executes a Schedule. One goroutine performs the steps. Each client has a goroutine of its own, so
//     its requests overlap the faults that follow.
//   - The history checks each reply against all earlier ones. The loss model says when the faults have
//     destroyed so much that a loss is allowed. After the last step, the cluster is healed and every replica
//     is compared with the history.
//   - A mirrored schedule has a second cluster, and runs the code of kalda mirror between the two. See
//     mirrorRun and copyHistory.
//   - Package search runs many seeds, and removes steps from a schedule while it still fails.
//
// A schedule fixes the steps but not the order in which goroutines run, so a failure may need several runs to
// repeat. See README.md and docs/dev/testing.md.
package explorer
