package ensemble

import (
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/jute"
)

func TestEnsemble_ShorterHistory(t *testing.T) {
	for name, test := range map[string]struct {
		config, mode string
		wipe         bool
	}{
		"in memory":  {"", "DIFF", false},
		"in the log": {"commitLogCount=5\nsnapshotSizeFactor=0", "DIFF", false},
		"too old":    {"commitLogCount=5", "SNAP", false},
		"wiped":      {"commitLogCount=5\nsnapshotSizeFactor=0", "SNAP", true},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 3, test.config, func(t *testing.T, c *cluster) {
				leader, followers := c.settle()
				s, m := leader.session(), followers[0]
				c.settle()
				if m.crash(); test.wipe {
					m.disk = vfs.NewMem()
				}
				s.fill(30)
				m.start()
				s.fill(30)
				c.settle()
				m.expectSyncMode(test.mode)
			})
		})
	}
}

// expectSyncMode also checks that the result of the synchronization is on the disk.
func (m *member) expectSyncMode(want string) {
	m.c.t.Helper()
	var got jute.PacketType
	m.engine.call(func() { got = m.engine.status.SyncMode })
	digest := m.View().Digest()
	m.crash()
	if got.String() != want || m.start().View().Digest() != digest {
		m.c.t.Errorf("%s synchronized by %v (want %s), or lost data in a crash", m.name, got, want)
	}
}

func TestEnsemble_LongerHistory(t *testing.T) {
	for _, mode := range []string{"TRUNC", "SNAP"} {
		withCluster(t, 3, "", func(t *testing.T, c *cluster) {
			old, others := c.settle()
			s := old.session()
			old.cutOff()
			s.send(jute.OpCreate, createOf("/minority", "", 0))
			if _, err := s.read(); err == nil {
				t.Error("a minority acknowledged a write")
			}
			c.awaitLog("the leader lost its quorum")
			if leader, _ := c.settle(others...); mode == "SNAP" {
				leader.session().fill(1)
			}
			c.powerOff(old)
			if !old.start().has("/minority") {
				t.Error("the old leader did not log its proposal")
			}
			c.net.Heal()
			c.settle()
			if old.expectSyncMode(mode); old.has("/minority") {
				t.Error("the proposal came back")
			}
		})
	}
}

// A wiped server and one that lags would be a quorum without the acknowledged write.
func TestEnsemble_WipedServerDoesNotVote(t *testing.T) {
	withCluster(t, 3, "", func(t *testing.T, c *cluster) {
		leader, followers := c.settle()
		lagging, wiped := followers[0], followers[1]
		lagging.crash()
		leader.session().create("/acked", "", 0)
		c.powerOff(leader, wiped)
		wiped.disk = vfs.NewMem()
		wiped.configure(serverLines(3) + "db.autocreate=false")
		wiped.start().crash()
		wiped.start()
		lagging.start()
		time.Sleep(10 * time.Second)
		leader.start()
		if c.settle(); !wiped.has("/acked") {
			t.Error("the write is lost")
		}
	})
}

func TestEnsemble_TornEpochFiles(t *testing.T) {
	withCluster(t, 3, "", func(t *testing.T, c *cluster) {
		m, _ := c.settle()
		m.session().fill(1)
		m.crash()
		for _, name := range []string{"currentEpoch.tmp", "acceptedEpoch.tmp"} {
			c.check(vfs.WriteInPlace(m.disk, m.dir+"/version-2/"+name, []byte{0}, true))
		}
		m.start()
		c.settle()
		m.crash()
		c.check(vfs.WriteFile(m.disk, m.dir+"/version-2/acceptedEpoch", []byte("x")))
		if err := m.tryStart(); err == nil || !strings.Contains(err.Error(), "acceptedEpoch") {
			t.Error("a start with an unreadable promise:", err)
		}
	})
}

