package coordinator

import (
	"log/slog"
	"time"

	"github.com/kalda/kalda/internal/core/share"
)

// Shares is the share coordinator, which runs over __share_group_state.
type Shares struct {
	Runtime[share.Input, *share.Answer]
	Metrics *Metrics
}

// NewShares returns the share coordinator. It writes a snapshot of a share partition after updatesPerSnapshot
// updates.
func NewShares(cfg Config, updatesPerSnapshot int) *Shares {
	cfg.Topic = "__share_group_state"
	r := newRuntime(cfg, func(s *shard[share.Input, *share.Answer]) Core[share.Input, *share.Answer] {
		return &shareCore{share.NewCoordinator(updatesPerSnapshot), s.rt.cfg.Log}
	})
	return &Shares{Runtime: r, Metrics: &r.Metrics}
}

// shareCore adapts share.Coordinator to the Core interface. It has no timers: periodic work, such as
// share.SnapshotColdPartitions, arrives as requests.
type shareCore struct {
	*share.Coordinator
	log *slog.Logger
}

func (c *shareCore) ReplayTxnMarker(int64, bool) {}

func (c *shareCore) Loaded(time.Time) {}

func (c *shareCore) Tick(time.Time) {}

func (c *shareCore) Deadline() time.Time { return time.Time{} }

func (c *shareCore) Drain() Effects[*share.Answer] {
	e := c.Coordinator.Drain()
	for _, r := range e.Rewinds {
		c.log.Warn("a partition has lost records that a share group had received; the group moves back to the first new record",
			"group", r.Group, "topic", r.TopicID, "partition", r.Partition, "from", r.From, "to", r.To)
	}
	out := Effects[*share.Answer]{Append: e.Append}
	for _, at := range e.Splits {
		out.Splits = append(out.Splits, Split{Records: at.Records, Mark: at.Mark})
	}
	for _, r := range e.Replies {
		out.Replies = append(out.Replies, Reply[*share.Answer](r))
	}
	return out
}
