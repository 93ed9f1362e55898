package doctor

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"

	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/kafka/storage"
	"github.com/kalda/kalda/internal/kafka/zkmode/zkbroker"
	"github.com/kalda/kalda/internal/zkclient"
)

// checkZooKeeperMode compares a ZooKeeper-mode broker's directories with the metadata in ZooKeeper, as the
// broker does when it starts. It writes nothing.
func (x *examination) checkZooKeeperMode(ctx context.Context) {
	if x.cfg.ZooKeeper == nil {
		return
	}
	stored := x.storedIdentity()
	connect := x.cfg.String(setting.ZooKeeperConnect)
	properties := x.systemProperties()
	session, err := zkbroker.SessionConfig(x.cfg, properties, slog.New(slog.DiscardHandler))
	if err != nil {
		x.addFinding(Error, "zookeeper", x.keyLocation("zookeeper.*"), err.Error(), "Correct the zookeeper.* settings. The broker does not start until then.")
		return
	}
	session.Network = x.host.Network
	store := zkbroker.Store{Session: zkclient.Open(session)}
	defer store.Close()
	ctx, cancel := context.WithTimeout(ctx, clusterCheckTimeout)
	defer cancel()
	if err := store.WaitConnected(ctx); err != nil {
		x.addFinding(Warning, "zookeeper", connect, "ZooKeeper does not answer: "+err.Error(),
			"Start a majority of the ZooKeeper servers, or correct zookeeper.connect.")
	} else if err := x.readZooKeeper(ctx, store, stored); err != nil {
		x.addFinding(Error, "zookeeper", connect, err.Error(), "The broker does not start until this is corrected.")
	}
}

// storedIdentity reads the cluster id from the log directories, and the broker id too if none is configured.
// It takes no locks, so it works while the broker runs. checkDataDirs reports directories that disagree.
func (x *examination) storedIdentity() (stored storage.StoredIdentity) {
	for _, dir := range x.cfg.LogDirs {
		if p, err := sidefile.LoadProperties(x.host.FS, dir); err == nil {
			stored.ClusterID = cmp.Or(stored.ClusterID, p.ClusterID)
			if x.cfg.NodeID < 0 {
				x.cfg = x.cfg.WithNodeID(p.NodeID)
			}
		}
	}
	return stored
}

func (x *examination) readZooKeeper(
	ctx context.Context, store zkbroker.Store, stored storage.StoredIdentity,
) error {
	connect := x.cfg.String(setting.ZooKeeperConnect)
	id, err := store.ClusterID(ctx)
	if err := cmp.Or(err, stored.CheckCluster(connect, id)); err != nil {
		return err
	}
	view, malformed, err := store.ReadView(ctx, x.cfg, meta.UUID{})
	if err != nil {
		return err
	}
	x.metadata = view.Image()
	x.recordCheck(fmt.Sprintf("ZooKeeper at %s: %d topics", connect, x.metadata.TopicCount()),
		problemIn("zookeeper"))
	for _, err := range malformed {
		x.addFinding(Error, "zookeeper", connect, err.Error(), "Correct or delete the znode. Until then, brokers ignore it.")
	}
	switch registered := x.metadata.Broker(meta.NodeID(x.cfg.NodeID)) != nil; {
	case registered && len(x.lockedDirs) == 0:
		x.addFinding(Warning, "zookeeper", x.keyLocation("broker.id"),
			"this broker id is registered in ZooKeeper, but no broker is running on these directories",
			"If the broker has just crashed, wait for its ZooKeeper session to expire. Otherwise another broker has the same id.")
	case !registered && len(x.lockedDirs) > 0:
		x.addFinding(Error, "zookeeper", connect, "the broker is running, but is not registered in ZooKeeper", "Read the broker's log for the cause.")
	}
	return nil
}
