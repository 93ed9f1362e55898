package ensemble

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
)

func (c *client) ping() {
	c.t.Helper()
	c.write(requestFrame(jute.XidPing, jute.OpPing, nil))
	c.reply()
}

// owner opens a session with an ephemeral znode.
func (m *member) owner(path string, timeout time.Duration) *client {
	c, _ := m.connect(jute.ConnectRequest{Timeout: int32(timeout.Milliseconds())})
	c.create(path, "", jute.FlagEphemeral)
	return c
}

// stall holds up the engine, and leaves the clients' pings unread as a paused process does.
func (m *member) stall(d time.Duration) {
	m.engine.call(func() { time.Sleep(d) })
}

func TestExpiry_StallDoesNotCount(t *testing.T) {
	withStandalone(t, "", func(t *testing.T, m *member) {
		live := m.owner("/live", 2*time.Second)
		m.owner("/dead", 2*time.Second)
		// Stalls that recur within the timeout must not keep a dead client's session for ever.
		for round := range 4 {
			m.stall(time.Minute)
			time.Sleep(600 * time.Millisecond)
			if live.ping(); round == 0 && !m.has("/dead") {
				t.Error("a session expired during the stall")
			}
		}
		if !m.has("/live") || m.has("/dead") {
			t.Errorf("the live session exists: %v; the dead one: %v", m.has("/live"), m.has("/dead"))
		}
	})
}

func TestExpiry_StalledServerOfAnEnsemble(t *testing.T) {
	withCluster(t, 3, "syncLimit=20", func(t *testing.T, c *cluster) {
		leader, followers := c.settle()
		for _, stalled := range []*member{leader, followers[0]} {
			path := "/" + stalled.name
			live := followers[0].owner(path, time.Second)
			followers[0].owner("/dead", time.Second)
			go stalled.stall(4 * time.Second)
			for range 30 {
				time.Sleep(300 * time.Millisecond)
				live.ping()
			}
			if !leader.has(path) || leader.has("/dead") {
				t.Errorf("%s stalled; live exists: %v; dead: %v", stalled.name, leader.has(path), leader.has("/dead"))
			}
		}
	})
}

// The leader answers a learner's REVALIDATE only once its commits go on.
func TestExpiry_NotWhileTheHandshakeWaits(t *testing.T) {
	withCluster(t, 3, "syncLimit=20", func(t *testing.T, c *cluster) {
		leader, followers := c.settle()
		writer, old := leader.session(), leader.owner("/e", time.Second)
		for _, m := range c.members {
			time.AfterFunc(4*time.Second, m.stallDisk())
		}
		writer.send(jute.OpCreate, createOf("/slow", "", 0))
		time.Sleep(10 * time.Millisecond)
		if _, _, code := followers[0].resume(old).get("/e", false); code != jute.OK {
			t.Error(code)
		}
	})
}

// The client asks for far more than the connection buffers, and takes its time over the replies.
func TestExpiry_BusyReader(t *testing.T) {
	const size, timeout = 100_000, 2 * time.Second
	for _, c := range []struct {
		name         string
		requests     int
		pings, reads bool
	}{
		{"pings and reads", 100, true, true},
		{"only pings", 100, true, false},
		{"reads, with its pings stuck behind requests", 100_000, false, true},
		{"is dead", 100, false, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			withStandalone(t, "", func(t *testing.T, m *member) {
				s := m.owner("/owned", timeout)
				s.create("/large", string(make([]byte, size)), 0)
				var requests []byte
				for xid := range int32(c.requests) {
					requests = append(requests, requestFrame(1+xid, jute.OpGetData, &jute.PathWatch{Path: "/large"})...)
				}
				go func() { _, _ = s.nc.Write(requests) }()
				for range 30 {
					time.Sleep(timeout / 8)
					if c.pings {
						s.write(requestFrame(jute.XidPing, jute.OpPing, nil))
					}
					if c.reads {
						s.reply()
					}
				}
				if alive := m.has("/owned"); alive != (c.pings || c.reads) {
					t.Fatalf("the session is alive: %v", alive)
				}
				for xid := int32(1); c.pings && !c.reads && xid <= int32(c.requests); xid++ {
					if h, _ := s.reply(); h.Xid != xid {
						t.Fatalf("reply %d is %+v", xid, h)
					}
				}
			})
		})
	}
}

// The requests come one by one, so no single reply is large when the socket fills up. Like TLS, the test's
// network cannot write without blocking.
func TestExpiry_PingsAreReadWhileSmallRepliesFillTheSocket(t *testing.T) {
	const timeout = 2 * time.Second
	withStandalone(t, "", func(t *testing.T, m *member) {
		s := m.owner("/owned", timeout)
		s.create("/n", string(make([]byte, 30_000)), 0)
		for range 20 {
			s.send(jute.OpGetData, &jute.PathWatch{Path: "/n"})
			time.Sleep(10 * time.Millisecond)
		}
		for range 12 {
			time.Sleep(timeout / 4)
			if !m.has("/owned") {
				t.Fatal("the session has expired")
			}
			s.write(requestFrame(jute.XidPing, jute.OpPing, nil))
		}
	})
}

// Times in the future would keep TTL znodes from expiring.
func TestExpiry_TimesFollowACorrectedClock(t *testing.T) {
	withCluster(t, 3, "", func(t *testing.T, c *cluster) {
		leader, _ := c.settle()
		s := leader.session()
		s.create("/a", "", 0)
		leader.engine.call(func() { leader.engine.leader.wall += time.Hour.Milliseconds() })
		time.Sleep(time.Second)
		var r jute.StatResponse
		s.must(jute.OpSetData, setOf("/a", 1), &r)
		if ahead := r.Stat.Mtime - time.Now().UnixMilli(); ahead > 0 {
			t.Errorf("the mtime is %d ms in the future", ahead)
		}
	})
}
