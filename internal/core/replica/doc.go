// Package replica makes the decisions of one partition's replica, without I/O.
//
// Leader tracks the followers of a partition and decides the high watermark and changes of the ISR.
// PlanTruncation and PlanReset decide how a follower reconciles its log with the leader's. Producers decides
// whether a batch may be appended or is a duplicate, and knows the last stable offset. Sessions remembers
// what a fetching client asked for (KIP-227).
//
// Invariants: every replica that the controller may consider in sync holds all records below the high
// watermark; at most one ISR change is in flight; a producer's remembered batches have consecutive sequences
// of one epoch; the last stable offset never exceeds the high watermark it was asked with.
//
// No type locks: its owner serializes the calls.
package replica
