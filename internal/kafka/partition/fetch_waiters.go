package partition

import (
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/kafka/waiting"
)

// enoughForAnyFetch is a byte count that satisfies any fetch.min.bytes. A fetch that is woken too early
// counts the available bytes itself, and waits again.
const enoughForAnyFetch = 1 << 30

// Waiters returns the list that is woken when Bound(isolation) moves.
func (p *Partition) Waiters(isolation Isolation) *waiting.List {
	if isolation == ReadLogEnd {
		return &p.followers
	}
	return &p.consumers
}

// RemoteChangeCount changes whenever a read that got ErrRemotePending may succeed.
func (p *Partition) RemoteChangeCount() uint64 { return p.remoteVersion.Load() }

// OnRemoteProgress wakes the readers that wait for the remote tier, so that they try again.
func (p *Partition) OnRemoteProgress() {
	p.remoteVersion.Add(1)
	p.consumers.WakeAll()
}

// idleFollower is a follower whose fetch session has suspended this partition.
type idleFollower struct {
	id     meta.NodeID
	logEnd batch.Offset
	watch  *waiting.Watch
}

// resumeIdleFollowers ends all suspensions, but wakes no parked fetch. The caller holds mu.
func (p *Partition) resumeIdleFollowers() {
	if p.leader != nil {
		for _, f := range p.idleFollowers {
			p.leader.OnSkippedFetch(f.id, f.logEnd, f.watch.Queue.LastFetch())
		}
	}
	clear(p.idleFollowers)
	p.idleFollowers = p.idleFollowers[:0]
	p.followers.ResumeSessions()
}

// wakeFollowers makes all followers' fetches read the partition again. The caller holds mu.
func (p *Partition) wakeFollowers() {
	p.resumeIdleFollowers()
	p.followers.WakeAll()
}
