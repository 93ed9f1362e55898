//go:build long

package zkbroker_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

// atVersion sends requests to the first broker in one version.
func atVersion(t *testing.T, c *clustertest.Cluster, version int16) kmsg.Requestor {
	client := peer.New(peer.Config{
		Addr: peer.FixedAddr(c.Node(1).Addr()), Network: c.Net.Host(clustertest.ClientHost),
		Adapt: func(req kmsg.Request) error { req.SetVersion(version); return nil },
	})
	t.Cleanup(client.Close)
	return requestor{client}
}

type requestor struct{ *peer.Client }

func (r requestor) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return r.Call(ctx, req)
}

func TestOldClients_ReadEachOthersRecords(t *testing.T) {
	run(t, 2, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{1, 2})
		releases := []*kversion.Versions{
			kversion.V0_8_2(), kversion.V0_9_0(), kversion.V0_10_0(), kversion.V0_10_2(), kversion.V2_8_0(),
		}
		var want []string
		for _, release := range releases {
			for _, codec := range []kgo.CompressionCodec{
				kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(),
			} {
				producer := c.Client(kgo.MaxVersions(release), kgo.DisableIdempotentWrite(),
					kgo.ProducerBatchCompression(codec), kgo.ProducerLinger(time.Second), kgo.DefaultProduceTopic("t"))
				var records []*kgo.Record
				for range 3 {
					want = append(want, fmt.Sprint(len(want), strings.Repeat("x", 200)))
					records = append(records, kgo.StringRecord(want[len(want)-1]))
				}
				must(t, producer.ProduceSync(t.Context(), records...).FirstErr())
			}
		}
		c.AwaitConverged("t", 0)
		for i, release := range releases {
			consumer := c.Client(kgo.MaxVersions(release), kgo.ConsumeTopics("t"), kgo.FetchMaxPartitionBytes(1000))
			ctx, cancel := context.WithTimeout(t.Context(), clustertest.Patience)
			var got []string
			for len(got) < len(want) {
				fetches := consumer.PollFetches(ctx)
				must(t, fetches.Err())
				fetches.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
			}
			if cancel(); !slices.Equal(got, want) {
				t.Errorf("the consumer of release %d read %.3q", i, got)
			}
		}
	})
}

func fetchOld(t *testing.T, broker kmsg.Requestor, topic string, offset int64, limit int32) ([]byte, kerr.Code) {
	t.Helper()
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{
		Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{{FetchOffset: offset, PartitionMaxBytes: limit}},
	}}
	resp, err := req.RequestWith(t.Context(), broker)
	must(t, err)
	p := resp.Topics[0].Partitions[0]
	return p.RecordBatches, kerr.Code(p.ErrorCode)
}

