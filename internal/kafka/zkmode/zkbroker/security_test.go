//go:build long

package zkbroker_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/zkclient"
)

func TestSecuredZooKeeperAndControlPlane(t *testing.T) {
	ca := certtest.NewCA(t)
	trusted := filepath.ToSlash(ca.TrustStore().Path)
	login := filepath.Join(t.TempDir(), "jaas.conf")
	const module = "org.apache.zookeeper.server.auth.DigestLoginModule required"
	must(t, os.WriteFile(login, []byte("Server { "+module+" user_kafka=pw; };\n"+
		"Client { "+module+" username=kafka password=pw; };"), 0o600))
	clustertest.Run(t, clustertest.Config{
		ZooKeepers: 1, Brokers: 2, Stopped: true, JVMFlags: "-Djava.security.auth.login.config=" + login,
		ZooKeeperProperties: []string{
			"secureClientPort=2281", "ssl.clientAuth=none", "ssl.keyStore.type=PEM",
			"ssl.keyStore.location=" + filepath.ToSlash(ca.Issue("zk1", "zk1").Path),
			"authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
		},
	}, func(t *testing.T, c *clustertest.Cluster) {
		for _, n := range c.Nodes {
			n.Properties = []string{
				"zookeeper.connect=zk1:2281" + clustertest.Chroot, "zookeeper.set.acl=true",
				"zookeeper.ssl.client.enable=true", "zookeeper.ssl.truststore.type=PEM",
				"zookeeper.ssl.truststore.location=" + trusted,
				"listeners=PLAINTEXT://" + n.Addr() + ",SSL://" + n.Host + ":9094", "control.plane.listener.name=SSL",
				"ssl.keystore.type=PEM", "ssl.keystore.location=" + ca.Issue("node", n.Host).Path,
				"ssl.truststore.type=PEM", "ssl.truststore.location=" + trusted,
			}
		}
		c.Start()
		c.CreateTopicOn("t", []int32{1, 2})
		for _, n := range c.Nodes {
			n.Stop()
			c.Produce("t", 0, n.Host)
			n.Start()
			c.AwaitConverged("t", 0)
		}
		stranger := c.ZooKeeperSession()
		for _, at := range []string{"/", znode.BrokerPath(1), znode.ControllerPath, znode.PartitionStatePath("t", 0)} {
			data, _, err := stranger.Get(t.Context(), at, false)
			must(t, err)
			if _, err := stranger.Set(t.Context(), at, data, zkclient.AnyVersion); zkclient.CodeOf(err) != jute.NoAuth {
				t.Errorf("a stranger's write to %s gave %v", at, err)
			}
		}
		if _, _, err := stranger.Children(t.Context(), znode.Users.Path(), false); zkclient.CodeOf(err) != jute.NoAuth {
			t.Errorf("a stranger's listing of the users gave %v", err)
		}
	})
}
