package kafkaquery

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
)

// Setting is the effective value of a key, and where it comes from. A broker withholds sensitive values.
type Setting = kmsg.DescribeConfigsResponseResourceConfig

// TopicSettings returns a topic's settings on its first partition's leader that is known. Other brokers
// differ if their configuration files do.
func (c *Cluster) TopicSettings(ctx context.Context, t *meta.Topic) ([]Setting, error) {
	leader := meta.NoNode
	for _, p := range t.Partitions {
		leader = p.Leader
		if leader != meta.NoNode {
			break
		}
	}
	return c.settings(ctx, leader, kmsg.ConfigResourceTypeTopic, t.Name)
}

// BrokerSettings returns a broker's settings.
func (c *Cluster) BrokerSettings(ctx context.Context, id meta.NodeID) ([]Setting, error) {
	return c.settings(ctx, id, kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(id)))
}

func (c *Cluster) settings(
	ctx context.Context, broker meta.NodeID, kind kmsg.ConfigResourceType, name string,
) ([]Setting, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}}
	resp, err := req.RequestWith(ctx, c.broker(broker))
	switch {
	case err != nil:
	case len(resp.Resources) != 1:
		err = errors.New("the response lacks the requested resource")
	case resp.Resources[0].ErrorCode != 0:
		err = kerr.FromWire(resp.Resources[0].ErrorCode)
	default:
		return resp.Resources[0].Configs, nil
	}
	return nil, fmt.Errorf("settings: %w", err)
}

// Move is a partition reassignment in progress. Replicas includes those being added and removed.
type Move struct {
	ident.TopicPartition
	Replicas, Adding, Removing []meta.NodeID
}

// Moves returns the reassignments in the metadata image, which is enough in KRaft mode.
func (c *Cluster) Moves() (moves []Move) {
	for t := range c.Topics {
		for i, p := range t.Partitions {
			if p.Reassigning() {
				tp := ident.TopicPartition{Topic: t.Name, Partition: int32(i)}
				moves = append(moves, Move{tp, p.Replicas, p.Adding, p.Removing})
			}
		}
	}
	return moves
}

// AskForMoves gets the reassignments from the controller in ZooKeeper mode, where no other broker knows all.
// They complete the metadata image, so the node asks under its own identity.
func (c *Cluster) AskForMoves(ctx context.Context, controller meta.NodeID) (moves []Move, err error) {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	resp, err := req.RequestWith(ctx, c.pool.node.broker(controller))
	if err == nil {
		err = kerr.FromWire(resp.ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("the controller did not list the reassignments: %w", err)
	}
	for _, t := range resp.Topics {
		if !c.lists(acl.Topic, t.Topic) {
			continue
		}
		for _, p := range t.Partitions {
			moves = append(moves, Move{
				ident.TopicPartition{Topic: t.Topic, Partition: p.Partition},
				meta.ConvertIDs[meta.NodeID](p.Replicas), meta.ConvertIDs[meta.NodeID](p.AddingReplicas),
				meta.ConvertIDs[meta.NodeID](p.RemovingReplicas),
			})
		}
	}
	return moves, nil
}
