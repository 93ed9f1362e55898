//go:build long

package zkbroker_test

import (
	"context"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/zkclient"
)

func TestStopReplica_ForAnotherBrokerDeletesNothing(t *testing.T) {
	run(t, 1, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{1})
		c.Produce("t", 0, "a")
		c.Add(2, clustertest.Broker).Start()
		_, later, err := c.ZooKeeperSession().Get(t.Context(), znode.BrokerPath(2), false)
		must(t, err)
		resp, err := c.Node(1).Request(t.Context(), stopReplicaV4{&kmsg.StopReplicaRequest{
			ControllerID: 1, ControllerEpoch: 1, BrokerEpoch: int64(later.Czxid),
			Topics: []kmsg.StopReplicaRequestTopic{{
				Topic:           "t",
				PartitionStates: []kmsg.StopReplicaRequestTopicPartitionState{{LeaderEpoch: -2, Delete: true}},
			}},
		}})
		must(t, err)
		if got := kerr.Code(resp.(*kmsg.StopReplicaResponse).ErrorCode); got != kerr.StaleBrokerEpoch {
			t.Errorf("StopReplica gave %v", got)
		}
		wantValues(t, c, "t", "a")
	})
}

func TestRefusedDeletion_KeepsCommittedOffsets(t *testing.T) {
	run(t, 1, func(t *testing.T, c *clustertest.Cluster) {
		n := c.Node(1)
		c.CreateTopicOn("t", []int32{1})
		admin, offsets := c.Admin(), kadm.Offsets{}
		offsets.AddOffset("t", 0, 10, -1)
		c.Eventually(func(ctx context.Context) error { return admin.CommitAllOffsets(ctx, "g", offsets) })
		c.ExpireSession(n)
		marker := znode.DeleteTopicPath("t")
		_, err := c.ZooKeeperSession().Create(t.Context(),
			zkclient.Node{Path: marker, ACL: znode.DefaultACL(marker, false)})
		must(t, err)
		c.Net.Heal()
		c.AwaitNoZnode(marker)
		awaitReady(c, n)
		c.Eventually(func(ctx context.Context) error {
			got, err := admin.FetchOffsets(ctx, "g")
			if o, _ := got.Lookup("t", 0); err == nil && o.At != 10 {
				err = fmt.Errorf("the offset is %d", o.At)
			}
			return err
		})
	}, "delete.topic.enable=false", "offsets.topic.replication.factor=1")
}

func TestStopReplica_KeepsTheLogOfAnotherTopicID(t *testing.T) {
	run(t, 1, func(t *testing.T, c *clustertest.Cluster) {
		n := c.Node(1)
		c.CreateTopicOn("t", []int32{1})
		c.Produce("t", 0, "a")
		n.Stop()
		putZnode(t, c, znode.TopicPath("t"),
			[]byte(`{"version":3,"topic_id":"AAECAwQFBgcICQoLDA0ODw","partitions":{"0":[1]}}`))
		putZnode(t, c, znode.DeleteTopicPath("t"), nil)
		n.Start()
		c.AwaitNoZnode(znode.TopicPath("t"))
		entries, err := n.Disk.ReadDir("/data")
		must(t, err)
		isStray := func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), "-stray") }
		if !slices.ContainsFunc(entries, isStray) {
			t.Error("the log was deleted")
		}
	})
}
