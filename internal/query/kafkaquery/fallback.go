package kafkaquery

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/authorizer"
)

// fallback serves a user at a broker that cannot act for one, such as Apache's. Such a broker answers as it
// would to the node, so this node's authorizer removes what the user would not have got.
type fallback struct {
	user  authorizer.Session
	quota *fetchQuota
}

// call is a peer.Delegation's Fallback. A request without a rule here, such as any write, is not sent.
func (f fallback) call(req kmsg.Request, resp kmsg.Response, send func() error) error {
	var restrict func()
	switch resp := resp.(type) {
	case *kmsg.FetchResponse:
		return f.fetch(req.(*kmsg.FetchRequest), resp, send)
	case *kmsg.ListOffsetsResponse:
		restrict = func() { f.listOffsets(resp) }
	case *kmsg.DescribeConfigsResponse:
		restrict = func() { f.describeConfigs(resp) }
	case *kmsg.DescribeLogDirsResponse:
		resp.ErrorCode = f.denial(acl.Describe, acl.Cluster, acl.ClusterName)
		if resp.ErrorCode != 0 {
			return nil
		}
		return send()
	case *kmsg.ListGroupsResponse:
		restrict = func() { f.listGroups(resp) }
	case *kmsg.OffsetFetchResponse:
		restrict = func() { f.offsetFetch(resp) }
	case *kmsg.DescribeShareGroupOffsetsResponse:
		restrict = func() { f.shareOffsets(resp) }
	case *kmsg.DescribeGroupsResponse:
		restrict = func() { f.classicGroups(resp) }
	case *kmsg.ConsumerGroupDescribeResponse:
		restrict = func() { f.consumerGroups(resp) }
	case *kmsg.ShareGroupDescribeResponse:
		restrict = func() { f.shareGroups(resp) }
	case *kmsg.StreamsGroupDescribeResponse:
		restrict = func() { f.streamsGroups(resp) }
	default:
		return fmt.Errorf("this broker cannot serve %s for a user of the console", kmsg.NameForKey(req.Key()))
	}
	err := send()
	restrict()
	return err
}

// denial returns 0 if the user is allowed an operation. Otherwise it logs the denial and returns its code.
func (f fallback) denial(op acl.Operation, resource acl.ResourceType, name string) int16 {
	if f.user.Authorize(op, resource, name) {
		return 0
	}
	return int16(resource.Denial())
}

// groupDenial is like denial for describing a group together with some topics.
func (f fallback) groupDenial(group string, topics ...string) int16 {
	code := f.denial(acl.Describe, acl.Group, group)
	for i := 0; i < len(topics) && code == 0; i++ {
		code = f.denial(acl.Describe, acl.Topic, topics[i])
	}
	return code
}

func (f fallback) fetch(req *kmsg.FetchRequest, resp *kmsg.FetchResponse, send func() error) error {
	for _, t := range req.Topics {
		if !f.user.Authorize(acl.Read, acl.Topic, t.Topic) {
			resp.ErrorCode = int16(kerr.TopicAuthorizationFailed)
			return nil
		}
	}
	return f.quota.fetch(f.user.Client().Principal.Name, req, resp, send)
}

func (f fallback) listOffsets(resp *kmsg.ListOffsetsResponse) {
	for _, t := range resp.Topics {
		if code := f.denial(acl.Describe, acl.Topic, t.Topic); code != 0 {
			for i, p := range t.Partitions {
				t.Partitions[i] = kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition, ErrorCode: code}
			}
		}
	}
}

func (f fallback) describeConfigs(resp *kmsg.DescribeConfigsResponse) {
	for i, r := range resp.Resources {
		code := int16(kerr.InvalidRequest)
		switch r.ResourceType {
		case kmsg.ConfigResourceTypeTopic:
			code = f.denial(acl.DescribeConfigs, acl.Topic, r.ResourceName)
		case kmsg.ConfigResourceTypeBroker:
			code = f.denial(acl.DescribeConfigs, acl.Cluster, acl.ClusterName)
		}
		if code != 0 {
			resp.Resources[i].ErrorCode, resp.Resources[i].Configs = code, nil
		}
	}
}

