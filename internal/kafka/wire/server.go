package wire

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/obs"
)

// Server owns the listeners and their connections.
type Server struct {
	cfg        Config
	startTime  time.Time
	limitedLog *slog.Logger // rate-limited, for messages that clients can trigger at will
	nextID     atomic.Int64
	longMutes  longMutes

	budget            budget
	recentListingSize [maxAPIKey + 1]atomic.Int64 // by API key; see recentReplySize
	// recentNamedMetadataSize estimates the size of a reply to a Metadata request that names its topics, from
	// recent such replies.
	recentNamedMetadataSize atomic.Int64

	mu               sync.Mutex
	slotsChanged     sync.Cond // broadcast when an accept loop may be able to continue or must end
	listeners        map[string]*listener
	conns            map[*Conn]struct{}
	connsPerIP       map[perIPKey]int
	connsPerPriority [priorityCount]int
	connsPerListener map[string]int
	stop             chan struct{} // closed by Shutdown
	stopped          bool
	wg               sync.WaitGroup
}

// Listen binds every listener. No connection is accepted before Serve is called, so clients that connect
// earlier wait in the backlog.
func Listen(cfg Config) (*Server, error) {
	cfg.applyDefaults()
	s := &Server{
		cfg: cfg, listeners: map[string]*listener{}, conns: map[*Conn]struct{}{},
		connsPerIP: map[perIPKey]int{}, connsPerListener: map[string]int{}, stop: make(chan struct{}),
		startTime: time.Now(), limitedLog: obs.RateLimited(cfg.Log),
	}
	s.slotsChanged.L = &s.mu
	s.budget.init(cfg.MemoryBudget)
	for _, l := range cfg.Listeners {
		if err := s.Open(l); err != nil {
			s.Shutdown(context.Background())
			return nil, err
		}
	}
	s.wg.Go(s.enforceDeadlines)
	return s, nil
}

// MemoryUsed returns how many bytes requests and replies hold now.
func (s *Server) MemoryUsed() int64 { return s.budget.used() }

// Connections returns how many connections are open. It takes no lock.
func (s *Server) Connections() int { return int(s.cfg.Metrics.Connections.Load()) }

// drainTimeout limits how long a client that does not read its replies can delay a shutdown.
const drainTimeout = 2 * time.Second

// Shutdown stops accepting, lets the requests that have arrived finish, and closes everything. It waits for
// them until ctx ends, and at most for drainTimeout.
func (s *Server) Shutdown(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	s.mu.Lock()
	for _, l := range s.listeners {
		_ = l.socket.Close()
	}
	if !s.stopped {
		s.stopped = true
		close(s.stop)
	}
	s.slotsChanged.Broadcast()
	for c := range s.conns {
		c.drain()
	}
	s.mu.Unlock()
	finished := make(chan struct{})
	go func() { // This goroutine ends with the last connection, at the latest after the kills below.
		s.wg.Wait()
		close(finished)
	}()
	select {
	case <-finished:
		return
	case <-ctx.Done():
	}
	s.mu.Lock()
	for c := range s.conns {
		c.kill()
	}
	s.mu.Unlock()
	<-finished
}

// drain makes the connection close once it has served the requests that have arrived. If it is waiting for an
// answer, the end of a throttle delay or a deferred reply, it is closed at once instead, because that wait
// could be long.
func (c *Conn) drain() {
	if c.awaitingReply.Load() || c.throttle.isWaiting() || c.HasDeferred() {
		c.kill()
		return
	}
	c.stream.stopReading()
}
