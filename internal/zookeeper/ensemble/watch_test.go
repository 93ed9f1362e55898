package ensemble

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kalda/kalda/internal/format/jute"
)

// A notification precedes any reply that shows the change, including the reply to the client's own write.
func TestWatchOrder(t *testing.T) {
	s := serve(t)
	c := open(t, s)
	c.create("/n", "0", 0)
	c.get("/n", true)
	c.must(jute.OpSetData, &jute.SetDataRequest{Path: "/n", Data: []byte("1"), Version: -1}, nil)
	want := []jute.WatcherEvent{{Type: jute.EventNodeDataChanged, State: 3, Path: "/n"}}
	if diff := cmp.Diff(want, c.events); diff != "" {
		t.Error("before the reply to the write:", diff)
	}
	if c.must(jute.OpSetData, &jute.SetDataRequest{Path: "/n", Version: -1}, nil); len(c.events) != 1 {
		t.Error("a watch fired twice")
	}
}

// Readers watch a znode while a writer increments it. A reader that saw n and is notified must then read a
// higher value, and a reader must be notified before it sees a value that is newer than the one it watches.
func TestWatchRace(t *testing.T) {
	s := serve(t)
	w := open(t, s)
	w.create("/n", "0", 0)
	const last = 100
	var wg sync.WaitGroup
	for range 4 {
		r, plain := open(t, s), open(t, s)
		wg.Go(func() { readAfterEachEvent(t, r, last) })
		wg.Go(func() { pollWithWatch(t, plain, last) })
	}
	for i := 1; i <= last; i++ {
		w.must(jute.OpSetData, &jute.SetDataRequest{Path: "/n", Data: []byte(strconv.Itoa(i)), Version: -1}, nil)
	}
	wg.Wait()
}

func readAfterEachEvent(t *testing.T, c *client, last int) {
	for {
		before, _, _ := c.get("/n", true)
		n, _ := strconv.Atoi(before)
		if len(c.events) > 0 {
			t.Error("an event of a watch that is used up:", c.events)
			return
		}
		if n == last {
			return
		}
		// The notification must arrive without a further request.
		if e := c.event(); e.Type != jute.EventNodeDataChanged {
			t.Error(e)
			return
		}
		after, _, _ := c.get("/n", false)
		if m, _ := strconv.Atoi(after); m <= n {
			t.Errorf("notified that %d changed, and read %d", n, m)
			return
		}
	}
}

// pollWithWatch polls with a watch set, and fails if it reads a newer value before the notification.
func pollWithWatch(t *testing.T, c *client, last int) {
	for {
		before, _, _ := c.get("/n", true)
		for {
			now, _, _ := c.get("/n", false)
			if now != before && len(c.events) == 0 {
				t.Errorf("read %s after %s, and was not notified", now, before)
				return
			}
			if len(c.events) > 0 {
				break
			}
			if now == strconv.Itoa(last) {
				return
			}
		}
		c.events = nil
	}
}

// Watches belong to the connection, not to the session.
func TestWatchesEndWithTheirConnection(t *testing.T) {
	s := serve(t)
	a := open(t, s)
	for i := range 20 {
		a.call(jute.OpExists, &jute.PathWatch{Path: fmt.Sprintf("/w%d", i), Watch: true}, nil)
	}
	if n := s.Stats().Watches; n != 20 {
		t.Errorf("%d watches", n)
	}
	b := a.reconnect(s)
	eventually(t, "the old connection's watches go", func() bool { return s.Stats().Watches == 0 })
	b.create("/w1", "", 0)
	if len(b.events) > 0 {
		t.Error(b.events)
	}
}

// kalda.maxWatchesPerConnection applies to every request that sets a watch.
func TestWatchLimit(t *testing.T) {
	s := serve(t, "kalda.maxWatchesPerConnection=3")
	c := open(t, s)
	for i := range 3 {
		c.call(jute.OpExists, &jute.PathWatch{Path: fmt.Sprintf("/w%d", i), Watch: true}, nil)
	}
	for _, r := range []struct {
		op jute.OpCode
		r  jute.Record
	}{
		{jute.OpExists, &jute.PathWatch{Path: "/w3", Watch: true}},
		{jute.OpGetData, &jute.PathWatch{Path: "/", Watch: true}},
		{jute.OpAddWatch, &jute.AddWatchRequest{Path: "/w4"}},
		{jute.OpSetWatches, &jute.SetWatches{Exist: []string{"/w5"}}},
	} {
		if h := c.call(r.op, r.r, nil); h.Err != jute.QuotaExceeded {
			t.Errorf("%v = %v; want QuotaExceeded", r.op, h.Err)
		}
	}
	if n := s.Stats().Watches; n != 3 {
		t.Errorf("%d watches", n)
	}
	if _, _, code := c.get("/", false); code != jute.OK {
		t.Error("a read without a watch:", code)
	}
}

