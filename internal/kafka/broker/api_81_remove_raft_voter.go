package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/kafka/wire"
)

// serveRemoveRaftVoter forwards the request to the leader of the metadata quorum (KIP-853).
func (b *Broker) serveRemoveRaftVoter(r *wire.Request) {
	b.forward(r, kmsg.NewPtrRemoveRaftVoterRequest())
}
