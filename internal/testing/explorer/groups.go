package explorer

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

// member is a client's place in the group that has the client's name. It sends no heartbeats between its
// steps, so its session often expires.
type member struct {
	protocol   string // "" if it is not a member
	id         string
	generation int32
	assigned   bool // its consumer or share group has given it a partition
	inShares   bool // it has joined the share group
}

// commitOffset commits a new offset, as a member of a classic or a consumer group, or without membership.
func (c *client) commitOffset(s Step) error {
	topic, protocol := s.Text("topic"), s.Text("protocol")
	if err := c.join(protocol, topic); err != nil {
		return err
	}
	commit, unanswered := c.history.newCommit(c.name, nil), c.unanswered
	req := &kmsg.OffsetCommitRequest{Group: c.name, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{
			{Offset: commit.offset, LeaderEpoch: -1},
		}},
	}}
	if protocol != "" {
		req.MemberID, req.Generation = c.member.id, c.member.generation
	}
	c.maxVersions[kmsg.OffsetCommit] = int16(cmp.Or(s.Number("version"), 9))
	r, err := ask(c, offsetsTopic, req, func(r *kmsg.OffsetCommitResponse) int16 {
		return r.Topics[0].Partitions[0].ErrorCode
	})
	if id, known := r.topicID(topic); err == nil && known {
		c.history.count("committed offset")
		c.history.commitAcknowledged(commit, id, c.partition(offsetsTopic).LeaderEpoch, c.unanswered > unanswered)
	} else if err != nil && !retriable(err) {
		c.member.protocol = ""
	}
	return err
}

func (c *client) join(protocol, topic string) (err error) {
	switch protocol {
	case "", c.member.protocol:
		return nil
	case "classic":
		err = c.joinClassic(topic)
	default:
		err = c.joinConsumer(topic)
	}
	if err == nil {
		c.member.protocol = protocol
	}
	return err
}

func (c *client) joinClassic(topic string) error {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{topic}}
	req := &kmsg.JoinGroupRequest{
		Group: c.name, SessionTimeoutMillis: 10_000, RebalanceTimeoutMillis: 2000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	}
	joined, err := ask(c, offsetsTopic, req, func(r *kmsg.JoinGroupResponse) int16 {
		if kerr.Code(r.ErrorCode) == kerr.MemberIDRequired {
			req.MemberID = r.MemberID
			return int16(kerr.CoordinatorLoadInProgress) // Any retriable code sends the request again.
		}
		return r.ErrorCode
	})
	if err != nil {
		return err
	}
	c.member.id, c.member.generation = joined.body.MemberID, joined.body.Generation
	assignment := kmsg.ConsumerMemberAssignment{
		Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: topic, Partitions: []int32{0}}},
	}
	_, err = ask(c, offsetsTopic, &kmsg.SyncGroupRequest{
		Group: c.name, Generation: c.member.generation, MemberID: c.member.id,
		ProtocolType: &req.ProtocolType, Protocol: joined.body.Protocol,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{
			{MemberID: c.member.id, MemberAssignment: assignment.AppendTo(nil)},
		},
	}, func(r *kmsg.SyncGroupResponse) int16 { return r.ErrorCode })
	return err
}

func (c *client) joinConsumer(topic string) error {
	r, err := ask(c, offsetsTopic, &kmsg.ConsumerGroupHeartbeatRequest{
		Group: c.name, MemberID: c.name, RebalanceTimeoutMillis: 2000, SubscribedTopicNames: []string{topic},
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}, func(r *kmsg.ConsumerGroupHeartbeatResponse) int16 { return r.ErrorCode })
	if err == nil {
		c.member.id, c.member.generation = c.name, r.body.MemberEpoch
		c.member.assigned = r.body.Assignment != nil && len(r.body.Assignment.Topics) > 0
	}
	return err
}

// checkOffset reads a group's offset from its coordinator, or from the broker that the step names.
func (c *client) checkOffset(s Step) error {
	var n *clustertest.Node
	if s.Text("node") != "" {
		n = c.target(s, offsetsTopic)
	}
	c.maxVersions[kmsg.OffsetFetch] = int16(cmp.Or(s.Number("version"), 9))
	return c.fetchOffset(n, s.Text("group"), s.Text("topic"))
}

func offsetFetchRequest(group, topic string) *kmsg.OffsetFetchRequest {
	return &kmsg.OffsetFetchRequest{RequireStable: true, Groups: []kmsg.OffsetFetchRequestGroup{{
		Group: group, MemberEpoch: -1,
		Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: topic, Partitions: []int32{0}}},
	}}}
}

func offsetFetchCode(r *kmsg.OffsetFetchResponse) int16 {
	if g := r.Groups[0]; g.ErrorCode == 0 {
		return g.Topics[0].Partitions[0].ErrorCode
	}
	return r.Groups[0].ErrorCode
}

// fetchOffset asks n once, or the coordinator if n is nil, and enters the answer in the history.
func (c *client) fetchOffset(n *clustertest.Node, group, topic string) (err error) {
	req := offsetFetchRequest(group, topic)
	var r reply[*kmsg.OffsetFetchResponse]
	if n != nil {
		r, err = call(c, n, req, offsetFetchCode)
	} else {
		r, err = ask(c, offsetsTopic, req, offsetFetchCode)
	}
	id, known := r.topicID(topic)
	if err != nil || !known {
		return err
	}
	// In ZooKeeper mode offsets have no topic id, so a recreated topic can inherit them, as in Apache Kafka.
	if c.zooKeeperMode() && c.policy(topic) == "recreated" {
		return nil
	}
	if p := r.before.Topic(offsetsTopic).Partition(0); p != nil {
		offset := r.body.Groups[0].Topics[0].Partitions[0].Offset
		c.history.offsetRead(groupTopic{group, id}, offset, p.LeaderEpoch, r.sent, topic+" on "+r.node.Host)
	}
	return nil
}
