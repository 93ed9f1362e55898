package remotelog

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/core/tier"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// replica is the state of one hosted replica of a tiered topic.
type replica struct {
	*partition.Partition
	id       tiering.Partition
	counters *Counters // its topic's
	usage    atomic.Pointer[Usage]
	led      atomic.Bool               // It was the leader when a round last saw it.
	rolledAt atomic.Pointer[time.Time] // when local retention last caused a roll

	// reviewed is the topic's configuration as it was before the catalog was last refreshed. If the
	// configuration has changed since, tiering may have been off in between, and the catalog may still list
	// segments that were deleted during that time.
	reviewed atomic.Pointer[partition.Config]

	copying, confirming, deleting, restoring task

	confirmed atomic.Pointer[segmentSet] // the copies of local segments that this broker has seen in its store
	// irregular has the ids of the last segments of which a block has failed matchesMetadata, the latest
	// first. Their reads need checksums.
	irregular atomic.Pointer[[][16]byte]

	uploads  []*upload   // the unfinished copies of consecutive segments; they belong to the copying task
	retrying atomic.Bool // The copying task has ended and left an upload unfinished.
}

// task lets one goroutine at a time do a kind of work, and enforces a pause after a failure.
type task struct {
	running   atomic.Bool
	notBefore time.Time // used only by the goroutine that has set running
}

// taskKind is what the tasks of one kind share.
type taskKind struct {
	slots
	pause   time.Duration // after a failure
	failure string        // the log message for a failure
}

// start runs work for a partition in a slot of its kind, unless the task is running or pausing.
func (t *Tier) start(k *task, kind *taskKind, of fmt.Stringer, work func() error) {
	if !k.running.CompareAndSwap(false, true) {
		return
	}
	if time.Now().Before(k.notBefore) {
		k.running.Store(false)
		return
	}
	t.spawn(func() {
		defer k.running.Store(false)
		kind.run(t.ctx, func() {
			if err := work(); t.isFailure(err) {
				k.notBefore = time.Now().Add(kind.pause)
				t.limitedLog.Warn(kind.failure, "partition", of.String(), "error", err)
			}
		})
	})
}

// isFailure is false for the errors of work that has become pointless, or that the next round does anew.
func (t *Tier) isFailure(err error) bool {
	return err != nil && t.ctx.Err() == nil && !errors.Is(err, partition.ErrRoleChanged) &&
		!errors.Is(err, seglog.ErrChanged) && !errors.Is(err, seglog.ErrClosed)
}

func (t *Tier) replicaOf(p *partition.Partition) *replica {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.replicas[p]
	if r == nil {
		if t.topics[p.ID()] == nil {
			t.topics[p.ID()] = new(Counters)
		}
		r = &replica{Partition: p, id: identityOf(p), counters: t.topics[p.ID()]}
		t.replicas[p] = r
	}
	return r
}

// lineage returns partition.ErrRemotePending until the replica's catalog has been read.
func (t *Tier) lineage(r *replica) (*tier.Lineage, error) {
	log := r.Log()
	if log == nil {
		return nil, partition.ErrOffline
	}
	// The local start is read before the catalog, so the catalog has the copies that allowed the local start to
	// move there.
	l := &tier.Lineage{LocalStart: log.LocalStart(), LogEnd: log.EndOffset()}
	epochs, err := log.Epochs()
	if err != nil {
		return nil, err
	}
	l.Epochs = toEpochStarts(epochs)
	l.LogStart = log.LogStart()
	l.LocalStart = max(l.LocalStart, l.LogStart)
	var complete bool
	l.Segments, complete = t.catalogOf(r.id).segments(r.id)
	if !complete {
		return nil, partition.ErrRemotePending
	}
	return l, nil
}

func toEpochStarts(entries []seglog.EpochEntry) []tiering.EpochStart {
	epochs := make([]tiering.EpochStart, len(entries))
	for i, e := range entries {
		epochs[i] = tiering.EpochStart(e)
	}
	return epochs
}

// CopiedEnd implements partition.RemoteTier. It is computed anew for each call, because a truncation can make
// a copied segment worthless.
func (t *Tier) CopiedEnd(p *partition.Partition) (end batch.Offset, known bool) {
	if l, known := t.reviewedLineage(t.replicaOf(p)); known {
		return l.CopiedEnd(), true
	}
	return p.LocalStart(), false
}

// reviewedLineage reports false unless the catalog has been read since the topic's settings last changed.
func (t *Tier) reviewedLineage(r *replica) (l *tier.Lineage, known bool) {
	l, err := t.lineage(r)
	return l, err == nil && r.reviewed.Load() == r.Config()
}

// checkLeading returns partition.ErrRoleChanged unless the replica has led since leaderEpoch.
func (r *replica) checkLeading(leaderEpoch int32) error {
	if !r.Role().LeadsSince(leaderEpoch) || r.Roles.LeadershipEnded() || r.Offline() {
		return partition.ErrRoleChanged
	}
	return nil
}
