//go:build processes

package zab

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
)

// steady has sessions that are shorter than the tests, so they survive only if learners report them.
var steady = pacing{pause: 20 * time.Millisecond, ioTimeout: 5 * time.Second, sessionTimeout: 20 * time.Second}

// bothWays runs a test with each kind leading the other. Servers 1 and 2 are of the leading kind and have
// elected one of them. Servers 3 and 4, an observer, are of the other kind and not yet started.
func bothWays(t *testing.T, members int, settings []string, test func(*testing.T, ensemble, *server)) {
	for _, k := range [][2]kind{{kalda, apache}, {apache, kalda}} {
		t.Run(string(k[0])+"_leads", func(t *testing.T) {
			e := newEnsemble(t, k[0], k[0], k[1], k[1])
			e[3].role = "observer"
			e[3].configure(e, settings...)
			e[:members].configure(settings...)
			test(t, e, e[:2].serve())
		})
	}
}

// syncMessages are what Kalda's and Apache's learners log for each way to synchronize.
var syncMessages = map[string]*regexp.Regexp{
	"DIFF":  regexp.MustCompile(`mode=DIFF|Getting a diff from the leader`),
	"TRUNC": regexp.MustCompile(`mode=TRUNC|Truncating log to get in sync`),
	"SNAP":  regexp.MustCompile(`mode=SNAP|Getting a snapshot from leader`),
}

// rejoin starts servers 3 and 4, and verifies how they synchronized.
func rejoin(t *testing.T, e ensemble, mode string) {
	t.Helper()
	leader := e.serve()
	for _, s := range e[2:] {
		if leader.kind == s.kind || !syncMessages[mode].MatchString(s.log()) {
			t.Fatalf("server %d (%s) did not get a %s from the other kind; %d leads", s.id, s.kind, mode, leader.id)
		}
		t.Logf("%s from %s to %s %s", mode, leader.kind, s.kind, s.role)
	}
}

func TestMixed_Synchronization(t *testing.T) {
	bothWays(t, 4, []string{"preAllocSize=1024"}, func(t *testing.T, e ensemble, leader *server) {
		early := startWorkload(t, e[:2], "/early", steady)
		early.awaitWrites(500) // more than a leader keeps in memory
		rejoin(t, e, "SNAP")
		early.finish()

		w := startWorkload(t, e, "/everywhere", steady)
		e[:2].without(leader).kill() // Now every commit needs the other kind's acknowledgement.
		w.awaitWrites(100)
		e.serve()
		e[2:].kill()
		w.awaitWrites(20)
		w.finish()
		rejoin(t, e, "DIFF")
		e.checkDigests()

		leaveUncommitted(t, e, "/uncommitted")
		e[:2].serve()
		rejoin(t, e, "TRUNC")
		for _, s := range e {
			if connect(t, ensemble{s}, waitLimit).stat("/uncommitted").Czxid != 0 {
				t.Errorf("server %d still has the truncated node", s.id)
			}
		}
		e.checkDigests()
	})
}

// leaveUncommitted stops the ensemble with a transaction that only servers 3 and 4 have logged, by putting
// the other two folders back as they were before it.
func leaveUncommitted(t *testing.T, e ensemble, path string) {
	for _, s := range e[:2] {
		must(t, os.CopyFS(s.dir+"/before", os.DirFS(s.dataDir())))
	}
	connect(t, e, waitLimit).create(path, jute.FlagPersistent)
	e.checkDigests()
	e.kill()
	for _, s := range e[:2] {
		must(t, os.RemoveAll(s.dataDir()), os.Rename(s.dir+"/before", s.dataDir()))
	}
}

func TestMixed_RollingReplacement(t *testing.T) {
	e := newEnsemble(t, apache, apache, apache)
	e.configure("snapCount=400")
	e.serve()
	w := startWorkload(t, e, "/rolling", steady)
	for _, next := range []kind{kalda, apache} {
		for _, s := range e {
			w.awaitWrites(100)
			s.stop(syscall.SIGTERM)
			s.kind = next
			leader := e.serve()
			t.Logf("server %d is now %s; %d (%s) leads", s.id, s.kind, leader.id, leader.kind)
		}
		e.checkDigests()
	}
	w.finish()
}

func TestMixed_Reconfiguration(t *testing.T) {
	settings := []string{"reconfigEnabled=true", "standaloneEnabled=false", "skipACL=yes"}
	bothWays(t, 3, settings, func(t *testing.T, e ensemble, leader *server) {
		text := func(lines ...string) jute.Text { return jute.TextOf(strings.Join(lines, ",")) }
		e[3].role = "participant" // Until it is a member, it follows without a vote.
		e.serve()
		e[3].role = "observer"
		w := startWorkload(t, e[:3], "/reconfig", steady)
		reconfigure(w, e, jute.ReconfigRequest{Joining: text(e[3].line())})

		// An observer does not count towards the new quorum, but the other three are one.
		e[3].role = "participant"
		reconfigure(w, e, jute.ReconfigRequest{Joining: text(e[3].line())})

		reconfigure(w, e.without(leader), jute.ReconfigRequest{Leaving: text(strconv.Itoa(leader.id))})
		leader.stop(syscall.SIGTERM)
		rest := e[2:]
		reconfigure(w, rest, jute.ReconfigRequest{Members: text(rest.lines()...)})
		e[:2].kill()
		w.finish()

		// Each kind starts from the configuration files that the other has written.
		rest[0].stop(syscall.SIGTERM)
		rest[0].kind = leader.kind
		rest.serve()
		rest.checkDigests()
	})
}

// reconfigure sends a request through a server of the kind that did not lead at first, and waits until
// exactly the wanted servers form the ensemble.
func reconfigure(w *workload, want ensemble, request jute.ReconfigRequest) {
	w.t.Helper()
	w.t.Logf("reconfig %+v", request)
	c := connect(w.t, ensemble{want[len(want)-2]}, waitLimit)
	request.CurConfigID = -1
	if code := c.retry(jute.OpReconfig, &request, nil); code != jute.OK {
		w.t.Fatalf("reconfig: %v", code)
	}
	for _, s := range want {
		reader := connect(w.t, ensemble{s}, waitLimit)
		var config jute.GetDataResponse
		reader.retry(jute.OpGetData, &jute.PathWatch{Path: "/zookeeper/config"}, &config)
		if !strings.HasPrefix(string(config.Data), strings.Join(want.lines(), "\n")+"\nversion=") {
			w.t.Fatalf("server %d has the configuration\n%s", s.id, config.Data)
		}
		reader.closeSession()
	}
	want.serve()
	w.awaitWrites(30)
}
