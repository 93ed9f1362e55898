package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/kafka/wire"
)

// serveAlterUserScram has the controller change credentials.
func (b *Broker) serveAlterUserScram(r *wire.Request) {
	b.forward(r, kmsg.NewPtrAlterUserSCRAMCredentialsRequest())
}