func TestOldFetch_LimitsMarkersAndRefusals(t *testing.T) {
	run(t, 1, func(t *testing.T, c *clustertest.Cluster) {
		v2, v3, large := atVersion(t, c, 2), atVersion(t, c, 3), strings.Repeat("x", 900_000)
		c.CreateTopicOn("t", []int32{1})
		producer := c.Producer(kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"))
		must(t, producer.BeginTransaction(), producer.ProduceSync(t.Context(), kgo.StringRecord("a")).FirstErr(),
			producer.EndTransaction(t.Context(), kgo.TryCommit))
		time.Sleep(time.Second)
		if set, code := fetchOld(t, v2, "t", 1, 1000); len(set) > 0 || code != kerr.None {
			t.Errorf("a marker gave %q, %v", set, code)
		}
		c.Produce("t", 0, large, large, large, large)
		if set, _ := fetchOld(t, v2, "t", 1, 1000); len(set) != 1000 || batch.View(set).BaseOffset() != 2 {
			t.Errorf("version 2 got %d bytes of a message that exceeds its limit", len(set))
		}
		if set, _ := fetchOld(t, v3, "t", 1, 1000); len(set) != batch.View(set).Size() {
			t.Errorf("version 3 got %d bytes in place of one message", len(set))
		}
		if set, _ := fetchOld(t, v3, "t", 2, 100<<20); len(set) != 2*batch.View(set).Size() {
			t.Errorf("a converted reply holds %d bytes", len(set))
		}

		c.CreateTopicOn("zstd", []int32{1}, "compression.type=zstd")
		c.CreateTopicOn("off", []int32{1}, "message.downconversion.enable=false")
		for topic, want := range map[string]kerr.Code{
			"zstd": kerr.UnsupportedCompressionType, "off": kerr.UnsupportedVersion,
		} {
			c.Produce(topic, 0, "a")
			if _, code := fetchOld(t, v3, topic, 0, 1000); code != want {
				t.Errorf("%s: %v, want %v", topic, code, want)
			}
		}
	}, "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1")
}

func TestOldFetch_StopsConvertingAtTheReplysLimit(t *testing.T) {
	run(t, 1, func(t *testing.T, c *clustertest.Cluster) {
		large, topic := strings.Repeat("x", 900_000), kmsg.FetchRequestTopic{Topic: "t"}
		c.CreateTopic("t", 3, 1, "compression.type=gzip")
		for p := range int32(3) {
			c.Produce("t", p, large, large, large)
			topic.Partitions = append(topic.Partitions,
				kmsg.FetchRequestTopicPartition{Partition: p, PartitionMaxBytes: 100 << 20})
		}
		req := kmsg.NewPtrFetchRequest()
		req.Topics = []kmsg.FetchRequestTopic{topic}
		v3 := atVersion(t, c, 3)
		served := func() int32 {
			var partitions []int32
			resp, err := req.RequestWith(t.Context(), v3)
			must(t, err)
			for _, p := range resp.Topics[0].Partitions {
				if p.ErrorCode != 0 {
					t.Fatalf("partition %d has the code %d", p.Partition, p.ErrorCode)
				} else if len(p.RecordBatches) > 0 {
					partitions = append(partitions, p.Partition)
				}
			}
			if len(partitions) != 1 {
				t.Fatal("the partitions with records are", partitions)
			}
			return partitions[0]
		}
		// The client's own limit has room for all three, so it has no reason to rotate them.
		seen := map[int32]bool{}
		for i := 0; i < 100 && len(seen) < 3; i++ {
			seen[served()] = true
		}
		if len(seen) < 3 {
			t.Error("only these partitions are ever served:", seen)
		}
		req.MaxBytes = 1000
		for range 10 {
			if p := served(); p != 0 {
				t.Errorf("under the client's own limit, partition %d went ahead of the first", p)
			}
		}
	})
}

func TestListOffsetsV0_ListsSegments(t *testing.T) {
	run(t, 1, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{1}, "segment.bytes=100")
		c.Produce("t", 0, "a")
		c.Produce("t", 0, "b")
		for ask, want := range map[[2]int64]string{
			{-1, 1}: "[2]", {-1, 9}: "[2 1 0]", {-2, 9}: "[0]", {1 << 60, 2}: "[2 1]", {-1, 0}: "[]",
		} {
			resp, err := (&kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
				Topic:      "t",
				Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: ask[0], MaxNumOffsets: int32(ask[1])}},
			}}}).RequestWith(t.Context(), atVersion(t, c, 0))
			must(t, err)
			if p := resp.Topics[0].Partitions[0]; fmt.Sprint(p.OldStyleOffsets) != want || p.ErrorCode != 0 {
				t.Errorf("time and number %v: %+v, want %s", ask, p, want)
			}
		}
	})
}

