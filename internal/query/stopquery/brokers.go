package stopquery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/canstop"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/peer/request"
	"github.com/kalda/kalda/internal/query/healthquery"
)

// maxBrokersAtOnce bounds the copies of the whole metadata that are in memory.
const maxBrokersAtOnce = 8

// observeBrokers asks every broker. It fails only if the user lacks a permission.
func (s *survey) observeBrokers(ctx context.Context) (denied error) {
	s.Brokers = map[int32]*canstop.Broker{}
	var mu sync.Mutex
	var calls sync.WaitGroup
	slots := make(chan struct{}, maxBrokersAtOnce)
	for id := range s.brokers {
		slots <- struct{}{}
		calls.Go(func() {
			b, err := s.observeBroker(ctx, id)
			<-slots
			mu.Lock()
			defer mu.Unlock()
			s.Brokers[id] = b
			if isDenied(err) {
				denied = fmt.Errorf("asking broker %d: %w", id, err)
			}
		})
	}
	calls.Wait()
	return denied
}

func (s *survey) observeBroker(ctx context.Context, id int32) (*canstop.Broker, error) {
	broker, b := s.brokers[id], new(canstop.Broker)
	answer, _, err := healthquery.Ask(ctx, broker, healthquery.Question{})
	if err != nil {
		return nil, err
	}
	if r := answer.Report; r != nil {
		if r.ID != int64(id) {
			return nil, errors.New("another node answers")
		}
		s.noteRestart(r)
		b.NotReady, b.CutOff = r.NotReady != "", !r.HasMetadata
		b.Unreachable = len(r.FailedCallBacks) > 0
		for _, link := range r.BrokenLinks {
			b.CannotReach = append(b.CannotReach, int32(link.To))
		}
	}
	md, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	if b.HiddenTopics, err = hasHiddenTopics(ctx, broker, md); err != nil {
		return nil, err
	}
	if b.Partitions, err = partitionsOn(ctx, broker, md, s.node); err != nil {
		return nil, err
	}
	if b.FirstEnds, err = readEnds(ctx, broker, id, b.Partitions); err != nil {
		return nil, err
	}
	return b, nil
}

func deniesTopic(md *kmsg.MetadataResponse) bool {
	return slices.ContainsFunc(md.Topics, func(t kmsg.MetadataResponseTopic) bool {
		return kerr.Code(t.ErrorCode) == kerr.TopicAuthorizationFailed
	})
}

// hasHiddenTopics compares a broker's logs, which ACLs do not filter, with its metadata, which they do.
func hasHiddenTopics(ctx context.Context, broker kmsg.Requestor, md *kmsg.MetadataResponse) (bool, error) {
	logs, err := kmsg.NewPtrDescribeLogDirsRequest().RequestWith(ctx, broker)
	if err != nil {
		return false, err
	}
	listed := map[string]bool{}
	for _, t := range md.Topics {
		if t.Topic != nil {
			listed[*t.Topic] = true
		}
	}
	var unlisted []string
	for _, dir := range logs.Dirs {
		for _, t := range dir.Topics {
			if !listed[t.Topic] {
				unlisted = append(unlisted, t.Topic)
			}
		}
	}
	if len(unlisted) == 0 {
		return false, kerr.FromWire(logs.ErrorCode)
	}
	byName, err := request.Metadata(unlisted...).RequestWith(ctx, broker) // They may only have been deleted.
	if err != nil {
		return false, err
	}
	return deniesTopic(byName), nil
}

// partitionsOn returns a broker's view of the partitions that have a replica on a node.
func partitionsOn(
	ctx context.Context, broker kmsg.Requestor, md *kmsg.MetadataResponse, node int32,
) (map[ident.TopicPartition]canstop.Partition, error) {
	partitions := map[ident.TopicPartition]canstop.Partition{}
	var topics []string
	for _, t := range md.Topics {
		for _, p := range t.Partitions {
			if t.Topic != nil && slices.Contains(p.Replicas, node) {
				id := ident.TopicPartition{Topic: *t.Topic, Partition: p.Partition}
				partitions[id] = canstop.Partition{Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR}
				topics = append(topics, id.Topic)
			}
		}
	}
	const key = "min.insync.replicas"
	settings, err := healthquery.Settings(ctx, broker, kmsg.ConfigResourceTypeTopic, slices.Compact(topics), key)
	for id, p := range partitions {
		for _, setting := range settings[id.Topic] {
			if setting.Name == key && setting.Value != nil {
				p.MinISR, _ = strconv.Atoi(*setting.Value) // It stays 0 if it is unknown.
				partitions[id] = p
			}
		}
	}
	return partitions, err
}

// rereadEnds takes the last reading of the end offsets. No replica of a broker that fails to answer counts.
func (s *survey) rereadEnds(ctx context.Context) {
	var calls sync.WaitGroup
	for id, b := range s.Brokers {
		if b != nil {
			calls.Go(func() { b.LastEnds, _ = readEnds(ctx, s.brokers[id], id, b.Partitions) })
		}
	}
	calls.Wait()
}

// readEnds returns where a broker's working replicas of some partitions end.
func readEnds(
	ctx context.Context, broker kmsg.Requestor, self int32,
	partitions map[ident.TopicPartition]canstop.Partition,
) (map[ident.TopicPartition]int64, error) {
	const (
		debuggingReplica = -2 // Followers answer it too, and with the log's end instead of the high watermark.
		latest           = -1
	)
	byTopic := map[string][]kmsg.ListOffsetsRequestTopicPartition{}
	for id, p := range partitions {
		if slices.Contains(p.Replicas, self) {
			byTopic[id.Topic] = append(byTopic[id.Topic],
				kmsg.ListOffsetsRequestTopicPartition{Partition: id.Partition, Timestamp: latest, CurrentLeaderEpoch: -1})
		}
	}
	ends := map[ident.TopicPartition]int64{}
	if len(byTopic) == 0 {
		return ends, nil
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = debuggingReplica
	for topic, wanted := range byTopic {
		req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: topic, Partitions: wanted})
	}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 {
				ends[ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p.Offset
			}
		}
	}
	return ends, nil
}
