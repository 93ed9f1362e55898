package inittool

import (
	"time"

	"github.com/kalda/kalda/internal/core/setup"
)

// reportStart says how to start new nodes.
func (c *change) reportStart(nodes []setup.Node) {
	if rack := c.Cluster.CriticalRack(); rack != "" {
		c.sayf("Warning: losing the rack %s stops the quorum. Spread the voters over three racks.", rack)
	}
	if len(c.Cluster.Nodes) == 1 {
		c.sayf("Warning: a single node keeps one copy of the data.")
	}
	for _, n := range nodes {
		folder := c.path(n.Host)
		if n.IsLoopback() {
			c.sayf("Start node %d:", n.ID)
		} else {
			c.sayf("Copy the folder %s to its machine, and start node %d in it:", folder, n.ID)
			folder = "."
		}
		file := folder + "/" + c.configName()
		if c.Cluster.ZooKeeper {
			c.sayf("  mkdir -p %s && cp %s/myid %[1]s", c.Cluster.ZooKeeperDataDir(n), folder)
			c.sayf("  kalda zookeeper %s", file)
		} else {
			c.sayf("  kalda storage format -c %s", file)
			c.sayf("  kalda server %s", file)
		}
	}
}

// reportUse says how to use a new cluster.
func (c *change) reportUse() {
	address, admin := c.Cluster.ClientAddresses()[0], c.path(adminFile)
	c.sayf("Then check it:")
	if c.Cluster.ZooKeeper {
		c.sayf("  kalda zkCli -server %s -client-configuration %s ls /", address, admin)
	} else {
		c.sayf("  kalda doctor --bootstrap-server %s --command-config %s", address, admin)
	}
	c.sayf("The web console is at https://%s. Log in as %s does.", c.Cluster.HTTPAddresses()[0], admin)
	c.reportExpiry()
	c.sayf("Keep %s private, and back it up. Give each machine only its own folder.", c.root)
}

func (c *change) reportExpiry() {
	c.sayf("The certificates expire on %s. Before then, run: kalda init %s --renew",
		c.expiry.Format(time.DateOnly), c.root)
}

func (c *change) reportCopyStores() {
	c.sayf("Copy %s to each machine. The nodes load the files without a restart.", c.path("HOST/tls"))
}
