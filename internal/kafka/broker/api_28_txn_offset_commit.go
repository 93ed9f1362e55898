package broker

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/broker/serving"
	"github.com/kalda/kalda/internal/kafka/coordinator/txnclient"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// offsetsImplicitAddSince is the first version of TxnOffsetCommit that implicitly adds the group's partition
// of __consumer_offsets to the transaction.
const offsetsImplicitAddSince = 5

func (b *Broker) serveTxnOffsetCommit(r *wire.Request, req *kmsg.TxnOffsetCommitRequest) {
	in, resp, codeFields := b.prepareTxnOffsetCommit(b.permissions(r), req)
	answer := func(out *group.PartitionCodes) {
		out.Code = downgradeTxnCommitCode(out.Code, req.Version)
		setErrorCodes(codeFields, out)
		r.Reply(resp)
	}
	if len(in.Offsets) == 0 {
		r.Reply(resp)
		return
	}
	fail := func(code kerr.Code) { answer(&group.PartitionCodes{Code: code}) }
	if req.Group == "" {
		fail(kerr.InvalidGroupID)
		return
	}
	index, ok := b.groupPartition(req.Group)
	p := b.Partition(offsetsTopic, index)
	if !ok || p == nil || !p.IsLeader() {
		fail(kerr.NotCoordinator)
		return
	}
	b.lastTxnOffsetCommit.Store(r.Received.UnixMilli())
	addsPartition := req.Version >= offsetsImplicitAddSince
	// As for Produce, the transaction coordinator may have to confirm that the group's partition of
	// __consumer_offsets is in the transaction. guard is KIP-890's verification guard.
	guard, needsVerification, code := p.BeginVerification(in.ProducerID, in.ProducerEpoch, addsPartition, nil)
	if code != kerr.None {
		fail(toCoordinatorError(code))
		return
	}
	in.Guard = uint64(guard)
	commit := func() { submitToGroup(b, in.Group, in, answer) }
	if !needsVerification {
		commit()
		return
	}
	v := &txnclient.Verification{
		TransactionalID: req.TransactionalID, ProducerID: in.ProducerID, Epoch: in.ProducerEpoch,
		Add: addsPartition, Partitions: []txnclient.GuardedPartition{{Partition: p, Guard: guard}},
	}
	b.state.TxnClient.VerifyPartitions(v, func(codes []kerr.Code) {
		if codes[0] != kerr.None {
			fail(toCoordinatorError(codes[0]))
			return
		}
		commit()
	})
}

// downgradeTxnCommitCode replaces an error code that the clients of a version of TxnOffsetCommit do not know
// with one that they do.
func downgradeTxnCommitCode(code kerr.Code, version int16) kerr.Code {
	switch {
	case code == kerr.CoordinatorLoadInProgress && version < 2:
		return kerr.CoordinatorNotAvailable
	case code == kerr.TransactionAbortable && version < 4:
		return kerr.InvalidTxnState
	}
	return code
}

// toCoordinatorError translates the error of a partition or a verification into one that a client expects
// from a group coordinator.
func toCoordinatorError(code kerr.Code) kerr.Code {
	switch code {
	case kerr.NotEnoughReplicas, kerr.UnknownTopicOrPartition:
		return kerr.CoordinatorNotAvailable
	case kerr.NotLeaderOrFollower, kerr.KafkaStorageError:
		return kerr.NotCoordinator
	}
	return code
}

// prepareTxnOffsetCommit returns the coordinator's input, the response, and a pointer into the response for
// the error code of each offset in the input, as prepareOffsetCommit does for OffsetCommit.
func (b *Broker) prepareTxnOffsetCommit(client authorizer.Session, req *kmsg.TxnOffsetCommitRequest) (
	*group.TxnCommit, *kmsg.TxnOffsetCommitResponse, []*int16,
) {
	img := b.Image()
	in := &group.TxnCommit{ProducerID: req.ProducerID, ProducerEpoch: req.ProducerEpoch}
	in.Group, in.Member, in.Instance, in.Generation = req.Group, req.MemberID, req.InstanceID, req.Generation
	in.SupportsMemberEpochs, in.Retention = req.Version >= 6, -1
	resp := kmsg.NewPtrTxnOffsetCommitResponse()
	resp.Topics = make([]kmsg.TxnOffsetCommitResponseTopic, len(req.Topics))
	var codeFields []*int16
	denied := authorizeTxnAndGroup(client, req.TransactionalID, req.Group)
	for i := range req.Topics {
		t, out := &req.Topics[i], &resp.Topics[i]
		out.Topic, out.TopicID = t.Topic, t.TopicID
		out.Partitions = make([]kmsg.TxnOffsetCommitResponseTopicPartition, len(t.Partitions))
		lookup := serving.TopicLookup{Code: denied}
		if denied == kerr.None {
			lookup = serving.LookupAuthorized(client, img, req.Version >= 6, t.Topic, t.TopicID)
		}
		for j := range t.Partitions {
			p, out := &t.Partitions[j], &out.Partitions[j]
			out.Partition = p.Partition
			if code := lookup.CheckPartition(p.Partition); code != kerr.None {
				out.ErrorCode = int16(code)
				continue
			}
			in.Offsets = append(in.Offsets, b.offsetToCommit(lookup, p.Partition, p.Offset, p.LeaderEpoch, p.Metadata))
			codeFields = append(codeFields, &out.ErrorCode)
		}
	}
	return in, resp, codeFields
}

// ShutdownLinger returns how long a stopping broker should stay listed in Metadata responses after other
// brokers have taken over its groups. A transactional librdkafka producer hangs if its group's coordinator
// disappears from the metadata before the producer has received NOT_COORDINATOR (librdkafka issue 5511).
// Apache's broker stays listed for about one broker heartbeat interval. The result is zero unless this broker
// has served a TxnOffsetCommit in the last minute and another broker is active.
func (b *Broker) ShutdownLinger() time.Duration {
	if time.Since(time.UnixMilli(b.lastTxnOffsetCommit.Load())) < time.Minute {
		for other := range b.Image().Brokers() {
			if other.Active() && other.ID != b.cfg.NodeID {
				return 2 * time.Second
			}
		}
	}
	return 0
}
