package config

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
)

// AsksItself tells that a controller has nobody but itself to hear of voters from: controller.quorum.voters
// isn't set, and controller.quorum.bootstrap.servers names its own listener only. That is right if they stand
// in its log, as with kraft.version 1.
func (s *Server) AsksItself() bool {
	if !s.Controller || len(s.Voters) > 0 {
		return false
	}
	return !slices.ContainsFunc(s.BootstrapServers, func(b HostPort) bool {
		return !slices.ContainsFunc(s.AdvertisedControllers, func(l Listener) bool {
			return l.Port == b.Port && reaches(b.Host, l.Host)
		})
	})
}

// reaches reports whether dialling a host leads to this node's listener on another. Several nodes of one
// machine can share a port on different loopback addresses, such as 127.0.0.1 and 127.0.0.2.
func reaches(dialled, own string) bool {
	a, _ := netip.ParseAddr(dialled)
	b, _ := netip.ParseAddr(own)
	if a.Is4() && b.Is4() && b.IsLoopback() {
		return a == b
	}
	return dialled == own || IsLoopback(dialled)
}

// OwnVoter is what controller.quorum.voters is when this node is the only one.
func (s *Server) OwnVoter() string {
	l := s.AdvertisedControllers[0]
	if l.Host == "" {
		l.Host = "localhost"
	}
	return fmt.Sprintf("%d@%s", s.NodeID, net.JoinHostPort(l.Host, strconv.Itoa(l.Port)))
}

// NameVoter is what to do when AsksItself is wrong.
func (s *Server) NameVoter(file string) string {
	return "Put controller.quorum.voters=" + s.OwnVoter() + " into " + file +
		", and take controller.quorum.bootstrap.servers out."
}

// IsLoopback reports whether a host is localhost or a loopback address. It resolves no names.
func IsLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}
