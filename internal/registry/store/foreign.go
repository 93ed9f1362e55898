package store

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/peer/request"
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
func Scan(ctx context.Context, broker kmsg.Requestor, topic string, visit Visitor) error {
	leader := request.Leader(broker, topic, 0)
	next, err := leader.Offset(ctx, request.Earliest)
	if err != nil {
		return err
	}
	end, err := leader.Offset(ctx, request.Latest)
	for err == nil && next < end {
		next, err = leader.Read(ctx, next, func(offset batch.Offset, r *batch.Record) error {
			if !visit(int64(offset), schemalog.Record{Key: r.Key, Value: r.Value}) {
				return errScanEnded
			}
			return nil
		})
	}
	if errors.Is(err, errScanEnded) {
		return nil
	}
	return err
}
