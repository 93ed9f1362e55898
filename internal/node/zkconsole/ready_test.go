package zkconsole

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/internal/security/zkauth"
	"github.com/kalda/kalda/internal/transport/memnet"
	"github.com/kalda/kalda/internal/zookeeper/ensemble"
)

// trio is an ensemble of three servers on a virtual clock.
type trio struct {
	*testing.T
	network         *memnet.Network
	settings, flags string
}

func (e *trio) must(err error) {
	e.Helper()
	if err != nil {
		e.Fatal(err)
	}
}

func (e *trio) start(id int) *Console {
	dir, log := e.TempDir(), slog.New(slog.DiscardHandler)
	text := "clientPort=2181\ntickTime=1000\ninitLimit=10\nsyncLimit=5\npreAllocSize=64\n" +
		"server.1=zk1:2888:3888\nserver.2=zk2:2888:3888\nserver.3=zk3:2888:3888\ndataDir=" + dir + "\n" + e.settings
	e.must(os.WriteFile(filepath.Join(dir, "zoo.cfg"), []byte(filepath.ToSlash(text)), 0o600))
	e.must(os.WriteFile(filepath.Join(dir, "myid"), fmt.Append(nil, id), 0o600))
	cfg, _, err := zoocfg.Load(filepath.Join(dir, "zoo.cfg"), e.flags)
	e.must(err)
	server, err := ensemble.Start(e.Context(), ensemble.Options{
		Config: cfg, Log: log, FS: vfs.NewMem(), Network: e.network.Host(fmt.Sprint("zk", id)),
	})
	e.must(err)
	c, err := Start(server, "", log)
	e.must(err)
	e.Cleanup(func() {
		c.Close(e.Context())
		server.Stop()
	})
	return c
}

func (e *trio) wantReadiness(c *Console, want string) {
	e.Helper()
	time.Sleep(15 * time.Second)
	if got := fmt.Sprint(c.ready()); !strings.Contains(got, want) {
		e.Fatalf("readiness: %s, want %s", got, want)
	}
}

// secure requires TLS and SASL between the servers.
func (e *trio) secure() (setPassword func(string)) {
	ca, path := certtest.NewCA(e.T), filepath.Join(e.TempDir(), "jaas.conf")
	e.flags = "-Djava.security.auth.login.config=" + filepath.ToSlash(path)
	e.settings = "quorum.auth.enableSasl=true\nquorum.auth.learnerRequireSasl=true\n" +
		"quorum.auth.serverRequireSasl=true\nsslQuorum=true\nssl.quorum.trustStore.location=" + ca.TrustStore().Path +
		"\nssl.quorum.keyStore.location=" + ca.Issue("zk", "zk1", "zk2", "zk3").Path
	return func(password string) {
		e.must(os.WriteFile(path, fmt.Appendf(nil, `
			Server { %[1]s required user_a="%[2]s"; };
			QuorumServer { %[1]s required user_a="%[2]s"; };
			QuorumLearner { %[1]s required username="a" password="%[2]s"; };`,
			zkauth.DigestLoginModule, password), 0o600))
	}
}

func TestAServerIsNotReadyUntilEachLiveMemberReachesIt(t *testing.T) {
	for _, secured := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			e := &trio{T: t, network: memnet.New()}
			if secured {
				e.secure()("p")
			}
			e.start(1)
			e.wantReadiness(e.start(2), "<nil>")
			e.network.Refuse("zk1", "zk3")
			third := e.start(3)
			e.wantReadiness(third, "node 1 cannot reach this node yet: zk3:3888")
			e.network.Heal()
			e.wantReadiness(third, "<nil>")
		})
	}
}

func TestAPausedMemberKeepsNobodyUnready(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &trio{T: t, network: memnet.New()}
		e.network.Hang("zk3", 2888, 3888)
		e.start(1)
		e.wantReadiness(e.start(2), "<nil>")
	})
}

func TestRunningServersFollowTheJAASFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &trio{T: t, network: memnet.New()}
		setPassword := e.secure()
		setPassword("old")
		first := e.start(1)
		e.wantReadiness(e.start(2), "<nil>")
		setPassword("new")
		e.wantReadiness(e.start(3), "<nil>")
		for range 2 {
			if got := first.security.Clients.SASL.Current().Passwords["a"]; got != "new" {
				t.Errorf("a client's password is %q", got)
			}
			setPassword(`" } a broken file`)
			time.Sleep(2 * time.Second)
		}
	})
}
