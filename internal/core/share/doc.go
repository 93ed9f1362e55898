// Package share has the two state machines that track the delivery of records to share groups (KIP-932).
// Partition runs at a partition's leader, and knows which member has acquired each record and how often the
// record was delivered. Coordinator is the share coordinator, which stores that state in one partition of
// __share_group_state, in Apache Kafka's snapshot and update records.
//
// A Partition is one share partition: a topic partition as one share group sees it. The records from the
// share-partition start offset ("the start") up to the share-partition end offset ("the end") are in flight.
// Records before the start are complete: they will not be delivered again. Records from the end on were never
// delivered. A gap is a range of offsets without records, as compaction leaves. A record changes state as
// follows:
//
//	from            event                                            to
//	(past the end)  a member fetches it                              Acquired
//	Available       a member fetches it                              Acquired, with one more delivery
//	Available       a fetch finds a gap or an aborted record         Archived
//	Acquired        the member accepts it                            Acknowledged
//	Acquired        the member rejects it, or reports a gap          Archived
//	Acquired        it is released, or its lock or session ends      Available; Archived after the last
//	                                                                 allowed delivery
//	Acquired        the member renews it                             Acquired, with a new lock
//	Archiving       its dead letter is written, or cannot be         Archived
//	any             the log start offset moves past it               complete
//
// If the group has a dead-letter topic (KIP-1191), a rejection or the end of the last delivery leads to
// Archiving instead of Archived. The start cannot move past such a record until its dead letter, the
// corresponding record in the dead-letter topic, is written.
//
// A change that must be durable takes two steps. First the Partition returns a Plan. The records stay
// Acquired and cannot be changed again while the caller sends the plan to the share coordinator. Then the
// caller reports the result with Commit or Fail, and the start offset moves past the records that are
// Acknowledged or Archived.
//
// Invariants:
//   - A record is acquired by one member at most.
//   - A record is not delivered more often than the limit allows, not counting deliveries that a previous
//     leader never stored.
//   - The number of records in flight is limited by the configuration, which bounds the memory.
//   - An acknowledgement other than a renewal succeeds only once its effect is stored by the share
//     coordinator. A gap or a new log start offset first moves the start in memory; acknowledging an offset
//     that was skipped in this way returns a plan that stores the new start.
//   - A member that is gone keeps no records: they are released when its session ends or their locks expire.
//
// The package never reads a clock, a log or a configuration: times, offsets and limits are arguments.
package share