// A path counts once, however many kinds of watches it has. Apache's clients ignore an error of setWatches, and
// would wait for ever for the watches that it refused.
func TestWatchLimit_AllWatchesSurviveAReconnection(t *testing.T) {
	withStandalone(t, "kalda.maxWatchesPerConnection=3", func(t *testing.T, m *member) {
		writer, old := m.session(), m.session()
		paths := []string{"/a", "/b", "/c"}
		for _, path := range paths {
			writer.create(path, "", 0)
		}
		for _, path := range paths[:2] {
			old.must(jute.OpGetData, &jute.PathWatch{Path: path, Watch: true}, nil)
			old.must(jute.OpGetChildren, &jute.PathWatch{Path: path, Watch: true}, nil)
		}
		c := m.resume(old)
		c.must(jute.OpSetWatches, &jute.SetWatches{RelativeZxid: old.seen, Data: paths[:2], Child: paths[:2]}, nil)
		c.must(jute.OpGetData, &jute.PathWatch{Path: "/c", Watch: true}, nil)
		c.must(jute.OpGetChildren, &jute.PathWatch{Path: "/c", Watch: true}, nil)
		c.must(jute.OpAddWatch, &jute.AddWatchRequest{Path: "/c"}, nil)

		c = m.resume(c) // A client with many watches sends them in several requests.
		c.must(jute.OpSetWatches, &jute.SetWatches{RelativeZxid: old.seen, Child: paths}, nil)
		c.must(jute.OpSetWatches, &jute.SetWatches{RelativeZxid: old.seen, Data: paths}, nil)
		writer.must(jute.OpSetData, setOf("/c", 1), nil)
		if e := c.event(); e.Type != jute.EventNodeDataChanged || e.Path != "/c" {
			t.Errorf("event %+v", e)
		}
	})
}

// Two connections use the two modes of addWatch. Neither may read one of the znodes.
func TestPersistentWatches(t *testing.T) {
	s := serve(t)
	a, b, w := open(t, s), open(t, s), open(t, s)
	a.must(jute.OpAddWatch, &jute.AddWatchRequest{Path: "/p", Mode: jute.AddPersistentRecursive}, nil)
	b.must(jute.OpAddWatch, &jute.AddWatchRequest{Path: "/p", Mode: jute.AddPersistent}, nil)
	w.write(requestFrame(jute.XidAuth, jute.OpAuth, &jute.AuthPacket{Scheme: "digest", Auth: []byte("w:w")}))
	w.reply()
	w.create("/p", "", 0)
	w.must(jute.OpCreate, &jute.CreateRequest{
		Path: "/p/secret", ACL: []jute.ACL{{Perms: jute.PermAll, ID: jute.ID{Scheme: "auth"}}},
	}, nil)
	w.must(jute.OpSetData, &jute.SetDataRequest{Path: "/p/secret", Version: -1}, nil)
	w.must(jute.OpDelete, &jute.PathVersion{Path: "/p/secret", Version: -1}, nil)
	w.must(jute.OpDelete, &jute.PathVersion{Path: "/p", Version: -1}, nil)
	event := func(e jute.EventType, path string) jute.WatcherEvent {
		return jute.WatcherEvent{Type: e, State: 3, Path: path}
	}
	for name, c := range map[string]struct {
		c    *client
		want []jute.WatcherEvent
	}{
		"recursive, without what is secret": {a, []jute.WatcherEvent{
			event(jute.EventNodeCreated, "/p"), event(jute.EventNodeDeleted, "/p"),
		}},
		"persistent": {b, []jute.WatcherEvent{
			event(jute.EventNodeCreated, "/p"), event(jute.EventNodeChildrenChanged, "/p"),
			event(jute.EventNodeChildrenChanged, "/p"), event(jute.EventNodeDeleted, "/p"),
		}},
	} {
		_, _, _ = c.c.get("/", false)
		if diff := cmp.Diff(c.want, c.c.events); diff != "" {
			t.Error(name, diff)
		}
	}
}

// A client that does not read its notifications is disconnected at kalda.maxOutgoingBytes, and other clients
// are not affected.
func TestSlowReader(t *testing.T) {
	s := serve(t, "kalda.maxOutgoingBytes=65536")
	slow, w := open(t, s), open(t, s)
	_ = slow.nc.(*net.TCPConn).SetReadBuffer(4096)
	path := "/" + strings.Repeat("n", 2000)
	slow.must(jute.OpAddWatch, &jute.AddWatchRequest{Path: path, Mode: jute.AddPersistent}, nil)
	w.create(path, "", 0)
	eventually(t, "the slow one is gone", func() bool {
		for range 500 {
			w.send(jute.OpSetData, &jute.SetDataRequest{Path: path, Version: -1})
		}
		for range 500 {
			if h, _ := w.reply(); h.Err != jute.OK {
				t.Fatal(h)
			}
		}
		return s.Stats().Connections == 1
	})
}
