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
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/peer"
)

// shareConsumer is a member of the share group s that reads t-0.
type shareConsumer struct {
	t       *testing.T
	c       *Cluster
	topicID [16]byte
}

func newShareConsumer(t *testing.T, c *Cluster) *shareConsumer {
	s := &shareConsumer{t: t, c: c, topicID: placeCoordinators(c)}
	c.Produce("t", 0, "a", "b", "c", "d")
	rewindShareGroup(c)
	return s
}

// rewindShareGroup sets the start of the share group s in t-0 to offset 0.
func rewindShareGroup(c *Cluster) {
	askLeader(c, offsetsTopic, &kmsg.AlterShareGroupOffsetsRequest{
		GroupID: "s", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 0}}},
		},
	}, func(r *kmsg.AlterShareGroupOffsetsResponse) int16 {
		if r.ErrorCode != 0 {
			return r.ErrorCode
		}
		return r.Topics[0].Partitions[0].ErrorCode
	})
}

// process opens a session, checks that the next record has the given offset, and acknowledges it.
func (s *shareConsumer) process(offset int64, how share.AckType) {
	s.t.Helper()
	client := peer.New(peer.Config{Addr: peer.FixedAddr(s.c.Leader("t", 0).Addr()), Network: s.c.Net.Host(ClientHost)})
	defer client.Close()
	s.c.Eventually(func(ctx context.Context) error {
		resp, err := client.Call(ctx, &kmsg.ShareFetchRequest{
			GroupID: new("s"), MemberID: new("m"), MaxWaitMillis: 500, MaxBytes: 1 << 20, MaxRecords: 1, ShareAcquireMode: 1,
			Topics: []kmsg.ShareFetchRequestTopic{{TopicID: s.topicID, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}},
		})
		if err != nil {
			return err
		}
		p := resp.(*kmsg.ShareFetchResponse).Topics[0].Partitions[0]
		if len(p.AcquiredRecords) == 0 {
			return fmt.Errorf("no records: %w", kerr.Code(p.ErrorCode))
		}
		if p.AcquiredRecords[0].FirstOffset != offset {
			s.t.Fatalf("acquired %+v, want offset %d", p.AcquiredRecords, offset)
		}
		return nil
	})
	resp, err := client.Call(s.t.Context(), &kmsg.ShareAcknowledgeRequest{
		GroupID: new("s"), MemberID: new("m"), ShareSessionEpoch: -1,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: s.topicID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
			AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
				{FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{int8(how)}},
			},
		}}}},
	})
	if err != nil || resp.(*kmsg.ShareAcknowledgeResponse).Topics[0].Partitions[0].ErrorCode != 0 {
		s.t.Fatalf("acknowledge: %+v, %v", resp, err)
	}
}

func (s *shareConsumer) awaitLag(lag int64) {
	s.t.Helper()
	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{
		{GroupID: "s", Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: "t", Partitions: []int32{0}}}},
	}}
	s.c.Eventually(func(context.Context) error {
		resp := askLeader(s.c, offsetsTopic, req, func(r *kmsg.DescribeShareGroupOffsetsResponse) int16 { return r.Groups[0].ErrorCode })
		if p := resp.Groups[0].Topics[0].Partitions[0]; p.ErrorCode != 0 || p.Lag != lag {
			return fmt.Errorf("the group is at %+v, want lag %d", p, lag)
		}
		return nil
	})
}

func TestShareGroupSurvivesEachLeader(t *testing.T) {
	t.Parallel()
	for _, victim := range []string{shareStateTopic, offsetsTopic, "t"} {
		t.Run(victim, func(t *testing.T) {
			Run(t, coordinatorCluster, func(t *testing.T, c *Cluster) {
				s := newShareConsumer(t, c)
				s.process(0, share.AckAccept)
				s.process(1, share.AckRelease)
				s.awaitLag(3)
				c.PowerOff(LoseUnsynced, c.Leader(victim, 0))
				s.process(1, share.AckAccept)
				s.awaitLag(2)
				askLeader(c, offsetsTopic, &kmsg.DeleteGroupsRequest{Groups: []string{"s"}},
					func(r *kmsg.DeleteGroupsResponse) int16 { return r.Groups[0].ErrorCode })
				s.awaitLag(-1)
			})
		})
	}
}

// sendDeadLettersWithCopies makes dlq.s the dead-letter topic of the share group s.
func sendDeadLettersWithCopies(c *Cluster) {
	askLeader(c, "t", &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "s",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "errors.deadletterqueue.topic.name", Value: new("dlq.s")},
			{Name: "errors.deadletterqueue.copy.record.enable", Value: new("true")},
		},
	}}}, func(r *kmsg.IncrementalAlterConfigsResponse) int16 { return r.Resources[0].ErrorCode })
	time.Sleep(time.Second) // until every broker has the configuration
}