func (f fallback) listGroups(resp *kmsg.ListGroupsResponse) {
	resp.Groups = slices.DeleteFunc(resp.Groups, func(g kmsg.ListGroupsResponseGroup) bool {
		return !f.user.Allows(acl.Describe, acl.Group, g.Group)
	})
}

func (f fallback) offsetFetch(resp *kmsg.OffsetFetchResponse) {
	isHidden := func(t kmsg.OffsetFetchResponseGroupTopic) bool {
		return !f.user.Allows(acl.Describe, acl.Topic, t.Topic)
	}
	resp.Topics = nil // Only versions before 8 have them, which the console does not read.
	for i, g := range resp.Groups {
		resp.Groups[i].Topics = slices.DeleteFunc(g.Topics, isHidden)
		if code := f.groupDenial(g.Group); code != 0 {
			resp.Groups[i] = kmsg.OffsetFetchResponseGroup{Group: g.Group, ErrorCode: code}
		}
	}
}

func (f fallback) shareOffsets(resp *kmsg.DescribeShareGroupOffsetsResponse) {
	isHidden := func(t kmsg.DescribeShareGroupOffsetsResponseGroupTopic) bool {
		return !f.user.Allows(acl.Describe, acl.Topic, t.Topic)
	}
	for i, g := range resp.Groups {
		resp.Groups[i].Topics = slices.DeleteFunc(g.Topics, isHidden)
		if code := f.groupDenial(g.GroupID); code != 0 {
			resp.Groups[i] = kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: g.GroupID, ErrorCode: code}
		}
	}
}

func (f fallback) classicGroups(resp *kmsg.DescribeGroupsResponse) {
	for i, g := range resp.Groups {
		if code := f.groupDenial(g.Group); code != 0 {
			resp.Groups[i] = kmsg.DescribeGroupsResponseGroup{Group: g.Group, ErrorCode: code}
		}
	}
}

func (f fallback) consumerGroups(resp *kmsg.ConsumerGroupDescribeResponse) {
	for i, g := range resp.Groups {
		var topics []string
		for _, m := range g.Members {
			for _, t := range slices.Concat(m.Assignment.TopicPartitions, m.TargetAssignment.TopicPartitions) {
				topics = append(topics, t.Topic)
			}
		}
		if code := f.groupDenial(g.Group, topics...); code != 0 {
			resp.Groups[i] = kmsg.ConsumerGroupDescribeResponseGroup{Group: g.Group, ErrorCode: code}
		}
	}
}

func (f fallback) shareGroups(resp *kmsg.ShareGroupDescribeResponse) {
	for i, g := range resp.Groups {
		var topics []string
		for _, m := range g.Members {
			for _, t := range m.Assignment.TopicPartitions {
				topics = append(topics, t.Topic)
			}
		}
		if code := f.groupDenial(g.GroupID, topics...); code != 0 {
			resp.Groups[i] = kmsg.ShareGroupDescribeResponseGroup{GroupID: g.GroupID, ErrorCode: code}
		}
	}
}

func (f fallback) streamsGroups(resp *kmsg.StreamsGroupDescribeResponse) {
	for i, g := range resp.Groups {
		if code := f.groupDenial(g.Group, topologyTopics(g.Topology)...); code != 0 {
			resp.Groups[i] = kmsg.StreamsGroupDescribeResponseGroup{Group: g.Group, ErrorCode: code}
		}
	}
}

func topologyTopics(topology *kmsg.StreamsGroupDescribeResponseGroupTopology) (topics []string) {
	if topology == nil {
		return nil
	}
	for _, s := range topology.Subtopologies {
		topics = append(topics, s.SourceTopics...)
		topics = append(topics, s.RepartitionSinkTopics...)
		for _, t := range slices.Concat(s.RepartitionSourceTopics, s.StateChangelogTopics) {
			topics = append(topics, t.Topic)
		}
	}
	return topics
}
