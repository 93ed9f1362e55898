package zookeeper

import (
	"encoding/binary"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/test/suite"
)

// Network carries the traffic between servers through proxies, one per ordered pair and port. A blocked
// direction holds its bytes back, as TCP does during a partition.
type Network struct {
	t       testing.TB
	blocked sync.Map // of route
}

// route is a direction between two server ids.
type route struct{ from, to int }

// NewNetwork configures each server to reach the others through its own proxies.
func NewNetwork(t testing.TB, e Ensemble, settings ...string) *Network {
	n := &Network{t: t}
	t.Cleanup(n.Heal)
	seenAs := map[route]*Server{}
	for _, from := range e {
		members := Ensemble{from}
		for _, to := range e.Without(from) {
			member := *to.ZooKeeper
			proxy := Server{ZooKeeper: &member}
			proxy.QuorumPort, proxy.ElectionPort = to.Env.Port(), to.Env.Port()
			seenAs[route{from.ID, to.ID}], members = &proxy, append(members, &proxy)
		}
		from.ConfigureMember(members, settings...)
	}
	for r, proxy := range seenAs {
		target, back := e[r.to-1], seenAs[route{r.to, r.from}]
		n.proxy(r, proxy.QuorumPort, target.QuorumPort, "")
		n.proxy(r, proxy.ElectionPort, target.ElectionPort, loopback(back.ElectionPort))
	}
	return n
}

// Block holds back the traffic in one direction.
func (n *Network) Block(from, to Ensemble) {
	for _, a := range from {
		for _, b := range to {
			n.blocked.Store(route{a.ID, b.ID}, true)
		}
	}
}

// Heal lets all traffic pass again.
func (n *Network) Heal() { n.blocked.Clear() }

func (n *Network) awaitOpen(r route) {
	for _, blocked := n.blocked.Load(r); blocked; _, blocked = n.blocked.Load(r) {
		time.Sleep(10 * time.Millisecond)
	}
}

func (n *Network) proxy(r route, port, target int, dialBack string) {
	ln, err := net.Listen("tcp", loopback(port))
	suite.Must(n.t, err)
	n.t.Cleanup(func() { _ = ln.Close() })
	go func() {
		for in, err := ln.Accept(); err == nil; in, err = ln.Accept() {
			go n.relay(r, in, target, dialBack)
		}
	}()
}

func (n *Network) relay(r route, in net.Conn, target int, dialBack string) {
	defer in.Close()
	n.awaitOpen(r)
	out, err := net.Dial("tcp", loopback(target))
	if err != nil {
		return
	}
	if dialBack != "" {
		// An election connection begins with a version, an id and the address to dial back, which has to be a
		// proxy too.
		var head [20]byte
		_, _ = io.ReadFull(in, head[:])
		_, _ = io.CopyN(io.Discard, in, int64(binary.BigEndian.Uint32(head[16:])))
		_, _ = out.Write(jute.AppendString(head[:16], dialBack))
	}
	go n.copy(route{r.to, r.from}, in, out)
	n.copy(r, out, in)
}

func (n *Network) copy(r route, dst, src net.Conn) {
	defer dst.Close()
	for buf := make([]byte, 32<<10); ; {
		size, readErr := src.Read(buf)
		n.awaitOpen(r)
		if _, err := dst.Write(buf[:size]); err != nil || readErr != nil {
			return
		}
	}
}
