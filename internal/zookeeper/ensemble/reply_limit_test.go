package ensemble

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
)

func multiReadOf(n int, op jute.OpCode, path string) *jute.MultiRequest {
	return &jute.MultiRequest{Ops: slices.Repeat([]jute.Op{{Type: op, Body: &jute.PathWatch{Path: path}}}, n)}
}

func TestReplyLimit(t *testing.T) {
	withStandalone(t, "kalda.maxOutgoingBytes=2000000", func(t *testing.T, m *member) {
		s := m.session()
		s.create("/data", strings.Repeat("d", 500_000), 0)
		s.create("/wide", "", 0)
		for range 5 {
			s.create("/wide/"+strings.Repeat("n", 500_000), "", jute.FlagEphemeralSequential)
		}
		for i, c := range []struct {
			op   jute.OpCode
			body jute.Record
			want jute.Code
		}{
			{jute.OpMultiRead, multiReadOf(3, jute.OpGetData, "/data"), jute.OK},
			{jute.OpMultiRead, multiReadOf(5000, jute.OpGetData, "/data"), jute.QuotaExceeded},
			{jute.OpMultiRead, multiReadOf(5000, jute.OpGetChildren, "/wide"), jute.QuotaExceeded},
			{jute.OpGetChildren, &jute.PathWatch{Path: "/wide"}, jute.OK},
			{jute.OpGetChildren2, &jute.PathWatch{Path: "/wide"}, jute.OK},
			{jute.OpGetEphemerals, &jute.GetEphemeralsRequest{}, jute.OK},
		} {
			alone := s.call(c.op, c.body, nil)
			s.send(jute.OpSetData, setOf("/wide", 1))
			s.send(c.op, c.body)
			s.reply()
			if behindWrite, _ := s.reply(); alone.Err != c.want || behindWrite.Err != c.want {
				t.Errorf("case %d: %v, and behind a write %v; want %v", i, alone.Err, behindWrite.Err, c.want)
			}
		}
		m.c.awaitLog("would exceed kalda.maxOutgoingBytes")
	})
}

// An expensive read between two writes is not left to the engine, and still sees the first write only.
func TestExpensiveReadBehindAWrite(t *testing.T) {
	withStandalone(t, "", func(t *testing.T, m *member) {
		s := m.session()
		s.create("/p", "", 0)
		resumeDisk := m.stallDisk()
		s.send(jute.OpCreate, createOf("/p/1", "", 0))
		s.send(jute.OpGetAllChildrenNumber, &jute.PathOnly{Path: "/p"})
		s.send(jute.OpCreate, createOf("/p/2", "", 0))
		time.Sleep(10 * time.Millisecond)
		if n := m.outstanding.Load(); n != 1 {
			t.Errorf("the engine has %d requests", n)
		}
		resumeDisk()
		s.reply()
		if _, body := s.reply(); jute.NewDecoder(body, 0).Int() != 1 {
			t.Errorf("the number of children is %x", body)
		}
	})
}

// Negative xids are exempt from globalOutstandingLimit, and the server keeps a copy of each queued read.
func TestQueuedReadsAreBoundedByTheirSize(t *testing.T) {
	withStandalone(t, "", func(t *testing.T, m *member) {
		s := m.session()
		defer m.stallDisk()()
		s.send(jute.OpCreate, createOf("/slow", "", 0))
		read := requestFrame(-20, jute.OpGetData, &jute.PathWatch{Path: "/" + strings.Repeat("n", maxUnsent/4)})
		go func() { _, _ = s.nc.Write(slices.Repeat(read, 20)) }()
		time.Sleep(time.Second)
		if n := m.outstanding.Load(); n > 5 {
			t.Errorf("%d requests are queued", n)
		}
	})
}

func TestWatchesOnLongPathsAreBounded(t *testing.T) {
	withStandalone(t, "kalda.maxWatchesPerConnection=300000", func(t *testing.T, m *member) {
		const length = 1_000_000
		s, name := m.session(), strings.Repeat("n", length)
		watch := func(i int) jute.Code {
			return s.call(jute.OpExists, &jute.PathWatch{Path: "/" + itoa(i) + name, Watch: true}, nil).Err
		}
		fit := 300_000 * 256 / length
		for i := range fit {
			if code := watch(i); code != jute.NoNode {
				t.Fatalf("watch %d: %v", i, code)
			}
		}
		if code := watch(fit); code != jute.QuotaExceeded {
			t.Errorf("one watch too many: %v", code)
		}
		s.create("/0"+name, "", 0)
		if code := watch(fit); code != jute.NoNode {
			t.Errorf("after a watch has fired: %v", code)
		}
	})
}

// A client restores its watches in another order than it set them.
func TestWatchesOnLongPaths_SurviveAReconnection(t *testing.T) {
	withStandalone(t, "kalda.maxWatchesPerConnection=1000", func(t *testing.T, m *member) {
		old, name := m.session(), strings.Repeat("n", 1_000_000)
		var paths []string
		for path := "/short"; ; path = "/" + itoa(len(paths)) + name {
			if old.call(jute.OpExists, &jute.PathWatch{Path: path, Watch: true}, nil).Err != jute.NoNode {
				break
			}
			paths = append(paths, path)
		}
		s := m.resume(old)
		for _, path := range slices.Backward(paths) {
			s.must(jute.OpSetWatches, &jute.SetWatches{RelativeZxid: old.seen, Exist: []string{path}}, nil)
		}
	})
}

// Apache's clients ignore the error, so only the server's log can show that the watches are lost.
func TestRefusedSetWatchesIsLogged(t *testing.T) {
	withStandalone(t, "kalda.maxWatchesPerConnection=1", func(t *testing.T, m *member) {
		h := m.session().call(jute.OpSetWatches, &jute.SetWatches{Exist: []string{"/a", "/b"}}, nil)
		if h.Err != jute.QuotaExceeded {
			t.Errorf("setWatches: %v", h.Err)
		}
		m.c.awaitLog("kalda.maxWatchesPerConnection")
	})
}
