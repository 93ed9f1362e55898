package node

import (
	"crypto/tls"
	"net/netip"
	"slices"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/console/access"
	"github.com/kalda/kalda/internal/format/principal"
)

// httpSecurity returns how the HTTP listener identifies users, and its TLS configuration if it has one.
func (n *Node) httpSecurity() (*access.Gate, *tls.Config, error) {
	gate := &access.Gate{Anonymous: n.anonymousUser}
	return gate, nil, nil
}

func (n *Node) anonymousUser(client netip.Addr) *access.User {
	if n.needsLogin() {
		return nil
	}
	return &access.User{Kafka: n.authorizer.Session(principal.Anonymous(), client).Allows}
}

// needsLogin reports whether any listener of this node or of a broker authenticates its clients. Of a TLS
// listener that only other nodes have, that is assumed.
func (n *Node) needsLogin() bool {
	own, settings := map[string]int16{}, n.cfg.With(n.dynamic())
	for _, l := range slices.Concat(n.cfg.BrokerListeners, n.cfg.ControllerListeners) {
		onlyEncrypts := l.Protocol == config.SSL && settings.OnListener(l.Name).String("ssl.client.auth") == "none"
		if own[l.Name] = l.Protocol; l.Protocol != config.Plaintext && !onlyEncrypts {
			return true
		}
	}
	for b := range n.image.Load().Brokers() {
		for _, e := range b.Endpoints {
			if e.Protocol != config.Plaintext && e.Protocol != own[e.Name] {
				return true
			}
		}
	}
	return false
}
