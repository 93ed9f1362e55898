package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// serveAlterReplicaLogDirs starts to move replicas to other log directories of this node (KIP-113). A replica
// that does not exist here yet will be created in the requested directory. If a partition is named twice, the
// last entry counts.
func (b *Broker) serveAlterReplicaLogDirs(r *wire.Request, req *kmsg.AlterReplicaLogDirsRequest) {
	targetDirs := map[ident.TopicPartition]string{}
	var order []ident.TopicPartition
	for _, d := range req.Dirs {
		for _, t := range d.Topics {
			for _, n := range t.Partitions {
				tp := ident.TopicPartition{Topic: t.Topic, Partition: n}
				if _, known := targetDirs[tp]; !known {
					order = append(order, tp)
				}
				targetDirs[tp] = d.Dir
			}
		}
	}
	resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
	topicIndexes := map[string]int{}
	anyCancelled := false
	for _, tp := range order {
		i, known := topicIndexes[tp.Topic]
		if !known {
			i = len(resp.Topics)
			topicIndexes[tp.Topic] = i
			t := kmsg.NewAlterReplicaLogDirsResponseTopic()
			t.Topic = tp.Topic
			resp.Topics = append(resp.Topics, t)
		}
		p := kmsg.NewAlterReplicaLogDirsResponseTopicPartition()
		code, cancelled := b.LogDirs().Move(tp, targetDirs[tp])
		p.Partition, p.ErrorCode = tp.Partition, int16(code)
		resp.Topics[i].Partitions = append(resp.Topics[i].Partitions, p)
		anyCancelled = anyCancelled || cancelled
	}
	if anyCancelled {
		// A move was cancelled after its target directory had been reported to the controller. So tell the
		// controller again in which directories the replicas are.
		b.LogDirs().ReportAssignments()
	}
	r.Reply(resp)
}
