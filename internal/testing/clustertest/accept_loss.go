package clustertest

import (
	"context"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/kafka/storage"
	"github.com/kalda/kalda/internal/kafka/zkmode/zkbroker"
)

// AcceptLosses does what `kalda doctor --accept-loss` does for a node that is down.
func (n *Node) AcceptLosses() {
	c := n.cluster
	c.t.Helper()
	c.Logf("%s: losses accepted", n.Host)
	node := storage.NodeOf(n.config)
	if c.config.ZooKeepers > 0 {
		session := c.ZooKeeperSession()
		defer session.Close()
		c.Eventually(func(ctx context.Context) error {
			view, _, err := zkbroker.Store{Session: session}.ReadView(ctx, n.config, meta.UUID{})
			if err == nil {
				node.Metadata = view.Image()
			}
			return err
		})
	}
	inspection, err := storage.Inspect(n.Disk, node)
	c.must(err)
	c.must(inspection.AcceptLosses())
}
