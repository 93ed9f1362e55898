package broker

import (
	"context"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/obs"
)

// Start starts the background work.
func (b *Broker) Start() {
	b.host.Start()
	if b.remote != nil {
		b.remote.Start()
	}
	if b.cfg.ControlPlane == nil {
		b.wg.Go(func() { b.creator.GrowInternalTopics(b.stop) }) // Only KRaft mode has lone nodes.
	} else {
		b.producerIDs.Allocate(func(int64, kerr.Code) {}) // With a block at hand, producers can start while ZooKeeper is down.
	}
	b.every(obs.HistoryInterval, b.sampleThroughput)
	if b.cfg.Shares != nil {
		b.every(b.cfg.ShareRefresh, func() { b.shareCleaner.SnapshotColdState(b.cfg.ShareRefresh) })
		b.every(b.cfg.SharePrune, func() { b.shareCleaner.Prune(&b.wg, b.stop) })
	}
}

// every runs a task periodically until the broker stops.
func (b *Broker) every(interval time.Duration, task func()) {
	b.wg.Go(func() {
		for {
			if !clock.Sleep(b.stop, interval) {
				return
			}
			task()
		}
	})
}

// Close stops the background work, flushes and closes the logs and marks the shutdown as clean. No request
// may be served any more.
func (b *Broker) Close(context.Context) error {
	close(b.stop)
	b.closeCoordination()
	b.closeRemoteTier()
	b.wg.Wait()
	return b.host.Close()
}
