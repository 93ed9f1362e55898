package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/kafka/wire"
)

// serveAddRaftVoter forwards the request to the leader of the metadata quorum (KIP-853).
func (b *Broker) serveAddRaftVoter(r *wire.Request) {
	b.forward(r, kmsg.NewPtrAddRaftVoterRequest())
}
