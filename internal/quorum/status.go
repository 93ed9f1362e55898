package quorum

import (
	"context"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/kalda/kalda/internal/core/kraft"
)

// Status is the quorum's state at the end of a round. The exported methods in this file may be called from
// any goroutine.
type Status struct {
	Role       string // unattached, prospective, candidate, leader, follower, resigned
	Observer   bool   // This node is not in the current voter set.
	Displaced  bool   // It is an observer whose node id is a voter's: it has a new disk, or is only a broker.
	Leader     NodeID // -1 if unknown
	LeaderAddr string // "host:port" of the leader's controller listener; empty if unknown
	Active     bool   // This node leads, and Machine.Lead has been called.
	// InSync is set for a leader that has committed a record of its epoch, and for a caught-up follower of a
	// live leader.
	InSync        bool
	Epoch         int32
	Voted         NodeID
	Voters        int
	LogStart      int64
	LogEnd        int64
	LastEpoch     int32 // The epoch of the record before LogEnd.
	HighWatermark int64 // -1 if unknown
	Applied       int64 // The Machine has every record below this offset.
	Snapshot      int64 // The end offset of the newest snapshot, or 0 if there is none.
	KRaftVersion  int16

	AddressPending bool // The voter set has another address for this node than the advertised one.
}

// publishedStatus is the state after one round. Its channel is closed when a newer state replaces it.
type publishedStatus struct {
	status   Status
	voters   []kraft.Voter
	replaced chan struct{}
}

func (q *Quorum) publishStatus() {
	s := q.engine.Core().State()
	q.countCommits(&s)
	status := Status{
		Role: s.Role.String(), Observer: s.Observer, Leader: NodeID(s.Leader), Epoch: int32(s.Epoch),
		Active: (*engineWriter)(q.engine).Leading(), Voted: NodeID(s.Voted.ID), InSync: s.InSync,
		LogStart: int64(s.Log.Start), LogEnd: int64(s.Log.End), HighWatermark: int64(s.HighWatermark),
		Applied: int64(q.engine.Applied()), KRaftVersion: s.Version, Voters: len(q.engine.Core().Voters()),
		Snapshot: int64(newestSnapshot(s.Log.Snapshots).Offset), AddressPending: q.engine.Core().AddressPending(),
		LastEpoch: int32(s.Log.LastEpoch()),
	}
	status.Displaced = s.Observer && slices.ContainsFunc(q.engine.Core().Voters(),
		func(v kraft.Voter) bool { return NodeID(v.ID) == q.cfg.NodeID })
	if status.Leader == q.cfg.NodeID && s.Role != kraft.Leader {
		status.Leader = -1
	}
	for i, at := range s.LeaderEndpoints {
		if status.Leader >= 0 && (i == 0 || at.Name == q.cfg.listenerName()) {
			status.LeaderAddr = net.JoinHostPort(at.Host, strconv.Itoa(int(at.Port)))
		}
	}
	if status.Applied >= status.HighWatermark {
		q.caughtUpAt.Store(new(q.engine.Core().CaughtUpAt()))
	}
	old := q.published.Load()
	if old != nil && old.status == status {
		return
	}
	q.published.Store(&publishedStatus{
		status: status, voters: q.engine.Core().Voters(), replaced: make(chan struct{}),
	})
	if old != nil {
		close(old.replaced)
	}
}

// Status returns the state after the latest round.
func (q *Quorum) Status() Status { return q.published.Load().status }

// Voters returns the voter set after the latest round. The caller must not change it.
func (q *Quorum) Voters() []kraft.Voter { return q.published.Load().voters }

// Await waits until the status satisfies ok, and returns that status.
func (q *Quorum) Await(ctx context.Context, ok func(Status) bool) (Status, error) {
	for {
		v := q.published.Load()
		if ok(v.status) {
			return v.status, nil
		}
		select {
		case <-v.replaced:
		case <-ctx.Done():
			return v.status, ctx.Err()
		case <-q.done:
			return v.status, ErrClosed
		}
	}
}

// Leader returns the current leader, -1 if none is known, and the epoch.
func (q *Quorum) Leader() (id NodeID, epoch int32) {
	s := q.Status()
	return s.Leader, s.Epoch
}

// HighWatermark returns the first offset that is not known to be committed, or -1 if that is unknown.
func (q *Quorum) HighWatermark() int64 { return q.Status().HighWatermark }

// Stalled returns how long the current round or disk job has lasted, whichever is longer, or zero. They take
// long only when the metadata disk is slow, stalled or full. Status is out of date during a round.
func (q *Quorum) Stalled() (longest time.Duration) {
	for _, began := range [...]*time.Time{q.roundBegan.Load(), q.disk.jobBegan.Load()} {
		if began != nil {
			longest = max(longest, time.Since(*began))
		}
	}
	return longest
}

// LeaderHeardAt returns when a leader last answered a fetch of this node, or the zero time. Unlike most
// methods here, only the Machine may call it.
func (q *Quorum) LeaderHeardAt() time.Time { return q.engine.Core().LeaderHeardAt() }

// Applied returns the end and the last epoch of what has been applied, including the control records, which
// the Machine does not see. Only the Machine may call it.
func (q *Quorum) Applied() (end int64, epoch int32) {
	return int64(q.engine.applied), int32(q.engine.lastEpoch)
}

// HasRecord reports whether the log has a record of that epoch at that offset. Only the Machine may call it.
func (q *Quorum) HasRecord(offset int64, epoch int32) bool {
	log := q.engine.Core().State().Log
	return log.InEpoch(kraft.Offset(offset), kraft.Epoch(epoch))
}

// PipelineWidth is kraft.Core.PipelineWidth. Only the Machine may call it.
func (q *Quorum) PipelineWidth() int { return q.engine.Core().PipelineWidth() }

// IsCurrentSince reports whether the Machine has everything that its leader knew to be committed at time t,
// which is in the past. A leader may have been replaced during a stall, so it counts only once a majority
// has its whole log.
func (q *Quorum) IsCurrentSince(t time.Time) bool {
	if q.roundBegan.Load() == nil { // This comes first, because the status is out of date during a round.
		if s := q.Status(); s.Active && s.Applied >= s.LogEnd {
			return true
		}
	}
	at := q.caughtUpAt.Load()
	return at != nil && at.After(t)
}
