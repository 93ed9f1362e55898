// Package zkview is a broker's view of a cluster in ZooKeeper mode.
//
// It has two parts. The image, which requests are answered from, starts as a copy of ZooKeeper and then
// follows the controller's UpdateMetadata requests and the znodes that hold settings: configs, quotas,
// credentials, ACLs and tokens. The assignment, which is the replicas that this broker hosts, starts empty
// and follows LeaderAndIsr and StopReplica.
//
// Invariants:
//
//   - Only LeaderAndIsr makes a replica lead or follow, and never in an older leader epoch.
//   - Only StopReplica deletes a log. No request is known to be complete, so absence means nothing.
//   - A hosted topic keeps its config, so that default retention never applies to it by accident.
package zkview
