package controller

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/tags"
)

// unreachableFor is how long a broker's report that its peers cannot reach it stays valid. The broker repeats
// it several times in that period, so a new controller needs no stored state.
const unreachableFor = 30 * time.Second

// onUnreachable serves an AlterPartition request with tags.Unreachable.
func (c *Controller) onUnreachable(r *request, q *kmsg.AlterPartitionRequest) {
	l, now := c.active, r.w.Now()
	l.unreachableAt[meta.NodeID(q.BrokerID)] = now
	unreachable := l.unreachableBrokers(now)
	var sound []meta.NodeID
	for b := range l.pending.Brokers() {
		s := l.sessions[b.ID] // None is confirmed in ZooKeeper mode, which has no heartbeats.
		isHeard := s != nil && s.confirmed && now.Sub(s.lastHeard) < c.cfg.SessionTimeout/2
		if b.Active() && isHeard && !slices.Contains(unreachable, b.ID) {
			sound = append(sound, b.ID)
		}
	}
	resp := &kmsg.AlterPartitionResponse{Version: q.Version}
	resp.UnknownTags.Set(tags.Unreachable, meta.EncodeIDs(sound))
	c.commitAndReply(r, nil, resp)
}

// unreachableBrokers drops the reports that have expired, and returns the senders of the others.
func (l *leadership) unreachableBrokers(now time.Time) []meta.NodeID {
	hasExpired := func(_ meta.NodeID, reportedAt time.Time) bool { return now.Sub(reportedAt) >= unreachableFor }
	maps.DeleteFunc(l.unreachableAt, hasExpired)
	return slices.Sorted(maps.Keys(l.unreachableAt))
}
