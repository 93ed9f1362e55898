package ensemble

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/zookeeper/admin"
)

const reconfigurable = "reconfigEnabled=true\nstandaloneEnabled=false\nskipACL=yes\n# a comment\n"

func incremental(joining, leaving string) *jute.ReconfigRequest {
	return &jute.ReconfigRequest{Joining: jute.TextOf(joining), Leaving: jute.TextOf(leaving), CurConfigID: -1}
}

// reconfigure sends a request through a server, and checks that every server gets the new configuration.
func (m *member) reconfigure(r *jute.ReconfigRequest) (config string) {
	m.c.t.Helper()
	var reply jute.GetDataResponse
	h := m.session().must(jute.OpReconfig, r, &reply)
	m.c.settle()
	for _, each := range m.c.running() {
		n, _ := each.View().Lookup("/zookeeper/config")
		if string(n.Data()) != string(reply.Data) || each.Role().Members.Version != int64(h.Zxid) {
			m.c.t.Fatalf("%s has %s, want %s", each.name, n.Data(), reply.Data)
		}
	}
	return string(reply.Data)
}

func TestReconfig_GrowAndShrink(t *testing.T) {
	withCluster(t, 1, reconfigurable, func(t *testing.T, c *cluster) {
		first, _ := c.settle()
		s := first.session()
		s.create("/e", "", jute.FlagEphemeral)
		for id := 2; id <= 4; id++ {
			joiner := c.add(id, serverLines(id)+reconfigurable).start()
			c.settle()
			if got := joiner.reconfigure(incremental(serverLine(id), "")); !strings.HasPrefix(got, serverLines(id)) {
				t.Fatal(got)
			}
		}
		s.fill(1) // Its connection has lasted.

		first.reconfigure(incremental("", "1"))
		if first.Role().Mode != admin.Follower {
			t.Error("the removed leader is", first.Role().Mode)
		}
		whole := serverLine(2) + "," + serverLine(3) + "," + observerLine(4)
		first.reconfigure(&jute.ReconfigRequest{Members: jute.TextOf(whole), CurConfigID: -1})
		c.powerOff(c.members...)
		for _, m := range c.members[1:] {
			m.start()
		}
		last := c.members[3]
		if c.settle(); last.Role().Mode != admin.Observer || !last.has("/e") {
			t.Errorf("after a restart: %+v", last.Role())
		}
		if last.reconfigure(incremental(serverLine(4), "")); last.Role().Mode != admin.Follower {
			t.Error("the promoted observer is", last.Role().Mode)
		}
		static, _ := os.ReadFile(last.zoo.Path)
		want := fmt.Sprintf("# a comment\ndynamicConfigFile=%s.dynamic.%x\n", last.zoo.Path, last.Role().Members.Version)
		if info, _ := os.Stat(last.zoo.Path); !strings.HasSuffix(string(static), want) || info.Mode() != 0o600 {
			t.Errorf("zoo.cfg has mode %v and says:\n%s", info.Mode(), static)
		}
	})
}

func TestReconfig_MovesPorts(t *testing.T) {
	withCluster(t, 3, reconfigurable, func(t *testing.T, c *cluster) {
		moved, followers := c.settle()
		followers[0].crash() // It learns of the change when it returns.
		line := fmt.Sprintf("server.%d=%s:2999:3999;2199", moved.zoo.MyID, moved.name)
		followers[1].reconfigure(incremental(line, ""))
		followers[0].start()
		c.settle()
		followers[1].crash()
		c.settle()
		s := moved.dial(2199)
		s.connect(&jute.ConnectRequest{Timeout: 30000})
		s.fill(1)
	})
}

// A server of the other kind may take over the folder while a reconfiguration is in flight.
func TestReconfig_ProposedMembershipIsInApachesFile(t *testing.T) {
	withCluster(t, 3, reconfigurable, func(t *testing.T, c *cluster) {
		leader, _ := c.settle()
		text := serverLines(4) + "version=100000001"
		c.check(os.WriteFile(leader.zoo.Path+".dynamic.next", []byte(text), 0o600))
		files := configFiles{zoo: leader.zoo}
		if m, err := files.loadProposed(); m == nil || m.Text() != text {
			t.Errorf("loaded %v, %v", m, err)
		}
	})
}

func TestReconfig_Refusals(t *testing.T) {
	withCluster(t, 3, "reconfigEnabled=true", func(t *testing.T, c *cluster) {
		_, followers := c.settle()
		s := followers[0].session()
		for request, want := range map[*jute.ReconfigRequest]jute.Code{
			{CurConfigID: 7}: jute.BadVersion,

			incremental("", "1"):                            jute.NoAuth,
			incremental("", "1,2"):                          jute.BadArguments,
			incremental("", "one"):                          jute.BadArguments,
			incremental("server.4=zk4", ""):                 jute.BadArguments,
			incremental("server.4=zk4:2888:3888", ""):       jute.BadArguments,
			incremental("server.4=zk1:2888:3999;2181", ""):  jute.BadArguments,
			incremental(`server.4=a\nb:2888:3888;2181`, ""): jute.BadArguments,
			incremental(serverLine(4), "1,2"):               jute.NewConfigNoQuorum,
		} {
			if h := s.call(jute.OpReconfig, request, nil); h.Err != want {
				t.Errorf("%+v: %v, want %v", request, h.Err, want)
			}
		}
		if config, _, _ := s.get("/zookeeper/config", false); config != serverLines(3)+"version=100000000" {
			t.Error(config)
		}
	})
}

func TestEnsemble_GrowsFromStandalone(t *testing.T) {
	withCluster(t, 1, "", func(t *testing.T, c *cluster) {
		first := c.members[0]
		s := first.session()
		s.create("/e", "", jute.FlagEphemeral)
		first.crash()
		first.configure(serverLines(3))

		// In the wrong order, the empty servers elect one of themselves.
		empty := []*member{c.add(2, serverLines(3)).start(), c.add(3, serverLines(3)).start()}
		c.settle()
		first.start()
		c.awaitLog("this server holds standalone data")

		// Their next election, in which they have the higher zxids, changes nothing.
		empty[0].session().fill(1)
		empty[1].crash()
		time.Sleep(10 * time.Second)
		empty[1].start()
		c.settle(empty...)
		if time.Sleep(10 * time.Second); first.inQuorum() || !first.has("/e") {
			t.Fatal("the server gave up its standalone data")
		}

		c.powerOff(empty...)
		for _, m := range empty {
			m.disk = vfs.NewMem()
			m.start()
		}
		c.settle()
		if _, _, code := empty[1].resume(s).get("/e", false); code != jute.OK {
			t.Error(code)
		}
	})
}
