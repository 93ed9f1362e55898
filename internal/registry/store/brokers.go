package store

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/peer"
)

const (
	callTimeout = 10 * time.Second
	// fenceCheckInterval is how often a call that waits looks whether its broker has been fenced.
	fenceCheckInterval = 250 * time.Millisecond
)

const clientID = "kalda-schema-registry"

var errMalformed = errors.New("a broker's response does not match the request")

// brokers holds at most one connection to each broker.
type brokers struct {
	cfg *Config

	mu      sync.Mutex
	clients map[meta.NodeID]*peer.Client
	closed  bool
}

func call[R kmsg.Response](ctx context.Context, b *brokers, id meta.NodeID, req kmsg.Request) (R, error) {
	var none R
	client := b.client(id)
	if client == nil {
		return none, subjects.StoreError.Errorf("the node is stopping")
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	go b.cancelOnceFenced(ctx, id, cancel)
	resp, err := client.Call(ctx, req)
	if err != nil {
		return none, fmt.Errorf("%s request to broker %d: %w", kmsg.NameForKey(req.Key()), id, err)
	}
	return resp.(R), nil
}

// cancelOnceFenced ends the wait for a silent broker as soon as others can have taken over from it.
func (b *brokers) cancelOnceFenced(ctx context.Context, id meta.NodeID, cancel func()) {
	for clock.Sleep(ctx.Done(), fenceCheckInterval) {
		if broker := b.cfg.Image().Broker(id); broker == nil || broker.Fenced {
			cancel()
		}
	}
}

// client returns nil after close.
func (b *brokers) client(id meta.NodeID) *peer.Client {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return nil
	}
	if b.clients == nil {
		b.clients = map[meta.NodeID]*peer.Client{}
	}
	if b.clients[id] == nil {
		b.clients[id] = peer.New(peer.Config{
			Addr:    func() (string, error) { return b.cfg.Addr(id) },
			Network: b.cfg.Network, Identity: peer.FixedIdentity(b.cfg.ClusterID, id), ClientID: clientID,
			// Later versions need topic ids, which ZooKeeper mode may lack, or have another shape.
			MaxVersions: map[kmsg.Key]int16{
				kmsg.Produce: 12, kmsg.Fetch: 12, kmsg.FindCoordinator: 3, kmsg.DescribeGroups: 5,
			},
		})
	}
	return b.clients[id]
}

func (b *brokers) close() {
	b.mu.Lock()
	b.closed = true
	b.mu.Unlock()
	for _, client := range b.clients {
		client.Close()
	}
}

// explain converts a broker's error code, and makes it permanent if trying again cannot help.
func explain(code int16) error {
	switch err := kerr.Code(code); err {
	case kerr.None:
		return nil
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
