package ensemble

import (
	"context"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/recipes"
)

// withStandalone runs a test on a standalone server, on the fake clock.
func withStandalone(t *testing.T, config string, test func(*testing.T, *member)) {
	withCluster(t, 0, "", func(t *testing.T, c *cluster) {
		m := c.add(1, "clientPort=2181\n"+config).start()
		synctest.Wait()
		test(t, m)
	})
}

// beginResume sends the handshake that moves a session here, and does not wait for the answer.
func (m *member) beginResume(old *client) *client {
	c := m.dial(2181)
	c.session, c.passwd, c.timeout, c.xid = old.session, old.passwd, old.timeout, old.xid+100
	c.write(frameOf((&jute.ConnectRequest{Timeout: c.timeout, SessionID: c.session, Password: c.passwd}).Append(nil)))
	time.Sleep(10 * time.Millisecond)
	return c
}

func (c *client) awaitResumed() {
	c.t.Helper()
	var r jute.ConnectResponse
	b, err := c.read()
	if r.Decode(jute.NewDecoder(b, 0)); err != nil || r.SessionID != c.session {
		c.t.Fatalf("the session was not resumed: %+v, %v", r, err)
	}
}

// The follower has passed on the next handshake and has no answer yet. The earlier connection, whether it
// serves or waits for its own answer, must not get a write in.
func TestOrder_OldConnectionIsFencedDuringRevalidation(t *testing.T) {
	withCluster(t, 3, "", func(t *testing.T, c *cluster) {
		leader, followers := c.settle()
		m := followers[0]
		first := m.session()
		c.net.Block(leader.name, m.name)
		second := m.beginResume(first)
		_, _ = first.nc.Write(requestFrame(1, jute.OpCreate, createOf("/first", "", 0)))
		second.send(jute.OpCreate, createOf("/second", "", 0))
		third := m.beginResume(first)
		c.net.Heal()
		third.awaitResumed()
		third.create("/third", "", 0)
		if c.settle(); m.has("/first") || m.has("/second") {
			t.Error("a connection wrote after its session had moved on")
		}
	})
}

// The closeSession was sent after the handshake of the next connection, and waits behind it in the queue.
func TestOrder_OldConnectionCannotCloseTheSession(t *testing.T) {
	withStandalone(t, "maxBatchSize=1", func(_ *testing.T, m *member) {
		old, other := m.session(), m.session()
		resumeDisk := m.stallDisk()
		defer resumeDisk()
		other.send(jute.OpCreate, createOf("/a", "", 0))
		other.send(jute.OpCreate, createOf("/b", "", 0))
		time.Sleep(10 * time.Millisecond)
		next := m.beginResume(old)
		old.send(jute.OpCloseSession, nil)
		time.Sleep(10 * time.Millisecond)
		resumeDisk()
		next.awaitResumed()
		next.create("/alive", "", jute.FlagEphemeral)
	})
}

func TestOrder_NothingFollowsADroppedRequest(t *testing.T) {
	const config = "request_throttle_max_requests=1\nrequest_stale_latency_check=true\n" +
		"request_stale_connection_check=false"
	withStandalone(t, config, func(t *testing.T, m *member) {
		other := m.session()
		s, _ := m.connect(jute.ConnectRequest{Timeout: 2000})
		resumeDisk := m.stallDisk()
		other.send(jute.OpCreate, createOf("/other", "", 0))
		time.Sleep(10 * time.Millisecond)
		s.send(jute.OpCreate, createOf("/stale", "", 0))
		time.Sleep(3 * time.Second)
		s.send(jute.OpCreate, createOf("/fresh", "", 0))
		time.Sleep(10 * time.Millisecond)
		resumeDisk()
		other.reply()
		if other.fill(1); m.has("/stale") || m.has("/fresh") {
			t.Errorf("the dropped write took effect: %v; the one behind it: %v", m.has("/stale"), m.has("/fresh"))
		}
	})
}

