// Package zkquery is the console's view of ZooKeeper: the roles in an ensemble, and single znodes. A server
// answers from its own tree, and a ZooKeeper-mode broker through a client session.
package zkquery

import (
	"context"
	"errors"
	"io"
	"iter"
	"strings"
	"sync"
	"time"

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
	Err     error // why this node gets no service from the ensemble

	// This server's recent rates per second, oldest first. A broker has none.
	Requests, Transactions []float64
}

// The values of Server.Role besides ZooKeeper's own modes.
const (
	RoleUnknown = "unknown"
	RoleDown    = "unreachable"
	RoleLooking = "looking"
	RoleSyncing = "synchronizing"
)

// Server is one member. Its figures are as the four-letter word srvr prints them, or empty.
type Server struct {
	ID, Addr   string
	ClientAddr string // where to ask srvr; empty: nowhere
	Self       bool
	Role       string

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
				if !s.ask(ctx, network) && s.Role == RoleUnknown {
					s.Role = RoleDown
				}
			})
		}
	}
	wg.Wait()
}

// ask reports whether the server is alive. One that wants TLS closes the connection without an answer.
func (s *Server) ask(ctx context.Context, network transport.Network) bool {
	conn, err := network.Dial(ctx, s.ClientAddr)
	if err != nil {
		return false
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	_, _ = io.WriteString(conn, "srvr")
	answer, _ := io.ReadAll(io.LimitReader(conn, maxSrvrBytes))
	s.ParseSrvr(string(answer))
	return len(answer) > 0 || ctx.Err() == nil
}

// ParseSrvr takes the role and the figures from an answer to srvr.
func (s *Server) ParseSrvr(answer string) {
	if strings.Contains(answer, "not currently serving") {
		s.Role = RoleLooking
	}
	fields := map[string]*string{
		"Mode": &s.Role, "Zxid": &s.Zxid, "Node count": &s.Znodes, "Connections": &s.Connections,
		"Outstanding": &s.Outstanding, "Latency min/avg/max": &s.Latency,
	}
	for line := range strings.Lines(answer) {
		if name, value, ok := strings.Cut(line, ": "); ok && fields[name] != nil {
			*fields[name] = strings.TrimSpace(value)
		}
	}
}
