package node

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/kafka/controller"
	"github.com/kalda/kalda/internal/kafka/storage"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/quorum"
)

// A node must not act on metadata that is older than what it has seen, as after a restore of the controllers:
//
//  1. Before the broker registers, the leader's log must hold the last batch that the broker recorded
//     (verifyHistory). If a snapshot has replaced that part of the log, the metadata must know the broker or
//     its topics. If the batch is lost, but no change that matters, the node accepts that (rejoin).
//  2. The image that holds the broker's registration must have reached the leader epochs and producer ids
//     that the broker has seen (checkRollback).
//  3. If step 1 passed or the loss is accepted, the broker has the controller raise both (repairRollback).

const (
	// verifyInterval is how often a running broker repeats step 1.
	verifyInterval = 5 * time.Second
	// maxRaisedPartitions bounds one request to raise leader epochs.
	maxRaisedPartitions = 1000
	// observeTimeout bounds the fetch of the quorum's metadata for rejoin.
	observeTimeout = 30 * time.Second
	// observerID is the node id of that fetch. With a voter's own id, it would count as an acknowledgement.
	observerID = math.MaxInt32
)

func (n *kraftNode) awaitVerifiedHistory(ctx context.Context) error {
	verified := make(chan struct{})
	n.spawn(func(ctx context.Context) error { return n.verifyHistory(ctx, verified) })
	return n.wait(ctx, verified, quorumLeader)
}

// verifyControllerHistory is step 1 for a node without the broker role, whose start does not wait for it.
func (n *kraftNode) verifyControllerHistory(ctx context.Context) error {
	if err := n.verifyHistory(ctx, make(chan struct{})); err != nil {
		return err
	}
	n.id.history.ClearRollback()
	return nil
}

// verifyHistory closes verified after step 1. A broker without the controller role then keeps repeating it,
// because the controllers may be restored while it runs. A voter's own log protects it from that.
func (n *kraftNode) verifyHistory(ctx context.Context, verified chan<- struct{}) error {
	v := n.quorum.NewVerifier(obs.RateLimited(n.logs.Named("raft")))
	defer v.Close()
	verify := func(s storage.SeenMetadata) error {
		if s.Offset == 0 {
			return nil
		}
		err := v.Verify(ctx, quorum.Position{Offset: s.Offset, Epoch: s.Epoch, Timestamp: s.Timestamp})
		if stopped := n.quorum.Err(); stopped != nil && errors.Is(err, quorum.ErrClosed) {
			return fmt.Errorf("metadata quorum: %w", stopped)
		}
		if errors.Is(err, quorum.ErrHistoryTrimmed) {
			n.historyTrimmed.Store(true)
			return nil
		}
		if !errors.Is(err, quorum.ErrHistoryLost) {
			return err
		}
		n.historyLost.Store(true)
		if n.broker == nil {
			return fmt.Errorf("%w, so most voters have lost metadata. To keep that metadata, stop all nodes and run `kalda recover-quorum` on this one. "+
				"To discard it, run `kalda recover-quorum --join`", err)
		}
		if err = n.id.history.ReportRollback(err.Error()); n.ctl != nil {
			return fmt.Errorf("%w If this controller's own log has that batch, discard that log with `kalda recover-quorum --join` instead, or rebuild the quorum from that log", err)
		}
		return err
	}
	if err := verify(n.id.history.Seen()); err != nil {
		return err
	}
	n.quorum.MarkVerified()
	for close(verified); n.ctl == nil; {
		seen, img := n.id.history.Seen(), n.image.Load()
		if !clock.Sleep(ctx.Done(), verifyInterval) {
			return nil
		}
		// Verify the newest batch first: a log that has it also has the recorded batch. The recorded batch may be
		// days old in an idle cluster, and Apache's controllers would answer with up to 8 MiB of what follows it,
		// whatever the request allows.
		newest := quorum.Position{Offset: img.Offset, Epoch: img.Epoch, Timestamp: img.Timestamp}
		if img.Offset > seen.Offset && v.Verify(ctx, newest) == nil {
			continue
		}
		if err := verify(seen); err != nil {
			return err
		}
	}
	return nil
}

// rejoin implements metadataSource.
func (n *kraftNode) rejoin(ctx context.Context) bool {
	if n.quorum == nil || !n.historyLost.Load() && !quorum.HasDiverged(n.quorum.Err()) {
		return false
	}
	current, err := n.observeQuorum(ctx)
	if err == nil {
		err = storage.JoinIfHarmless(n.fs, storage.NodeOf(n.cfg), current)
	}
	if err != nil {
		n.log.Error("this node cannot continue with the controllers' metadata by itself", "reason", err)
		return false
	}
	n.log.Warn("the controllers' metadata is older than this node's, but has the same topics, configs and access rights; this node's copy is set aside, and it follows the controllers when it starts again")
	return true
}

// observeQuorum fetches the quorum's metadata into memory, so that the node's own log stays as it is.
func (n *kraftNode) observeQuorum(ctx context.Context) (*meta.Image, error) {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	ctx, finish := context.WithCancelCause(ctx)
	defer finish(nil)
	c := quorumConfig(n.cfg, n.id)
	c.NodeID, c.Controller, c.AutoJoin = observerID, false, false
	c.FS, c.Dir, c.Logger, c.Network = vfs.NewMem(), "/metadata", n.logs.Named("raft"), n.controllerNetwork()
	loader := controller.NewLoader(func(*meta.Image, *meta.Delta) { finish(nil) }, finish, c.Logger)
	observer, err := quorum.Open(c, loader)
	if err != nil {
		return nil, err
	}
	if err := observer.Start(); err != nil {
		finish(err)
	}
	<-ctx.Done()
	if err := observer.Close(ctx); loader.Image().Offset < 0 {
		return nil, fmt.Errorf("fetching the controllers' metadata: %w", errors.Join(context.Cause(ctx), err))
	}
	return loader.Image(), nil
}

