//go:build processes

package zookeeper

import (
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// bothWays runs a test with each kind leading the other. Servers 1 and 2 are of the leading kind and have
// elected one of them. Servers 3 and 4, an observer, are of the other kind and not yet started.
func bothWays(t *testing.T, members int, settings []string, test func(*testing.T, Ensemble, *Server)) {
	for _, k := range [][2]string{{kalda, apache}, {apache, kalda}} {
		t.Run(k[0]+"_leads", func(t *testing.T) {
			e := NewEnsemble(t, k[0], k[0], k[1], k[1])
			e[3].Role = "observer"
			e[3].ConfigureMember(e, settings...)
			e[:members].Configure(settings...)
			test(t, e, e[:2].Serve())
		})
	}
}

// rejoin starts servers 3 and 4, and verifies how they synchronized.
func rejoin(t *testing.T, e Ensemble, mode string) {
	t.Helper()
	leader := e.Serve()
	for _, s := range e[2:] {
		if leader.Kind == s.Kind || !syncMessages[mode].MatchString(s.Log()) {
			t.Fatalf("server %d (%s) did not get a %s from the other kind; %d leads", s.ID, s.Kind, mode, leader.ID)
		}
		t.Logf("%s from %s to %s %s", mode, leader.Kind, s.Kind, s.Role)
	}
}

func TestMixed_Synchronization(t *testing.T) {
	bothWays(t, 4, []string{"preAllocSize=1024"}, func(t *testing.T, e Ensemble, leader *Server) {
		early := StartWorkload(t, e[:2], "/early", Steady)
		early.AwaitWrites(500) // more than a leader keeps in memory
		rejoin(t, e, "SNAP")
		early.Finish()

		w := StartWorkload(t, e, "/everywhere", Steady)
		e[:2].Without(leader).Kill() // Now every commit needs the other kind's acknowledgement.
		w.AwaitWrites(100)
		e.Serve()
		e[2:].Kill()
		w.AwaitWrites(20)
		w.Finish()
		rejoin(t, e, "DIFF")
		e.CheckDigests()

		leaveUncommitted(t, e, "/uncommitted")
		e[:2].Serve()
		rejoin(t, e, "TRUNC")
		for _, s := range e {
			if Connect(t, Ensemble{s}, WaitLimit).Stat("/uncommitted").Czxid != 0 {
				t.Errorf("server %d still has the truncated node", s.ID)
			}
		}
		e.CheckDigests()
	})
}

// leaveUncommitted stops the ensemble with a transaction that only servers 3 and 4 have logged, by putting
// the other two folders back as they were before it.
func leaveUncommitted(t *testing.T, e Ensemble, path string) {
	for _, s := range e[:2] {
		suite.Must(t, os.CopyFS(s.Dir+"/before", os.DirFS(s.VersionDir())))
	}
	Connect(t, e, WaitLimit).Create(path, jute.FlagPersistent)
	e.CheckDigests()
	e.Kill()
	for _, s := range e[:2] {
		suite.Must(t, os.RemoveAll(s.VersionDir()), os.Rename(s.Dir+"/before", s.VersionDir()))
	}
}

func TestMixed_RollingReplacement(t *testing.T) { replaceServers(t, apache) }

func TestRollback(t *testing.T) { replaceServers(t, launch.Previous) }

// replaceServers turns servers of the other kind into Kalda and back, one at a time and under load.
func replaceServers(t *testing.T, other string) {
	e := NewEnsemble(t, other, other, other)
	e.Configure("snapCount=400")
	e.Serve()
	w := StartWorkload(t, e, "/rolling", Steady)
	for _, next := range []string{kalda, other} {
		for _, s := range e {
			w.AwaitWrites(100)
			s.Shutdown(syscall.SIGTERM)
			s.Kind = next
			leader := e.Serve()
			t.Logf("server %d is now %s; %d (%s) leads", s.ID, s.Kind, leader.ID, leader.Kind)
		}
		e.CheckDigests()
	}
	w.Finish()
}

func TestMixed_Reconfiguration(t *testing.T) {
	settings := []string{"reconfigEnabled=true", "standaloneEnabled=false", "skipACL=yes"}
	bothWays(t, 3, settings, func(t *testing.T, e Ensemble, leader *Server) {
		text := func(lines ...string) jute.Text { return jute.TextOf(strings.Join(lines, ",")) }
		e[3].Role = "participant" // Until it is a member, it follows without a vote.
		e.Serve()
		e[3].Role = "observer"
		w := StartWorkload(t, e[:3], "/reconfig", Steady)
		reconfigure(w, e, jute.ReconfigRequest{Joining: text(e[3].MemberLine())})

		// An observer does not count towards the new quorum, but the other three are one.
		e[3].Role = "participant"
		reconfigure(w, e, jute.ReconfigRequest{Joining: text(e[3].MemberLine())})

		reconfigure(w, e.Without(leader), jute.ReconfigRequest{Leaving: text(strconv.Itoa(leader.ID))})
		leader.Shutdown(syscall.SIGTERM)
		rest := e[2:]
		reconfigure(w, rest, jute.ReconfigRequest{Members: text(rest.MemberLines()...)})
		e[:2].Kill()
		w.Finish()

		// Each kind starts from the configuration files that the other has written.
		rest[0].Shutdown(syscall.SIGTERM)
		rest[0].Kind = leader.Kind
		rest.Serve()
		rest.CheckDigests()
	})
}

// reconfigure sends a request through a server of the kind that did not lead at first, and waits until
// exactly the wanted servers form the ensemble.
func reconfigure(w *Workload, want Ensemble, request jute.ReconfigRequest) {
	w.t.Helper()
	w.t.Logf("reconfig %+v", request)
	c := Connect(w.t, Ensemble{want[len(want)-2]}, WaitLimit)
	request.CurConfigID = -1
	if code := c.Retry(jute.OpReconfig, &request, nil); code != jute.OK {
		w.t.Fatalf("reconfig: %v", code)
	}
	for _, s := range want {
		reader := Connect(w.t, Ensemble{s}, WaitLimit)
		var config jute.GetDataResponse
		reader.Retry(jute.OpGetData, &jute.PathWatch{Path: "/zookeeper/config"}, &config)
		if !strings.HasPrefix(string(config.Data), strings.Join(want.MemberLines(), "\n")+"\nversion=") {
			w.t.Fatalf("server %d has the configuration\n%s", s.ID, config.Data)
		}
		reader.CloseSession()
	}
	want.Serve()
	w.AwaitWrites(30)
}
