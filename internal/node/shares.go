package node

import (
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/kafka/coordinator"
)

func (n *Node) buildShares() *coordinator.Shares {
	c := n.cfg
	cfg := coordinator.Config{
		LoadBufferBytes:      n.loadBufferBytes(setting.ShareCoordinatorLoadBufferSize),
		WriteTimeout:         c.Duration(setting.ShareCoordinatorWriteTimeoutMs),
		Linger:               c.Duration(setting.ShareCoordinatorAppendLingerMs),
		MaxBatchBytes:        c.Int(setting.MessageMaxBytes),
		Codec:                batch.Codec(c.Int(setting.ShareCoordinatorStateTopicCompressionCodec)),
		MaxReusedBufferBytes: func() int { return int(n.shareBuffer.Load()) },
		Log:                  n.logs.Named("share-coordinator"),
	}
	return coordinator.NewShares(cfg, c.Int(setting.ShareCoordinatorSnapshotUpdateRecordsPerSnapshot))
}
