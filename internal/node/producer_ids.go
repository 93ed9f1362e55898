package node

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/broker"
	"github.com/kalda/kalda/internal/kafka/storage"
)

// producerIDGuard wraps the broker's requests to the controller, in both KRaft and ZooKeeper mode. It records
// each block of producer ids before the broker uses it, and refuses a block that was handed out before:
// partitions would acknowledge the new producer's batches as duplicates of the old producer's, and drop them.
type producerIDGuard struct {
	next broker.Forward
	n    *Node
}

// Forward implements broker.Forward.
func (g producerIDGuard) Forward(req kmsg.Request, from broker.Origin, reply func(kmsg.Response)) {
	if _, ok := req.(*kmsg.AllocateProducerIDsRequest); !ok || !from.Internal {
		g.next.Forward(req, from, reply)
		return
	}
	history := g.n.id.history
	used := history.Seen().NextProducerID // committed before the request, so no healthy block starts below it
	g.next.Forward(req, from, func(resp kmsg.Response) {
		switch block, ok := resp.(*kmsg.AllocateProducerIDsResponse); {
		case !ok || block.ErrorCode != 0:
		case block.ProducerIDStart < used:
			g.n.fail(history.ReportRollback(fmt.Sprintf("the controller hands out producer ids below %d again, although they were allocated before", used)))
			resp = &kmsg.AllocateProducerIDsResponse{ErrorCode: int16(kerr.UnknownServerError)}
		default:
			history.Record(func(s *storage.SeenMetadata) {
				s.NextProducerID = max(s.NextProducerID, block.ProducerIDStart+int64(block.ProducerIDLen))
			})
			history.Flush()
		}
		reply(resp)
	})
}
