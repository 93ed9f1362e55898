package sharepartition

import (
	"log/slog"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/replication/hosting"
)

// StateCleaner keeps the logs of this broker's share coordinators from growing without bound.
type StateCleaner struct {
	Host  *hosting.Host
	Image func() *meta.Image
	Log   *slog.Logger
	// Submit and SubmitToAll pass a request to the coordinator of one partition of StateTopic, and to all
	// coordinators on this broker.
	Submit      func(partition int32, in share.Input, reply func(*share.Answer))
	SubmitToAll func(in share.Input, mustDeliver bool, reply func([]*share.Answer))

	pruning sync.Map // the partitions that Prune is working on
}

// DeleteStateOfDeletedTopics has this broker's share coordinators drop the state of topics that no longer
// exist.
func (c *StateCleaner) DeleteStateOfDeletedTopics() {
	gone := func(id meta.UUID) bool {
		img := c.Image()
		return img.TopicByID(id) == nil && !c.Host.LagsBehindElection(img, StateTopic)
	}
	c.SubmitToAll(&share.DeleteTopics{IsDeleted: gone}, true, func([]*share.Answer) {})
}

// SnapshotColdState has old share state written again, so that Prune can delete the records before it.
func (c *StateCleaner) SnapshotColdState(olderThan time.Duration) {
	c.DeleteStateOfDeletedTopics() // A node that was killed may have missed a deletion.
	c.SubmitToAll(&share.SnapshotColdPartitions{OlderThan: olderThan}, false, func([]*share.Answer) {})
}

// Prune deletes the superseded records from the logs of this broker's share coordinators. Each log is pruned
// by at most one goroutine of its own, because pruning syncs and a disk may hang. The goroutines are added to
// wg, and give up when stop is closed.
func (c *StateCleaner) Prune(wg *sync.WaitGroup, stop <-chan struct{}) {
	t := c.Image().Topic(StateTopic)
	if t == nil {
		return
	}
	for n := range int32(len(t.Partitions)) {
		p := c.Host.Table().Topic(StateTopic).Partition(n)
		if p == nil || !p.IsLeader() || p.LogStart() == p.LEO() {
			continue
		}
		if _, running := c.pruning.LoadOrStore(p, true); running {
			continue
		}
		wg.Go(func() {
			defer c.pruning.Delete(p)
			answer := make(chan *share.Answer, 1)
			c.Submit(n, &share.FirstNeededOffset{}, func(out *share.Answer) { answer <- out })
			select {
			case out := <-answer:
				if out.Code == kerr.None {
					c.pruneLog(p, batch.Offset(out.Offset))
				}
			case <-stop:
			}
		})
	}
}

// pruneLog advances a log's start to an offset, but not past the high watermark.
func (c *StateCleaner) pruneLog(p *partition.Partition, to batch.Offset) {
	log := p.Log()
	to = min(to, p.HW())
	if log == nil || to <= p.LogStart() {
		return
	}
	// The snapshots that replace the records must survive a power cut, as the new start will.
	if err := log.Flush(); err != nil {
		_ = p.ReportStorageError("flush", err)
		return
	}
	if _, code := p.DeleteRecords(to); code != kerr.None {
		c.Log.Warn("cannot delete superseded share state", "partition", p.String(), "offset", to, "error", code)
	}
}
