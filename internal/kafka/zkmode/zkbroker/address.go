package zkbroker

import (
	"context"
	"fmt"
	"net"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/zkview"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/znode"
)

// awaitFreeAddresses refuses to join under an address that another broker has registered, because the
// controller's requests for one of the two brokers would reach the other. It gives a crashed broker's
// registration time to expire.
func (m *Member) awaitFreeAddresses(ctx context.Context) error {
	return m.awaitExpiry(ctx, "waiting for another broker's registration of this address to expire",
		func() (conflict, err error) {
			paths, err := m.store().list(ctx, znode.BrokersPath)
			if err != nil {
				return nil, err
			}
			tree, err := m.store().read(ctx, paths...)
			delete(tree, znode.BrokerPath(m.id))
			return m.addressConflict(tree), err
		})
}

func (m *Member) addressConflict(registrations znode.Tree) error {
	for at, node := range registrations {
		other, _ := znode.DecodeBroker(node.Data) // The controller ignores a malformed one.
		for _, theirs := range other.Endpoints {
			for _, own := range m.registration.Load().Endpoints {
				if strings.EqualFold(own.Host, theirs.Host) && own.Port == theirs.Port {
					return fmt.Errorf("broker %s is already registered at %s: give each broker addresses of its own in advertised.listeners", path.Base(at), net.JoinHostPort(own.Host, strconv.Itoa(int(own.Port))))
				}
			}
		}
	}
	return nil
}

// awaitExpiry waits until find reports no conflict with a registration. A registration that outlasts two
// session timeouts belongs to a live process, so the conflict is then returned. The wait starts again after
// each reconnection, because an election in the ensemble renews every session.
func (m *Member) awaitExpiry(ctx context.Context, message string, find func() (conflict, err error)) error {
	limit := 2 * m.store().Timeout()
	var deadline time.Time
	for connects := int64(-1); ; clock.Sleep(ctx.Done(), retryPause) {
		conflict, err := find()
		if conflict == nil || err != nil {
			return err
		}
		if now := m.Metrics.Connects.Load(); now != connects {
			connects, deadline = now, time.Now().Add(limit)
			m.log.Info(message, "reason", conflict, "limit", limit)
		}
		if time.Now().After(deadline) {
			return conflict
		}
	}
}

// checkAddressee refuses a request that is meant for another broker. Such a request arrives here if two
// addresses lead to one process, and only its broker epoch shows which broker it is for. A request with a
// higher epoch than the known one may also have overtaken the reply to this broker's own registration, so the
// registration is read from ZooKeeper to decide.
func (m *Member) checkAddressee(ctx context.Context, brokerEpoch int64) error {
	if brokerEpoch <= m.brokerEpoch.Load() || brokerEpoch == zkview.NoEpoch {
		return nil // The view refuses an older epoch.
	}
	if err := m.store().sync(ctx); err != nil {
		return err
	}
	tree, err := m.store().read(ctx, znode.BrokerPath(m.id))
	if err == nil && tree[znode.BrokerPath(m.id)].Czxid != brokerEpoch {
		return kerr.StaleBrokerEpoch
	}
	return err
}