// checkResumedSeesOwnWrite loses the reply to a create whose commit is slow, and resumes the session. The first
// read must show the znode, with or without a sync: lock recipes look for their ticket in this way.
func checkResumedSeesOwnWrite(t *testing.T, from, to *member, slowDisks ...*member) {
	t.Helper()
	for _, path := range []string{"/synced", "/unsynced"} {
		old := from.session()
		time.Sleep(100 * time.Millisecond)
		for _, m := range slowDisks {
			time.AfterFunc(time.Second, m.stallDisk())
		}
		old.send(jute.OpCreate, createOf(path, "", 0))
		time.Sleep(100 * time.Millisecond)
		_ = old.nc.Close()
		s := to.resume(old)
		if path == "/synced" {
			s.must(jute.OpSync, &jute.PathOnly{Path: "/"}, nil)
		}
		if _, _, code := s.get(path, false); code != jute.OK {
			t.Errorf("from %s to %s: reading the session's own %s: %v", from.name, to.name, path, code)
		}
		s.must(jute.OpDelete, &jute.PathVersion{Path: path, Version: -1}, nil)
	}
}

func TestOrder_ResumedSessionSeesItsWrites(t *testing.T) {
	withStandalone(t, "", func(t *testing.T, m *member) { checkResumedSeesOwnWrite(t, m, m, m) })
	withCluster(t, 4, observerLine(4), func(t *testing.T, c *cluster) {
		c.settle()
		for _, from := range c.members {
			for _, to := range c.members {
				checkResumedSeesOwnWrite(t, from, to, c.members...)
			}
		}
	})
	withCluster(t, 3, "localSessionsEnabled=true", func(t *testing.T, c *cluster) {
		c.settle()
		for _, m := range c.members {
			checkResumedSeesOwnWrite(t, m, m, c.members...)
		}
	})
}

func TestOrder_ResumedSessionDoesNotWaitForOthers(t *testing.T) {
	withStandalone(t, "", func(_ *testing.T, m *member) {
		writer, reader := m.session(), m.session()
		defer m.stallDisk()()
		writer.send(jute.OpCreate, createOf("/slow", "", 0))
		time.Sleep(10 * time.Millisecond)
		m.resume(reader).get("/", false)
	})
}

// The connection has answered a read and is held up before the next one, while the znode changes. The reply
// with the old state must not follow the notification.
func TestOrder_NoOldReplyAfterNotification(t *testing.T) {
	withStandalone(t, "", func(t *testing.T, m *member) {
		writer, s := m.session(), m.session()
		writer.create("/n", "old", 0)
		s.get("/n", true)
		synctest.Wait()
		c := m.engine.owners[s.session] // Its goroutine waits for input, so the test can take its place.
		c.onRead(query{xid: 7, op: jute.OpGetData, body: (&jute.PathWatch{Path: "/n"}).Append(nil)})
		writer.must(jute.OpSetData, setOf("/n", 1), nil)
		c.submitAndFlush()
		if h, _ := s.reply(); h.Xid != 7 || len(s.events) > 0 {
			t.Fatalf("the reply %+v with the old data came after the events %v", h, s.events)
		}
		if e := s.event(); e.Type != jute.EventNodeDataChanged {
			t.Errorf("event %+v", e)
		}
	})
}

// slowDown makes each of the engine's next turns take 50 ms.
func (m *member) slowDown(turns int) {
	if turns > 0 {
		m.engine.post(func() {
			time.Sleep(50 * time.Millisecond)
			m.slowDown(turns - 1)
		})
	}
}

