//go:build linux

package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/kalda/kalda/raft"
)

// The members reach each other through relays in the test's process, which can cut any link while clients
// still reach every member. Member N resolves the others' names to 127.0.1.N, where its relays listen. Its
// own name, and every name in a client, leads to 127.0.0.1.

func hostOf(id int) string { return fmt.Sprintf("member%d.test", id) }

// useResolver answers this process's DNS queries in memory. self is 0 for a client.
func useResolver(self int) {
	dial := func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go answerQuery(server, self)
		return client, nil
	}
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: dial}
}

func answerQuery(conn net.Conn, self int) {
	defer conn.Close()
	var m dnsmessage.Message
	query := make([]byte, 1024) // It starts with two bytes of length.
	if n, _ := conn.Read(query); n < 2 || m.Unpack(query[2:n]) != nil {
		return
	}
	q, ip := m.Questions[0], [4]byte{127, 0, 1, byte(self)}
	if self == 0 || strings.HasPrefix(q.Name.String(), hostOf(self)) {
		ip = [4]byte{127, 0, 0, 1}
	}
	m.Response, m.Authoritative = true, true
	if q.Type == dnsmessage.TypeA {
		header := dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}
		m.Answers = []dnsmessage.Resource{{Header: header, Body: &dnsmessage.AResource{A: ip}}}
	}
	answer, _ := m.Pack()
	conn.Write(append([]byte{byte(len(answer) >> 8), byte(len(answer))}, answer...))
}

// network holds back the bytes on a link that is cut, as TCP does, and delivers them when it is mended.
type network struct {
	cut [5][5]atomic.Bool // by the IDs of sender and receiver
}

func (n *network) setCut(cut bool, member raft.Peer, others []raft.Peer) {
	for _, other := range others {
		n.cut[member.ID][other.ID].Store(cut)
		n.cut[other.ID][member.ID].Store(cut)
	}
}

func (n *network) startRelay(t *testing.T, from, to raft.Peer) {
	_, port, _ := net.SplitHostPort(to.Addr)
	listener, err := net.Listen("tcp", fmt.Sprintf("127.0.1.%d:%s", from.ID, port))
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			caller, err := listener.Accept()
			if err != nil {
				return
			}
			callee, err := net.Dial("tcp", "127.0.0.1:"+port)
			if err != nil {
				caller.Close()
				continue
			}
			go forward(callee, caller, &n.cut[from.ID][to.ID])
			go forward(caller, callee, &n.cut[to.ID][from.ID])
		}
	}()
}

func forward(to io.WriteCloser, from io.Reader, cut *atomic.Bool) {
	defer to.Close()
	buffer := make([]byte, 16<<10)
	for {
		n, readErr := from.Read(buffer)
		for cut.Load() {
			time.Sleep(10 * time.Millisecond)
		}
		if _, err := to.Write(buffer[:n]); err != nil || readErr != nil {
			return
		}
	}
}
