//go:build long

package doctor

import (
	"testing"

	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/zkclient"
)

func TestZooKeeperMode(t *testing.T) {
	clustertest.Run(t, clustertest.Config{ZooKeepers: 1, Brokers: 1}, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{1})
		c.Produce("t", 0, "a")
		c.Node(1).Stop()
		p := newHealthyNode(t)
		p.host.FS, p.host.Network = c.Node(1).Disk, c.Net.Host(clustertest.ClientHost)
		p.conf = map[string]string{"log.dirs": "/data", "zookeeper.connect": c.ZooKeeperConnect()}
		for _, f := range p.examine().Findings {
			if f.Check == "data" || f.Check == "zookeeper" || f.Check == "config" {
				t.Errorf("a healthy broker has %+v", f)
			}
		}
		want := func(s Severity, check, what string) {
			t.Helper()
			if r := p.examine(); !r.has(s, check, what, "") {
				t.Errorf("no %q in %+v", what, r.Findings)
			}
		}
		_, err := c.ZooKeeperSession().Set(t.Context(), "/config/topics/t", []byte("{"), zkclient.AnyVersion)
		p.must(err)
		want(Error, "zookeeper", "/config/topics/t")

		p.must(c.Node(1).Disk.RemoveAll("/data/t-0"))
		want(Error, "data", "folder is missing")
		p.options.AcceptLoss = true
		want(Warning, "data", "folder is missing")
		c.Start()
		want(Warning, "zookeeper", "this broker id is registered")

		p.conf["zookeeper.connect"] += "/typo"
		want(Error, "zookeeper", "holds no Kafka cluster")
		c.ZooKeepers[0].Stop()
		want(Warning, "zookeeper", "does not answer")
	})
}
