package remotelog

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/replication/peerlog"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/transport/memnet"
)

func TestAFencedBrokerIsAskedAboutItsReplicaButNotAsALeader(t *testing.T) {
	node, _, err := config.BuiltIn(t.TempDir(), nil)
	must(t, err)
	node.RemoteStore = new(config.RemoteStore)
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		network.Host("fenced") // It refuses connections, which shows that it was dialed.
		tier := New(&Config{
			Node: node, Network: network.Host("self"), Log: slog.New(slog.DiscardHandler),
			Addr:        func(meta.NodeID) (string, error) { return "fenced:9092", nil },
			BrokerEpoch: func(meta.NodeID) (int64, bool) { return 0, false },
		})
		defer tier.Close()
		askAs := func(id int32) error {
			_, err := tier.replicaClient(tiering.Partition{}, 2, 0, id).Offset(t.Context(), partition.Latest)
			return err
		}
		if err := askAs(node.NodeID); !errors.Is(err, peer.ErrFenced) {
			t.Errorf("as a follower: %v", err)
		}
		if err := askAs(peerlog.DebugReplica); !peer.IsConnRefused(err) {
			t.Errorf("as DebugReplica: %v", err)
		}
	})
}
