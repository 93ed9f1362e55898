package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/core/txn"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// Origin identifies the sender of a request to the controller or a coordinator.
type Origin = authorizer.Origin

// originOf returns the origin of a client's request.
func originOf(r *wire.Request) Origin { return authorizer.OriginOf(r) }

// Forward takes requests to the active controller, wherever it is. reply is called once, perhaps before
// Forward returns, on any goroutine.
type Forward interface {
	Forward(req kmsg.Request, from Origin, reply func(kmsg.Response))
}

// Groups is the broker's view of the group coordinator.
type Groups interface {
	// Submit passes a request to the coordinator of a partition of __consumer_offsets. reply is called once, on
	// any goroutine, possibly before Submit returns.
	Submit(partition int32, in group.Input, reply func(group.Output))
	// List collects the groups of all partitions that this node coordinates.
	List(in *group.List, reply func(*group.Listed))
	// Lead is called when this node becomes the leader of a partition of __consumer_offsets.
	Lead(number, epoch int32, log partition.Leadership)
	// Resign is called when that leadership ends.
	Resign(partition, epoch int32)
	// Close resigns from all partitions and waits until no timer or write is left.
	Close()
	// Deleted removes the committed offsets of deleted topics.
	Deleted(in *group.TopicsDeleted)
}

// Transactions is the broker's view of the transaction coordinator.
type Transactions interface {
	// Submit passes a request to the coordinator of a partition of __transaction_state. reply is called once, on
	// any goroutine, possibly before Submit returns.
	Submit(partition int32, in txn.Input, reply func(txn.Output))
	// Each passes a request to all partitions that this node coordinates and that may hold state. With mustDeliver, it waits for those that are loading.
	Each(in txn.Input, mustDeliver bool, reply func([]txn.Output))
	// Lead is called when this node becomes the leader of a partition of __transaction_state.
	Lead(number, epoch int32, log partition.Leadership)
	// Resign is called when that leadership ends.
	Resign(partition, epoch int32)
	// Close resigns from all partitions and waits until no timer or write is left.
	Close()
}

// Shares is the broker's view of the share coordinator.
type Shares interface {
	// Submit passes a request to the coordinator of a partition of __share_group_state. reply is called once, on
	// any goroutine, possibly before Submit returns.
	Submit(partition int32, in share.Input, reply func(*share.Answer))
	// Each passes a request to all partitions that this node coordinates and that may hold state. With mustDeliver, it waits for those that are loading.
	Each(in share.Input, mustDeliver bool, reply func([]*share.Answer))
	// Lead is called when this node becomes the leader of a partition of __share_group_state.
	Lead(number, epoch int32, log partition.Leadership)
	// Resign is called when that leadership ends.
	Resign(partition, epoch int32)
	// Close resigns from all partitions and waits until no timer or write is left.
	Close()
}

// leadershipListener is a coordinator that follows which partitions of its topic this node leads.
type leadershipListener interface {
	Lead(number, epoch int32, log partition.Leadership)
	Resign(partition, epoch int32)
}

// coordinatorOf returns the coordinator that keeps its state in a topic, or nil.
func (b *Broker) coordinatorOf(topic string) leadershipListener {
	switch {
	case topic == offsetsTopic && b.cfg.Groups != nil:
		return b.cfg.Groups
	case topic == transactionsTopic && b.cfg.Transactions != nil:
		return b.cfg.Transactions
	case topic == shareTopic && b.cfg.Shares != nil:
		return b.cfg.Shares
	}
	return nil
}

// forward serves a request by sending it to the active controller and relaying the response.
func (b *Broker) forward(r *wire.Request) {
	req := kmsg.RequestForKey(r.Key)
	if !r.Decode(req) {
		return
	}
	b.cfg.Forward.Forward(req, originOf(r), r.Reply)
}
