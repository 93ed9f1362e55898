package zkbroker

import (
	"bytes"
	"context"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/zkview"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/format/znode"
)

// SetEndpoints changes what the broker advertises. The znode is updated in the background, and the broker
// epoch stays the same.
func (m *Member) SetEndpoints(endpoints []meta.Endpoint) {
	next := *m.registration.Load()
	next.Endpoints = nil
	for _, e := range endpoints {
		next.Endpoints = append(next.Endpoints,
			record.EndPoint{Name: e.Name, Host: e.Host, Port: e.Port, Protocol: e.Protocol})
	}
	if !bytes.Equal(next.Encode(), m.registration.Load().Encode()) {
		m.registration.Store(&next)
		clock.Wake(m.registrationChanged)
	}
}

// createRegistration creates the ephemeral znode, whose czxid is the broker epoch.
func (m *Member) createRegistration(ctx context.Context, b *znode.Broker, first bool) (int64, error) {
	s, node := m.store(), m.newNode(znode.BrokerPath(m.id), b.Encode())
	node.Flags = jute.FlagEphemeral
	for {
		data, stat, err := s.Get(ctx, node.Path, false)
		found, _ := znode.DecodeBroker(data)
		switch isCurrent := bytes.Equal(data, node.Data); {
		case isAbsent(err):
			if err = m.ensureParents(ctx, node.Path); err == nil {
				_, err = s.Create(ctx, node)
			}
		case err != nil:
		case stat.EphemeralOwner == s.ID() && isCurrent:
			return int64(stat.Czxid), nil
		case stat.EphemeralOwner == s.ID(), isCurrent, !first && found.Timestamp == b.Timestamp:
			// It is left from an earlier attempt or session of this process.
			err = s.Delete(ctx, node.Path, stat.Version)
		default:
			return 0, m.duplicateError(data)
		}
		if err != nil && !isConflict(err) {
			return 0, err
		}
	}
}

// keepRegistration watches the broker's znode and writes new endpoints to it. If the znode has been removed,
// the controller considers the broker dead. keepRegistration then closes the session, and the broker
// registers again in a new session, as after an expiry.
func (m *Member) keepRegistration(ctx context.Context, s Store) error {
	at := znode.BrokerPath(m.id)
	stat, err := s.Exists(ctx, at, true)
	if isAbsent(err) || err == nil && stat.EphemeralOwner != s.ID() {
		m.log.Warn("the broker's registration was removed from ZooKeeper", "path", at)
		s.Close()
		return nil
	}
	wanted := m.registration.Load()
	if err != nil || wanted == m.stored {
		return err
	}
	if _, err := s.Set(ctx, at, wanted.Encode(), stat.Version); err != nil {
		return err
	}
	m.log.Info("registered new endpoints in ZooKeeper", "path", at)
	return m.onRegistered(ctx, wanted, int64(stat.Czxid))
}

func (m *Member) onRegistered(ctx context.Context, b *znode.Broker, epoch int64) error {
	m.stored = b
	return m.update(ctx, func(v *zkview.View) {
		v.OnRegistered(*b, epoch)
		m.brokerEpoch.Store(epoch)
	})
}