// The letters gather while their topic is down. Two of them exceed its segment size.
func TestDeadLettersThatAreRefusedTogetherAreWrittenApart(t *testing.T) {
	t.Parallel()
	Run(t, coordinatorCluster, func(t *testing.T, c *Cluster) {
		s := newShareConsumer(t, c)
		holder := c.Add(6, Broker)
		holder.Start()
		c.CreateTopicOn("dlq.s", []int32{6}, "errors.deadletterqueue.group.enable=true",
			"segment.bytes=1048576", "max.message.bytes=10000000")
		sendDeadLettersWithCopies(c)
		large := strings.Repeat("x", 600_000)
		c.Produce("t", 0, large, large)
		holder.Stop()
		for offset := range int64(6) {
			s.process(offset, share.AckReject)
		}
		holder.Start()
		s.awaitLag(0)
		if got := c.Consume("dlq.s", 0); !slices.Equal(got, []string{"a", "b", "c", "d", large, large}) {
			t.Errorf("dead letters %.10q", got)
		}
	})
}

func TestDeadLettersWaitForTheirRemoteLeader(t *testing.T) {
	t.Parallel()
	Run(t, coordinatorCluster, func(t *testing.T, c *Cluster) {
		s := newShareConsumer(t, c)
		holder := c.Add(6, Broker)
		holder.Start()
		c.CreateTopicOn("dlq.s", []int32{6}, "errors.deadletterqueue.group.enable=true")
		sendDeadLettersWithCopies(c)
		s.process(0, share.AckReject)
		s.awaitLag(3)

		holder.Stop()
		s.process(1, share.AckReject)
		time.Sleep(time.Minute)
		c.Leader("t", 0).Kill() // The next leader must find the pending dead letter.
		holder.Start()
		s.process(2, share.AckAccept)
		s.awaitLag(1)
		if got := c.Consume("dlq.s", 0); !slices.Equal(got, []string{"a", "b"}) {
			t.Errorf("dead letters %q", got)
		}
	})
}

// Brokers write dead letters with their own rights (KIP-1191), so a client must not be able to direct them
// to a topic whose owner has not opted in.
func TestDeadLettersUnderACLs(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1, Brokers: 4, Stopped: true}, func(t *testing.T, c *Cluster) {
		const optIn, target = "errors.deadletterqueue.group.enable", "errors.deadletterqueue.topic.name"
		authorize(c)
		c.Start()
		s := newShareConsumer(t, c)
		c.CreateTopicOn("dlq.closed", []int32{5})
		c.CreateTopicOn("payments", []int32{5}, optIn+"=true")
		c.CreateTopicOn("dlq.open", []int32{2}, optIn+"=true")
		for user, op := range map[string]kadm.ACLOperation{"alice": kadm.OpAlterConfigs, "bob": kadm.OpRead} {
			_, err := c.Admin().CreateACLs(t.Context(), kadm.NewACLs().Groups("s").
				ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:"+user).AllowHosts("*").Operations(op))
			c.must(err)
		}
		set := func(user string, kind kmsg.ConfigResourceType, name, setting string, want kerr.Code) {
			key, value, _ := strings.Cut(setting, "=")
			req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kind, ResourceName: name,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
			}}}
			resp, err := req.RequestWith(t.Context(), as(c, c.Node(5), user))
			if c.must(err); kerr.Code(resp.Resources[0].ErrorCode) != want {
				t.Fatalf("%s sets %s: got %+v, want %v", user, setting, resp, want)
			}
			time.Sleep(time.Second) // until every broker has the configuration
		}
		const group = kmsg.ConfigResourceTypeGroupConfig
		set("bob", group, "s", target+"=dlq.open", kerr.GroupAuthorizationFailed)
		set("alice", kmsg.ConfigResourceTypeTopic, "dlq.closed", optIn+"=true", kerr.TopicAuthorizationFailed)
		set("alice", group, "s", target+"="+offsetsTopic, kerr.InvalidConfig)
		for i, topic := range []string{"dlq.closed", "payments", "dlq.missing", "dlq.open"} {
			set("alice", group, "s", target+"="+topic, kerr.None)
			s.process(int64(i), share.AckReject)
			s.awaitLag(int64(3 - i))
		}
		for topic, want := range map[string]int{"dlq.closed": 0, "payments": 0, "dlq.open": 1} {
			if got := c.Consume(topic, 0); len(got) != want {
				t.Errorf("%s has %d records, want %d", topic, len(got), want)
			}
		}
		topics, err := c.Admin().ListTopics(t.Context())
		if c.must(err); topics.Has("dlq.missing") {
			t.Error("a client without Create caused a topic to be created")
		}
	})
}
