package kafkaquery

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// clientRoutes is how a Cluster outside a node reaches the brokers.
type clientRoutes struct {
	running []meta.NodeID
	broker  func(id int32) kmsg.Requestor
}

// ForClient returns the cluster as a tool sees it, for the queries about groups, offsets and records. Its
// image holds only the topics and leaders of md. The brokers check the user's rights. Requests to them must
// go out in versions that identify topics by name.
func ForClient(md *kmsg.MetadataResponse, broker func(id int32) kmsg.Requestor) (*Cluster, error) {
	var records [][]byte
	for i, t := range md.Topics {
		if t.Topic == nil || len(t.Partitions) == 0 {
			continue
		}
		var id record.UUID // Older brokers report none.
		binary.BigEndian.PutUint64(id[:], uint64(i+1))
		records = append(records, record.AppendMetadata(nil, &record.Topic{Name: *t.Topic, TopicID: id}, 0))
		for _, p := range t.Partitions {
			partition := &record.Partition{TopicID: id, PartitionID: p.Partition, Leader: record.NodeID(p.Leader)}
			records = append(records, record.AppendMetadata(nil, partition, 0))
		}
	}
	img, _, err := meta.Empty().Apply(0, 0, 0, records)
	if err != nil {
		return nil, fmt.Errorf("the brokers' metadata: %w", err)
	}
	routes := &clientRoutes{broker: broker}
	for _, b := range md.Brokers {
		routes.running = append(routes.running, meta.NodeID(b.NodeID))
	}
	pool := &Pool{cfg: Config{Image: func() *meta.Image { return img }}}
	return &Cluster{pool: pool, client: routes}, nil
}

// maxAgeReads bounds the records that ReadAges looks up in all its calls for one Cluster.
const maxAgeReads = 1000

// ReadAges fills in the ages that LoadAges has left Unknown, from the records themselves. That works with
// Apache's brokers too, but needs the right to read the topic. It returns the first reason for a missing age.
func (c *Cluster) ReadAges(ctx context.Context, groups []*Group) (first error) {
	for _, g := range groups {
		for i, o := range g.Offsets {
			if o.Lag <= 0 || o.Age != Unknown {
				continue
			}
			if c.ageReads.Add(1) > maxAgeReads {
				return fmt.Errorf("one query reads at most %d partitions", maxAgeReads)
			}
			age, err := c.readAge(ctx, o)
			g.Offsets[i].Age = age
			if first == nil && err != nil {
				first = fmt.Errorf("%s-%d: %w", o.Topic, o.Partition, err)
			}
		}
	}
	return first
}

func (c *Cluster) readAge(ctx context.Context, o Offset) (time.Duration, error) {
	age, found := time.Duration(Unknown), false
	next, err := c.ReadRecords(ctx, o.TopicPartition, o.Next, func(r *Record) bool {
		found = !r.Control && r.Outcome != Aborted
		if found && r.Err == nil && r.Timestamp >= 0 {
			age = max(0, time.Since(time.UnixMilli(r.Timestamp)).Round(time.Millisecond))
		}
		return !found
	})
	switch {
	case errors.Is(err, kerr.OffsetOutOfRange):
		return Unknown, errors.New("the group's next record has been deleted")
	case err == nil && !found && next >= o.End: // Only transaction markers and aborted records are left.
		return 0, nil
	}
	return age, err
}
