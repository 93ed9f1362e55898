package kraft

import (
	"slices"
	"time"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/record"
)

// A quorum that has permanently lost its majority is rebuilt offline: an operator appends a Takeover to the
// best
// surviving log. The log keeps its offsets, so that the other nodes find out by the usual comparison of
// epochs whether they hold records that it lacks.

// RebuildEpochGap is the minimum distance between a Takeover's epoch and the epochs of all known logs. No
// election of the lost history has reached that epoch, and a follower tells a rebuild from an election by the
// size of the step.
const RebuildEpochGap Epoch = 1_000_000

// takeoverBatchBytes keeps the batches of a Takeover within one fetch.
const takeoverBatchBytes = 512 << 10

// Takeover makes one node the only voter.
type Takeover struct {
	Voter   Voter
	Epoch   Epoch
	Dynamic bool     // The voter is written to the log. Otherwise controller.quorum.voters must name only it.
	Records [][]byte // Data records for the state machine, which follow the control records.
}

// Plan returns the batches that continue a log which ends at end, and the content of the quorum-state file.
func (t *Takeover) Plan(end Offset, now time.Time) ([]Batch, Election) {
	c := &Core{log: Log{End: end}, epoch: t.Epoch, now: now}
	election := Election{Epoch: t.Epoch, Leader: NoID, Voted: Key{ID: NoID}, Voters: []ID{t.Voter.ID}}
	self := []Key{t.Voter.ReplicaKey}
	change := record.LeaderChange{Leader: t.Voter.ID, Voters: self, Grants: self}
	control := []batch.Record{controlRecord(record.ControlLeaderChange, change.Encode())}
	if t.Dynamic {
		election.Version = 1
		control = append(control, controlRecord(record.ControlKRaftVersion, record.EncodeKRaftVersion(1)),
			controlRecord(record.ControlKRaftVoters, record.EncodeKRaftVoters([]Voter{t.Voter})))
	}
	c.appendControl(control, nil)
	var data []batch.Record
	size := 0
	for i, r := range t.Records {
		data, size = append(data, batch.Record{Value: r}), size+len(r)+recordOverhead
		if size >= takeoverBatchBytes || i == len(t.Records)-1 {
			c.appendBatch(data, false, nil)
			data, size = slices.Delete(data, 0, len(data)), 0
		}
	}
	var batches []Batch
	for _, op := range c.out.Disk {
		batches = append(batches, op.(Append).Batch)
	}
	return batches, election
}

// predatesRebuild reports whether the quorum was rebuilt after the last record of this node's log.
func (c *Core) predatesRebuild() bool {
	return c.log.End > 0 && c.epoch-c.log.lastEpoch() >= RebuildEpochGap/2
}

// stopIfRebuiltWithout reports whether it has stopped the node instead of truncating the log to offset to.
// What a rebuilt quorum lacks may have been committed, and a controller may hold the last copy of it. A
// broker has compared the changes that it acted on before it fetched, so it stops only if it cannot truncate.
func (c *Core) stopIfRebuiltWithout(to Offset) bool {
	if !c.predatesRebuild() || !c.cfg.CanVote && to >= c.hw {
		return false
	}
	c.fatal("the quorum was rebuilt without the offsets %d to %d of this node's metadata log. "+
		"To keep that log as a backup and follow the new quorum, run `kalda recover-quorum --join` on this node's configuration file. "+
		"To keep those changes, rebuild again with --from a copy of this node's log and --ignore-own-log",
		to, c.log.End-1)
	return true
}

// stopIfCommittedEarlier reports whether it has stopped the node instead of truncating what an earlier run
// saw committed. The high watermark does not survive a restart, and a majority of voters with new disks
// elects a leader with an empty log.
func (c *Core) stopIfCommittedEarlier(to Offset) bool {
	return c.stopIfLeaderLacks(to, c.committedEarlier())
}

// stopBeforeOlderSnapshot reports whether it has stopped the node instead of replacing its log by a
// snapshot that ends before a committed record. A healthy leader offers a snapshot only to a log that does
// not match its own up to there.
func (c *Core) stopBeforeOlderSnapshot(id SnapshotID) bool {
	return c.stopIfLeaderLacks(id.Offset, max(c.hw, c.committedEarlier()))
}

// committedEarlier returns the end of Config.Committed if the log has that batch, and otherwise NoOffset.
func (c *Core) committedEarlier() Offset {
	committed := c.cfg.Committed
	if own := c.log.endOfEpoch(committed.Epoch); own.Epoch != committed.Epoch || own.End < committed.End {
		return NoOffset
	}
	return committed.End
}

// stopIfLeaderLacks stops the node if there are offsets in [from, committed), and reports whether it has.
func (c *Core) stopIfLeaderLacks(from, committed Offset) bool {
	if from >= committed {
		return false
	}
	rebuild := "`kalda recover-quorum` on this node"
	if !c.cfg.CanVote { // The controller's own log may have the later epoch, and would then be chosen.
		rebuild = "`kalda recover-quorum --ignore-own-log --from` on a controller, with a copy of this node's log"
	}
	c.fatal("the leader's log lacks the committed offsets %d to %d of this node's log, so most voters have lost metadata. "+
		"To keep that metadata, stop all nodes and run %s. To give it up, run `kalda recover-quorum --join` on this node", from, committed-1, rebuild)
	return true
}

// stopBeforeRebuiltSnapshot reports whether it has stopped the node instead of replacing its log by a
// snapshot, which cannot show what the rebuilt quorum lacks. A broker that has been running would delete the
// topics that are missing from it. One that is starting keeps their directories as strays.
func (c *Core) stopBeforeRebuiltSnapshot() bool {
	if !c.predatesRebuild() || !c.cfg.CanVote && c.firstHW == NoOffset {
		return false
	}
	c.fatal("the quorum was rebuilt, and its log no longer reaches back to the end of this node's log. " +
		"To keep this node's log as a backup and follow the new quorum, run `kalda recover-quorum --join` on its configuration file")
	return true
}