// checkKnown refuses metadata that could not be verified and has no registration of this broker. The broker
// has acted on metadata before, so it was registered, and a quorum keeps a registration until an operator
// removes it.
func (n *kraftNode) checkKnown(img *meta.Image) error {
	if img.Broker(meta.NodeID(n.cfg.NodeID)) != nil {
		return nil
	}
	return n.id.history.ReportRollback("the metadata begins with a snapshot that lacks this broker's registration, so either the broker was unregistered, or most voters have lost metadata")
}

// recordHistory records the position of an image that the node is about to act on, unless only NoOp records
// lead to it. A new epoch counts as a change, since a restored quorum would use that epoch again.
func (n *kraftNode) recordHistory(img *meta.Image, d *meta.Delta) {
	if d.Empty() && img.Epoch == n.id.history.Seen().Epoch {
		return
	}
	n.id.history.Record(func(s *storage.SeenMetadata) {
		s.NextProducerID = max(s.NextProducerID, img.NextProducerID())
		if !d.Snapshot { // A snapshot does not tell its last batch exactly.
			s.Offset, s.Epoch, s.Timestamp = img.Offset, img.Epoch, img.Timestamp
		}
	})
}

func (n *kraftNode) rollbackIn(img *meta.Image) storage.Rollback {
	return n.id.history.Compare(img, meta.NodeID(n.cfg.NodeID), img.NextProducerID())
}

// checkRollback is step 2. If it returns false without an error, the image must not be applied until step 3
// is done.
func (n *kraftNode) checkRollback(img *meta.Image) (usable bool, err error) {
	seen := n.id.history.Seen()
	verified := seen.Offset > 0 && !n.historyTrimmed.Load() // Logs that are ahead were then copied later.
	switch r := n.rollbackIn(img); {
	case r.Evidence() == "":
		n.id.history.ClearRollback()
		return true, nil
	case !seen.Accepted && !verified:
		return false, n.id.history.ReportRollback(r.Evidence())
	}
	return false, nil
}

// repairRollback is step 3. The node's image has this run's registration.
func (n *kraftNode) repairRollback(ctx context.Context) error {
	if n.broker.Image().Offset >= 0 {
		return nil
	}
	img := n.image.Load()
	r, self := n.rollbackIn(img), img.Broker(meta.NodeID(n.cfg.NodeID))
	if r.Evidence() == "" || !n.isRegistered(img) {
		return nil
	}
	n.log.Warn("the metadata is older than this broker's data; raising the leader epochs and producer ids in the metadata", "reason", r.Evidence())
	ctx, cancel := context.WithTimeout(ctx, n.cfg.Duration(setting.InitialBrokerRegistrationTimeoutMs))
	defer cancel()
	for logs := range slices.Chunk(r.Logs, maxRaisedPartitions) {
		if err := n.raiseLeaderEpochs(ctx, self, logs); err != nil {
			return fmt.Errorf("raising the leader epochs after the loss of metadata: %w", err)
		}
	}
	// The blocks that were handed out in the lost history are allocated again, and dropped.
	for next := img.NextProducerID(); next < r.NextProducerID; {
		resp, err := n.channel.Call(ctx,
			&kmsg.AllocateProducerIDsRequest{BrokerID: int32(self.ID), BrokerEpoch: self.Epoch})
		block, ok := resp.(*kmsg.AllocateProducerIDsResponse)
		if ok && block.ErrorCode != 0 {
			err = kerr.Code(block.ErrorCode)
		}
		if err != nil {
			return fmt.Errorf("skipping the producer ids from %d to %d (restart the broker to continue): %w",
				next, r.NextProducerID, err)
		}
		next = block.ProducerIDStart + int64(block.ProducerIDLen)
	}
	return nil
}

func (n *kraftNode) raiseLeaderEpochs(ctx context.Context, self *meta.Broker, logs []storage.LogAhead) error {
	req := kmsg.NewPtrAlterPartitionRequest()
	req.BrokerID, req.BrokerEpoch = int32(self.ID), self.Epoch
	req.UnknownTags.Set(tags.RaiseEpochs, []byte{})
	for _, l := range logs {
		req.Topics = append(req.Topics, kmsg.AlterPartitionRequestTopic{
			Topic: l.Topic, TopicID: l.TopicID,
			// No partition has this partition epoch, so a controller that ignores the tag changes nothing.
			Partitions: []kmsg.AlterPartitionRequestTopicPartition{
				{Partition: l.Partition, LeaderEpoch: l.Epoch, PartitionEpoch: -1},
			},
		})
	}
	resp, err := n.channel.Call(ctx, req)
	if err != nil {
		return err
	}
	switch r := resp.(*kmsg.AlterPartitionResponse); {
	case r.ErrorCode != 0:
		return kerr.Code(r.ErrorCode)
	case len(r.Topics) > 0:
		return fmt.Errorf("the active controller cannot raise the leader epochs of %s and %d more logs: run this release of Kalda on the controllers", logs[0].TopicPartition, len(logs)-1)
	}
	return nil
}
