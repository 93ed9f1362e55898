package ensemble

import (
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
)

// Under roomyMemory, a backlog's share is 8 MiB and that of all replies 4. An empty tree spares 20.
const roomyMemory = "kalda.memory.limit=134217728" + longSessions

func TestMemory_AMultiReadUsesFreeMemory(t *testing.T) {
	withStandalone(t, roomyMemory, func(t *testing.T, m *member) {
		s, stalled := m.session(), m.session()
		s.create("/large", strings.Repeat("x", 1_000_000), 0)
		read := func(megabytes int, want jute.Code) {
			t.Helper()
			if got := s.call(jute.OpMultiRead, multiReadOf(megabytes, jute.OpGetData, "/large"), nil).Err; got != want {
				t.Errorf("a read of %d MB: %v, want %v", megabytes, got, want)
			}
			time.Sleep(time.Second)
		}
		read(30, jute.QuotaExceeded)
		read(12, jute.OK)
		stalled.send(jute.OpMultiRead, multiReadOf(12, jute.OpGetData, "/large"))
		time.Sleep(time.Second)
		read(12, jute.QuotaExceeded)
		stalled.reply()
		eventually(t, "no reply is counted", func() bool { return m.clientMemory.replies.Load() == 0 })
	})
}

func TestMemory_ASlowReaderStaysWhileMemoryIsFree(t *testing.T) {
	withStandalone(t, roomyMemory, func(t *testing.T, m *member) {
		slow, s := m.session(), m.session()
		s.create("/large", strings.Repeat("x", 1_000_000), 0)
		slow.send(jute.OpMultiRead, multiReadOf(6, jute.OpGetData, "/large"))
		time.Sleep((slowReaderMs + 1000) * time.Millisecond)
		s.get("/large", false)
		if m.conns.count() != 2 {
			t.Error("the slow reader was disconnected")
		}
	})
}

func TestMemory_NotificationsUseFreeMemory(t *testing.T) {
	withStandalone(t, roomyMemory, func(t *testing.T, m *member) {
		slow, s := m.session(), m.session()
		path := "/" + strings.Repeat("n", 500_000)
		s.create(path, "", 0)
		slow.must(jute.OpAddWatch, &jute.AddWatchRequest{Path: path}, nil)
		for _, want := range []int{2, 1} { // after 12 and 24 MB
			for range 24 {
				s.must(jute.OpSetData, setOf(path, 1), nil)
			}
			time.Sleep(time.Second)
			if got := m.conns.count(); got != want {
				t.Errorf("%d connections are open, want %d", got, want)
			}
		}
	})
}

func TestMemory_AFollowersQueuesUseFreeMemory(t *testing.T) {
	for _, slowPart := range []string{"link", "disk"} {
		withCluster(t, 3, roomyMemory, func(t *testing.T, c *cluster) {
			leader, followers := c.settle()
			s, slow := leader.session(), followers[0]
			service := slow.service.Load()
			resume := c.net.Heal
			if slowPart == "link" {
				c.net.Block(leader.name, slow.name)
			} else {
				resume = slow.stallDisk()
			}
			for range 19 {
				s.must(jute.OpSetData, setOf("/", 1_000_000), nil)
			}
			resume()
			c.settle()
			if slow.service.Load() != service {
				t.Errorf("the follower with a slow %s has left the quorum", slowPart)
			}
		})
	}
}

// Otherwise all clients that ask while a reply is built would find room for theirs.
func TestMemory_AMultiReadCountsBeforeItIsBuilt(t *testing.T) {
	withStandalone(t, roomyMemory, func(t *testing.T, m *member) {
		m.session()
		time.Sleep(time.Second)
		const size = 8_000_000
		admitted := m.conns.all()[0].admitMultiRead(size)
		if counted := m.clientMemory.replies.Load(); !admitted || counted != size {
			t.Errorf("admitted: %v, with %d bytes counted", admitted, counted)
		}
	})
}
