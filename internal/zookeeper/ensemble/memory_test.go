package ensemble

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
)

// Under smallMemory, the tree has room for 42 znodes of bulkBytes.
const (
	smallMemory = "kalda.memory.limit=8388608"
	bulkBytes   = 104_000
)

const longSessions = "\nminSessionTimeout=30000\nmaxSessionTimeout=30000"

func (c *client) fillMemory() (znodes int) {
	for ; znodes < 100; znodes++ {
		create := createOf("/"+itoa(znodes), strings.Repeat("x", bulkBytes), 0)
		if c.call(jute.OpCreate, create, nil).Err == jute.QuotaExceeded {
			break
		}
	}
	return znodes
}

func TestMemory_AFullTreeRefusesOnlyGrowth(t *testing.T) {
	withStandalone(t, smallMemory, func(t *testing.T, m *member) {
		if n := m.session().fillMemory(); n != 42 {
			t.Fatalf("%d znodes fit", n)
		}
		m.c.awaitLog("the znodes fill their part of the memory limit")
		s, bulk := m.session(), strings.Repeat("x", bulkBytes)
		longACL := []jute.ACL{{Perms: jute.PermRead, ID: jute.ID{Scheme: "digest", ID: bulk + ":x"}}}
		for i, step := range []struct {
			op   jute.OpCode
			body jute.Record
			want jute.Code
		}{
			{jute.OpSetData, setOf("/0", 2*bulkBytes), jute.QuotaExceeded},
			{jute.OpSetACL, &jute.SetACLRequest{Path: "/0", ACL: longACL, Version: -1}, jute.QuotaExceeded},
			{jute.OpCreate, createOf("/lock", bulk, jute.FlagEphemeral), jute.OK},
			{jute.OpCreate, createOf("/new", "", 0), jute.QuotaExceeded},
			{jute.OpCreate, createOf("/0", "", 0), jute.NodeExists},
			{jute.OpSetData, setOf("/0", bulkBytes+10), jute.OK},
			{jute.OpDelete, &jute.PathVersion{Path: "/1", Version: -1}, jute.OK},
			{jute.OpCreate, createOf("/new", "", 0), jute.OK},
		} {
			if got := s.call(step.op, step.body, nil).Err; got != step.want {
				t.Errorf("step %d: %v, want %v", i, got, step.want)
			}
		}
	})
}

func TestMemory_WatchesUseWhatTheTreeLeaves(t *testing.T) {
	withStandalone(t, smallMemory, func(t *testing.T, m *member) {
		s, name, n := m.session(), strings.Repeat("n", bulkBytes), 0
		watch := func(c *client) jute.Code {
			return c.call(jute.OpExists, &jute.PathWatch{Path: "/" + itoa(n) + name, Watch: true}, nil).Err
		}
		for n < 100 && watch(s) == jute.NoNode {
			n++
		}
		if n != 50 {
			t.Errorf("%d watches fit", n)
		}
		s.nc.Close()
		other := m.session()
		eventually(t, "there is room again", func() bool { return watch(other) == jute.NoNode })
	})
}

func TestMemory_LargeWritesWait(t *testing.T) {
	withStandalone(t, smallMemory, func(t *testing.T, m *member) {
		var clients []*client
		for range 20 {
			clients = append(clients, m.session())
		}
		clients[0].create("/n", "", 0)
		resumeDisk := m.stallDisk()
		for _, c := range clients {
			c.send(jute.OpSetData, setOf("/n", bulkBytes))
		}
		time.Sleep(100 * time.Millisecond)
		if n := m.outstanding.Load(); n > minFrameSlots+1 {
			t.Errorf("the server holds %d writes", n)
		}
		resumeDisk()
		for _, c := range clients {
			if h, _ := c.reply(); h.Err != jute.OK {
				t.Error(h.Err)
			}
		}
		if n := m.clientMemory.writes.Load(); n != 0 {
			t.Errorf("%d bytes are still counted", n)
		}
	})
}

