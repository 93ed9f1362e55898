//go:build processes && linux

package drills

import (
	"bytes"
	"context"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/internal/zkclient"
	"github.com/kalda/kalda/test/launch"
)

// startEnsemble starts servers 1 to n, with the default whitelist of four-letter words.
func (d *drill) startEnsemble(n int, settings ...string) (servers []*launch.ZooKeeper) {
	settings = append(settings, "tickTime=1000", "preAllocSize=1024", "standaloneEnabled=false")
	for id := 1; id <= n; id++ {
		z := d.NewZooKeeper(fmt.Sprint("zk", id), launch.Kalda, id)
		d.mountDisk(z.Data)
		servers, settings = append(servers, z), append(settings, z.MemberLine())
	}
	for _, z := range slices.Backward(servers) {
		d.access = plainAccess("--zookeeper", z.Address(), fmt.Sprint("127.0.0.1:", d.Port()))
		d.must(z.Configure(append(settings, "kalda.http.listener="+d.console.Host)...))
		text, err := os.ReadFile(z.ConfigFile)
		text = bytes.ReplaceAll(text, []byte("4lw.commands.whitelist=*\n"), nil)
		d.must(err, os.WriteFile(z.ConfigFile, text, 0o600), z.Launch())
	}
	d.awaitHealthy()
	return servers
}

// If a victim was the leader, the others have no quorum until they have elected another.

func zkDeadServer(d *drill) {
	victim := d.startEnsemble(3)[1]
	d.inject(func() { d.must(victim.Kill()) }, health.ZooKeeperServerDown, "server 2 is unreachable",
		health.ZooKeeperQuorumLost)
	d.runUnitBlock(victim)
}

func zkPausedServer(d *drill) {
	victim := d.startEnsemble(3)[1]
	// Until syncLimit has passed, its peers vouch for a server that does not answer.
	d.inject(func() { d.must(victim.Signal(syscall.SIGSTOP)) }, health.ZooKeeperServerDown, "server 2 is unreachable",
		health.CheckIncomplete, health.ZooKeeperQuorumLost)
	d.followLink(health.BrokerUnresponsive)
	d.runBlock("kill -CONT", fmt.Sprint("PID=", victim.Pid()))
}

func zkDeadMajority(d *drill) {
	servers := d.startEnsemble(3)
	d.inject(func() { d.must(servers[1].Kill(), servers[2].Kill()) }, health.ZooKeeperQuorumLost,
		"server 2 is unreachable.*server 3 is unreachable", health.ZooKeeperServerDown)
	d.runUnitBlock(servers[1])
	d.runUnitBlock(servers[2])
}

// zkWriter returns a function that sets the root's data.
func (d *drill) zkWriter(size int) func(context.Context) error {
	session := zkclient.Open(zkclient.Config{Servers: []string{d.address}, SessionTimeout: time.Minute})
	d.T.Cleanup(session.Close)
	d.must(session.WaitConnected(d.Ctx))
	return func(ctx context.Context) error {
		_, err := session.Set(ctx, "/", make([]byte, size), zkclient.AnyVersion)
		return err
	}
}

func zkSlowDisk(d *drill) {
	victim := d.startEnsemble(3)[1]
	write := d.zkWriter(10)
	d.repeat(time.Second/2, func(ctx context.Context) { _ = write(ctx) })
	d.slowDown(victim.Process, syncCalls, "200ms", "server 2 is slow")
}

func zkLowDiskSpace(d *drill) {
	server := d.startEnsemble(1, "snapCount=10")[0]
	write := d.zkWriter(256 << 10)
	d.inject(func() {
		for total, free := vfs.Space(server.Data); free > total/3; _, free = vfs.Space(server.Data) {
			d.must(write(d.Ctx))
		}
	}, health.DiskSpaceLow, "on ZooKeeper server 1")
	d.runBlock("zkCleanup", "DIRECTORY="+server.Data, "LOG_DIRECTORY="+server.Data)
}

func zkExpiringCertificate(d *drill) {
	ca := certtest.NewCA(d.T)
	keyStore := ca.Issue("server", "127.0.0.1").Path
	d.startEnsemble(1, "sslQuorum=true", "ssl.quorum.keyStore.location="+keyStore,
		"ssl.quorum.trustStore.location="+ca.TrustStore().Path)
	expiring := ca.IssueWith(func(c *x509.Certificate) {
		c.IPAddresses, c.NotAfter = []net.IP{net.IPv4(127, 0, 0, 1)}, time.Now().Add(60*time.Hour)
	})
	d.inject(func() { d.must(os.Rename(expiring.Path, keyStore)) }, health.CertificateExpiring,
		"listener quorum on ZooKeeper server 1 expires within 3 days")
	d.runBlock("cp", "KEY_STORE="+keyStore, "NEW_KEY_STORE="+ca.Issue("renewed", "127.0.0.1").Path)
}

func (d *drill) startZKMode() (zooKeeper *launch.ZooKeeper, brokers []*launch.Kafka) {
	zooKeeper = d.startEnsemble(1)[0]
	for id := 1; id <= 2; id++ {
		k := d.NewKafka(fmt.Sprint("node", id), launch.Kalda, id)
		d.mountDisk(k.Data)
		settings := "kalda.http.listener=" + k.HTTPAddress() + quickSettings
		d.must(k.ConfigureZKMode(zooKeeper.Address(), settings), k.Launch())
		brokers = append(brokers, k)
		a := plainAccess("--bootstrap-server", k.Address(), k.HTTPAddress())
		d.awaitReady(k, a) // So broker 1 is the controller.
		if id == 1 {
			d.access = a
		}
	}
	d.createTopic("2:1")
	return zooKeeper, brokers
}

func zkModeDeadBroker(d *drill) {
	_, brokers := d.startZKMode()
	d.inject(func() { d.must(brokers[1].Kill()) }, health.BrokerDown, "broker 2 is down", health.BrokerUnresponsive)
	d.runUnitBlock(brokers[1])
}

func zkModeDeadZooKeeper(d *drill) {
	zooKeeper, _ := d.startZKMode()
	d.inject(func() { d.must(zooKeeper.Kill()) }, health.ZooKeeperQuorumLost, zooKeeper.Address())
	d.runUnitBlock(zooKeeper)
}
