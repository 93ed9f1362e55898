// Package peer is the client that a node uses to call other nodes: for Raft, for requests to the active
// controller, for replication and for transaction markers.
//
// A Client uses one connection, dials it on demand, and negotiates API versions on it. A request is written
// and its response read by the caller. Concurrent callers take turns, so traffic that must not wait behind
// other requests, such as heartbeats, needs a Client of its own.
//
// A peer at its connection limit gives a free slot to the next client in its backlog. So a Client renews a
// SASL session in place, and keeps a connection that may be misrouted until it has another.
package peer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/transport"
)

var (
	// ErrClosed is returned by calls that Close interrupted or preceded.
	ErrClosed = errors.New("peer client is closed")
	// ErrUnsupportedVersion means that the two nodes have no version of the request in common. The request
	// was not sent.
	ErrUnsupportedVersion = errors.New("no common API version")
	// ErrDropped means that the check of an idle connection failed. The request was not sent.
	ErrDropped = errors.New("the idle connection no longer answers")
)

const (
	defaultMaxResponse = 128 << 20
	minBackoff         = 10 * time.Millisecond
	defaultMaxBackoff  = 500 * time.Millisecond
	// connectTimeout bounds a dial and its handshake, however long the caller is prepared to wait.
	connectTimeout = 10 * time.Second
	// See Config.CheckIdle.
	checkAfterIdle = 5 * time.Second
	checkTimeout   = 2 * time.Second
)

// Config describes one peer. Only Addr is required.
type Config struct {
	// Addr returns the peer's current "host:port". It is asked before every request, and the client
	// reconnects when the answer changes.
	Addr     func() (string, error)
	Network  transport.Network // nil: the operating system's
	ClientID string
	// Identity, if set, returns the node that is expected at Addr. Each new connection is checked against it,
	// possibly on another goroutine than the caller's.
	Identity func() Identity

	// MaxVersions caps the version of some APIs. The others use the highest that both sides know.
	MaxVersions map[kmsg.Key]int16
	// Adapt, if set, sees each request after its version was chosen. It may fill in fields that depend on
	// the version, lower the version, or refuse to send the request.
	Adapt func(req kmsg.Request) error
	// Idempotent allows one immediate resend when a connection that worked before turns out to be closed.
	// Without it a request is sent at most once.
	Idempotent bool
	// CheckIdle sends ApiVersions before a request on a connection that has been idle, because a firewall may
	// have dropped it silently. Without a prompt answer the call fails unsent, and the next one dials again:
	// the caller's reasons for sending the request now may have changed during the wait.
	CheckIdle bool

	MaxResponseBytes int           // default 128 MiB
	MaxBackoff       time.Duration // longest pause between failed attempts, default 500 ms

	Traffic *Traffic // if set, counts the requests; several Clients may share one
}

// Traffic counts whole frames, those of handshakes included, without the overhead of TLS.
type Traffic struct{ Requests, Responses, BytesOut, BytesIn atomic.Int64 }

// At returns a Config.Addr for a peer that never moves.
func At(addr string) func() (string, error) {
	return func() (string, error) { return addr, nil }
}

// Client calls one peer. It is safe for concurrent use.
type Client struct {
	cfg    Config
	closed context.Context
	close  context.CancelFunc

	replacements sync.WaitGroup // the goroutines of replaceConn

	turn    chan struct{} // whoever put the token in owns the fields below
	conn    *conn
	addr    string
	backoff time.Duration
	retryAt time.Time
	// probeSASL makes the next connection ask whether the listener requires SASL. One that does closes a
	// connection at its first request, without saying why.
	probeSASL bool

	rotation    transport.Rotation
	refusalTime time.Duration // how long refusals are tolerated before the next dial; 0: minRefusalTime
}

// New returns a Client that has not connected yet.
func New(cfg Config) *Client {
	if cfg.Network == nil {
		cfg.Network = transport.OS()
	}
	cfg.MaxResponseBytes = cmp.Or(cfg.MaxResponseBytes, defaultMaxResponse)
	cfg.MaxBackoff = cmp.Or(cfg.MaxBackoff, defaultMaxBackoff)
	c := &Client{cfg: cfg, turn: make(chan struct{}, 1)}
	c.closed, c.close = context.WithCancel(context.Background())
	return c
}

// Call sets the version of req, sends it and returns the response, which owns its memory. Only ctx limits
// the wait for a response. After a failure the next call first waits out a backoff, so callers may retry in a
// plain loop until ctx ends or the error is ErrClosed.
func (c *Client) Call(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	resp := req.ResponseKind()
	if err := c.do(ctx, req.Key(), func() error { return c.exchange(ctx, req, resp, false) }); err != nil {
		return nil, err
	}
	return resp, nil
}

// CallInto is Call for hot paths. It decodes into resp from a buffer that the client reuses: byte slices in
// resp are valid only until the next CallInto.
func (c *Client) CallInto(ctx context.Context, req kmsg.Request, resp kmsg.Response) error {
	return c.do(ctx, req.Key(), func() error { return c.exchange(ctx, req, resp, true) })
}

// Version returns the highest version of an API, up to limit, that the peer serves.
func (c *Client) Version(ctx context.Context, key kmsg.Key, limit int16) (version int16, err error) {
	err = c.do(ctx, int16(key), func() (err error) {
		if err = c.connect(ctx); err == nil {
			version, err = c.version(int16(key), limit)
		}
		return err
	})
	return version, err
}

