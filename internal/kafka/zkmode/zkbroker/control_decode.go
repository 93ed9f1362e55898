package zkbroker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/zkview"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/format/znode"
)

func leaderAndISRTopics(
	req *kmsg.LeaderAndISRRequest,
) (topics []zkview.Topic, isNew map[ident.TopicPartition]bool) {
	isNew = map[ident.TopicPartition]bool{}
	for _, t := range req.TopicStates {
		partitions := make([]zkview.Partition, len(t.PartitionStates))
		for i := range t.PartitionStates {
			p := &t.PartitionStates[i]
			partitions[i] = zkview.Partition{
				Number:   p.Partition,
				Replicas: meta.ConvertIDs[meta.NodeID](p.Replicas),
				Adding:   meta.ConvertIDs[meta.NodeID](p.AddingReplicas),
				Removing: meta.ConvertIDs[meta.NodeID](p.RemovingReplicas),
				ISR:      meta.ConvertIDs[meta.NodeID](p.ISR),
				Leader:   meta.NodeID(p.Leader), LeaderEpoch: p.LeaderEpoch,
				PartitionEpoch: p.ZKVersion, Recovering: p.LeaderRecoveryState == 1,
			}
			if p.IsNew {
				isNew[ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = true
			}
		}
		topics = append(topics, zkview.Topic{Name: t.Topic, ID: t.TopicID, Partitions: partitions})
	}
	return topics, isNew
}

func metadataTopics(req *kmsg.UpdateMetadataRequest) (topics []zkview.Topic) {
	for _, t := range req.TopicStates {
		partitions := make([]zkview.Partition, len(t.PartitionStates))
		for i := range t.PartitionStates {
			p := &t.PartitionStates[i]
			partitions[i] = zkview.Partition{
				Number: p.Partition, Offline: meta.ConvertIDs[meta.NodeID](p.OfflineReplicas),
				Replicas: meta.ConvertIDs[meta.NodeID](p.Replicas), ISR: meta.ConvertIDs[meta.NodeID](p.ISR),
				Leader:      meta.NodeID(p.Leader),
				LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.ZKVersion,
			}
		}
		topics = append(topics, zkview.Topic{Name: t.Topic, ID: t.TopicID, Partitions: partitions})
	}
	return topics
}

func liveBrokers(req *kmsg.UpdateMetadataRequest) map[meta.NodeID]znode.Broker {
	live := map[meta.NodeID]znode.Broker{}
	for _, in := range req.LiveBrokers {
		b := znode.Broker{Rack: nullable.ValueOr(in.Rack, "")}
		for _, e := range in.Endpoints {
			b.Endpoints = append(b.Endpoints,
				record.EndPoint{Name: e.ListenerName, Host: e.Host, Port: uint16(e.Port), Protocol: e.SecurityProtocol})
		}
		live[meta.NodeID(in.ID)] = b
	}
	return live
}
