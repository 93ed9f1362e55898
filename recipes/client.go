package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/zkclient"
)

// These keep every request within ZooKeeper's default limit of 1 MiB. A server answers a larger one by
// closing the connection, which would look like a reason to try again.
const (
	maxPathBytes   = 512
	maxDataBytes   = 1_000_000
	maxChrootBytes = 256
	maxMultiBytes  = 1_040_000
)

// loginPause separates the sessions of a client whose SASL login is no longer accepted.
const loginPause = time.Second

// Client is a connection to ZooKeeper that outlives its sessions. It is safe for concurrent use.
type Client struct {
	cfg        Config
	settings   zkclient.Config // for each session
	acl        []jute.ACL      // for each new znode
	ctx        context.Context // ends with Close
	cancel     context.CancelCauseFunc
	sessions   chan *session         // offers the current session for as long as it lasts
	connectErr atomic.Pointer[error] // why there is no connection
	joined     sync.Map              // the znode paths of this client's memberships
	leftovers  leftovers
	orphans    orphanSearches
	used       usedDirs
	events     eventLog
	wg         sync.WaitGroup
}

// Connect returns a client once it has a session. It keeps trying until ctx ends or its login is rejected.
func Connect(ctx context.Context, cfg Config) (*Client, error) {
	settings, err := cfg.complete()
	if err != nil {
		return nil, fmt.Errorf("recipes: %w", err)
	}
	c := &Client{cfg: cfg, settings: settings, sessions: make(chan *session)}
	c.acl = wireACL(cfg.ACL)
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	c.wg.Go(c.maintainSession)
	err = c.inSession(ctx, func(s *session) error {
		if settings.Chroot == "" {
			return nil
		}
		return s.retry(ctx, func() error { return s.createChroot(ctx) })
	})
	if err != nil {
		c.Close()
		return nil, fmt.Errorf("recipes: %w", err)
	}
	return c, nil
}

// Close ends the client's leases, memberships and calls. Other clients can take over at once, or after the
// session timeout if ZooKeeper is out of reach. It spends up to two seconds on removing unused parents.
func (c *Client) Close() {
	c.cancel(ErrClosed)
	c.wg.Wait()
}

// maintainSession opens one session after another until the client is closed.
func (c *Client) maintainSession() {
	hasLoggedIn := false // with SASL
	var abandoned abandonedSession
	for c.ctx.Err() == nil {
		s := openSession(c)
		err := s.establish()
		if err == nil {
			err = abandoned.closeBefore(s)
		}
		isRejected := ignore(err, ErrLost, ErrClosed) != nil
		switch {
		case err == nil:
			hasLoggedIn = c.cfg.SASL != nil
		case isRejected && hasLoggedIn:
			s.end(err)
			clock.Sleep(c.ctx.Done(), loginPause)
		case isRejected:
			c.cancel(err)
		}
		for s.ctx.Err() == nil {
			select {
			case c.sessions <- s:
			case <-s.ctx.Done():
			}
		}
		s.announce(Lost, context.Cause(s.ctx))
		c.wg.Go(s.close)
		if err == nil { // Otherwise no call has used it.
			abandoned = abandon(s)
		}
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
		servers := strings.Join(c.settings.Servers, ",")
		return nil, c.withConnectError(fmt.Errorf("no session with ZooKeeper at %s: %w", servers, ctx.Err()))
	}
}

// withConnectError adds to err why the last connection or attempt has ended.
func (c *Client) withConnectError(err error) error {
	if last := c.connectErr.Load(); last != nil {
		return fmt.Errorf("%w (%w)", err, *last)
	}
	return err
}

// operation is a public call and the arguments that it must check.
type operation struct {
	name, path string
	data       []byte
	allowsRoot bool
}

func (op operation) check() error {
	if op.path != "/" || !op.allowsRoot {
		if err := checkPath(op.path, maxPathBytes); err != nil {
			return err
		}
	}
	if len(op.data) > maxDataBytes {
		return fmt.Errorf("the value has %d bytes; the limit is %d", len(op.data), maxDataBytes)
	}
	return nil
}

func checkPath(znode string, maxBytes int) error {
	switch {
	case !path.IsAbs(znode) || path.Clean(znode) != znode || znode == "/":
		return fmt.Errorf("%w: it must have the form /a/b", zk.ErrInvalidPath)
	case len(znode) > maxBytes:
		return fmt.Errorf("%w: it has more than %d bytes", zk.ErrInvalidPath, maxBytes)
	case strings.ContainsFunc(znode, isForbiddenInPath):
		return zk.ErrInvalidPath
	}
	return nil
}

// isForbiddenInPath covers the characters for which callers expect zk.ErrInvalidPath, and invalid UTF-8. The
// server refuses a few more, with zk.ErrBadArguments.
func isForbiddenInPath(r rune) bool {
	isPrivateUse := r >= 0xf000 && r <= 0xf8ff
	isSpecial := r >= 0xfff0 && r < 0xffff
	return unicode.IsControl(r) || isPrivateUse || isSpecial
}

func (op operation) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("recipes: %s %q: %w", op.name, op.path, err)
}

// run checks an operation, waits for what earlier calls have left at its path, and performs it with
// inSession.
func (c *Client) run(ctx context.Context, op operation, attempt func(*session) error) error {
	if err := op.check(); err != nil {
		return op.wrap(err)
	}
	return op.wrap(c.inSession(ctx, func(s *session) error {
		if err := c.leftovers.await(ctx, op.path); err != nil {
			return err
		}
		return attempt(s)
	}))
}

// inSession makes an attempt in the current session. If the session or a znode of the attempt is lost, it
// starts again, unless the attempt may have taken effect.
func (c *Client) inSession(ctx context.Context, attempt func(*session) error) error {
	for {
		s, err := c.awaitSession(ctx)
		if err == nil {
			err = attempt(s)
		}
		if !errors.Is(err, ErrLost) || errors.Is(err, ErrOutcomeUnknown) {
			return err
		}
	}
}
