// Package lifecycle takes a cluster that kalda init has made through its whole life. It is the suite lifecycle of
// test/run. Each node has a host of its own, and every command is read from a how-to page and run as printed.
//
// The cluster starts on the previous release and is upgraded. A seed then orders these steps, and chooses their
// nodes:
//
//	add, drain           a fourth node joins and is filled; later a node leaves
//	retention            a topic's retention is lowered, which must delete exactly its oldest records
//	renew                the certificates are renewed, and a node restarts
//	trust, sign, retire  the same for the three stages of new authorities
//	disk                 a voter is stopped, and returns with an empty disk
//	power                all machines lose what they have not synced
//	backup, restore      a backup; later a second one, on which the applications go on in a new cluster
//	failover             the power fails, a standby takes over, and the applications switch back
//
// Meanwhile a producer, a transactional producer, a consumer group and a client of the schema registry work with
// the fewest rights. After each step:
//
//   - Every acknowledged record is at its offset, once, and the group has received it. Transactions are whole, and
//     no schema or committed offset is lost. A failover may leave its last records on the old cluster, where
//     kalda mirror status must list them.
//   - No client library has returned an error, except during a power cut.
//   - No alert has fired, except during a power cut, and none but that for latency stays pending. Prometheus runs
//     init's job and the project's rules.
//   - No port of any node tells a stranger about a topic.
//
// The suite lifecycle-oracles shows that each of these checks can fail.
//
//	test/run -seed 1 -rounds 20 lifecycle           # seeds 1 to 20, two at a time for each core
//	test/run -v -seed 7 -only add,drain lifecycle   # the upgrade and these steps, showing each command
//	test/run -short lifecycle                       # the upgrade and the seed's first four steps
package lifecycle
