package partition

import (
	"errors"
	"fmt"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// ErrRoleChanged means that a fetch was answered for a leader epoch that this replica no longer follows.
var ErrRoleChanged = errors.New("the replica no longer follows this leader epoch")

// Fetched is a leader's answer for one partition.
type Fetched struct {
	Records                 []byte // The last batch may be cut off.
	HighWatermark, LogStart batch.Offset
}

// asFollower runs fn under the mutex if the replica still follows, or catches up, in leaderEpoch.
func (p *Partition) asFollower(leaderEpoch int32, fn func() error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r := p.Role(); !r.Following && !r.CatchingUp || r.LeaderEpoch != leaderEpoch || p.removed {
		return ErrRoleChanged
	}
	if p.Offline() {
		return ErrOffline
	}
	return fn()
}

// asFollowerAt is asFollower for the answer to a fetch at an offset. It refuses that answer if the log now
// ends elsewhere, as it can after the partition has moved to another fetcher.
func (p *Partition) asFollowerAt(leaderEpoch int32, offset batch.Offset, fn func() error) error {
	return p.asFollower(leaderEpoch, func() error {
		if offset != p.LEO() {
			return fmt.Errorf("the fetch was for offset %d, but this replica's log now ends at %d", offset, p.LEO())
		}
		return fn()
	})
}

// FetchPosition returns what the follower reports in its next fetch.
func (p *Partition) FetchPosition(leaderEpoch int32) (pos Position, err error) {
	if err := p.awaitSync(); err != nil {
		return pos, err
	}
	err = p.asFollower(leaderEpoch, func() error {
		pos, err = p.position()
		return err
	})
	return pos, err
}

// AppendFetched appends what the leader sent for a fetch at offset, and adopts its watermarks. If a batch is
// damaged, the ones before it are appended and the error is returned.
func (p *Partition) AppendFetched(leaderEpoch int32, offset batch.Offset, f Fetched) error {
	records, damage := ValidPrefix(f.Records, batch.Epoch(leaderEpoch))
	ordered := seglog.OrderedPrefix(records)
	if len(ordered) == 0 && len(records) > 0 {
		damage = fmt.Errorf("the leader sent an invalid batch: %w", seglog.ErrOutOfOrder)
	}
	var n Notifications
	defer n.Resume()
	return p.asFollowerAt(leaderEpoch, offset, func() error {
		if err := p.discardIfUnverifiable(f.LogStart); err != nil {
			return err
		}
		switch err := p.reportIfError("append", p.appendReplicated(ordered, f.LogStart)); {
		case err == nil:
			p.producers.noteWrites(max(offset, f.HighWatermark), p.env.Now().UnixMilli())
			if askLeader := p.doubt.afterFetch(p.env.NodeID, p.Role(), p.Log(), f); askLeader {
				p.env.AskLeaderEnd()
			}
		case vfs.LacksSpace(err): // The watermarks let retention and DeleteRecords free space here.
			damage = err
		default:
			return err
		}
		p.advanceHighWatermark(replica.FollowerHighWatermark(p.HW(), f.HighWatermark, p.LEO()), &n)
		if err := p.raiseLogStart(f.LogStart); err != nil {
			return err
		}
		return damage
	})
}

// discardIfUnverifiable empties a follower's log if the leader has deleted all of its offsets and could not
// check its last records. The caller holds mu.
func (p *Partition) discardIfUnverifiable(leaderStart batch.Offset) error {
	role, end := p.Role(), p.LEO()
	if !role.Following || leaderStart < end || end == p.LogStart() {
		return nil
	}
	last, err := p.Log().EpochAt(end - 1)
	if err != nil {
		return p.reportIfError("reading leader epochs", err)
	}
	local := Position{LogEnd: end, LastEpoch: last}
	if !replica.TailIsUnverifiable(local, p.HW(), leaderStart, batch.Epoch(role.LeaderEpoch)) {
		return nil
	}
	return p.discardAll(leaderStart)
}

// TruncateDiverged removes the records that the leader's answer shows it does not have.
func (p *Partition) TruncateDiverged(
	leaderEpoch int32, fetchOffset batch.Offset, leader replica.EpochEnd,
) error {
	return p.asFollowerAt(leaderEpoch, fetchOffset, func() error {
		epoch, end, err := p.Log().EndOffsetForEpoch(leader.Epoch)
		if err != nil {
			return p.reportIfError("reading leader epochs", err)
		}
		offset := replica.PlanTruncation(leader, replica.EpochEnd{Epoch: epoch, End: end}, p.LEO())
		if offset == p.LEO() && offset == p.LogStart() && leader.Epoch >= 0 {
			// An empty log has reported an epoch without records, which the leader does not know.
			p.Log().AssignEpoch(leader.Epoch, offset)
			return nil
		}
		return p.truncateTail(offset)
	})
}

// ResetToLeader brings a log that ends outside the leader's offsets back into them.
func (p *Partition) ResetToLeader(leaderEpoch int32, fetchOffset, leaderStart, leaderEnd batch.Offset) error {
	return p.asFollowerAt(leaderEpoch, fetchOffset, func() error {
		offset, discard := replica.PlanReset(leaderStart, leaderEnd, p.LEO())
		if !discard {
			return p.truncateTail(offset)
		}
		p.env.Log.Info("the leader has deleted all offsets of this replica: starting at the leader's log start offset",
			"partition", p.String(), "logEnd", p.LEO(), "leaderLogStart", offset)
		return p.reportIfError("truncate", p.truncate(offset, true))
	})
}

// truncateTail logs and carries out a truncation that the leader asked for. The caller holds mu.
func (p *Partition) truncateTail(offset batch.Offset) error {
	if offset < 0 || offset >= p.LEO() {
		return fmt.Errorf("the leader rejects a fetch at offset %d, but its response gives the invalid truncation offset %d", p.LEO(), offset)
	}
	// A gap before the offset may come from a damaged base offset, so it is fetched again.
	offset, err := p.Log().EndBefore(offset)
	if err != nil {
		return p.reportIfError("truncate", err)
	}
	log := p.env.Log.With("partition", p.String(), "from", p.LEO(), "to", offset, "leader", p.Role().Leader)
	if offset < p.HW() {
		log.Warn("truncating committed records: the leader was elected without them", "highWatermark", p.HW())
	} else {
		log.Info("truncating records that the leader does not have")
	}
	p.env.Metrics.Truncations.Inc()
	return p.reportIfError("truncate", p.truncate(offset, false))
}

// RestartAfterRemote empties the log of a follower that ends before its leader's local start. It then
// continues at offset o, the end of a remote segment.
func (p *Partition) RestartAfterRemote(
	leaderEpoch int32, leaderLocalStart, o batch.Offset, prefix *seglog.RemotePrefix,
) error {
	return p.asFollower(leaderEpoch, func() error {
		if p.LEO() >= leaderLocalStart || !p.Log().Tiered() {
			return nil
		}
		p.env.Log.Info("the leader has this replica's next records only in remote storage: restarting the local log after those records",
			"partition", p.String(), "logEnd", p.LEO(), "localStart", o, "logStart", prefix.LogStart)
		p.producers.discard()
		err := p.Log().ResetAfterRemotePrefix(prefix, o)
		p.hw.Store(int64(p.LocalStart()))
		p.Fetches.wakeConsumers()
		return p.reportIfError("restarting the log", err)
	})
}
