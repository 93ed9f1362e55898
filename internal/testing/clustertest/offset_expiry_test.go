//go:build long

package clustertest

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// groupHeartbeat sends the heartbeat of a member of the group g that reads a topic, and returns its epoch.
type groupHeartbeat func(c *Cluster, topic string, epoch int32) int32

func consumerHeartbeatOn(c *Cluster, topic string, epoch int32) int32 {
	return askLeader(c, offsetsTopic, &kmsg.ConsumerGroupHeartbeatRequest{
		Group: "g", MemberID: topic, MemberEpoch: epoch, RebalanceTimeoutMillis: 30_000,
		SubscribedTopicNames: []string{topic}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}, func(r *kmsg.ConsumerGroupHeartbeatResponse) int16 { return r.ErrorCode }).MemberEpoch
}

func streamsHeartbeatOn(c *Cluster, topic string, epoch int32) int32 {
	none := []kmsg.TaskIDs{}
	req := &kmsg.StreamsGroupHeartbeatRequest{
		Group: "g", MemberID: topic, MemberEpoch: epoch, RebalanceTimeoutMillis: 30_000, ProcessID: new("p"),
		ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
	}
	if epoch == 0 {
		req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
				{SubtopologyID: "0", SourceTopics: []string{topic}},
			},
		}
	}
	code := func(r *kmsg.StreamsGroupHeartbeatResponse) int16 { return r.ErrorCode }
	return askLeader(c, offsetsTopic, req, code).MemberEpoch
}

func TestOffsetRetentionStartsWhenTheSubscriberLeaves(t *testing.T) {
	t.Parallel()
	config := Config{Combined: 1, Properties: []string{
		"offsets.retention.minutes=1", "offsets.retention.check.interval.ms=1000",
	}}
	for name, tc := range map[string]struct {
		heartbeat groupHeartbeat
		topics    []string // Each has one member.
	}{
		"consumer":             {consumerHeartbeatOn, []string{"t"}},
		"streams":              {streamsHeartbeatOn, []string{"t"}},
		"another member stays": {consumerHeartbeatOn, []string{"t", "other"}},
	} {
		for _, reload := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/reload=", reload), func(t *testing.T) {
				Run(t, config, func(t *testing.T, c *Cluster) {
					c.CreateTopicOn(offsetsTopic, []int32{1})
					c.CreateTopicOn("t", []int32{1})
					commitOffset(c, "", -1, 7)
					epochs := map[string]int32{}
					stay := func(topics []string, seconds int) {
						for range seconds / 5 {
							for _, topic := range topics {
								epochs[topic] = tc.heartbeat(c, topic, epochs[topic])
							}
							time.Sleep(5 * time.Second)
						}
					}
					stay(tc.topics, 90)
					tc.heartbeat(c, "t", -1)
					stay(tc.topics[1:], 30)
					if reload {
						c.Node(1).Stop()
						c.Node(1).Start()
					}
					stay(tc.topics[1:], 15)
					wantCommitted(t, c, 7)
					stay(tc.topics[1:], 20)
					wantCommitted(t, c, -1)
				})
			})
		}
	}
}
