package broker

import (
	"context"

	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/core/txn"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/txnclient"
)

// WriteMarkers implements coordinator.Outbox.
func (b *Broker) WriteMarkers(
	ctx context.Context, m *txn.Markers, coordinatorEpoch int32, done func(*txn.MarkersDone),
) {
	b.txnClient.WriteMarkers(ctx, m, coordinatorEpoch, done)
}

// writeMarker writes one partition's marker, if this node leads it. It calls done once: when the marker is
// committed, or with the error that prevents that. done must not block.
func (b *Broker) writeMarker(m *txnclient.Marker, topic string, partition int32, done func(kerr.Code)) {
	p := b.Partition(topic, partition)
	switch {
	case p == nil:
		code := kerr.UnknownTopicOrPartition
		if t := b.Image().Topic(topic); t != nil {
			code = unhostedError(len(t.Partitions), partition)
		}
		done(code)
		return
	case topic == offsetsTopic:
		b.writeOffsetsMarker(m, partition, done)
		return
	}
	raw, err := m.Batch(b.cfg.Now().UnixMilli())
	if err != nil {
		b.log.Error("cannot encode a transaction marker", "partition", p.String(), "error", err)
		done(kerr.UnknownServerError)
		return
	}
	leadership := p.Leadership()
	base, code := leadership.AppendMarker(raw, m.Version)
	if code != kerr.None {
		done(code)
		return
	}
	leadership.Await(base+batch.Offset(1), done)
}

// writeOffsetsMarker writes a marker to __consumer_offsets through the group coordinator, which must commit
// or drop the transaction's offsets.
func (b *Broker) writeOffsetsMarker(m *txnclient.Marker, partition int32, done func(kerr.Code)) {
	in := &group.EndTxn{
		ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch, Committed: m.Commit,
		CoordinatorEpoch: m.CoordinatorEpoch, Version: m.Version,
	}
	b.cfg.Groups.Submit(partition, in, func(out group.Output) {
		switch code := out.(*group.Status).Code; code {
		case kerr.CoordinatorLoadInProgress, kerr.NotCoordinator, kerr.CoordinatorNotAvailable:
			done(kerr.NotLeaderOrFollower) // The transaction coordinator retries this error.
		default:
			done(code)
		}
	})
}
