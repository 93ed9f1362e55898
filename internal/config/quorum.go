package config

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
)

// BootstrapsFromItself reports whether a controller's configuration names no other controller to learn the
// voters from: controller.quorum.voters is not set, and controller.quorum.bootstrap.servers names only its
// own listener. That works only if the voters are in its metadata log, as they are with kraft.version 1.
func (s *Server) BootstrapsFromItself() bool {
	if !s.Controller || len(s.Voters) > 0 {
		return false
	}
	return !slices.ContainsFunc(s.BootstrapServers, func(b HostPort) bool {
		return !slices.ContainsFunc(s.AdvertisedControllers, func(l Listener) bool {
			return l.Port == b.Port && reaches(b.Host, l.Host)
		})
	})
}

// reaches reports whether dialling a host leads to this node's listener on the host own. Several nodes of one
// machine can share a port on different loopback addresses, such as 127.0.0.1 and 127.0.0.2.
func reaches(dialled, own string) bool {
	a, _ := netip.ParseAddr(dialled)
	b, _ := netip.ParseAddr(own)
	if a.Is4() && b.Is4() && b.IsLoopback() {
		return a == b
	}
	return dialled == own || IsLoopback(dialled)
}

// SoleVoterEntry returns the value of controller.quorum.voters that makes this node the only voter.
func (s *Server) SoleVoterEntry() string {
	l := s.AdvertisedControllers[0]
	l.Host = cmp.Or(l.Host, "localhost")
	return fmt.Sprintf("%d@%s", s.NodeID, net.JoinHostPort(l.Host, strconv.Itoa(l.Port)))
}

// SoleVoterAdvice returns the advice for a controller that has only itself to ask, and no voters in its log.
func (s *Server) SoleVoterAdvice(file string) string {
	return "Put controller.quorum.voters=" + s.SoleVoterEntry() + " into " + file +
		", and remove controller.quorum.bootstrap.servers."
}

// IsLoopback reports whether a host is localhost or a loopback address. It resolves no names.
func IsLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}
