package store

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/schemalog"
)

// searchTimeout bounds a search through the cluster's topics.
const searchTimeout = 5 * time.Second

// FindForeignTopic returns a topic other than _schemas that holds a registry, or "". Such a topic is
// compacted, has one partition, and begins with a registry's key. Topics that this node cannot read are
// passed over, because a fault of an unrelated topic must not stop the registry.
func (s *Store) FindForeignTopic(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	image := s.cfg.Image()
	for topic := range image.Topics() {
		isOwn := topic.Name == schemalog.Topic || meta.IsInternalTopic(topic.Name)
		isCompacted := image.Config(meta.ConfigTopic, topic.Name)["cleanup.policy"] == "compact"
		if isOwn || !isCompacted || len(topic.Partitions) != 1 || topic.Partitions[0].Leader < 0 {
			continue
		}
		found := false
		leader := s.writes.Broker(topic.Partitions[0].Leader)
		_ = Scan(ctx, leader, topic.Name, func(_ int64, first schemalog.Record) bool {
			key, err := schemalog.DecodeKey(first.Key)
			found = err == nil && key.IsKnown()
			return false
		})
		if found {
			s.log.Warn("_schemas is empty, but another topic holds a schema registry", "topic", topic.Name)
			return topic.Name
		}
	}
	return ""
}

// Visitor gets a record that is valid only during the call. It returns false to end the scan.
type Visitor func(offset int64, r schemalog.Record) bool

var errScanEnded = errors.New("the visitor has ended the scan")

// Scan reads a topic's first partition to its present end. The leader may be Apache's.
func Scan(ctx context.Context, leader kmsg.Requestor, topic string, visit Visitor) error {
	p := topicPartition{topic: topic}
	next, err := offsetAt(ctx, leader, p, earliest)
	if err != nil {
		return err
	}
	end, err := offsetAt(ctx, leader, p, latest)
	for err == nil && next < end {
		next, err = scanFrom(ctx, leader, p, next, visit)
	}
	if errors.Is(err, errScanEnded) {
		return nil
	}
	return err
}

type topicPartition struct {
	topic string
	index int32
}

func offsetAt(ctx context.Context, leader kmsg.Requestor, p topicPartition, timestamp int64) (int64, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{
		Topic: p.topic,
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{
			{Partition: p.index, CurrentLeaderEpoch: -1, Timestamp: timestamp},
		},
	}}
	resp, err := req.RequestWith(ctx, leader)
	if err != nil {
		return 0, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, errMalformed
	}
	answer := resp.Topics[0].Partitions[0]
	if answer.ErrorCode != 0 {
		return 0, kerr.Code(answer.ErrorCode)
	}
	return answer.Offset, nil
}

// scanFrom visits the records of one fetch, and returns the offset after them.
func scanFrom(
	ctx context.Context, leader kmsg.Requestor, p topicPartition, offset int64, visit Visitor,
) (next int64, err error) {
	from := kmsg.NewFetchRequestTopicPartition()
	from.Partition, from.FetchOffset, from.PartitionMaxBytes = p.index, offset, fetchBytes
	answer, err := fetchPartition(ctx, leader, p.topic, from)
	if err != nil {
		return 0, err
	}
	if answer.ErrorCode != 0 {
		return 0, kerr.Code(answer.ErrorCode)
	}
	err = eachBatch(answer.RecordBatches, func(v batch.View) error {
		next = int64(v.LastOffset()) + 1
		return eachRecord(v, visit)
	})
	if err == nil && next <= offset {
		err = errNoRecords
	}
	return next, err
}
