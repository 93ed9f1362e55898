package partition

import (
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/tags"
)

// Position is the start, the end and the last leader epoch of a follower's log.
type Position = replica.Position

// StoppedPosition is Follower.FetchPosition for a replica that neither leads nor follows.
func (p *Partition) StoppedPosition() (Position, error) {
	if err := p.awaitSync(); err != nil {
		return Position{}, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.Role().Stopped() || p.removed || p.Offline() {
		return Position{}, ErrRoleChanged
	}
	if err := p.SaveStart(); err != nil {
		return Position{}, err
	}
	return p.position()
}

// position returns the position that the replica reports to a leader. The caller holds mu.
func (p *Partition) position() (pos Position, err error) {
	if p.UnfitForRole() && p.Role().Following {
		return replica.WithdrawnPosition(p.LogStart(), seglog.NoEpoch), nil
	}
	pos.LastEpoch = seglog.NoEpoch
	if p.LEO() > p.LogStart() {
		if _, err := p.Log().LatestEpoch(); err != nil { // Loading the log may move its end.
			return pos, p.reportIfError("reading leader epochs", err)
		}
		if err := p.dropDamagedTail(); err != nil {
			return pos, err
		}
		if hole := p.holeKeepingOutOfISR(); hole != nil {
			return p.positionBefore(hole)
		}
		pos.LastEpoch, err = p.Log().EpochAt(p.LEO() - 1)
	} else if p.LEO() > 0 && !p.Role().CatchingUp { // A log that never had records stays unread.
		// An unclean election may have lost the deleted records, so the leader may have others at their offsets.
		pos.LastEpoch, err = p.Log().LatestEpoch()
		err = p.reportIfError("reading leader epochs", err)
	}
	if err != nil {
		return pos, err
	}
	if p.offsetsAwaitingSync() > 0 { // The log or its configuration has changed since awaitSync.
		return pos, errNotSynced
	}
	pos.LogStart, pos.LogEnd = p.LogStart(), p.LEO()
	if p.Log().StartSaved() {
		p.savedStart.Store(int64(p.Log().LeaderStart()))
	}
	return pos, nil
}

// positionBefore returns the position that a follower reports while a hole keeps it out of the ISR.
func (p *Partition) positionBefore(hole *seglog.HoleError) (Position, error) {
	if start := p.LogStart(); hole.First <= start {
		return replica.WithdrawnPosition(start, seglog.NoEpoch), nil
	}
	epoch, err := p.Log().EpochAt(hole.First - 1)
	return replica.WithdrawnPosition(hole.First, epoch), err
}

// dropDamagedTail truncates a hole at the end of a follower that is out of sync. The number of offsets in
// such a hole is an estimate, so the next fetch might begin in the middle of a batch. An eligible leader
// replica keeps the hole, because if it were elected with a shorter log, the others would truncate their
// intact copies. The caller holds mu.
func (p *Partition) dropDamagedTail() error {
	for _, hole := range p.Log().Holes() {
		r, self := p.Role(), p.env.NodeID
		if hole.Next == p.LEO() && !r.InISR(self) && !slices.Contains(r.ELR, self) {
			return p.reportIfError("truncate", p.truncate(hole.First, false))
		}
	}
	return nil
}

// ExpiredLocally returns how many offsets below pos.LogStart only this replica's own retention has deleted. A
// fetch at pos sends that number as tags.ExpiredLocally.
//
// A leader's start counts only once it is durable here, because the leader then acknowledges DeleteRecords.
func (p *Partition) ExpiredLocally(pos Position) batch.Offset {
	return max(pos.LogStart-min(p.Log().LeaderStart(), batch.Offset(p.savedStart.Load())), 0)
}

// StartUnreported reports whether the last FetchPosition found the leader's start not yet durable.
func (p *Partition) StartUnreported() bool {
	return batch.Offset(p.savedStart.Load()) != p.Log().LeaderStart()
}

// TagExpiredLocally adds the result of ExpiredLocally to a partition of a Fetch request.
func TagExpiredLocally(fields *kmsg.Tags, n batch.Offset) {
	if n > 0 {
		fields.Set(tags.ExpiredLocally, binary.BigEndian.AppendUint64(nil, uint64(n)))
	}
}
