package broker

import (
	"github.com/kalda/kalda/internal/kafka/broker/produce"
	"github.com/kalda/kalda/internal/kafka/wire"
)

func (b *Broker) serveProduce(r *wire.Request) {
	if produce.IsConditional(r) {
		produce.ServeConditional(&b.state, r)
		return
	}
	produce.Serve(&b.state, r)
}
