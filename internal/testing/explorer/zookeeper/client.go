package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/testing/explorer/search"
	"github.com/kalda/kalda/internal/testing/zkwire"
)

// client speaks ZooKeeper's protocol, and does what the Java client does after a lost connection: it fails
// the unanswered requests, resumes its session on the next server, and restores its watches. It never repeats
// a request. When its session has ended, it opens a new one. run.mu guards its fields.
type client struct {
	*run
	name string // also its host's

	session    *session           // or nil
	conn       *connection        // nil until a handshake has succeeded
	connected  chan struct{}      // closed when conn is set
	abandon    context.CancelFunc // ends the connection, or the attempt to make one
	nextServer int
	lastServer *server
	readRate   int // bytes a second; 0 is no limit
	writes     int // for their ids
}

// session is what a client remembers across connections.
type session struct {
	contact
	client   string
	id       jute.SessionID
	password []byte
	timeout  time.Duration
	closing  bool // closeSession was sent

	xid        int32
	lastZxid   jute.Zxid           // of its latest reply
	requests   []*request          // in the order sent
	watches    map[watch]jute.Zxid // the zxid after which each must report a change
	versions   map[string]int32    // of the registers, as last seen
	lastCreate *request
	ephemerals []*request // not yet asked to be deleted
}

func (s *session) String() string { return fmt.Sprintf("session %v of %s", s.id, s.client) }

func onClient(perform func(*client, search.Step)) func(*run, search.Step) {
	return func(r *run, s search.Step) {
		name := s.Text("client")
		if r.clients[name] == nil {
			c := &client{run: r, name: name, connected: make(chan struct{}), abandon: func() {}}
			c.nextServer, r.clients[name] = len(r.clients), c
			r.goroutines.Go(c.stayConnected)
		}
		perform(r.clients[name], s)
	}
}

func (c *client) stayConnected() {
	backoff := func(n int) time.Duration { return min(time.Duration(n*n)*time.Millisecond, time.Second) }
	for failures := 0; clock.Sleep(c.clientCtx.Done(), backoff(failures)); {
		ctx, cancel := context.WithCancel(c.clientCtx)
		var to *server
		c.locked(func() {
			to = c.servers[c.nextServer%len(c.servers)]
			c.nextServer, c.abandon = c.nextServer+1, cancel
		})
		failures++
		if conn, err := c.dial(ctx, to); err == nil {
			if err = c.handshake(conn); err == nil {
				failures, err = 0, c.readReplies(conn)
				c.logf("%s: lost its connection to %s: %v", c.name, to.host, err)
			}
			c.locked(func() {
				c.detach()
				close(conn.out)
			})
		}
		cancel()
	}
}

// detach makes requests wait for the next connection.
func (c *client) detach() {
	if c.conn != nil {
		c.conn, c.connected = nil, make(chan struct{})
	}
	if c.session != nil && c.session.closing {
		c.session = nil
	}
}

var errExpired = errors.New("the session has expired")

func (c *client) handshake(conn *connection) error {
	hello := jute.ConnectRequest{Timeout: int32(c.sessionTimeout().Milliseconds()), Password: make([]byte, 16)}
	c.locked(func() {
		if s := c.session; s != nil {
			hello.SessionID, hello.Password, hello.LastZxidSeen = s.id, s.password, s.lastZxid
		}
	})
	conn.out <- zkwire.AppendHello(nil, &hello)
	frame, err := conn.readFrame(c.sessionTimeout() / 3)
	if err != nil {
		return err
	}
	var reply jute.ConnectResponse
	d := jute.NewDecoder(frame, 0)
	reply.Decode(d)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch s := c.session; {
	case conn.ctx.Err() != nil:
		return conn.ctx.Err()
	case d.Err() != nil, s == nil && reply.Timeout <= 0,
		s != nil && reply.Timeout > 0 && reply.SessionID != s.id:
		c.report(wrongResult, "%s answers the handshake of %s with %x", conn.server.host, c.name, frame)
		return errExpired
	case reply.Timeout <= 0:
		c.logf("%s says that %s has expired", conn.server.host, s)
		c.session = nil
		c.after(0, func() { c.checkExpiry(s, conn.server) })
		return errExpired
	case s == nil:
		c.session = &session{
			client: c.name, id: reply.SessionID, password: reply.Password, heard: conn.dialedAt,
			timeout: time.Duration(reply.Timeout) * time.Millisecond,
			watches: map[watch]jute.Zxid{}, versions: map[string]int32{},
		}
		c.history.sessions = append(c.history.sessions, c.session)
	case conn.server == c.lastServer:
		c.count(resumedHere)
	default:
		c.count(resumedElsewhere)
	}
	c.attach(conn)
	return nil
}

