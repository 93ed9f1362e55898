package partition

import (
	"time"

	"github.com/kalda/kalda/internal/core/meta"
)

// stallPollInterval is how often TrySetRole asks whether the directory has stalled while it waits for the
// mutex.
const stallPollInterval = 10 * time.Millisecond

// TrySetRole is SetRole, except that it changes nothing and returns false if stalled reports true while it
// waits for the mutex.
func (p *Partition) TrySetRole(state *meta.Partition, active bool, stalled func() bool) bool {
	if !p.mu.TryLock() && !p.lockUnless(stalled) {
		return false
	}
	var n Notifications
	defer n.Wake()
	defer p.mu.Unlock()
	p.setRole(state, active, &n)
	return true
}

// lockUnless locks mu, or returns false once stalled reports true. A wait for a sync.Mutex cannot be
// cancelled, so another goroutine waits, and either passes the mutex on or releases it.
func (p *Partition) lockUnless(stalled func() bool) bool {
	locked, cancelled := make(chan struct{}), make(chan struct{})
	go func() {
		p.mu.Lock()
		select {
		case locked <- struct{}{}:
		case <-cancelled:
			p.mu.Unlock()
		}
	}()
	ticker := time.NewTicker(stallPollInterval)
	defer ticker.Stop()
	for {
		select {
		case <-locked:
			return true
		case <-ticker.C:
			if stalled() {
				close(cancelled)
				return false
			}
		}
	}
}

// AwaitUnlocked returns when the operation that holds the mutex has ended.
func (p *Partition) AwaitUnlocked() {
	p.mu.Lock()
	defer p.mu.Unlock()
}

// DeferRole records the arguments of a TrySetRole that is postponed because the directory has stalled. It
// does not take mu. If the new role ends the current leadership, LeadershipEnded is true from now on.
func (p *Partition) DeferRole(state *meta.Partition, active bool) {
	p.deferredRole.Store(&Role{Partition: state, Leading: active && state.Leader == p.env.NodeID})
	p.consumers.ResumeSessions()
}

// ClearDeferredRole is called when the role of the last DeferRole has been set.
func (p *Partition) ClearDeferredRole() { p.deferredRole.Store(nil) }

// DeferredRole returns the role of the last DeferRole, which is postponed because the log directory has
// stalled, or nil. Only its state and Leading are set.
func (p *Partition) DeferredRole() *Role { return p.deferredRole.Load() }

// EndEpochsBefore records that another broker leads in the given epoch, before that change is applied. It
// does not take mu.
func (p *Partition) EndEpochsBefore(leaderEpoch int32) {
	for known := p.endedBefore.Load(); known < leaderEpoch; known = p.endedBefore.Load() {
		p.endedBefore.CompareAndSwap(known, leaderEpoch)
	}
	if p.LeadershipEnded() {
		p.consumers.ResumeSessions()
	}
}

// LeadershipEnded reports whether Role still says that this replica leads, although the controller has ended
// that leadership. That happens while a stalled log directory postpones the change of role; see DeferRole
// and EndEpochsBefore.
func (p *Partition) LeadershipEnded() bool {
	next := p.DeferredRole()
	r := p.Role()
	deferredRoleEndsIt := next != nil && (!next.Leading || next.LeaderEpoch != r.LeaderEpoch)
	return r.Leading && (deferredRoleEndsIt || r.LeaderEpoch < p.endedBefore.Load())
}
