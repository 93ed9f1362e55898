package recipes

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/internal/clock"
)

// A session is trusted for 8/12 of its timeout after a heartbeat was sent that was then answered. The rest
// is a safety margin. Sessions expire at the leader, which hears of a follower's clients every half tick, at
// most 3/12 of a timeout, and that report can be one heartbeat old.
const (
	heartbeatsPerTimeout = 12
	trustedHeartbeats    = 8
)

var (
	errExpired     = fmt.Errorf("%w: %w", ErrLost, zk.ErrSessionExpired)
	errUnreachable = fmt.Errorf("%w: ZooKeeper is unreachable", ErrLost)
	errDeleted     = fmt.Errorf("%w: its znode was deleted", ErrLost)
)

// session is exactly one ZooKeeper session. A zk.Conn replaces an expired session silently, and would then
// send requests that rely on the ephemeral znodes of the old one. Here it cannot dial once ctx has ended.
type session struct {
	client  *Client
	conn    *zk.Conn
	events  <-chan zk.Event // closed when conn has stopped
	ctx     context.Context
	end     context.CancelCauseFunc
	timeout atomic.Int64 // as negotiated, in nanoseconds

	mu          sync.Mutex
	socket      net.Conn
	reconnected chan struct{} // closed and replaced at each successful connection
	watches     map[watchKey]chan struct{}
	leases      map[string]bool // the paths of their znodes
}

func newSession(c *Client) *session {
	s := &session{
		client: c, reconnected: make(chan struct{}),
		watches: map[watchKey]chan struct{}{}, leases: map[string]bool{},
	}
	s.ctx, s.end = context.WithCancelCause(c.ctx)
	return s
}

// establish waits until the session is open and authenticated, and starts its heartbeats.
func (s *session) establish() (err error) {
	cfg := &s.client.cfg
	s.conn, s.events, err = zk.Connect(cfg.Servers, cfg.SessionTimeout, zk.WithDialer(s.dial),
		zk.WithHostProvider(new(serverList)), zk.WithEventCallback(s.onEvent), zk.WithLogger(discardLogger{}))
	if err != nil {
		return err
	}
	err = s.do(s.ctx, func() error {
		if cfg.Digest != "" {
			if err := s.conn.AddAuth("digest", []byte(cfg.Digest)); err != nil {
				return err
			}
		}
		// This server may lag behind the one that served the previous session.
		_, err := s.conn.Sync("/")
		return err
	})
	if err == nil {
		s.client.wg.Go(s.sendHeartbeats)
	}
	return err
}

func (s *session) onEvent(e zk.Event) {
	switch {
	case e.Type != zk.EventSession:
	case e.State == zk.StateExpired:
		s.end(errExpired)
	case e.State == zk.StateHasSession:
		s.mu.Lock()
		defer s.mu.Unlock()
		close(s.reconnected)
		s.reconnected = make(chan struct{})
	}
}

// sendHeartbeats ends the session before ZooKeeper can expire it. A broken connection alone does not end it:
// all clients reconnect whenever ZooKeeper elects a leader.
func (s *session) sendHeartbeats() {
	interval := func() time.Duration { return time.Duration(s.timeout.Load()) / heartbeatsPerTimeout }
	giveUp := time.AfterFunc(trustedHeartbeats*interval(), func() { s.end(errUnreachable) })
	defer giveUp.Stop()
	for s.ctx.Err() == nil {
		sent := time.Now()
		if s.heartbeat() == nil {
			giveUp.Reset(trustedHeartbeats*interval() - time.Since(sent))
		}
		clock.Sleep(s.ctx.Done(), interval()-time.Since(sent))
	}
}

// heartbeat is a write while a lease is held, because a server that is cut off from the others answers reads.
func (s *session) heartbeat() (err error) {
	if path := s.anyLease(); path != "" {
		return ignore(s.checkWithQuorum(path), zk.ErrNoNode) // That answer also comes from the quorum.
	}
	_, _, err = s.conn.Exists("/")
	return ignore(err, zk.ErrNoAuth)
}

func (s *session) anyLease() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	for path := range s.leases {
		return path
	}
	return ""
}

// checkWithQuorum returns nil or zk.ErrNoNode only if a quorum agrees that the session is alive.
func (s *session) checkWithQuorum(path string) error {
	_, err := s.conn.Multi(&zk.CheckVersionRequest{Path: path, Version: -1})
	return err
}

// close frees the connection of a session that has ended.
func (s *session) close() {
	if s.conn == nil {
		return
	}
	if s.client.ctx.Err() == nil {
		// The session is left to expire. Closing it would hand its locks over before their holders have stopped.
		s.closeSocket()
	}
	s.conn.Close()
	s.closeSocket()
	for range s.events {
	}
}

type discardLogger struct{}

func (discardLogger) Printf(string, ...any) {}
