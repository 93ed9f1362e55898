package store

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/peer"
)

const callTimeout = 10 * time.Second

const clientID = "kalda-schema-registry"

var errMalformed = errors.New("a broker's response does not match the request")

func newPool(cfg *Config) *peer.Pool[meta.NodeID] {
	return &peer.Pool[meta.NodeID]{
		Client: peer.Config{
			Network: cfg.Network, ClientID: clientID,
			// Later versions need topic ids, which ZooKeeper mode may lack, or have another shape.
			MaxVersions: map[kmsg.Key]int16{
				kmsg.Produce: 12, kmsg.Fetch: 12, kmsg.FindCoordinator: 3, kmsg.DescribeGroups: 5,
			},
		},
		ClusterID: cfg.ClusterID, Timeout: callTimeout, Addr: cfg.Addr,
		Epoch: func(id meta.NodeID) (int64, bool) { return cfg.Image().Broker(id).UnfencedEpoch() },
	}
}

// explain makes a broker's error code permanent if trying again cannot help.
func explain(err error) error {
	switch code, _ := errors.AsType[kerr.Code](err); code {
	case kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed:
		return subjects.StoreError.Errorf("%v: the brokers' own principal needs Read and Write on _schemas, and Describe on the group in kalda.schema.registry.foreign.group.id", err)
	case kerr.InvalidRequiredAcks:
		return subjects.StoreError.Errorf("the registry is read-only until the leader of _schemas runs Kalda 0.4.0 or later")
	case kerr.MessageTooLarge, kerr.RecordListTooLarge:
		return subjects.TooLarge.Errorf("The change is larger than max.message.bytes of _schemas")
	default:
		return err
	}
}

// partition returns the metadata of _schemas if its partition has a leader.
func (s *Store) partition() (meta.UUID, *meta.Partition, error) {
	topic := s.cfg.Image().Topic(schemalog.Topic)
	if topic == nil || len(topic.Partitions) == 0 || topic.Partitions[0].Leader < 0 {
		return meta.UUID{}, nil, subjects.NoLeader.Errorf("_schemas has no leader")
	}
	return topic.ID, topic.Partitions[0], nil
}