func TestEnsemble_DuplicateID(t *testing.T) {
	withCluster(t, 3, "", func(t *testing.T, c *cluster) {
		_, followers := c.settle()
		original := followers[0]
		s, twin := original.session(), c.add(int(original.zoo.MyID), serverLines(3))
		if err := twin.tryStart(); err == nil || !strings.Contains(err.Error(), "myid") {
			t.Fatal("a start on another server's address:", err)
		}
		twin.configure(strings.Replace(serverLines(3), original.name, twin.name, 1))
		twin.start()
		c.awaitLog("check the myid files")
		time.Sleep(5 * time.Second)
		if s.fill(1); twin.inQuorum() {
			t.Error("both servers are in the quorum")
		}
	})
}

func TestEnsemble_ForeignProtocols(t *testing.T) {
	withCluster(t, 3, "", func(t *testing.T, c *cluster) {
		leader, _ := c.settle()
		s := leader.session()
		for port, expected := range map[int]string{2888: "a quorum packet", 3888: "an election handshake"} {
			for name, bytes := range map[string]string{
				"an HTTP request": "GET / HTTP/1.1\r\n\r\n", "a TLS handshake": "\x16\x03\x01\x02\x00\x01\x00\x01\xfc",
			} {
				stranger := leader.dial(port)
				stranger.write([]byte(bytes))
				stranger.awaitClosed()
				if name == "a TLS handshake" {
					c.awaitLog("the other server uses TLS, but sslQuorum is off here")
					continue
				}
				c.awaitLog("expected " + expected + ", got " + name)
			}
			leader.dial(port).awaitClosed() // It says nothing.
		}
		s.fill(1)
	})
}

func TestEnsemble_OneWayPartition(t *testing.T) {
	for _, outbound := range []bool{false, true} {
		withCluster(t, 3, "", func(t *testing.T, c *cluster) {
			old, others := c.settle()
			for _, m := range others {
				if outbound {
					c.net.Block(old.name, m.name)
				} else {
					c.net.Block(m.name, old.name)
				}
			}
			leader, _ := c.settle(others...)
			leader.session().fill(1)
			if c.awaitLog("silent for 2s (syncLimit)"); !old.refusesSessions() {
				t.Error("the old leader still serves")
			}
			c.net.Heal()
			c.settle()
		})
	}
}

func TestEnsemble_StalledDisk(t *testing.T) {
	withCluster(t, 3, "", func(t *testing.T, c *cluster) {
		old, others := c.settle()
		resume := old.stallDisk()
		defer resume()
		old.session().create("/acked", "", 0) // The followers are a quorum.
		c.awaitLog("disk has not synced the log")
		leader, followers := c.settle(others...)
		if resume(); !leader.has("/acked") {
			t.Error("the write is lost")
		}
		c.settle()

		defer followers[0].stallDisk()()
		s := leader.session()
		eventually(t, "the stalled follower leaves", func() bool { return !followers[0].inQuorum() })
		s.fill(1)
	})
}

func TestEnsemble_SlowFollower(t *testing.T) {
	withCluster(t, 3, "kalda.maxQuorumQueueBytes=16777216\ncommitLogCount=1", func(t *testing.T, c *cluster) {
		leader, followers := c.settle()
		s := leader.session()
		c.net.Block(leader.name, followers[0].name)
		for range 28 {
			s.must(jute.OpSetData, setOf("/", 800_000), nil)
		}
		c.awaitLog("it is too slow")
		c.net.Heal()
		c.settle()
	})
}

func TestEnsemble_TwoOfFour(t *testing.T) {
	withCluster(t, 4, "", func(t *testing.T, c *cluster) {
		leader, followers := c.settle()
		s := leader.session()
		c.powerOff(followers[:2]...)
		s.send(jute.OpCreate, createOf("/half", "", 0))
		if _, err := s.read(); err == nil {
			t.Error("half of the servers acknowledged a write")
		}
		if c.awaitLog("no quorum, so writes are refused"); !leader.refusesSessions() {
			t.Error("half of the servers take sessions")
		}
		followers[0].start()
		c.settle()
		leader.resume(s).fill(1)
	})
}
