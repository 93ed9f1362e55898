package authn

import (
	"crypto/x509"
	"errors"
	"fmt"
	"iter"
	"net"
	"slices"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/tlsinfo"
)

// ListenerHosts returns the host names under which others connect to a listener. machine stands in where the
// configuration advertises none, and may be empty.
func ListenerHosts(c *config.Server, name, machine string) (hosts []string) {
	isWildcard := func(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }
	for _, v := range c.Voters {
		if v.ID == c.NodeID && slices.Index(c.ControllerListenerNames, name) == 0 {
			return slices.DeleteFunc([]string{v.Host}, isWildcard)
		}
	}
	for _, l := range slices.Concat(c.Advertised, c.AdvertisedControllers) {
		if isWildcard(l.Host) {
			l.Host = machine
		}
		if l.Name == name {
			hosts = append(hosts, l.Host)
		}
	}
	return slices.DeleteFunc(hosts, isWildcard)
}

// certificateUse says what peers demand of a listener's certificate.
func (n *Node) certificateUse(l *listener, s settings) certs.Use {
	use := certs.Use{
		Hosts:        ListenerHosts(n.cfg.Server, l.name, ""),
		BetweenNodes: l.client != nil && n.cfg.HasPeers != nil && n.cfg.HasPeers(),
	}
	if use.BetweenNodes && n.cfg.PeerAddrs != nil {
		use.Peers = func() []string { return n.cfg.PeerAddrs(l.name) }
		use.Dial = n.cfg.Network.Dial
	}
	if l.protocol != config.SSL || n.cfg.IsNodeUser == nil {
		return use
	}
	use.CheckUser = func(c *x509.Certificate) error {
		rules, err := ParseMappingRules(s.String(setting.SSLPrincipalMappingRules))
		if err != nil {
			return err
		}
		user, err := rules.User(tlsinfo.SubjectName(c))
		if err == nil && !n.cfg.IsNodeUser(user) {
			err = fmt.Errorf("the certificate's principal User:%s is not in super.users, and lacks ClusterAction", user)
		}
		return err
	}
	return use
}

// checkSuccessor fails if peers that accept the listener's certificates would refuse those of next.
func (l *listener) checkSuccessor(next *listenerState) error {
	old := l.state.Load()
	if old == nil || old.tls == nil || next.tls == nil {
		return nil
	}
	return old.tls.CheckSuccessor(next.tls)
}

// CheckSuccessor fails if peers that accept this node's certificates would refuse those of next.
func (n *Node) CheckSuccessor(next *Node) error {
	var errs []error
	for _, l := range n.current() {
		successor := next.find(l.name)
		if successor == nil {
			continue
		}
		if err := l.checkSuccessor(successor.state.Load()); err != nil {
			errs = append(errs, fmt.Errorf("listener %s: %w", l.name, err))
		}
	}
	return errors.Join(errs...)
}

// Stores yields the TLS stores of each listener that the node binds or dials.
func (n *Node) Stores() iter.Seq2[string, *certs.Provider] {
	return func(yield func(string, *certs.Provider) bool) {
		for _, l := range n.current() {
			if stores := l.state.Load().tls; stores != nil && !yield(l.name, stores) {
				return
			}
		}
	}
}
