// Package sharepartition is the partition leader's side of share groups (KIP-932).
//
// A Cache holds the members' sessions and, for each group, a Partition that knows which records are locked by
// whom. The decisions are those of core/share. A decision takes effect once the Persister has stored it with
// the share coordinator, which may be on any broker. Records that a group gives up go to its dead-letter
// topic first (KIP-1191).
//
// Group membership is the group coordinator's concern. As in Apache Kafka, a session is enough to fetch.
package sharepartition
