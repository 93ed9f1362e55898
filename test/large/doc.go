// Package large runs thirty nodes of kalda init in three racks, with 10,000 partitions of three replicas and
// 1,000 groups. It is the suite thirty-nodes of test/run. The short form takes the same steps with six nodes,
// 300 partitions and 30 groups. Each node has its own loopback address in a private network namespace, and all
// share one file system. The operator's commands are read from the how-to pages.
//
//	start       the nodes are formatted and started, and Prometheus scrapes them
//	partitions  the topics are created, and a producer begins to write to their partitions in turn
//	groups      each topic gets a group that keeps committing; some groups have two members, in either protocol
//	restart     each node in turn is stopped once kalda can-stop agrees, and is started again
//	kill        the rack of the active controller is killed
//	recover     that rack starts again
//	drain       kalda decommission removes one node of each rack
//
// After each step, also while the rack is down:
//
//   - Each partition has a replica in each rack, and those that run are in sync.
//   - Each partition takes a new record, and no write has failed.
//   - Every acknowledged record is read back, once and at its offset.
//   - The groups with members catch up, and no group's offset is below one that was acknowledged.
//   - Prometheus has scraped every running node.
//   - No process of a node has had more resident memory (VmHWM) than kalda.memory.limit, which is 256 MiB in
//     place of init's 2 GiB. That includes the processes that were stopped or killed.
//   - kalda doctor passes. While the rack is down, it must name that.
//
// A step ends the run if the cluster does not get over it in 15 minutes. After any other failure the run goes on.
//
// The log has what a table for sizing needs: each node's memory, open files and sockets after each step, the
// cost of a scrape, and each step's duration. It also lists the alerts that fired and the nodes' warnings, which
// fail nothing.
//
// # Timeouts
//
// The suite must pass on two cores, where a node can wait for seconds before it runs. So both forms lengthen
// these timeouts, and show nothing about the speed of a failover:
//
//	key                                     kalda init   here
//	broker.session.timeout.ms               2 s          30 s
//	broker.heartbeat.interval.ms            0.25 s       1 s
//	controller.quorum.fetch.timeout.ms      1 s          15 s
//	controller.quorum.request.timeout.ms    1 s          15 s
//	controller.quorum.election.timeout.ms   0.5 s        5 s
//	initial.broker.registration.timeout.ms  60 s         600 s
//	replica.lag.time.max.ms                 30 s         90 s
//	offsets.commit.timeout.ms               5 s          30 s
//
// The clients wait 30 s for a write in place of 10 s. In the full form, Prometheus scrapes once a minute, and a
// scrape may take that long in place of 10 s. Allow the full form 12 GiB of memory and 5 GiB of disk.
//
//	test/run -v thirty-nodes          # shows the measurements
//	test/run -v -short thirty-nodes
package large