// The leader has many watchers to notify, so it applies its own commits later than a follower does.
func TestOrder_NoOldReplyAfterMovingToABusyLeader(t *testing.T) {
	withCluster(t, 3, "", func(t *testing.T, c *cluster) {
		const watchers, busyTurns = 50, 20
		leader, followers := c.settle()
		writer, old := followers[0].session(), followers[0].session()
		writer.create("/busy", "", 0)
		writer.create("/n", "old", 0)
		old.get("/n", true)
		for range watchers {
			leader.session().must(jute.OpAddWatch, &jute.AddWatchRequest{Path: "/busy"}, nil)
		}
		sets := slices.Repeat([]jute.Op{{Type: jute.OpSetData, Body: setOf("/busy", 1)}}, maxTurnWork/watchers)
		leader.slowDown(3 * busyTurns)
		for range busyTurns {
			writer.send(jute.OpMulti, &jute.MultiRequest{Ops: sets})
		}
		writer.send(jute.OpSetData, &jute.SetDataRequest{Path: "/n", Data: []byte("new"), Version: -1})
		old.event()
		if data, _, _ := leader.resume(old).get("/n", false); data != "new" {
			t.Errorf("after the notification, the znode holds %q", data)
		}
		time.Sleep(5 * time.Second)
	})
}

func TestOrder_OldConnectionIsClosedOnEveryServer(t *testing.T) {
	withCluster(t, 4, observerLine(4), func(_ *testing.T, c *cluster) {
		c.settle()
		for _, from := range c.members {
			for _, to := range c.members {
				old := from.session()
				s := to.resume(old)
				old.awaitClosed()
				s.fill(1)
			}
		}
	})
}

// The old server has not heard that the session has moved. Its write reaches the leader after the new server's.
func TestOrder_LateWriteOfTheOldServerFails(t *testing.T) {
	withCluster(t, 3, "", func(t *testing.T, c *cluster) {
		leader, followers := c.settle()
		old := followers[0].session()
		old.create("/n", "", 0)
		c.net.Partition(followers[0].name, leader.name)
		old.send(jute.OpSetData, &jute.SetDataRequest{Path: "/n", Data: []byte("first"), Version: -1})
		s := followers[1].resume(old)
		s.must(jute.OpSetData, &jute.SetDataRequest{Path: "/n", Data: []byte("second"), Version: -1}, nil)
		c.net.Heal()
		c.settle()
		if data, _, _ := s.get("/n", false); data != "second" {
			t.Errorf("the znode holds %q", data)
		}
	})
}

// The connection breaks while the ticket's create is being synced. A second ticket would wait for the first for ever.
func TestOrder_LockFindsItsTicket(t *testing.T) {
	withStandalone(t, "", func(t *testing.T, m *member) {
		c := m.c
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return c.net.Host("app").Dial(ctx, addr) }
		client, err := recipes.Connect(ctx, recipes.Config{
			Servers: []string{m.name + ":2181"}, SessionTimeout: 30 * time.Second, Dial: dial,
		})
		c.check(err)
		defer client.Close()
		s := m.session()
		s.create("/lock", "", 0)
		time.AfterFunc(5*time.Second, m.stallDisk())
		time.AfterFunc(100*time.Millisecond, func() { c.net.Reset("app", m.name) })
		_, err = client.Lock(ctx, "/lock")
		if _, stat, _ := s.get("/lock", false); err != nil || stat.NumChildren != 1 {
			t.Errorf("%d tickets: %v", stat.NumChildren, err)
		}
	})
}

// A slow turn can run on any goroutine. The engine's own must then wait without stopping the virtual clock.
func TestEngine_WaitsForATurnOnAnotherGoroutine(t *testing.T) {
	withStandalone(t, "", func(t *testing.T, m *member) {
		time.Sleep(time.Millisecond) // The engine becomes idle.
		began := time.Now()
		waited := make(chan time.Duration, 1)
		m.engine.inbox.addEvent(func() {
			m.engine.post(func() { waited <- time.Since(began) })
			time.Sleep(50 * time.Millisecond)
		})
		m.engine.tryTurn()
		if d := <-waited; d != 50*time.Millisecond {
			t.Errorf("the next turn began after %v", d)
		}
	})
}
