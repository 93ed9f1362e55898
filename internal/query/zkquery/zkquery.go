// Package zkquery is the console's view of ZooKeeper: the roles in an ensemble, and single znodes. A server
// answers from its own tree, and a ZooKeeper-mode broker through a client session.
package zkquery

import (
	"context"
	"errors"
	"io"
	"iter"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/transport"
)

// The errors of Source.Znode that are no faults.
var (
	ErrNoNode = errors.New("the znode does not exist")
	ErrNoAuth = errors.New("the znode's ACL does not allow reading it")
)

// Source is a way into an ensemble.
type Source interface {
	Ensemble(ctx context.Context) Ensemble
	// Znode returns a znode if its ACL lets a client with these identities read it.
	Znode(ctx context.Context, path string, ids []jute.ID) (*Znode, error)
}

// Znode is one node of the tree.
type Znode struct {
	Stat     jute.Stat
	Data     []byte
	ACL      []jute.ACL
	Children iter.Seq[string] // sorted
}

// Ensemble is the state of all servers.
type Ensemble struct {
	Servers []Server

	// This server's recent rates per second, oldest first. A broker has none.
	Requests, Transactions []float64
}

// Server is one member. Its figures are as the four-letter word srvr prints them, or empty.
type Server struct {
	ID, Addr   string
	ClientAddr string // where to ask srvr; empty: nowhere
	Self       bool
	Role       health.Role

	Zxid, Znodes, Connections, Outstanding, Latency string
}

const (
	surveyTimeout = 600 * time.Millisecond
	maxSrvrBytes  = 4 << 10
)

// Survey asks the servers for srvr, which is enabled by default. A known role stays if there is no answer.
func Survey(ctx context.Context, network transport.Network, servers []Server) {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for i := range servers {
		if s := &servers[i]; s.ClientAddr != "" {
			wg.Go(func() {
				answer, err := Word(ctx, network, s.ClientAddr, "srvr", maxSrvrBytes)
				s.ParseSrvr(answer)
				if err != nil && s.Role == health.RoleUnknown {
					s.Role = health.RoleDown
				}
			})
		}
	}
	wg.Wait()
}

// Word sends a four-letter word. The answer is empty, without an error, if the server is alive but closes the
// connection: it wants TLS, or does not know the word.
func Word(ctx context.Context, network transport.Network, addr, word string, maxBytes int64) (string, error) {
	conn, err := network.Dial(ctx, addr)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	_, _ = io.WriteString(conn, word)
	answer, _ := io.ReadAll(io.LimitReader(conn, maxBytes))
	if len(answer) == 0 {
		return "", ctx.Err()
	}
	return string(answer), nil
}

// RoleIn returns the role in an answer to srvr.
func RoleIn(answer string) health.Role {
	s := Server{Role: health.RoleUnknown}
	s.ParseSrvr(answer)
	return s.Role
}

// ParseSrvr takes the role and the figures from an answer to srvr.
func (s *Server) ParseSrvr(answer string) {
	if strings.Contains(answer, "not currently serving") {
		s.Role = health.RoleLooking
	}
	fields := map[string]*string{
		"Mode": (*string)(&s.Role), "Zxid": &s.Zxid, "Node count": &s.Znodes, "Connections": &s.Connections,
		"Outstanding": &s.Outstanding, "Latency min/avg/max": &s.Latency,
	}
	for line := range strings.Lines(answer) {
		if name, value, ok := strings.Cut(line, ": "); ok && fields[name] != nil {
			*fields[name] = strings.TrimSpace(value)
		}
	}
}

// ClientAddrOf returns a member's address for clients, or "". If its server line has no client address and no
// other member shares its host, it is assumed to use the same clientPort as ownClientAddr.
func ClientAddrOf(member zoocfg.Server, all zoocfg.Members, ownClientAddr string) string {
	hostOf := func(s zoocfg.Server) string {
		host, _, _ := net.SplitHostPort(s.QuorumAddrs()[0])
		return host
	}
	if host, port, err := net.SplitHostPort(member.ClientAddr); err == nil {
		if host == "" || net.ParseIP(host).IsUnspecified() {
			host = hostOf(member)
		}
		return net.JoinHostPort(host, port)
	}
	sharesHost := func(s zoocfg.Server) bool { return s.ID != member.ID && hostOf(s) == hostOf(member) }
	_, port, err := net.SplitHostPort(ownClientAddr)
	if err != nil || slices.ContainsFunc(all.Servers, sharesHost) {
		return ""
	}
	return net.JoinHostPort(hostOf(member), port)
}
