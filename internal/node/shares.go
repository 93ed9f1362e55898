package node

import (
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/kafka/coordinator"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// shares lends the coordinator to the broker, as groups does.
type shares struct{ *coordinator.Shares }

// Lead implements broker.Shares.
func (s shares) Lead(number, epoch int32, log partition.Leadership) {
	s.Shares.Lead(number, epoch, log)
}

func (n *Node) buildShares() shares {
	c := n.cfg
	cfg := coordinator.Config{
		LoadBuffer:   c.Int("share.coordinator.load.buffer.size"),
		WriteTimeout: millis(c.Scope, "share.coordinator.write.timeout.ms"),
		Linger:       millis(c.Scope, "share.coordinator.append.linger.ms"),
		MaxBatch:     c.Int("message.max.bytes"),
		Codec:        batch.Codec(c.Int("share.coordinator.state.topic.compression.codec")),
		KeepBuffer:   func() int { return int(n.shareBuffer.Load()) },
		Log:          n.logs.Named("share-coordinator"),
	}
	return shares{coordinator.NewShares(cfg, c.Int("share.coordinator.snapshot.update.records.per.snapshot"))}
}
