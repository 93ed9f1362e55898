//go:build long

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/survey"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/kafka/storage"
	"github.com/kalda/kalda/internal/zkclient"
)

// injectMetadata adds records that only other software writes to a stopped controller's log, as a snapshot.
func injectMetadata(c *Cluster, n *Node, records ...record.Metadata) {
	const dir = "/data/" + storage.MetadataFolder
	log, err := storage.ReadMetadataLog(n.Disk, survey.Folder(n.Disk, dir))
	c.must(err)
	var encoded [][]byte
	for _, r := range records {
		encoded = append(encoded, record.AppendMetadata(nil, r, r.Latest()))
	}
	image, _, err := log.Image.Apply(log.End, log.Epoch, 0, encoded)
	c.must(err)
	c.must(storage.WriteSnapshot(n.Disk, dir, image))
}

// setUncheckedConfig stores a topic config past the controller's validation.
func setUncheckedConfig(c *Cluster, topic, key, value string) {
	if len(c.ZooKeepers) == 0 {
		c.Nodes[0].Stop()
		injectMetadata(c, c.Nodes[0],
			&record.Config{ResourceType: int8(meta.ConfigTopic), ResourceName: topic, Name: key, Value: &value})
		c.Nodes[0].Start()
		return
	}
	s, entity := c.ZooKeeperSession(), znode.Entity{Type: znode.Topics, Name: topic}
	_, err := s.Set(c.t.Context(), entity.Path(),
		fmt.Appendf(nil, `{"version":1,"config":{%q:%q}}`, key, value), zkclient.AnyVersion)
	c.must(err)
	_, err = s.Create(c.t.Context(), zkclient.Node{
		Path: znode.ConfigChangePrefix, ACL: znode.DefaultACL(znode.ConfigChangePrefix, false), Flags: 2,
		Data: fmt.Appendf(nil, `{"version":2,"entity_path":"topics/%s"}`, topic),
	})
	c.must(err)
}

func wantStartRefused(t *testing.T, n *Node, text string) error {
	t.Helper()
	n.Launch()
	err := n.AwaitExit()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("%s ended with %v, want %q", n.Host, err, text)
	}
	return err
}

func TestUnusableRetention_KeepsRecordsUntilItIsCorrected(t *testing.T) {
	t.Parallel()
	runWithMetadataStore(t, func(t *testing.T, c *Cluster, _ metadataStore, _ []*Node) {
		c.Produce("t", 0, "a")
		setUncheckedConfig(c, "t", "retention.ms", "3.1536E10")
		time.Sleep(time.Second)
		altered, err := c.Admin().AlterBrokerConfigs(t.Context(),
			[]kadm.AlterConfig{{Name: "log.retention.ms", Value: new("1000")}})
		c.must(err)
		c.must(altered[0].Err)
		time.Sleep(6 * time.Minute)
		wantValues(t, c.Consume("t", 0), "a")
		setUncheckedConfig(c, "t", "retention.ms", "1000")
		time.Sleep(6 * time.Minute)
		wantValues(t, c.Consume("t", 0))
	})
}

func TestTieredTopic_IsRefusedByName(t *testing.T) {
	t.Parallel()
	runWithMetadataStore(t, func(t *testing.T, c *Cluster, _ metadataStore, brokers []*Node) {
		n, other := brokers[0], brokers[1]
		c.CreateTopicOn("tiered", []int32{n.ID})
		c.Produce("tiered", 0, "a")
		setUncheckedConfig(c, "tiered", "remote.storage.enable", "true")
		c.Eventually(func(ctx context.Context) error {
			if _, err := n.listOffset(ctx, "tiered", 0, -2); err == nil {
				return errors.New("the broker still reports a log start")
			}
			return nil
		})
		if !strings.Contains(n.Log(), "tiered storage") {
			t.Error("the log does not name the cause")
		}
		c.Produce("t", 0, "other topics are served")
		n.Stop()
		// Apache's local retention leaves a folder without its oldest segments. This one has none at all.
		c.must(n.Disk.Rename("/data/tiered-0/00000000000000000000.log", "/segment"))
		if err := wantStartRefused(t, n, "tiered storage"); strings.Contains(err.Error(), "accept-loss") {
			t.Errorf("the advice would lose the remote segments: %v", err)
		}
		c.must(n.Disk.Rename("/segment", "/data/tiered-0/00000000000000000000.log"))
		// The tiering ends while n is down, so n's copy of the metadata does not show it.
		setUncheckedConfig(c, "tiered", "remote.storage.enable", "false")
		n.Start()
		wantValues(t, c.Consume("tiered", 0), "a")
		c.AwaitISR("t", 0, n.ID, other.ID)
	})
}

