package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"
)

// Test for these errors with [errors.Is]. ZooKeeper's own errors, such as [zk.ErrNoAuth], are wrapped too.
var (
	// ErrClosed means that the client was closed.
	ErrClosed = errors.New("the client is closed")
	// ErrLost means that another client may now get what this one held.
	ErrLost = errors.New("ownership may be lost")
	// ErrLocked means that [Client.TryLock] found another holder or waiter.
	ErrLocked = errors.New("the lock is taken")
	// ErrQueueFull means that [Client.Put] found 10,000 items in the queue.
	ErrQueueFull = errors.New("the queue is full")
	// ErrOutcomeUnknown means that a call ended without learning whether it took effect.
	ErrOutcomeUnknown = errors.New("the outcome is unknown")
)

// These keep every request within ZooKeeper's default limit of 1 MiB. A server answers a larger one by
// closing the connection, which would look like a reason to try again.
const (
	maxPathBytes = 512
	maxDataBytes = 1_000_000
)

// Config says how to reach ZooKeeper. Only Servers is required.
type Config struct {
	// Servers lists the ensemble as "host:port". An element may hold several, separated by commas, as
	// zookeeper.connect and the Addr of package embed do. A chroot suffix is not supported.
	Servers []string
	// SessionTimeout is how long a dead client keeps what it holds. The default is 10 s. The server may
	// choose another value, and the client then uses that.
	SessionTimeout time.Duration
	// Digest is "user:password" for the digest authentication scheme.
	Digest string
	// ACL is given to the znodes that the client creates. The default allows everything to everyone.
	ACL []zk.ACL
	// Dial opens a connection. The default is plain TCP; for TLS use the DialContext of a tls.Dialer. An
	// attempt has a third of the session timeout, or less if a lease would run out. That includes the lookup
	// of the name. Only the default goes on to a name's next address if one accepts connections and then
	// hangs or closes them.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Client is a connection to ZooKeeper that outlives its sessions. It is safe for concurrent use.
type Client struct {
	cfg      Config
	ctx      context.Context // ends with Close
	cancel   context.CancelCauseFunc
	sessions chan *session // offers the current session for as long as it lasts
	dialErr  atomic.Pointer[error]
	joined   sync.Map // the znode paths of this client's memberships
	used     usedDirs
	wg       sync.WaitGroup
}

// Connect returns a client once it has a session. It keeps trying until ctx ends.
func Connect(ctx context.Context, cfg Config) (*Client, error) {
	if err := cfg.complete(); err != nil {
		return nil, fmt.Errorf("recipes: %w", err)
	}
	c := &Client{cfg: cfg, sessions: make(chan *session)}
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	c.wg.Go(c.maintainSession)
	if _, err := c.awaitSession(ctx); err != nil {
		c.Close()
		return nil, fmt.Errorf("recipes: %w", err)
	}
	return c, nil
}

// complete checks the configuration and fills in the defaults.
func (cfg *Config) complete() error {
	cfg.SessionTimeout = cmp.Or(cfg.SessionTimeout, 10*time.Second)
	switch {
	case len(cfg.Servers) == 0:
		return errors.New("Config.Servers is empty")
	case cfg.SessionTimeout < 100*time.Millisecond || cfg.SessionTimeout > 24*time.Hour:
		return fmt.Errorf("Config.SessionTimeout is %v; it must be from 100ms to 24h", cfg.SessionTimeout)
	case cfg.Digest != "" && !strings.Contains(cfg.Digest, ":"):
		return errors.New("Config.Digest must have the form user:password")
	}
	var servers []string
	for server := range strings.SplitSeq(strings.Join(cfg.Servers, ","), ",") {
		server = strings.TrimSpace(server)
		if server == "" || strings.ContainsAny(server, "/ ") {
			return fmt.Errorf("Config.Servers: %q is not one host:port", server)
		}
		servers = append(servers, server)
	}
	cfg.Servers, cfg.ACL = servers, slices.Clone(cfg.ACL)
	if len(cfg.ACL) == 0 {
		cfg.ACL = zk.WorldACL(zk.PermAll)
	}
	if cfg.Dial == nil {
		cfg.Dial = newRotatingDialer().dial
	}
	return nil
}

// Close ends the client's leases, memberships and calls. Other clients can take over at once, or after the
// session timeout if ZooKeeper is out of reach. It spends up to two seconds on removing unused parents.
func (c *Client) Close() {
	c.cancel(ErrClosed)
	c.wg.Wait()
}

// maintainSession opens one session after another until the client is closed.
func (c *Client) maintainSession() {
	for c.ctx.Err() == nil {
		s := newSession(c)
		if err := s.establish(); err != nil && s.ctx.Err() == nil {
			c.cancel(err) // The server has rejected the credentials.
		}
		for s.ctx.Err() == nil {
			select {
			case c.sessions <- s:
			case <-s.ctx.Done():
			}
		}
		c.wg.Go(s.close)
	}
}

func (c *Client) awaitSession(ctx context.Context) (*session, error) {
	if err := cmp.Or(context.Cause(c.ctx), ctx.Err()); err != nil {
		return nil, err
	}
	select {
	case s := <-c.sessions:
		return s, nil
	case <-c.ctx.Done():
		return nil, context.Cause(c.ctx)
	case <-ctx.Done():
		err := fmt.Errorf("no session with ZooKeeper at %s: %w", strings.Join(c.cfg.Servers, ","), ctx.Err())
		if last := c.dialErr.Load(); last != nil && *last != nil {
			err = fmt.Errorf("%w (%w)", err, *last)
		}
		return nil, err
	}
}

// operation is a public call and the arguments that it must check.
type operation struct {
	name, path string
	data       []byte
}

func (op operation) check() error {
	switch {
	case !path.IsAbs(op.path) || path.Clean(op.path) != op.path || op.path == "/":
		return fmt.Errorf("%w: it must have the form /a/b", zk.ErrInvalidPath)
	case len(op.path) > maxPathBytes:
		return fmt.Errorf("%w: it has more than %d bytes", zk.ErrInvalidPath, maxPathBytes)
	case len(op.data) > maxDataBytes:
		return fmt.Errorf("the value has %d bytes; the limit is %d", len(op.data), maxDataBytes)
	}
	return nil
}

func (op operation) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("recipes: %s %q: %w", op.name, op.path, err)
}

// run performs an operation in the current session. If the session or a znode of the attempt is lost, it
// starts again, unless the attempt may have taken effect.
func (c *Client) run(ctx context.Context, op operation, attempt func(*session) error) error {
	if err := op.check(); err != nil {
		return op.wrap(err)
	}
	for {
		s, err := c.awaitSession(ctx)
		if err == nil {
			err = attempt(s)
		}
		if !errors.Is(err, ErrLost) || errors.Is(err, ErrOutcomeUnknown) {
			return op.wrap(err)
		}
	}
}