func TestMemory_AStalledReaderDelaysOnlyLargeReplies(t *testing.T) {
	withStandalone(t, smallMemory, func(t *testing.T, m *member) {
		stalled, s := m.session(), m.session()
		s.create("/large", strings.Repeat("x", 1_000_000), 0)
		stalled.send(jute.OpGetData, &jute.PathWatch{Path: "/large"})
		time.Sleep(time.Second)
		if _, _, code := s.get("/", false); code != jute.OK || m.conns.count() != 2 {
			t.Errorf("a small read: %v, with %d connections", code, m.conns.count())
		}
		if data, _, code := s.get("/large", false); len(data) != 1_000_000 {
			t.Errorf("a large read: %v", code)
		}
		m.c.awaitLog("it reads its replies too slowly")
		eventually(t, "no reply is counted", func() bool { return m.clientMemory.replies.Load() == 0 })
	})
}

func TestMemory_AFollowerFreesItsTreeForASnapshot(t *testing.T) {
	for _, interrupted := range []bool{false, true} {
		withCluster(t, 3, smallMemory+"\nforceSnapshotSync=true", func(t *testing.T, c *cluster) {
			leader, followers := c.settle()
			leader.session().fillMemory()
			c.settle()
			m := followers[0]
			m.crash()
			if interrupted {
				m.sockets.toLeader = func(nc net.Conn) net.Conn { return slowConn{nc} }
			}
			m.start()
			c.awaitLog("freeing the tree")
			if interrupted {
				leader.crash()
				c.awaitLog("loading the tree again")
			}
			c.settle()
			if !m.has("/41") {
				t.Error("the follower has lost znodes")
			}
		})
	}
}

// A snapshot cannot keep more znodes in memory than it has, however many writes follow it.
func TestMemory_ASlowSnapshotOfASmallTreeDelaysNoWrite(t *testing.T) {
	withStandalone(t, smallMemory, func(t *testing.T, m *member) {
		s := m.session()
		s.create("/n", "", 0)
		m.faults.DelaySyncs("snapshot", time.Hour)
		defer m.faults.ClearRules()
		go m.TakeSnapshot()
		time.Sleep(100 * time.Millisecond)
		for range 60 {
			if code := s.call(jute.OpSetData, setOf("/n", bulkBytes), nil).Err; code != jute.OK {
				t.Fatal(code)
			}
		}
	})
}

func TestMemory_ASlowReaderStaysWhileNobodyWaits(t *testing.T) {
	withStandalone(t, smallMemory+longSessions, func(t *testing.T, m *member) {
		slow, s := m.session(), m.session()
		s.create("/large", strings.Repeat("x", 1_000_000), 0)
		slow.send(jute.OpGetData, &jute.PathWatch{Path: "/large"})
		time.Sleep((slowReaderMs + 1000) * time.Millisecond)
		s.get("/", false)
		if h, _ := slow.reply(); h.Err != jute.OK {
			t.Error(h.Err)
		}
	})
}

func TestMemory_StalledUploadsGiveUpTheirSlots(t *testing.T) {
	withStandalone(t, smallMemory+longSessions, func(t *testing.T, m *member) {
		for range minFrameSlots {
			m.session().nc.Write([]byte{0, 2, 0, 0, 0}) // the start of a frame of 128 KiB
		}
		time.Sleep(time.Second)
		began := time.Now() // on the simulated clock
		m.session().create("/n", strings.Repeat("x", bulkBytes), 0)
		if took := time.Since(began); took > 10*time.Second {
			t.Errorf("a large write waited for %v", took)
		}
	})
}

func TestMemory_AReloadLeavesOutUndeliveredTransactions(t *testing.T) {
	withStandalone(t, smallMemory, func(t *testing.T, m *member) {
		s := m.session()
		s.create("/delivered", "", 0)
		want := m.View()
		s.create("/logged", "", 0)
		db, err := m.loadDatabaseThrough(want.Zxid())
		if err != nil {
			t.Fatal(err)
		}
		if got := db.tree.View(); got.Zxid() != want.Zxid() || got.NodeCount() != want.NodeCount() {
			t.Errorf("%d znodes at %v, want %d at %v", got.NodeCount(), got.Zxid(), want.NodeCount(), want.Zxid())
		}
	})
}
