//go:build long

package clustertest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/peer"
)

const keepOldVersions = "kalda.keep.old.request.versions"

// runAsKafka3 runs a test on the controller 1 and the broker 2, at metadata.version 3.9.
func runAsKafka3(t *testing.T, properties string, test func(*testing.T, *Cluster)) {
	cfg := Config{Controllers: 1, Brokers: 1, Stopped: true, Properties: strings.Fields(properties)}
	Run(t, cfg, func(t *testing.T, c *Cluster) {
		for _, n := range c.Nodes {
			n.Format.Release = "3.9"
		}
		c.Start(c.Nodes...)
		test(t, c)
	})
}

// pinnedClient sends all requests in one version, whatever the server advertises.
type pinnedClient struct{ *peer.Client }

func (c *Cluster) pinnedClient(addr string, version int16) pinnedClient {
	client := peer.New(peer.Config{
		Addr: peer.FixedAddr(addr), Network: c.Net.Host(ClientHost),
		Adapt: func(req kmsg.Request) error { req.SetVersion(version); return nil },
	})
	c.t.Cleanup(client.Close)
	return pinnedClient{client}
}

func (p pinnedClient) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return p.Call(ctx, req)
}

// keysWithoutVersion0 lists the APIs of Kafka 3 whose advertised versions begin above 0.
func (c *Cluster) keysWithoutVersion0(addr string) (keys []int16) {
	resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(c.t.Context(), c.pinnedClient(addr, 0))
	c.must(err)
	for _, api := range resp.ApiKeys {
		if api.MinVersion > 0 && api.ApiKey < int16(kmsg.ShareGroupHeartbeat) {
			keys = append(keys, api.ApiKey)
		}
	}
	return keys
}

func (c *Cluster) wantRecordsAs(release *kversion.Versions, want []string) {
	c.t.Helper()
	consumer := c.Client(kgo.MaxVersions(release), kgo.ConsumeTopics("t"), kgo.FetchMaxPartitionBytes(100_000))
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), Patience)
	defer cancel()
	var got []string
	for len(got) < len(want) {
		fetches := consumer.PollFetches(ctx)
		c.must(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("the consumer read %.3q, want %.3q", got, want)
	}
}

func TestOldClients_AreServedUntilTheUpgradeOrWithTheSetting(t *testing.T) {
	t.Parallel()
	runAsKafka3(t, "", func(t *testing.T, c *Cluster) {
		ctx, broker := t.Context(), c.Node(2).Addr()
		v0 := c.pinnedClient(broker, 0)
		wantServed := func(when string, want bool) {
			time.Sleep(time.Second)
			if _, err := v0.Call(ctx, kmsg.NewPtrListOffsetsRequest()); (err == nil) != want {
				t.Errorf("%s: ListOffsets v0 gives %v", when, err)
			}
			if keys := c.keysWithoutVersion0(broker); (len(keys) == 0) != want {
				t.Errorf("%s: the broker lacks version 0 of %v", when, keys)
			}
			betweenNodes := []int16{int16(kmsg.Fetch), int16(kmsg.AlterPartition)}
			if keys := c.keysWithoutVersion0(c.Node(1).ControllerAddr()); slices.Equal(keys, betweenNodes) != want {
				t.Errorf("%s: the controller lacks version 0 of %v", when, keys)
			}
		}
		wantServed("at 3.9", true)
		upgrade := kmsg.NewPtrUpdateFeaturesRequest()
		upgrade.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{
			{Feature: "metadata.version", MaxVersionLevel: 22, UpgradeType: 1},
		}
		_, err := c.Request(ctx, broker, upgrade)
		c.must(err)
		wantServed("at 4.0", false)
		trimmed := append(c.keysWithoutVersion0(broker), int16(kmsg.Produce))
		_, err = c.Admin().AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: keepOldVersions, Value: new("true")}})
		c.must(err)
		wantServed("with the setting", true)
		for _, key := range trimmed {
			req := kmsg.RequestForKey(key)
			if produce, ok := req.(*kmsg.ProduceRequest); ok {
				produce.Acks = 1
			}
			if _, err := v0.Call(ctx, req); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestOldClients_ExchangeRecordsInKRaftMode(t *testing.T) {
	t.Parallel()
	runAsKafka3(t, "", func(t *testing.T, c *Cluster) {
		c.CreateTopic("t", 1, 1)
		releases := []*kversion.Versions{kversion.V0_8_2(), kversion.V0_9_0(), kversion.V0_10_2(), kversion.Stable()}
		var want []string
		for i, release := range releases {
			producer := c.Client(kgo.MaxVersions(release), kgo.DisableIdempotentWrite(), kgo.DefaultProduceTopic("t"))
			want = append(want, fmt.Sprint(i, strings.Repeat("x", 200)))
			c.must(producer.ProduceSync(t.Context(), kgo.StringRecord(want[i])).FirstErr())
		}
		for _, release := range releases {
			c.wantRecordsAs(release, want)
		}
	})
}

func TestOldClients_ReadRemoteSegments(t *testing.T) {
	t.Parallel()
	properties := append([]string{keepOldVersions + "=true"}, tieringProperties...)
	Run(t, Config{Controllers: 1, Brokers: 3, Properties: properties}, func(_ *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2}, "remote.storage.enable=true", "local.retention.ms=1000")
		var want []string
		for i := range 20 {
			want = append(want, fmt.Sprint(i, strings.Repeat("x", 30_000)))
		}
		c.Produce("t", 0, want[:17]...)
		tieredCluster{c}.addSegments(want[17:19]...)
		c.Produce("t", 0, want[19])
		c.wantRecordsAs(kversion.V0_9_0(), want)
		c.wantRecordsAs(kversion.V0_10_2(), want)
	})
}

