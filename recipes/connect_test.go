package recipes_test

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/security/zkauth"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/recipes"
)

func TestChroot(t *testing.T) {
	f := newFixture(t)
	c := f.connectBelowPath()
	f.children("")
	f.must(admin.Delete(f.path, -1)) // Connect has created it, and a recipe does so again.
	f.must(c.SetConfig(f.ctx, "/settings", nil))
	f.wantText(f.children(""), "[settings]")
	f.must(admin.Delete(f.path+"/settings", -1))
	f.must(admin.Delete(f.path, -1))
	f.held(c.Lock(f.ctx, "/a/lock"))
	f.wantError(errorOf(f.connect().TryLock(f.ctx, f.path+"/a/lock")), recipes.ErrLocked)
	c.Close()
	f.must(errorOf(admin.SetACL(f.path, zk.WorldACL(zk.PermRead), -1)))

	for want, list := range map[string][]string{
		"cannot create the chroot": {servers[0] + f.path + "/closed"},
		"two chroots":              {servers[0] + "/a", servers[0] + "/b"},
		"name the chroot once":     {servers[0] + "/a," + servers[0] + "/a"},
		"the form /a/b":            {servers[0] + "/a/../b"},
		"more than 256 bytes":      {servers[0] + strings.Repeat("/a", 129)},
		"not one host:port":        {"/a"},
	} {
		f.wantMention(errorOf(recipes.Connect(f.ctx, recipes.Config{Servers: list})), want)
	}
}

// withSASLServer runs a test on a virtual clock, with a server that admits only the user app.
func withSASLServer(t *testing.T, test func(fixture, recipes.Config)) {
	file := filepath.Join(t.TempDir(), "jaas.conf")
	check(os.WriteFile(file, []byte("Server { "+zkauth.DigestLoginModule+" required user_app=secret; };"), 0o600))
	config := clustertest.Config{
		ZooKeepers: 1, JVMFlags: "-D" + jaas.ConfigProperty + "=" + file,
		ZooKeeperProperties: []string{
			"enforce.auth.enabled=true", "enforce.auth.schemes=sasl",
			"authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
		},
	}
	clustertest.Run(t, config, func(t *testing.T, c *clustertest.Cluster) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		test(fixture{t, ctx, "/lock"}, recipes.Config{
			Servers: []string{c.ZooKeepers[0].Host + "/team"},
			SASL:    recipes.DigestMD5{User: "app", Password: "secret"},
			ACL:     zk.AuthACL(zk.PermAll),
			Dial: func(ctx context.Context, _, address string) (net.Conn, error) {
				return c.Net.Host("app").Dial(ctx, address)
			},
		})
	})
}

func TestSASL_ConnectExplainsARefusal(t *testing.T) {
	withSASLServer(t, func(f fixture, cfg recipes.Config) {
		cfg.Digest = "app:secret"
		for want, login := range map[string]recipes.SASL{
			"set Config.SASL":          nil,
			"rejected the credentials": recipes.DigestMD5{User: "app", Password: "wrong"},
		} {
			cfg.SASL = login
			_, err := recipes.Connect(f.ctx, cfg)
			f.wantError(err, zk.ErrAuthFailed)
			f.wantMention(err, want)
		}
		for _, cfg.SASL = range []recipes.SASL{recipes.DigestMD5{}, recipes.Kerberos{ConfigFile: f.TempDir() + "/missing"}} {
			f.wantMention(errorOf(recipes.Connect(f.ctx, cfg)), "Config.SASL")
		}
	})
}

// strangerConn logs in under a name that the server does not know.
type strangerConn struct{ net.Conn }

func (c strangerConn) Write(frame []byte) (int, error) {
	return c.Conn.Write(bytes.ReplaceAll(frame, []byte(`"app"`), []byte(`"who"`)))
}

func TestSASL_ClientOutlastsARejectedLogin(t *testing.T) {
	withSASLServer(t, func(f fixture, cfg recipes.Config) {
		var logged bytes.Buffer
		var rejected atomic.Bool
		dial := cfg.Dial
		cfg.Logger = slog.New(slog.NewTextHandler(&logged, nil))
		cfg.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dial(ctx, network, address)
			if rejected.Load() {
				conn = strangerConn{conn}
			}
			return conn, err
		}
		c := f.connectWith(cfg)
		lease := f.held(c.Lock(f.ctx, f.path))
		rejected.Store(true)
		c.loseReplyTo.Store(int32(jute.OpMulti))
		receive(f, lease.Context().Done())
		f.wantError(context.Cause(lease.Context()), recipes.ErrLost)
		time.Sleep(time.Minute)
		rejected.Store(false)
		f.held(c.Lock(f.ctx, f.path))
		c.Close()
		for _, want := range []string{"connected to ZooKeeper", "rejected the credentials", "a lease is lost", "session has ended"} {
			if text := logged.String(); !strings.Contains(text, want) || strings.Contains(text, "secret") {
				f.Errorf("the log lacks %q, or holds the password:\n%s", want, text)
			}
		}
	})
}
