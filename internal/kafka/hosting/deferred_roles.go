package hosting

import (
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/kafka/logdirs"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// maxDeferredRoles bounds a partition's queue of role changes. At the bound, Apply waits for the disk.
const maxDeferredRoles = 256

// roleChange holds the arguments of Partition.SetRole.
type roleChange struct {
	state  *meta.Partition
	active bool
}

// tryRoleChange applies a change and calls its callbacks. It returns false if the partition's mutex is held
// and its directory has stalled. The caller holds roleMu.
func (h *Host) tryRoleChange(p *partition.Partition, c roleChange) bool {
	old := p.Role()
	if old.Partition == c.state && c.active == (old.Leading || old.Following || old.CatchingUp) {
		return true
	}
	stalled := func() bool {
		d := logdirs.DirOf(p)
		return d != nil && (d.Stalled() || d.Failed()) // A failed directory is no longer watched for stalls.
	}
	if !p.TrySetRole(c.state, c.active, stalled) {
		return false
	}
	h.onRoleChange(p, old)
	return true
}

// deferRoleChange queues a change until the partition's mutex is free. The caller holds roleMu.
//
// No change is skipped, because a replica's doubt (see replica.Doubt) and its catch-up depend on the previous
// state. The replica and the callbacks therefore see the same sequence as if Apply had waited. A goroutine
// runs applyDeferredRoles for as long as the partition's queue is not empty.
func (h *Host) deferRoleChange(p *partition.Partition, c roleChange) {
	queue := h.deferredRoles[p]
	if len(queue) == 0 {
		h.cfg.Env.Log.Warn("deferring a change of leader or ISR until the log directory responds",
			"partition", p.String())
		h.wg.Go(func() { h.applyDeferredRoles(p) })
	} else if queue[len(queue)-1] == c {
		return
	}
	h.deferredRoles[p] = append(queue, c)
	p.DeferRole(c.state, c.active)
}

// applyDeferredRoles returns when the partition's queue is empty. Close waits for that.
func (h *Host) applyDeferredRoles(p *partition.Partition) {
	for done := false; !done; done = h.tryDeferredRoles(p) {
		p.AwaitUnlocked() // without roleMu, which the other partitions need
	}
}

// tryDeferredRoles applies queued changes in order, and reports whether none is left.
func (h *Host) tryDeferredRoles(p *partition.Partition) bool {
	h.roleMu.Lock()
	defer h.roleMu.Unlock()
	for queue := h.deferredRoles[p]; len(queue) > 0; queue = queue[1:] {
		if !h.tryRoleChange(p, queue[0]) {
			h.deferredRoles[p] = queue
			return false
		}
	}
	delete(h.deferredRoles, p)
	p.ClearDeferredRole()
	return true
}

// latestState returns the newest state that the partition was given, whether deferred or applied.
func latestState(p *partition.Partition) *meta.Partition {
	if r := p.DeferredRole(); r != nil {
		return r.Partition
	}
	return p.Role().Partition
}
