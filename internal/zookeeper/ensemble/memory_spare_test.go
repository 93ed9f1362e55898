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