// Close interrupts the calls in progress and closes the connection.
func (c *Client) Close() {
	c.close()
	c.turn <- struct{}{}
	c.disconnect()
	<-c.turn
	c.replacements.Wait()
}

// do runs attempt in its turn, and keeps the backoff.
func (c *Client) do(ctx context.Context, key int16, attempt func() error) error {
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	established := c.conn != nil
	err := attempt()
	if established && c.cfg.Idempotent && IsDisconnect(err) {
		err = attempt()
	}
	switch {
	case err == nil:
		return nil
	case c.closed.Err() != nil:
		return ErrClosed
	case ctx.Err() != nil:
		err = ctx.Err()
	default:
		c.backoff = min(max(2*c.backoff, minBackoff), c.cfg.MaxBackoff)
		c.retryAt = time.Now().Add(c.backoff)
	}
	return fmt.Errorf("%s to %s: %w", kmsg.NameForKey(key), cmp.Or(c.addr, "an unknown address"), err)
}

func (c *Client) exchange(ctx context.Context, req kmsg.Request, resp kmsg.Response, reuse bool) error {
	if err := c.connect(ctx); err != nil {
		return err
	}
	limit := req.MaxVersion()
	if v, ok := c.cfg.MaxVersions[kmsg.Key(req.Key())]; ok {
		limit = min(limit, v)
	}
	version, err := c.version(req.Key(), limit)
	if err != nil {
		return err
	}
	req.SetVersion(version)
	if c.cfg.Adapt != nil {
		if err := c.cfg.Adapt(req); err != nil {
			return err
		}
	}
	dropNewerTags(req)
	body, err := c.conn.roundTrip(ctx, req, reuse)
	c.probeSASL = err != nil && !c.conn.answered && IsDisconnect(err)
	if err == nil {
		c.conn.answered = true
		resp.SetVersion(req.GetVersion())
		err = DecodeResponse(resp, body)
	}
	switch {
	case err == nil:
		c.backoff = 0
		c.recordOutcome(refusesAll(resp))
	case c.conn.answered || errors.Is(err, context.Canceled):
		c.disconnect()
	default:
		c.abandonAddress()
	}
	return err
}

// version counts an API that the peer does not serve as a refusal: it may be another kind of listener.
func (c *Client) version(key, limit int16) (int16, error) {
	version, err := c.conn.highestVersion(key, limit)
	if err != nil {
		c.recordOutcome(true)
	}
	return version, err
}

// connect leaves c.conn connected to the peer's current address.
func (c *Client) connect(ctx context.Context) error {
	addr, addrErr := c.cfg.Addr()
	if addrErr == nil && addr != c.addr {
		if c.conn != nil && !c.conn.refusingSince.IsZero() {
			c.rotation.Advance() // A caller that alternates between names never waits out the refusals.
		}
		c.disconnect()
		c.addr, c.backoff = addr, 0
	}
	if c.conn != nil && ctx.Err() == nil { // A round trip with an ended context would close the connection.
		if err := c.refresh(ctx); err != nil {
			return err
		}
	}
	if c.backoff > 0 {
		select {
		case <-time.After(time.Until(c.retryAt)):
		case <-ctx.Done():
		case <-c.closed.Done():
		}
	}
	if err := cmp.Or(ctx.Err(), c.closed.Err(), addrErr); err != nil || c.conn != nil {
		return err
	}
	var err error
	c.conn, err = c.dial(ctx, c.addr, &c.rotation, c.probeSASL)
	return err
}

// refresh renews a SASL session that is about to end, and applies Config.CheckIdle. A renewal serves as the
// check, because an expired session allows no other request. If it fails, as it does when the node's login
// has changed, refresh disconnects, and a new connection logs in.
func (c *Client) refresh(ctx context.Context) error {
	idle := time.Since(c.conn.usedAt) >= checkAfterIdle
	mustCheck := idle && c.cfg.CheckIdle
	if !mustCheck && !c.conn.sessionEnds() {
		return nil
	}
	check, timeout := c.conn.negotiate, connectTimeout
	if c.conn.sessionEnds() {
		check = c.renewSession
	}
	if idle {
		timeout = checkTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if check(ctx) != nil {
		if c.disconnect(); mustCheck {
			return ErrDropped
		}
	}
	return nil
}

// dial returns a connection that is ready for requests. It uses no field that needs the turn.
func (c *Client) dial(
	ctx context.Context, addr string, rotation *transport.Rotation, probeSASL bool,
) (*conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	defer context.AfterFunc(c.closed, cancel)()
	socket, err := c.cfg.Network.Dial(transport.WithRotation(ctx, rotation), addr)
	connected := err == nil
	if connected {
		fresh := newConn(c.closed, socket, &c.cfg)
		if err = fresh.setUp(ctx, c.mechanism(), addr, probeSASL); err == nil && c.cfg.Identity != nil {
			err = fresh.checkIdentity(ctx, c.cfg.Identity())
		}
		if err == nil {
			return fresh, nil
		}
		fresh.close()
	}
	// An address has accepted the connection. If the Dial timed out after that, a TLS handshake was silent.
	silent := rotation.Accepted() && errors.Is(err, context.DeadlineExceeded)
	if connected || IsRejected(err) || silent {
		rotation.Advance()
	}
	if secure, ok := c.cfg.Network.(SecureNetwork); ok && IsRejected(err) {
		secure.Rejected(addr, err)
	}
	return nil, err
}

func (c *Client) disconnect() {
	if c.conn != nil {
		c.conn.close()
		c.conn = nil
	}
}