func TestOldClients_OffsetsOfVersion0NeedZooKeeper(t *testing.T) {
	t.Parallel()
	runAsKafka3(t, "", func(t *testing.T, c *Cluster) {
		c.CreateTopic("t", 1, 1)
		v0 := c.pinnedClient(c.Node(2).Addr(), 0)
		commit, err := (&kmsg.OffsetCommitRequest{Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}}},
		}}).RequestWith(t.Context(), v0)
		c.must(err)
		fetch, err := (&kmsg.OffsetFetchRequest{
			Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}},
		}).RequestWith(t.Context(), v0)
		c.must(err)
		const want = int16(kerr.UnsupportedVersion)
		if commit.Topics[0].Partitions[0].ErrorCode != want || fetch.Topics[0].Partitions[0].ErrorCode != want {
			t.Errorf("the responses are %+v and %+v", commit, fetch)
		}
	})
}

// Only the broker has the setting, so its controller advertises what one of Kafka 4 does.
func TestOldClients_ReachAControllerWithoutOldVersions(t *testing.T) {
	t.Parallel()
	properties := []string{
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"allow.everyone.if.no.acl.found=true",
	}
	cfg := Config{Controllers: 1, Brokers: 1, Stopped: true, Properties: properties}
	Run(t, cfg, func(t *testing.T, c *Cluster) {
		c.Node(1).Properties = append(c.Node(1).Properties, "super.users=User:ANONYMOUS")
		c.Node(2).Properties = append(c.Node(2).Properties, keepOldVersions+"=true")
		c.Start(c.Nodes...)
		ctx, v0 := t.Context(), c.pinnedClient(c.Node(2).Addr(), 0)
		_, err := (&kmsg.CreateTopicsRequest{TimeoutMillis: 9000, Topics: []kmsg.CreateTopicsRequestTopic{
			{Topic: "t", NumPartitions: 1, ReplicationFactor: 1},
		}}).RequestWith(ctx, v0)
		c.must(err)

		// Version 0 has no pattern types, so it creates and deletes only literal ACLs.
		create := &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "t", Principal: "User:a", Host: "*",
			ResourcePatternType: kmsg.ACLResourcePatternTypePrefixed,
			Operation:           kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
		}}}
		for version := range int16(2) {
			_, err = create.RequestWith(ctx, c.pinnedClient(c.Node(2).Addr(), version))
			c.must(err)
		}
		removed, err := (&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
			ResourceType: kmsg.ACLResourceTypeAny, Operation: kmsg.ACLOperationAny,
			PermissionType: kmsg.ACLPermissionTypeAny,
		}}}).RequestWith(ctx, v0)
		c.must(err)
		if len(removed.Results[0].MatchingACLs) != 1 {
			t.Errorf("DeleteAcls: %+v", removed)
		}
		fetch := kmsg.NewPtrFetchRequest()
		fetch.Topics = []kmsg.FetchRequestTopic{
			{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{{PartitionMaxBytes: 100}}},
		}
		fetched, err := fetch.RequestWith(ctx, v0)
		c.must(err)
		if code := kerr.Code(fetched.Topics[0].Partitions[0].ErrorCode); code != kerr.TopicAuthorizationFailed {
			t.Errorf("Fetch under the prefixed ACL: %v", code)
		}

		deleted, err := (&kmsg.DeleteTopicsRequest{TimeoutMillis: 9000, TopicNames: []string{"t"}}).RequestWith(ctx, v0)
		c.must(err)
		if deleted.Topics[0].ErrorCode != 0 {
			t.Errorf("DeleteTopics: %+v", deleted)
		}
	})
}
