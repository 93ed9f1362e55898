package ensemble

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
)

// A silent session expires, and loses its ephemeral nodes and its connection. One that pings stays.
func TestExpiryOfSessions(t *testing.T) {
	withStandalone(t, "", func(t *testing.T, m *member) {
		silent, alive := m.owner("/silent", time.Second), m.owner("/alive", time.Second)
		eventually(t, "the silent session's node is deleted", func() bool {
			alive.ping()
			return !m.has("/silent")
		})
		silent.awaitClosed()
		if _, _, code := alive.get("/alive", false); code != jute.OK {
			t.Error("the session that pinged:", code)
		}
		if n := m.Stats().Sessions; n != 1 {
			t.Errorf("%d sessions", n)
		}
	})
}

// Sessions that are abandoned, closed, or never finish their handshake leave nothing behind.
func TestSessionStorm(t *testing.T) {
	withStandalone(t, "", func(t *testing.T, m *member) {
		var wg sync.WaitGroup
		for w := range 8 {
			wg.Go(func() {
				for i := range 40 {
					c := m.dial(2181)
					if i%4 == 3 {
						c.write([]byte{0, 0, 0, 45, 0})
					} else {
						c.connect(&jute.ConnectRequest{Timeout: 1000})
						c.send(jute.OpCreate, createOf(fmt.Sprintf("/s%d-%d", w, i), "", jute.FlagEphemeral))
					}
					if i%4 == 1 {
						c.send(jute.OpCloseSession, nil)
					}
					_ = c.nc.Close()
				}
			})
		}
		wg.Wait()
		eventually(t, "nothing is left", func() bool {
			st := m.Stats()
			return st.Connections == 0 && st.Sessions == 0 && m.View().EphemeralCount() == 0 && st.Outstanding == 0
		})
	})
}

// Hundreds of sessions whose connections were dropped, some within a request, all expire.
func TestExpiry_ManyAbandonedSessions(t *testing.T) {
	withStandalone(t, "", func(t *testing.T, m *member) {
		nodes := m.View().NodeCount()
		for i := range 600 {
			c, _ := m.connect(jute.ConnectRequest{Timeout: 5000})
			if i%3 == 0 {
				c.create(fmt.Sprintf("/e%d", i), "", jute.FlagEphemeral)
			}
			if i%7 == 0 { // half a request
				c.write([]byte{0, 0, 0, 9, 1, 2})
			}
			_ = c.nc.Close()
		}
		if n := m.View().SessionCount(); n < 100 {
			t.Fatalf("only %d sessions exist at once", n)
		}
		eventually(t, "no session or connection is left", func() bool {
			return m.View().SessionCount() == 0 && m.Stats().Connections == 0
		})
		if v := m.View(); v.EphemeralCount() > 0 || v.NodeCount() != nodes {
			t.Errorf("%d ephemerals and %d nodes are left", v.EphemeralCount(), v.NodeCount())
		}
	})
}

// Resuming a session closes its old connection, and the new one can write.
func TestMovedSession(t *testing.T) {
	s := serve(t)
	a := open(t, s)
	b := a.reconnect(s)
	a.awaitClosed()
	b.create("/mine", "", 0)
	if _, _, code := b.get("/mine", false); code != jute.OK {
		t.Error(code)
	}
}

// The handshake that resumes a session sets its timeout from then on.
func TestMovedSession_Timeout(t *testing.T) {
	s := serve(t)
	c, n := open(t, s), dial(t, s)
	r := n.connect(&jute.ConnectRequest{Timeout: 200, SessionID: c.session, Password: c.passwd})
	if r.SessionID != c.session || r.Timeout != 200 {
		t.Fatalf("connect() = %+v; want the session %v with the timeout 200", r, c.session)
	}
	n.awaitClosed()
}

// The client reconnects in time, but its handshake waits in the queue behind writes to a stalled disk.
func TestExpiry_NotWhileTheHandshakeIsQueued(t *testing.T) {
	withStandalone(t, "tickTime=100\nmaxBatchSize=1", func(t *testing.T, m *member) {
		x, y := m.session(), m.session()
		old, _ := m.connect(jute.ConnectRequest{Timeout: 300})
		resumeDisk := m.stallDisk()
		defer resumeDisk()
		x.send(jute.OpCreate, createOf("/x", "", 0))
		y.send(jute.OpCreate, createOf("/y", "", 0))
		eventually(t, "the pipeline is full", func() bool { return pipelineHolds(m.Server, 2, 0) })
		next := m.beginResume(old)
		time.Sleep(time.Second)
		resumeDisk()
		next.awaitResumed()
	})
}