func TestTieredTopic_IsHandedOverAndServedAgainWhenTieringEnds(t *testing.T) {
	t.Parallel()
	runWithMetadataStore(t, func(t *testing.T, c *Cluster, _ metadataStore, brokers []*Node) {
		c.Produce("t", 0, "a")
		if len(c.ZooKeepers) == 0 { // The leader hands over only if its report reaches the controller first.
			c.Net.Delay(brokers[1].Host, c.Nodes[0].Host, 300*time.Millisecond)
		}
		setUncheckedConfig(c, "t", "remote.storage.enable", "true")
		c.AwaitPartition("t", 0, func(p Partition) bool { return p.LeaderID != brokers[0].ID })
		setUncheckedConfig(c, "t", "remote.storage.enable", "false")
		c.AwaitISR("t", 0, brokers[0].ID, brokers[1].ID)
		c.Produce("t", 0, "b")
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}

// If the follower's report comes first, the leader is the last member of the ISR, and keeps its role.
func TestTieredTopic_IsServedAgainIfTheFollowerLeftFirst(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3}, "min.insync.replicas=2")
		c.Produce("t", 0, "a")
		c.Net.Delay(c.Node(2).Host, c.Node(1).Host, 300*time.Millisecond)
		setUncheckedConfig(c, "t", "remote.storage.enable", "true")
		c.AwaitISR("t", 0, 2)
		setUncheckedConfig(c, "t", "remote.storage.enable", "false")
		c.AwaitISR("t", 0, 2, 3)
		c.Produce("t", 0, "b")
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}

func TestController_StopsAtMetadataThatItCannotServe(t *testing.T) {
	t.Parallel()
	for want, r := range map[string]record.Metadata{
		"metadata.version is at level 99":   &record.FeatureLevel{Name: meta.FeatureMetadata, Level: 99},
		"transaction.version is at level 9": &record.FeatureLevel{Name: meta.FeatureTransaction, Level: 9},
		"future.version is at level 1":      &record.FeatureLevel{Name: "future.version", Level: 1},
		"has not copied the metadata":       &record.ZkMigrationState{State: 2},
		"broker 7 is registered in ZooKeeper mode": &record.RegisterBroker{
			BrokerID: 7, Migrating: true, Fenced: true,
		},
	} {
		for _, voters := range []int{1, 3} {
			t.Run(fmt.Sprint(want, "/", voters), func(t *testing.T) {
				Run(t, Config{Controllers: voters}, func(t *testing.T, c *Cluster) {
					n := c.ActiveController()
					time.Sleep(time.Second)
					c.PowerOff(KeepUnsynced, c.Nodes...)
					injectMetadata(c, n, r)
					if voters > 1 { // Of these two, only n can win an election.
						c.Except(n)[0].Launch()
					}
					_ = wantStartRefused(t, n, want)
				})
			})
		}
	}
}

// The last step of Apache's migration replaces the controllers, while the state is still "migrating".
func TestController_LeadsOnceAllBrokersHaveLeftZooKeeper(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1}, func(_ *testing.T, c *Cluster) {
		c.Nodes[0].Stop()
		injectMetadata(c, c.Nodes[0], &record.ZkMigrationState{State: 1})
		c.Start()
		c.CreateTopic("t", 1, 1)
	})
}
