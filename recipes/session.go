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
	timeout atomic.Int64 // in nanoseconds: as requested, and then as negotiated
	trust   trust

	ephemerals sync.Map      // the usedDir of each of its ephemeral znodes, by path
	creating   atomic.Int32  // the calls in progress that may create removable parents
	swept      chan struct{} // closed after the last sweep; nil unless the session was established

	mu          sync.Mutex
	socket      net.Conn
	dialedAt    time.Time     // when socket was opened
	reconnected chan struct{} // closed and replaced at each successful connection
	watches     map[watchKey]<-chan zk.Event
	leases      map[string]bool // the paths of their znodes
}

func newSession(c *Client) *session {
	s := &session{
		client: c, reconnected: make(chan struct{}),
		watches: map[watchKey]<-chan zk.Event{}, leases: map[string]bool{},
	}
	s.ctx, s.end = context.WithCancelCause(c.ctx)
	s.timeout.Store(int64(c.cfg.SessionTimeout))
	return s
}

// establish waits until the session is open and authenticated, and starts its heartbeats and sweeps.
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
		s.swept = make(chan struct{})
		s.client.wg.Go(s.runSweeps)
	}
	return err
}

func (s *session) onEvent(e zk.Event) {
	switch {
	case e.Type != zk.EventSession:
		s.forgetWatches(e)
	case e.State == zk.StateExpired:
		s.end(errExpired)
	case e.State == zk.StateHasSession:
		s.mu.Lock()
		defer s.mu.Unlock()
		s.trust.begin(s.ctx, s.dialedAt.Add(s.heartbeats(trustedHeartbeats)), s.closeSocket)
		close(s.reconnected)
		s.reconnected = make(chan struct{})
	}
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
	} else if s.swept != nil {
		clock.Sleep(s.swept, closeGrace)
	}
	s.conn.Close()
	s.closeSocket()
	for range s.events {
	}
}

type discardLogger struct{}

func (discardLogger) Printf(string, ...any) {}
