package broker

import (
	"context"

	"github.com/kalda/kalda/internal/core/txn"
)

// WriteMarkers implements coordinator.Outbox.
func (b *Broker) WriteMarkers(
	ctx context.Context, m *txn.Markers, coordinatorEpoch int32, done func(*txn.MarkersDone),
) {
	b.txnClient.WriteMarkers(ctx, m, coordinatorEpoch, done)
}
