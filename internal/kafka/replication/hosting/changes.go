package hosting

import (
	"slices"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/kafka/logdirs"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// Any lock of a partition or of its log may be held by a write that hangs. So the goroutine that applies the
// metadata takes none. It submits each change to the partition's queue, which another goroutine works off in
// order. It waits for the queues as long as their directory responds, however slowly, so a hang costs it one
// wait until the stall is detected. The queues of that directory are then deferred: they go on in the
// background, and nobody waits for one until it has been empty again.

const (
	// One goroutine for each directory works off the queues of an update. If none of the awaited queues ends
	// for ticksBeforeMoreWorkers, more join it, so that a locked partition does not hold up the others. They
	// get another tick before a directory that does not respond has its queues deferred.
	awaitTick              = 100 * time.Millisecond
	ticksBeforeMoreWorkers = 2
	// maxWorkers bounds the goroutines of a pool, and so the logs that a directory loads at once.
	maxWorkers = 16
	// maxQueuedChanges bounds a queue.
	maxQueuedChanges = 256
)

type changeKind uint8

const (
	changeRole    changeKind = iota
	changeConfig             // The log gets the partition's current configuration.
	changeCatchUp            // The replica has caught up, and starts to lead.
	changeRemoval            // The replica stops for good, and its log is deleted.
)

// change is one step in the life of a replica.
type change struct {
	kind        changeKind
	state       *meta.Partition // with active, the role after a changeRole or a changeRemoval; otherwise nil
	active      bool
	leaderEpoch int32 // of a changeCatchUp
}

// changeQueue holds the changes of one partition. changeQueues.mu guards the fields after done.
type changeQueue struct {
	p    *partition.Partition
	pool *workerPool
	done chan struct{} // closed once all changes are applied; later ones get a new queue

	waiting  []change // oldest first, without the one that is being applied
	lastRole change   // the latest change with a state
	deferred bool
}

// workerPool works off the queues of one directory. changeQueues.mu guards the fields after dir.
type workerPool struct {
	dir *logdirs.Dir // nil for the partitions that may wait for any directory; see logdirs.Set.SoleDirOf

	ready   []*changeQueue // those that no worker has taken yet, oldest first; at most one for each partition
	workers int
}

// changeQueues holds the queues that are not done.
type changeQueues struct {
	mu     sync.Mutex
	queues map[*partition.Partition]*changeQueue
	pools  map[*logdirs.Dir]*workerPool
}

// changeBatch lists the queues that the caller of submit must pass to await.
type changeBatch []*changeQueue

// push adds a change, unless one that still waits has the same effect.
//
// Roles are not merged until the queue is full, because a replica's doubt and its catch-up depend on the
// previous state. From then on the newest role replaces the one before it, as if the broker had fetched both
// changes at once.
func (q *changeQueue) push(c change) {
	if c.kind != changeRole && slices.Contains(q.waiting, c) {
		return
	}
	if c.kind == changeRole && (c == q.lastRole || len(q.waiting) >= maxQueuedChanges) {
		for i, earlier := range slices.Backward(q.waiting) {
			if earlier.kind == changeRole {
				q.waiting = slices.Delete(q.waiting, i, i+1)
				break
			}
		}
	}
	q.waiting = append(q.waiting, c)
	if c.state != nil {
		q.lastRole = c
	}
}

// announceRole lets requests see the role that a deferred queue leads to.
func (q *changeQueue) announceRole() {
	if q.deferred && q.lastRole.state != nil {
		q.p.DeferRole(q.lastRole.state, q.lastRole.active)
	}
}

func (q *changeQueue) isDone() bool {
	select {
	case <-q.done:
		return true
	default:
		return false
	}
}

// submit queues a change of p, and adds the queue to the batch unless it is deferred.
func (h *Host) submit(batch *changeBatch, p *partition.Partition, c change) {
	h.changes.mu.Lock()
	defer h.changes.mu.Unlock()
	q := h.changes.queues[p]
	if c.kind == changeRole && (q == nil || q.lastRole.state == nil) && hasRole(p, c) {
		return
	}
	if q == nil {
		q = h.changes.add(p, h.dirs.SoleDirOf(p))
	}
	q.push(c)
	q.announceRole()
	if !q.deferred {
		*batch = append(*batch, q)
	}
}

// add gives p an empty queue in the pool of dir. The caller holds mu.
func (qs *changeQueues) add(p *partition.Partition, dir *logdirs.Dir) *changeQueue {
	if qs.pools[dir] == nil {
		qs.pools[dir] = &workerPool{dir: dir}
	}
	q := &changeQueue{p: p, pool: qs.pools[dir], done: make(chan struct{})}
	q.pool.ready = append(q.pool.ready, q)
	qs.queues[p] = q
	return q
}

func hasRole(p *partition.Partition, c change) bool {
	role := p.Role()
	return role.Partition == c.state && c.active != role.Stopped()
}

// latestState returns the newest state that the partition was given, whether queued or applied.
func (h *Host) latestState(p *partition.Partition) *meta.Partition {
	h.changes.mu.Lock()
	defer h.changes.mu.Unlock()
	if q := h.changes.queues[p]; q != nil && q.lastRole.state != nil {
		return q.lastRole.state
	}
	return p.Role().Partition
}

// await has the queues worked off, and returns when each is done or deferred.
func (h *Host) await(batch changeBatch) {
	if len(batch) == 0 {
		return
	}
	h.addWorkers(1)
	ticker := time.NewTicker(awaitTick)
	defer ticker.Stop()
	for ticks := 0; len(batch) > 0; {
		select {
		case <-batch[0].done:
			batch, ticks = batch[1:], 0
		case <-ticker.C:
			ticks++
		}
		switch {
		case ticks == ticksBeforeMoreWorkers:
			h.addWorkers(maxWorkers)
		case ticks > ticksBeforeMoreWorkers && h.isStalled(batch[0].pool):
			batch, ticks = h.deferQueuesOf(batch[0].pool, batch), 0
		}
	}
}

func (h *Host) isStalled(pool *workerPool) bool {
	if pool.dir == nil {
		return h.dirs.AnyStalled()
	}
	return pool.dir.Unresponsive()
}

// deferQueuesOf defers the queues of a batch that are in pool, and returns the others.
func (h *Host) deferQueuesOf(pool *workerPool, batch changeBatch) (others changeBatch) {
	for _, q := range batch {
		if q.pool == pool {
			h.deferQueue(q)
		} else {
			others = append(others, q)
		}
	}
	return others
}

func (h *Host) deferQueue(q *changeQueue) {
	h.changes.mu.Lock()
	defer h.changes.mu.Unlock()
	if q.isDone() || q.deferred {
		return
	}
	q.deferred = true
	q.announceRole()
	h.limitedLog.Warn("deferring the changes of a partition until its log directory responds",
		"partition", q.p.String())
}

// addWorkers starts up to n more workers in each pool that has queues for them. Close waits for them.
func (h *Host) addWorkers(n int) {
	h.changes.mu.Lock()
	defer h.changes.mu.Unlock()
	for _, pool := range h.changes.pools {
		for range min(n, len(pool.ready), maxWorkers-pool.workers) {
			pool.workers++
			h.wg.Go(func() { h.work(pool) })
		}
	}
}

// work returns when the pool has no queue left to take.
func (h *Host) work(pool *workerPool) {
	h.changes.mu.Lock()
	defer h.changes.mu.Unlock()
	for len(pool.ready) > 0 {
		q := pool.ready[0]
		pool.ready = pool.ready[1:]
		h.workOff(q)
	}
	pool.ready = nil // The array refers to removed partitions.
	pool.workers--
}

// workOff applies a queue's changes. The caller holds changeQueues.mu, which is released for each change.
func (h *Host) workOff(q *changeQueue) {
	for len(q.waiting) > 0 {
		c := q.waiting[0]
		q.waiting = q.waiting[1:]
		h.changes.mu.Unlock()
		h.applyChange(q.p, c)
		h.changes.mu.Lock()
	}
	delete(h.changes.queues, q.p)
	q.p.Roles.ClearDeferred()
	close(q.done)
}

// applyChange may wait for a disk.
func (h *Host) applyChange(p *partition.Partition, c change) {
	old := p.Role()
	switch c.kind {
	case changeRole:
		if !hasRole(p, c) {
			p.SetRole(c.state, c.active)
			h.onRoleChange(p, old)
		}
	case changeConfig:
		p.ApplyConfig()
	case changeCatchUp:
		p.FinishCatchUp(c.leaderEpoch)
		h.onRoleChange(p, old)
	case changeRemoval:
		p.Remove()
		h.onRoleChange(p, old)
		h.dirs.DeleteLog(p)
	}
}