func (c *client) attach(conn *connection) {
	c.logf("%s is on %s", c.session, conn.server.host)
	c.conn, c.lastServer, conn.attachedAt = conn, conn.server, time.Now()
	conn.pings.Reset(c.session.timeout / pingsPerTimeout)
	if c.Cluster.Text("xids") == "restart" { // Some clients, such as kazoo, count anew on each connection.
		c.session.xid = 0
	}
	if len(c.session.watches) > 0 {
		conn.out <- c.encode(nil, c.restoreWatches())
	}
	close(c.connected)
}

// move leaves the connection at once, and has the client try a certain server first. What it has sent may
// still arrive. With old=open, the server does not learn that the client has left.
func (c *client) move(s search.Step) {
	servers := c.selectServers(s.List("node"))
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(servers) > 0 {
		c.nextServer = slices.Index(c.servers, servers[0])
	}
	if c.conn != nil {
		c.conn.staysOpen = s.Text("old") == "open"
	}
	c.abandon()
	c.detach()
}

// stall holds back what the client sends on its present connection, as a lost packet does.
func (c *client) stall(s search.Step) {
	c.locked(func() {
		if c.conn != nil {
			c.conn.stalledUntil = time.Now().Add(s.Duration("for"))
		}
	})
}

func (c *client) throttle(s search.Step) { c.locked(func() { c.readRate = s.Number("rate") }) }

// startSending sends batches of requests without waiting for replies. Each batch is one write to the socket.
func (c *client) startSending(s search.Step) {
	names := slices.Repeat(s.List("ops"), max(s.Number("times"), 1))
	for _, name := range s.List("ops") {
		if operations[name] == nil {
			c.t.Fatalf("%s: unknown operation %q", s, name)
		}
	}
	repeat := max(s.Number("repeat"), 1)
	c.startJob(func() {
		every := s.Duration("every")
		for i := 0; i < repeat && clock.Sleep(c.clientCtx.Done(), time.Duration(min(i, 1))*every); i++ {
			c.sendBatch(names, repeat*len(names) <= maxLoggedRequests)
		}
	})
}

const (
	maxLoggedRequests = 30   // the replies to a larger step are not logged
	maxUnanswered     = 2000 // requests of a connection; further batches are left out
)

// sendBatch waits for a connection, and returns the requests that it has sent on it.
func (c *client) sendBatch(names []string, logged bool) (sent []*request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.conn == nil {
		connected := c.connected
		c.mu.Unlock()
		select {
		case <-connected:
		case <-c.clientCtx.Done():
		}
		c.mu.Lock()
		if c.clientCtx.Err() != nil {
			return nil
		}
	}
	if len(c.conn.unanswered) > maxUnanswered || len(c.conn.out) == cap(c.conn.out) {
		return nil
	}
	var frames []byte
	for _, name := range names {
		if c.session.closing {
			break
		}
		if q := operations[name](c); q != nil {
			q.name, q.logged = name, logged
			frames, sent = c.encode(frames, q), append(sent, q)
		}
	}
	c.conn.out <- frames
	return sent
}

// encode appends a request's frame, and records the request as sent.
func (c *client) encode(frames []byte, q *request) []byte {
	s := c.session
	if q.xid == 0 {
		s.xid++
		q.xid = s.xid
	}
	q.session, q.conn, q.sentAt, q.committed = s, c.conn, time.Now(), c.history.newestZxid
	s.requests, c.conn.unanswered = append(s.requests, q), append(c.conn.unanswered, q)
	frames = zkwire.AppendRequest(frames, q.xid, q.op, q.body)
	q.body = nil
	return frames
}
