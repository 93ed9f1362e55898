// Package zkmeta makes ZooKeeper a second store for the metadata of core/meta.
//
// Metadata records remain the one form of a decision. The tree*.go files convert znodes to records and an
// image to znodes, for one entity or for a whole cluster. ZooKeeper checks nothing and old tools write to it
// directly, so a malformed znode is reported by its path and left out, and never stops the conversion.
//
// Two more functions serve the controller. Store.Writes turns a new image into znode writes, and PlanUpdate
// turns two images into the content of one broker's LeaderAndIsr, UpdateMetadata and StopReplica requests.
package zkmeta
