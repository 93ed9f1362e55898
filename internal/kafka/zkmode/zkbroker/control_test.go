//go:build long

package zkbroker_test

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

// stopReplicaV4 encodes its fields in Apache's order.
type stopReplicaV4 struct{ *kmsg.StopReplicaRequest }

func (r stopReplicaV4) AppendTo(dst []byte) []byte {
	b := r.StopReplicaRequest.AppendTo(nil)
	return slices.Concat(dst, b[:4], b[8:9], b[4:8], b[9:])
}

func TestControlRequests_AreFencedByEpochs(t *testing.T) {
	run(t, 1, func(t *testing.T, c *clustertest.Cluster) {
		n := c.Node(1)
		c.CreateTopicOn("t", []int32{1})
		c.Produce("t", 0, "a")
		remove := func(controllerEpoch int32, brokerEpoch int64, want kerr.Code) {
			t.Helper()
			resp, err := n.Request(t.Context(), stopReplicaV4{&kmsg.StopReplicaRequest{
				ControllerID: 1, ControllerEpoch: controllerEpoch, BrokerEpoch: brokerEpoch,
				Topics: []kmsg.StopReplicaRequestTopic{{
					Topic: "t", PartitionStates: []kmsg.StopReplicaRequestTopicPartitionState{{LeaderEpoch: -2, Delete: true}},
				}},
			}})
			must(t, err)
			if got := kerr.Code(resp.(*kmsg.StopReplicaResponse).Partitions[0].ErrorCode); got != want {
				t.Fatalf("StopReplica gave %v, want %v", got, want)
			}
		}
		remove(0, -1, kerr.StaleControllerEpoch)
		remove(9, 1, kerr.StaleBrokerEpoch)
		roles, err := kmsg.NewPtrLeaderAndISRRequest().RequestWith(t.Context(), n)
		update, updateErr := kmsg.NewPtrUpdateMetadataRequest().RequestWith(t.Context(), n)
		must(t, err, updateErr)
		if stale := int16(kerr.StaleControllerEpoch); roles.ErrorCode != stale || update.ErrorCode != stale {
			t.Errorf("a deposed controller got %d and %d", roles.ErrorCode, update.ErrorCode)
		}
		wantValues(t, c, "t", "a")
		remove(1, -1, kerr.None)
		if left, err := n.Segments("t", 0); err != nil || len(left) > 0 {
			t.Errorf("%d bytes are left: %v", len(left), err)
		}
		c.CreateTopicOn("next", []int32{1}) // The true controller is still obeyed.
	})
}

func TestNewTopicID_LeavesTheLogAlone(t *testing.T) {
	run(t, 1, func(t *testing.T, c *clustertest.Cluster) {
		n := c.Node(1)
		c.CreateTopicOn("t", []int32{1})
		c.Produce("t", 0, "a")
		n.Stop()
		putZnode(t, c, znode.TopicPath("t"), []byte(`{"version":1,"partitions":{"0":[1]}}`))
		n.Start()
		awaitLog(c, n, "a different topic id from the one that the controller sent")
		if n.Server().Ready() == nil {
			t.Error("the broker is ready without its replica")
		}
		n.Stop()
		must(t, n.Disk.Remove("/data/t-0/partition.metadata"))
		n.Start()
		wantValues(t, c, "t", "a")
	})
}

func TestApiVersions_ListsOnlyWhatWorks(t *testing.T) {
	run(t, 1, func(t *testing.T, c *clustertest.Cluster) {
		req := &kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1", NodeID: -1}
		resp, err := req.RequestWith(t.Context(), c.Node(1))
		must(t, err)
		if len(resp.SupportedFeatures)+len(resp.FinalizedFeatures) > 0 {
			t.Errorf("features: %v, %v", resp.SupportedFeatures, resp.FinalizedFeatures)
		}
		for key, want := range map[kmsg.Key]bool{
			kmsg.LeaderAndISR: true, kmsg.AlterPartition: true, kmsg.JoinGroup: true, kmsg.ConsumerGroupHeartbeat: false,
			kmsg.ShareFetch: false, kmsg.DescribeQuorum: false, kmsg.Envelope: false, kmsg.PushTelemetry: false,
		} {
			isKey := func(api kmsg.ApiVersionsResponseApiKey) bool { return api.ApiKey == int16(key) }
			if slices.ContainsFunc(resp.ApiKeys, isKey) != want {
				t.Errorf("%s: listed should be %v", key.Name(), want)
			}
		}
	})
}

func TestInternalTopics_HoldVersionsThatKafka28Loads(t *testing.T) {
	run(t, 3, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{1, 2, 3})
		producer := c.Producer(kgo.TransactionalID("x"))
		must(t, producer.BeginTransaction(), producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(),
			producer.EndTransaction(t.Context(), kgo.TryCommit))
		var offsets kadm.Offsets
		offsets.AddOffset("t", 0, 1, -1)
		must(t, c.Admin().CommitAllOffsets(t.Context(), "x", offsets))
		for topic, version := range map[string]byte{"__consumer_offsets": 3, "__transaction_state": 0} {
			records := c.Records(topic, record.Coordinator("x", 3))
			if len(records) == 0 || slices.ContainsFunc(records, func(r *kgo.Record) bool { return r.Value[1] != version }) {
				t.Errorf("the %d values of %s are not all of version %d", len(records), topic, version)
			}
			awaitTopicConfig(c, c.Node(1), topic, "cleanup.policy", "compact")
		}
	})
}

func TestFullDisk_HandsOverAndReturns(t *testing.T) {
	run(t, 2, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{1, 2})
		c.Produce("t", 0, "a")
		c.Node(1).Faults().Fail(vfstest.OpWrite, "/data", 1, vfstest.Fault{Err: syscall.ENOSPC, Forever: true})
		c.Produce("t", 0, "b")
		c.AwaitISR("t", 0, 2)
		c.Node(1).Faults().Clear()
		c.AwaitConverged("t", 0)
		wantValues(t, c, "t", "a", "b")
		if p := c.AwaitPartition("t", 0, func(clustertest.Partition) bool { return true }); p.LeaderEpoch > 3 {
			t.Errorf("one outage took %d leader epochs", p.LeaderEpoch)
		}
	})
}

func TestFullDisk_LastInSyncReplicaHandsOverOnceAnotherHasJoined(t *testing.T) {
	run(t, 2, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{1, 2})
		c.Produce("t", 0, "a")
		c.Node(2).Stop()
		c.AwaitISR("t", 0, 1)
		c.Node(1).Faults().Fail(vfstest.OpWrite, "/data", 1, vfstest.Fault{Err: syscall.ENOSPC, Forever: true})
		refused := c.Producer(kgo.RecordDeliveryTimeout(time.Minute), kgo.DisableIdempotentWrite())
		if refused.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr() == nil {
			t.Fatal("a full disk took a record")
		}
		c.Node(2).Start()
		c.Produce("t", 0, "b")
		c.AwaitISR("t", 0, 2)
		wantValues(t, c, "t", "a", "b")
	})
}
