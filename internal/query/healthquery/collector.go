package healthquery

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/memory"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
)

// Collector observes a Kafka cluster. It runs one collection at a time.
type Collector struct {
	Brokers *Links
	// TryDial connects to an address without TLS, and closes the connection at once.
	TryDial func(ctx context.Context, addr string) error
	// Origin asks the node whose metadata is examined for its report and its view of the control plane.
	Origin func(context.Context) (Answer, error)
	// Controller reaches the active controller in KRaft mode, directly or through a broker.
	Controller kmsg.Requestor
	// KnowsMoves says that the metadata marks the replicas that are being added, as a KRaft image does.
	KnowsMoves bool
	// OwnShare limits the collection to the share of the node Self, which neighbours.go describes.
	OwnShare bool
	Self     meta.NodeID
	Memory   memory.Limit

	groups     groupSurveys
	missesSelf atomic.Bool
}

// MissesSelf reports whether the node did not answer its own last call. It cannot examine its groups then.
func (k *Collector) MissesSelf() bool { return k.missesSelf.Load() }

// Collect adds the nodes' own answers to a cluster's metadata.
func (k *Collector) Collect(ctx context.Context, c *health.Cluster) {
	k.Brokers.Retain(func(id meta.NodeID) bool { return c.Broker(id) != nil })
	var calls sync.WaitGroup
	var coordinators map[meta.NodeID]bool
	calls.Go(func() { coordinators = k.observeBrokers(ctx, c) })
	var quorumErr error
	if !c.ZooKeeperMode {
		calls.Go(func() { c.Quorum, quorumErr = describeQuorum(ctx, k.Controller) })
	}
	origin, originErr := k.Origin(ctx)
	calls.Wait()
	c.Origin, c.ControlPlane = origin.Report, origin.ControlPlane
	if originErr != nil {
		c.Gaps = append(c.Gaps, gap("the servers that hold the metadata", originErr))
	}
	k.askAboutSilentBrokers(ctx, c)
	k.observeMirrors(ctx, c)

	var controller kmsg.Requestor
	if c.ZooKeeperMode {
		controller = k.findZooKeeperController(c)
	} else {
		controller = k.findQuorumLeader(ctx, c, quorumErr)
	}
	if controller != nil && !k.KnowsMoves && slices.ContainsFunc(c.Topics, hasMissingReplicas) {
		if err := addMoves(ctx, controller, c.Topics); err != nil {
			c.Gaps = append(c.Gaps, gap("the reassignments", err))
		}
	}
	k.observeConsumers(ctx, c, coordinators)
}

// findZooKeeperController returns the way to the broker that is the controller, or nil.
func (k *Collector) findZooKeeperController(c *health.Cluster) kmsg.Requestor {
	if c.Ensemble == nil {
		c.Gaps = append(c.Gaps,
			health.Gap{Kind: health.Unavailable, What: "ZooKeeper", Why: "the broker does not report on it; use --zookeeper"})
	}
	switch b := c.Broker(c.Controller); {
	case b == nil:
		c.NoController = "no broker is the controller"
	case isUsable(b):
		return k.Brokers.To(b.ID, b.Addr)
	}
	return nil
}

// findQuorumLeader takes the outcome of the first DescribeQuorum, and repeats it where it may mislead. It
// returns the way to the active controller, or nil.
func (k *Collector) findQuorumLeader(ctx context.Context, c *health.Cluster, err error) kmsg.Requestor {
	controller := k.Controller
	isDenied := func(err error) bool { return gap("", err).Kind == health.Denied }
	witness := slices.IndexFunc(c.Brokers, func(b *health.Broker) bool {
		return b.Report != nil && b.Report.HasMetadata
	})
	if err != nil && !isDenied(err) && witness >= 0 { // Perhaps only the origin is cut off.
		controller = k.Brokers.To(c.Brokers[witness].ID, c.Brokers[witness].Addr)
		c.Quorum, err = describeQuorum(ctx, controller)
	}
	mayHaveDied := func(b *health.Broker) bool { return b.Contact == health.NoConnection }
	if err == nil && slices.ContainsFunc(c.Brokers, mayHaveDied) && clock.Sleep(ctx.Done(), health.SignOfLife) {
		c.Quorum, err = describeQuorum(ctx, controller)
	}
	switch {
	case err == nil:
		return controller
	case isDenied(err):
		g := gap("the quorum", err)
		g.Kind = health.DeniedQuorum
		c.Gaps = append(c.Gaps, g)
	case ctx.Err() != nil:
		c.Gaps = append(c.Gaps, gap("the quorum", err))
	default:
		c.NoController = "describing the quorum failed: " + reason(err)
	}
	return nil
}

func hasMissingReplicas(t health.Topic) bool {
	return slices.ContainsFunc(t.Partitions, func(p *meta.Partition) bool {
		return len(p.ISR) < len(p.Replicas)
	})
}

// addMoves marks the replicas that reassignments are adding.
func addMoves(ctx context.Context, controller kmsg.Requestor, topics []health.Topic) error {
	resp, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, controller)
	if err != nil {
		return err
	}
	moves := map[string][]kmsg.ListPartitionReassignmentsResponseTopicPartition{}
	for _, t := range resp.Topics {
		moves[t.Topic] = t.Partitions
	}
	for i, t := range topics {
		if len(moves[t.Name]) == 0 {
			continue
		}
		partitions := slices.Clone(t.Partitions) // They may belong to an image, which is immutable.
		for _, move := range moves[t.Name] {
			if move.Partition >= 0 && int(move.Partition) < len(partitions) {
				p := *partitions[move.Partition]
				p.Adding = meta.ConvertIDs[meta.NodeID](move.AddingReplicas)
				partitions[move.Partition] = &p
			}
		}
		topics[i].Partitions = partitions
	}
	return kerr.FromWire(resp.ErrorCode)
}