func TestOffsetsOfVersion0_AreInZooKeeper(t *testing.T) {
	run(t, 1, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopic("t", 2, 1)
		commit := func(version int16, group string, offset int64) kerr.Code {
			resp, err := (&kmsg.OffsetCommitRequest{Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
				Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, Timestamp: -1}},
			}}}).RequestWith(t.Context(), atVersion(t, c, version))
			must(t, err)
			return kerr.Code(resp.Topics[0].Partitions[0].ErrorCode)
		}
		c.Eventually(func(ctx context.Context) error {
			_, err := (&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"}).RequestWith(ctx, atVersion(t, c, 0))
			if code := commit(1, "g", 5); code != kerr.None {
				return code
			}
			return err
		})
		codes := []kerr.Code{commit(0, "g", 6), commit(0, "g", 7), commit(0, "g/offsets", 8), commit(0, "..", 9)}
		if !slices.Equal(codes, []kerr.Code{kerr.None, kerr.None, kerr.InvalidGroupID, kerr.InvalidGroupID}) {
			t.Errorf("the commits gave %v", codes)
		}
		if data, _, err := c.ZooKeeperSession().Get(t.Context(), "/consumers/g/offsets/t/0", false); string(data) != "7" {
			t.Errorf("the znode holds %q: %v", data, err)
		}
		for version, want := range []string{"7 0, -1 3", "5 0, -1 0"} {
			resp, err := (&kmsg.OffsetFetchRequest{
				Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0, 1}}},
			}).RequestWith(t.Context(), atVersion(t, c, int16(version)))
			must(t, err)
			p := resp.Topics[0].Partitions
			if got := fmt.Sprintf("%d %d, %d %d", p[0].Offset, p[0].ErrorCode, p[1].Offset, p[1].ErrorCode); got != want {
				t.Errorf("version %d: offsets and codes %s, want %s", version, got, want)
			}
		}
	}, "offsets.topic.replication.factor=1")
}

func TestAdminRequestsOfVersion0(t *testing.T) {
	run(t, 1, func(t *testing.T, c *clustertest.Cluster) {
		ctx, v0 := t.Context(), atVersion(t, c, 0)
		versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, v0)
		must(t, err)
		for _, api := range versions.ApiKeys {
			if isControl := api.ApiKey >= 4 && api.ApiKey <= 7; api.MinVersion > 0 && !isControl {
				t.Errorf("%s begins at version %d", kmsg.NameForKey(api.ApiKey), api.MinVersion)
			}
		}
		created, err1 := (&kmsg.CreateTopicsRequest{TimeoutMillis: 9000, Topics: []kmsg.CreateTopicsRequestTopic{
			{Topic: "t", NumPartitions: 1, ReplicationFactor: 1},
		}}).RequestWith(ctx, v0)
		c.Produce("t", 0, "a")
		_, err2 := (&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "t", Principal: "User:a", Host: "*",
			Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
		}}}).RequestWith(ctx, v0)
		acls, err3 := (&kmsg.DescribeACLsRequest{
			ResourceType: kmsg.ACLResourceTypeAny, Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
		}).RequestWith(ctx, v0)
		configs, err4 := (&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t", ConfigNames: []string{"flush.ms"}},
		}}).RequestWith(ctx, v0)
		ends, err5 := (&kmsg.OffsetForLeaderEpochRequest{Topics: []kmsg.OffsetForLeaderEpochRequestTopic{
			{Topic: "t", Partitions: make([]kmsg.OffsetForLeaderEpochRequestTopicPartition, 1)},
		}}).RequestWith(ctx, v0)
		deleted, err6 := (&kmsg.DeleteTopicsRequest{TimeoutMillis: 9000, TopicNames: []string{"t"}}).RequestWith(ctx, v0)
		must(t, err1, err2, err3, err4, err5, err6)
		if created.Topics[0].ErrorCode != 0 || len(acls.Resources) != 1 || !configs.Resources[0].Configs[0].IsDefault ||
			ends.Topics[0].Partitions[0].EndOffset != 1 || deleted.Topics[0].ErrorCode != 0 {
			t.Errorf("the responses are %+v, %+v, %+v, %+v, %+v", created, acls, configs, ends, deleted)
		}
	}, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS")
}
