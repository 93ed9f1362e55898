//go:build long

package clustertest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

// streamsJoin joins the group "app", whose topology reads "in" and has the changelog "app-log".
func streamsJoin(member string, replicationFactor int16) *kmsg.StreamsGroupHeartbeatRequest {
	none := []kmsg.TaskIDs{}
	return &kmsg.StreamsGroupHeartbeatRequest{
		Group: "app", MemberID: member, ProcessID: &member, RebalanceTimeoutMillis: 60_000,
		ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{
				SubtopologyID: "0", SourceTopics: []string{"in"},
				StateChangelogTopics: []kmsg.TopicInfo{{
					Topic: "app-log", ReplicationFactor: replicationFactor,
					Configs: []kmsg.TopicInfoConfig{{Key: "cleanup.policy", Value: "compact"}},
				}},
			}},
		},
	}
}

// awaitStreamsReply repeats a heartbeat until the text of its error, statuses and active tasks contains want.
func awaitStreamsReply(
	c *Cluster, to kmsg.Requestor, req *kmsg.StreamsGroupHeartbeatRequest, want string,
) (resp *kmsg.StreamsGroupHeartbeatResponse) {
	c.t.Helper()
	c.Eventually(func(ctx context.Context) (err error) {
		if resp, err = req.RequestWith(ctx, to); err != nil {
			return err
		}
		text := kerr.Code(resp.ErrorCode).String()
		for _, s := range resp.Status {
			text += " " + s.StatusDetail
		}
		for _, t := range resp.ActiveTasks {
			text += fmt.Sprint(" active ", t.Partitions)
		}
		if !strings.Contains(text, want) {
			return fmt.Errorf("%q lacks %q", text, want)
		}
		return nil
	})
	return resp
}

func TestStreamsGroupSurvivesFailoversAndARecreatedSource(t *testing.T) {
	t.Parallel()
	Run(t, threeBrokers, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn(offsetsTopic, []int32{2, 3, 4})
		c.CreateTopic("in", 2, 3)
		join := streamsJoin("a", 4)
		awaitStreamsReply(c, c.Node(2), join, "Creation failed: app-log (")
		c.Node(2).Kill()
		c.Start(c.Add(5, Broker), c.Node(2))
		joined := awaitStreamsReply(c, c.Node(3), join, "active [0 1]")
		configs, err := c.Admin().DescribeTopicConfigs(t.Context(), "app-log")
		if c.must(err); !strings.Contains(fmt.Sprint(derefConfigs(configs[0].Configs)), "cleanup.policy:compact") {
			t.Error("the changelog is not compacted")
		}

		c.Node(3).Kill()
		beat := &kmsg.StreamsGroupHeartbeatRequest{
			Group: "app", MemberID: "a", MemberEpoch: joined.MemberEpoch, RebalanceTimeoutMillis: -1,
		}
		coordinator := c.AwaitPartition(offsetsTopic, 0, func(p Partition) bool { return p.LeaderID != 3 && p.LeaderID >= 0 })
		at := c.Node(coordinator.LeaderID)
		if resp := awaitStreamsReply(c, at, beat, kerr.None.String()); resp.MemberEpoch != joined.MemberEpoch {
			t.Errorf("the failover moved the epoch from %d to %d", joined.MemberEpoch, resp.MemberEpoch)
		}

		_, err = c.Admin().DeleteTopic(t.Context(), "in")
		c.must(err)
		awaitStreamsReply(c, at, beat, "Source topics in are missing.")
		c.CreateTopic("in", 3, 2)
		awaitStreamsReply(c, at, beat, "expected 3, found 2")
		time.Sleep(time.Minute)
		awaitStreamsReply(c, at, beat, "UNKNOWN_MEMBER_ID")
	})
}

func derefConfigs(configs []kadm.Config) map[string]string {
	values := map[string]string{}
	for _, c := range configs {
		values[c.Key] = c.MaybeValue()
	}
	return values
}

func TestStreamsGroupsNeedTheClientsOwnPermissions(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1, Stopped: true}, func(t *testing.T, c *Cluster) {
		authorize(c)
		c.Start()
		c.CreateTopicOn(offsetsTopic, []int32{1})
		c.CreateTopic("in", 2, 1)
		allow := func(user string, op kadm.ACLOperation, rule *kadm.ACLBuilder) {
			_, err := c.Admin().CreateACLs(t.Context(),
				rule.ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:"+user).AllowHosts("*").Operations(op))
			c.must(err)
		}
		alice, bob, join := as(c, c.Node(1), "alice"), as(c, c.Node(1), "bob"), streamsJoin("a", 0)
		join.Topology.Epoch = 1
		awaitStreamsReply(c, alice, join, "GROUP_AUTHORIZATION_FAILED")
		allow("alice", kadm.OpRead, kadm.NewACLs().Groups("app"))
		allow("alice", kadm.OpDescribe, kadm.NewACLs().Topics("in"))
		awaitStreamsReply(c, alice, join, "TOPIC_AUTHORIZATION_FAILED")
		allow("alice", kadm.OpDescribe, kadm.NewACLs().Topics("app-log"))
		time.Sleep(time.Second)
		for range 3 {
			awaitStreamsReply(c, alice, join, "Unauthorized to CREATE on topics app-log")
			time.Sleep(5 * time.Second)
		}
		allow("alice", kadm.OpCreate, kadm.NewACLs().Topics("app-log"))
		awaitStreamsReply(c, alice, join, "active [0 1]")

		// An older topology that names no topic does not reveal the group's.
		allow("bob", kadm.OpRead, kadm.NewACLs().Groups("app"))
		stale := streamsJoin("b", 0)
		stale.Topology.Subtopologies = nil
		awaitStreamsReply(c, bob, stale, "TOPIC_AUTHORIZATION_FAILED")
		for user, want := range map[kmsg.Requestor]kerr.Code{alice: kerr.None, bob: kerr.TopicAuthorizationFailed} {
			resp, err := (&kmsg.StreamsGroupDescribeRequest{Groups: []string{"app"}}).RequestWith(t.Context(), user)
			c.must(err)
			if g := resp.Groups[0]; kerr.Code(g.ErrorCode) != want || (len(g.Members) == 1) != (want == kerr.None) {
				t.Errorf("%+v, want %v", g, want)
			}
		}
	})
}
