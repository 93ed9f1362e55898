package controller

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
)

// raiseLeaderEpochs serves an AlterPartition request with tags.RaiseEpochs. The response names no
// partitions, which distinguishes it from that of a controller that does not know the tag.
func (c *Controller) raiseLeaderEpochs(r *request, q *kmsg.AlterPartitionRequest) {
	p := c.Planner(r.w)
	var recs [][]byte
	seen := partitionSet[meta.UUID]{}
	for _, t := range q.Topics {
		for _, part := range t.Partitions {
			more, code := p.RaiseLeaderEpoch(meta.NodeID(q.BrokerID), t.TopicID, part.Partition, part.LeaderEpoch)
			if code != kerr.None || !seen.add(t.TopicID, part.Partition) {
				r.reply(Refuse(q, kerr.InvalidRequest, ""))
				return
			}
			recs = append(recs, more...)
		}
	}
	c.cfg.Logger.Warn("raising leader epochs above those in a broker's logs, which are newer than the metadata",
		"broker", q.BrokerID, "partitions", len(recs))
	c.commitAndReplyUnlimited(r, recs, &kmsg.AlterPartitionResponse{Version: q.Version})
}
