package node

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/meta"
)

// awaitFreeAddress keeps a broker from registering the inter-broker address of another live broker: no
// follower could reach the partitions that it would lead. A broker that has crashed gets time to be fenced.
func (n *kraftNode) awaitFreeAddress(ctx context.Context) error {
	own := n.interBrokerEndpoint(n.listeners.applied.Load())
	holder := func(img *meta.Image) *meta.Broker { return addressHolder(img, meta.NodeID(n.cfg.NodeID), own) }
	other := holder(n.image.Load())
	if other == nil {
		return nil
	}
	// Only the controller knows the session timeout, so this waits as long as a broker with a duplicate node.id
	// would.
	limited, cancel := context.WithTimeout(ctx, n.cfg.Duration(setting.InitialBrokerRegistrationTimeoutMs))
	defer cancel()
	address := net.JoinHostPort(own.Host, strconv.Itoa(int(own.Port)))
	err := n.wait(limited, n.whenApplied(func(img *meta.Image) bool { return holder(img) == nil }),
		fmt.Sprintf("broker %d, which is registered at the same address %s, to be fenced", other.ID, address))
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		return addressTaken(other, own)
	}
	return err
}

// checkAddressStillFree detects a broker with the same address that started at the same time as this one.
// Both were still fenced during awaitFreeAddress. This broker is unfenced by now, so at least the later of
// the two sees the other.
func (n *kraftNode) checkAddressStillFree() error {
	own := n.interBrokerEndpoint(n.listeners.applied.Load())
	if other := addressHolder(n.image.Load(), meta.NodeID(n.cfg.NodeID), own); other != nil {
		return addressTaken(other, own)
	}
	return nil
}

func addressTaken(other *meta.Broker, own meta.Endpoint) error {
	return fmt.Errorf("broker %d is already registered at %s: give each broker an address of its own in advertised.listeners", other.ID, net.JoinHostPort(own.Host, strconv.Itoa(int(own.Port))))
}

// addressHolder returns an unfenced broker other than self that advertises the address of own, or nil.
func addressHolder(img *meta.Image, self meta.NodeID, own meta.Endpoint) *meta.Broker {
	for b := range img.Brokers() {
		for _, e := range b.Endpoints {
			if b.ID != self && !b.Fenced && e.Port == own.Port && strings.EqualFold(e.Host, own.Host) {
				return b
			}
		}
	}
	return nil
}