// A client that has waited for the server for longer than its timeout gets its whole timeout again.
func TestExpiry_AfterWait(t *testing.T) {
	withStandalone(t, "tickTime=100", func(_ *testing.T, m *member) {
		c, _ := m.connect(jute.ConnectRequest{Timeout: 300})
		for i := range 4 {
			resume := pauseEngine(m.Server)
			c.send(jute.OpCreate, createOf(fmt.Sprintf("/%d", i), "", 0))
			time.Sleep(time.Duration(600+50*i) * time.Millisecond)
			resume()
			c.reply()
			time.Sleep(200 * time.Millisecond)
		}
		c.get("/1", false)
	})
}

func pipelineHolds(s *Server, proposed, queued int) (ok bool) {
	e := s.engine
	e.call(func() { ok = len(e.leader.proposed) == proposed && len(e.queue) == queued })
	return ok
}

// pauseEngine blocks the engine's goroutine until resume is called.
func pauseEngine(s *Server) (resume func()) {
	gate := make(chan struct{})
	s.engine.post(func() {
		gate <- struct{}{}
		<-gate
	})
	<-gate
	return func() { close(gate) }
}

// A session and its ephemeral nodes survive a restart of the server.
func TestRestart(t *testing.T) {
	dir := t.TempDir()
	s := serveOn(t, nil, testConfig(t, dir))
	c := open(t, s)
	c.create("/e", "x", jute.FlagEphemeral)
	c.create("/p", "y", 0)
	zxid, digest := s.View().Zxid(), s.View().Digest()
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	s = serveOn(t, nil, testConfig(t, dir))
	if v := s.View(); v.Zxid() != zxid || v.Digest() != digest {
		t.Errorf("zxid %v, digest %x: was %v, %x", v.Zxid(), v.Digest(), zxid, digest)
	}
	n := c.reconnect(s)
	if _, stat, code := n.get("/e", false); code != jute.OK || stat.EphemeralOwner != c.session {
		t.Error(code, stat)
	}
	if h := n.must(jute.OpSetData, &jute.SetDataRequest{Path: "/p", Version: 0}, nil); h.Zxid != zxid+1 {
		t.Errorf("the first transaction after %v is %v", zxid, h.Zxid)
	}
	other := open(t, s)
	if other.session == n.session {
		t.Error("a session id was given out twice")
	}
}

// Empty containers and nodes whose TTL has passed are deleted.
func TestIdleNodesAreDeleted(t *testing.T) {
	s := serve(t, "znode.container.checkIntervalMs=20", "extendedTypesEnabled=true",
		"znode.container.maxPerMinute=60000")
	c := open(t, s)
	box := createOf("/box", "", jute.FlagContainer)
	c.must(jute.OpCreateContainer, box, nil)
	c.create("/box/a", "", 0)
	c.must(jute.OpCreateTTL, &jute.CreateTTLRequest{
		CreateRequest: *createOf("/ttl", "", jute.FlagPersistentTTL), TTL: 50,
	}, nil)
	gone := func(path string) bool {
		_, there := s.View().Lookup(path)
		return !there
	}
	eventually(t, "the TTL node is deleted", func() bool { return gone("/ttl") })
	if gone("/box") {
		t.Error("a container with a child was deleted")
	}
	c.must(jute.OpDelete, &jute.PathVersion{Path: "/box/a", Version: -1}, nil)
	eventually(t, "the empty container is deleted", func() bool { return gone("/box") })
}

// Several connections send far more requests than globalOutstandingLimit. All are answered in order, and the
// pipeline exceeds the limit by at most one request for each connection.
func TestThrottle(t *testing.T) {
	s := serve(t, "globalOutstandingLimit=20", "maxBatchSize=7", "maxClientCnxns=0")
	open(t, s).create("/n", "", 0)
	var wg sync.WaitGroup
	stop := make(chan struct{})
	go func() {
		for {
			select {
			case <-stop:
				return
			default:
				if n := s.outstanding.Load(); n > 20+8 {
					t.Errorf("%d requests in the pipeline", n)
					return
				}
				time.Sleep(100 * time.Microsecond)
			}
		}
	}()
	for range 8 {
		c := open(t, s)
		wg.Go(func() {
			const n = 300
			go func() {
				for range n {
					c.xid++
					_, _ = c.nc.Write(requestFrame(c.xid, jute.OpSetData, &jute.SetDataRequest{Path: "/n", Version: -1}))
				}
			}()
			for i := range int32(n) {
				if h, _ := c.reply(); h.Xid != i+1 || h.Err != jute.OK {
					t.Errorf("the reply is %+v; want xid %d and OK", h, i+1)
				}
			}
		})
	}
	wg.Wait()
	close(stop)
	if n := s.outstanding.Load(); n != 0 {
		t.Errorf("%d left", n)
	}
}
