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

// Origin is who sent a request, as far as the controller or a coordinator needs to know.
type Origin = authorizer.Origin

// originOf is the origin of a client's request.
func originOf(r *wire.Request) Origin { return authorizer.OriginOf(r) }

// Forward takes requests to the active controller, wherever it is. reply is called once, perhaps before
// Forward returns, on any goroutine.
type Forward interface {
	Forward(req kmsg.Request, from Origin, reply func(kmsg.Response))
}

// Groups is the group coordinator, as far as the broker calls it.
type Groups interface {
	// Submit gives a request to the shard of a partition of __consumer_offsets. reply is called once, perhaps
	// before Submit returns, on any goroutine.
	Submit(partition int32, in group.Input, reply func(group.Output))
	// List asks all shards here for their groups.
	List(in *group.List, reply func(*group.Listed))
	// Lead tells that this node now leads a partition of __consumer_offsets in an epoch.
	Lead(number, epoch int32, log partition.Leadership)
	// Resign tells that it doesn't lead it any more.
	Resign(partition, epoch int32)
	// Close resigns from all partitions and waits until no timer or write is left.
	Close()
	// Deleted tells which topics are gone, so that their offsets go too.
	Deleted(in *group.TopicsDeleted)
}

// Transactions is the transaction coordinator, as far as the broker calls it.
type Transactions interface {
	// Submit gives a request to the shard of a partition of __transaction_state. reply is called once, perhaps
	// before Submit returns, on any goroutine.
	Submit(partition int32, in txn.Input, reply func(txn.Output))
	// Each asks all shards here that may hold something.
	Each(in txn.Input, patient bool, reply func([]txn.Output))
	// Lead tells that this node now leads a partition of __transaction_state in an epoch.
	Lead(number, epoch int32, log partition.Leadership)
	// Resign tells that it doesn't lead it any more.
	Resign(partition, epoch int32)
	// Close resigns from all partitions and waits until no timer or write is left.
	Close()
}

// Shares is the share coordinator, as far as the broker calls it.
type Shares interface {
	// Submit gives a request to the shard of a partition of __share_group_state. reply is called once, perhaps
	// before Submit returns, on any goroutine.
	Submit(partition int32, in share.Input, reply func(*share.Answer))
	// Each asks all shards here that may hold something.
	Each(in share.Input, patient bool, reply func([]*share.Answer))
	// Lead tells that this node now leads a partition of __share_group_state in an epoch.
	Lead(number, epoch int32, log partition.Leadership)
	// Resign tells that it doesn't lead it any more.
	Resign(partition, epoch int32)
	// Close resigns from all partitions and waits until no timer or write is left.
	Close()
}

// leader is told which partitions of a coordinator's topic this node leads.
type leader interface {
	Lead(number, epoch int32, log partition.Leadership)
	Resign(partition, epoch int32)
}

// coordinatorOf is who coordinates over a topic, nil for nobody.
func (b *Broker) coordinatorOf(topic string) leader {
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

// forward serves a request by sending it to the controller.
func (b *Broker) forward(r *wire.Request, req kmsg.Request) {
	if !r.Decode(req) {
		return
	}
	b.cfg.Forward.Forward(req, originOf(r), r.Reply)
}
