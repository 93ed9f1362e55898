package txnclient

import (
	"log/slog"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/core/txn"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// Verification asks a transaction's coordinator about partitions before the first append to them (KIP-890):
// whether they belong to the transaction or, since transaction.version 2, to add them to it.
type Verification struct {
	TransactionalID string
	ProducerID      int64
	Epoch           int16
	Add             bool // add the partitions, rather than only check them
	Partitions      []GuardedPartition
}

// GuardedPartition is a partition of a Verification, with the guard that BeginVerification returned for it.
type GuardedPartition struct {
	Partition *partition.Partition
	Guard     replica.Guard
}

// VerifyPartitions sends a Verification and calls done once, on any goroutine, with a code for each
// partition. It cancels the guards of the partitions that failed.
func (c *Client) VerifyPartitions(v *Verification, done func([]kerr.Code)) {
	in := &txn.AddPartitions{ID: v.TransactionalID, ProducerID: v.ProducerID, Epoch: v.Epoch, VerifyOnly: !v.Add}
	if v.Add {
		in.ClientVersion = 2
	}
	for _, u := range v.Partitions {
		in.Topics = append(in.Topics,
			record.TxnTopic{Topic: u.Partition.Topic(), Partitions: []int32{u.Partition.Number()}})
	}
	c.Verify(in, func(codes Codes) {
		out := make([]kerr.Code, len(v.Partitions))
		for i, u := range v.Partitions {
			out[i] = codes(u.Partition.Topic(), u.Partition.Number())
			if out[i] != kerr.None {
				u.Partition.CancelVerification(v.ProducerID, u.Guard)
			}
		}
		done(out)
	})
}

// AppendTo appends the marker to a partition that this broker leads. It calls done once: when the marker is
// committed, or with the error that prevents that.
func (m *Marker) AppendTo(p *partition.Partition, timestamp int64, log *slog.Logger, done func(kerr.Code)) {
	raw, err := m.Batch(timestamp)
	if err != nil {
		log.Error("cannot encode a transaction marker", "partition", p.String(), "error", err)
		done(kerr.UnknownServerError)
		return
	}
	leadership := p.Leadership()
	base, code := leadership.AppendMarker(raw, m.Version)
	if code != kerr.None {
		done(code)
		return
	}
	leadership.NotifyOnCommit(base+batch.Offset(1), done)
}
