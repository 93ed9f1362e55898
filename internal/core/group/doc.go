// Package group decides for consumer groups: who is a member, which generation they are in, what offsets they
// committed.
//
// One Core holds the groups of one partition of __consumer_offsets. It is fed requests, records read back
// from that partition, and the time; out of it come records to append and replies.
//
// States of a classic group:
//
//	from                        event                                   to
//	Empty                       first member joins                      PreparingRebalance (initial delay)
//	Stable, CompletingRebalance a member joins, leaves, changes, dies   PreparingRebalance
//	PreparingRebalance          all have joined, or the join timer      CompletingRebalance (none left: Empty)
//	CompletingRebalance         the leader's assignment                 Stable
//	any                         no members and no offsets, or deleted   Dead: the group is no more
//
// Invariants:
//   - A member is awaiting at most one reply. A reference that came with a request is answered exactly once.
//   - Generations only grow.
//   - An instance id names one member.
//   - Nothing depends on the order of a Go map.
//
// State changes before the records that tell of it are committed. The driver holds back every reply until all
// records drained before it, and with it, are committed; if they can't be appended it calls Rollback, and
// answers the held requests itself.
//
// A group of the consumer protocol (KIP-848) has no states that it moves through together: it has an epoch,
// a target assignment made in an epoch, and members that go to it one by one, each in an epoch of its own:
//
//	member       event                                          to
//	Stable       the target has a newer epoch                   Unrevoked if it has what it shan't have,
//	                                                            Unreleased if others have what it shall have,
//	                                                            else Stable in that epoch
//	Unrevoked    it says that it has given up                   as from Stable
//	Unreleased   others have given up                           as from Stable
//	any          its session, or its time to give up, ends      out of the group, whose epoch grows
//
// What the group shows is Empty without members, Assigning while the target's epoch is older than its own,
// Reconciling while a member isn't Stable in the target's epoch, else Stable.
//
// Invariants of the consumer protocol:
//   - A partition that one member has, or was told to give up and has not yet, no other member has.
//   - Epochs of a group only grow; no member is ahead of the target's.
//   - Members of the classic protocol live by the same rules; to them an epoch of theirs is a generation.
//
// A share group (KIP-932) has epochs and a target too, and nothing to give up: its members have partitions
// together, and go to the target's epoch at once. A partition is assigned when the share coordinator has
// begun its state. The core says what that has to begin or forget; the driver has it done, and tells the
// outcome:
//
//	of a topic, the share coordinator   then
//	is asked to begin states            starting; ready when it has; asked again if it couldn't, or is silent
//	is asked to forget them             leaving; gone when it has
//
// A streams group (KIP-1071) follows the consumer protocol's rules, with tasks in place of partitions. It is
// NotReady until the topics of its topology exist. Package streams decides the tasks and the target.
// Invariants:
//   - A task is active on one member at most, counting those that have yet to revoke it.
//   - Within a process, one member at most has a task.
//
// The core never reads a clock, and never deletes records of kinds that it does not understand. It knows
// topics from metadata images, which come with requests or from Config.Image.
package group
