package kafkaquery

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/format/tags"
)

// The types of groups.
const (
	Classic  = "classic"
	Consumer = "consumer" // KIP-848
	Share    = "share"    // KIP-932
	Streams  = "streams"  // KIP-1071
)

// groupsPerRequest keeps responses small and coordinators responsive.
const groupsPerRequest = 100

// Group is a group of any type.
type Group struct {
	Name, Type, State string
	Coordinator       meta.NodeID
	ProtocolType      string // empty if the group has never had members
	OffsetCount       int    // as the coordinator's list has it, or Unknown

	Members      []Member // empty until LoadMembers fills it in
	MembersKnown bool
	Refused      bool     // The group uses a topic that the user may not describe, so its members are not known.
	Offsets      []Offset // empty until LoadLag fills it in; sorted by topic and partition
	OffsetsKnown bool
}

// AssignedTopics returns the topics of which some member has a partition.
func (g *Group) AssignedTopics() map[string]bool {
	topics := map[string]bool{}
	for _, m := range g.Members {
		for _, p := range m.Assigned {
			topics[p.Topic] = true
		}
	}
	return topics
}

// Member is a member of a group.
type Member struct {
	ID, ClientID, Host string
	Assigned           []ident.TopicPartition
}

func (m *Member) assign(topic string, indexes []int32) {
	for _, i := range indexes {
		m.Assigned = append(m.Assigned, ident.TopicPartition{Topic: topic, Partition: i})
	}
}

// Groups lists the groups of all coordinators that answer, by name.
func (c *Cluster) Groups(ctx context.Context) ([]*Group, error) {
	return c.GroupsOf(ctx, func(meta.NodeID) bool { return true })
}

// GroupsOf is Groups for some of the coordinators.
func (c *Cluster) GroupsOf(ctx context.Context, wanted func(meta.NodeID) bool) ([]*Group, error) {
	var coordinators []meta.NodeID
	if offsets := c.Image().Topic("__consumer_offsets"); offsets != nil {
		for _, p := range offsets.Partitions {
			coordinators = append(coordinators, p.Leader)
		}
	} else if c.client != nil { // The topic may be hidden from the user.
		coordinators = c.client.running
	}
	var groups []*Group
	var mu sync.Mutex
	itself := func(id meta.NodeID) meta.NodeID { return id }
	err := scatter(coordinators, itself, func(id meta.NodeID, _ []meta.NodeID) error {
		if !wanted(id) {
			return nil
		}
		req := kmsg.NewPtrListGroupsRequest()
		tags.Set(&req.UnknownTags, tags.OffsetCount, nil)
		resp, err := req.RequestWith(ctx, c.broker(id))
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		for _, g := range resp.Groups {
			if !c.lists(acl.Group, g.Group) {
				continue // Describe on the cluster lists all groups, but every request about this one would fail.
			}
			kind := cmp.Or(strings.ToLower(g.GroupType), Classic)
			groups = append(groups, &Group{
				Name: g.Group, Type: kind, State: g.GroupState, Coordinator: id, ProtocolType: g.ProtocolType,
				OffsetCount: offsetCountIn(&g.UnknownTags),
			})
		}
		return kerr.FromWire(resp.ErrorCode)
	})
	slices.SortFunc(groups, func(a, b *Group) int { return strings.Compare(a.Name, b.Name) })
	// While a group moves, two coordinators may list it.
	return slices.CompactFunc(groups, func(a, b *Group) bool { return a.Name == b.Name }), err
}

// GroupByName returns a group of a known type without asking any broker. So its state is empty, and it may no
// longer exist.
func (c *Cluster) GroupByName(name, groupType string) *Group {
	g := &Group{Name: name, Type: groupType, Coordinator: meta.NoNode, OffsetCount: Unknown}
	if offsets := c.Image().Topic(meta.OffsetsTopic); offsets != nil && len(offsets.Partitions) > 0 {
		index := record.Coordinator(name, int32(len(offsets.Partitions)))
		g.Coordinator = c.leaderOf(ident.TopicPartition{Topic: meta.OffsetsTopic, Partition: index})
	}
	return g
}

func offsetCountIn(fields *kmsg.Tags) int {
	values, _ := tags.Get(fields, tags.OffsetCount)
	if len(values) == 0 {
		return Unknown
	}
	return int(min(max(values[0], 0), math.MaxInt32))
}

// WithoutDenied removes the groups that the user may not describe. Groups cannot do so outside a node,
// where the ACLs are not known.
func (c *Cluster) WithoutDenied(ctx context.Context, groups []*Group) []*Group {
	var denied sync.Map
	// After a failure the groups stay, and the next query about them reports it.
	_ = c.askCoordinators(groups, func(b *groupBatch) error {
		resp, err := (&kmsg.FindCoordinatorRequest{CoordinatorKeys: b.names}).RequestWith(ctx, b.coordinator)
		if err != nil {
			return err
		}
		for _, answer := range resp.Coordinators {
			if kerr.Code(answer.ErrorCode) == kerr.GroupAuthorizationFailed {
				denied.Store(answer.Key, true)
			}
		}
		return nil
	})
	return slices.DeleteFunc(groups, func(g *Group) bool {
		_, isDenied := denied.Load(g.Name)
		return isDenied
	})
}

// groupBatch holds groups of one type and one coordinator.
type groupBatch struct {
	coordinator kmsg.Requestor
	kind        string
	names       []string
	groups      map[string]*Group
	err         error // the first that a group or a partition got
}

// answered returns the group that a part of a response describes, or nil if that part is an error.
func (b *groupBatch) answered(name string, code int16) *Group {
	if g := b.groups[name]; g != nil && kerr.Code(code) == kerr.TopicAuthorizationFailed {
		g.Refused = true
		return nil
	}
	if b.failed(code) {
		return nil
	}
	return b.groups[name]
}

func (b *groupBatch) failed(code int16) bool {
	b.err = cmp.Or(b.err, kerr.FromWire(code))
	return code != 0
}

// askCoordinators calls ask with batches of the groups. It gives up on a coordinator when ask fails.
func (c *Cluster) askCoordinators(groups []*Group, ask func(*groupBatch) error) error {
	coordinator := func(g *Group) meta.NodeID { return g.Coordinator }
	return scatter(groups, coordinator, func(id meta.NodeID, own []*Group) (first error) {
		for kind, ofKind := range groupBy(own, func(g *Group) string { return g.Type }) {
			for chunk := range splitBySize(ofKind, (*Group).size, c.PieceOffsets(), groupsPerRequest) {
				b := &groupBatch{coordinator: c.broker(id), kind: kind, groups: map[string]*Group{}}
				for _, g := range chunk {
					b.names, b.groups[g.Name] = append(b.names, g.Name), g
				}
				if err := ask(b); err != nil {
					return errors.Join(first, err)
				}
				first = cmp.Or(first, b.err)
			}
		}
		return first
	})
}

// LoadMembers fills in the groups' members.
func (c *Cluster) LoadMembers(ctx context.Context, groups []*Group) error {
	var active []*Group
	for _, g := range groups {
		g.MembersKnown = g.State == "Empty"
		if !g.MembersKnown {
			active = append(active, g)
		}
	}
	return c.askCoordinators(active, func(b *groupBatch) error {
		switch b.kind {
		case Classic:
			return b.describeClassic(ctx)
		case Consumer:
			return b.describeConsumer(ctx)
		case Share:
			return b.describeShare(ctx)
		case Streams:
			return b.describeStreams(ctx, c.Image())
		}
		return nil
	})
}

func (b *groupBatch) describeClassic(ctx context.Context) error {
	resp, err := (&kmsg.DescribeGroupsRequest{Groups: b.names}).RequestWith(ctx, b.coordinator)
	if err != nil {
		return err
	}
	for _, described := range resp.Groups {
		g := b.answered(described.Group, described.ErrorCode)
		if g == nil {
			continue
		}
		g.MembersKnown = true
		for _, m := range described.Members {
			member := Member{ID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost}
			var assignment kmsg.ConsumerMemberAssignment
			if described.ProtocolType == Consumer && assignment.ReadFrom(m.MemberAssignment) == nil {
				for _, t := range assignment.Topics {
					member.assign(t.Topic, t.Partitions)
				}
			}
			g.Members = append(g.Members, member)
		}
	}
	return nil
}

func (b *groupBatch) describeConsumer(ctx context.Context) error {
	resp, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: b.names}).RequestWith(ctx, b.coordinator)
	if err != nil {
		return err
	}
	for _, described := range resp.Groups {
		g := b.answered(described.Group, described.ErrorCode)
		if g == nil {
			continue
		}
		g.MembersKnown = true
		for _, m := range described.Members {
			member := Member{ID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost}
			for _, t := range m.Assignment.TopicPartitions {
				member.assign(t.Topic, t.Partitions)
			}
			g.Members = append(g.Members, member)
		}
	}
	return nil
}

func (b *groupBatch) describeShare(ctx context.Context) error {
	resp, err := (&kmsg.ShareGroupDescribeRequest{GroupIDs: b.names}).RequestWith(ctx, b.coordinator)
	if err != nil {
		return err
	}
	for _, described := range resp.Groups {
		g := b.answered(described.GroupID, described.ErrorCode)
		if g == nil {
			continue
		}
		g.MembersKnown = true
		for _, m := range described.Members {
			member := Member{ID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost}
			for _, t := range m.Assignment.TopicPartitions {
				member.assign(t.Topic, t.Partitions)
			}
			g.Members = append(g.Members, member)
		}
	}
	return nil
}

// describeStreams shows the input partitions of each member's active tasks as its assignment.
func (b *groupBatch) describeStreams(ctx context.Context, img *meta.Image) error {
	resp, err := (&kmsg.StreamsGroupDescribeRequest{Groups: b.names}).RequestWith(ctx, b.coordinator)
	if err != nil {
		return err
	}
	for _, described := range resp.Groups {
		g := b.answered(described.Group, described.ErrorCode)
		if g == nil {
			continue
		}
		g.MembersKnown = true
		inputs := subtopologyInputs(described.Topology, img)
		for _, m := range described.Members {
			member := Member{ID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost}
			for _, tasks := range m.Assignment.ActiveTasks {
				for _, t := range inputs[tasks.SubtopologyID] {
					lacks := func(p int32) bool { return int(p) >= len(t.Partitions) }
					member.assign(t.Name, slices.DeleteFunc(slices.Clone(tasks.Partitions), lacks))
				}
			}
			g.Members = append(g.Members, member)
		}
	}
	return nil
}

// subtopologyInputs returns the existing topics that each subtopology reads. topology may be nil.
func subtopologyInputs(
	topology *kmsg.StreamsGroupDescribeResponseGroupTopology, img *meta.Image,
) map[string][]*meta.Topic {
	if topology == nil {
		return nil
	}
	inputs := map[string][]*meta.Topic{}
	for _, s := range topology.Subtopologies {
		names := slices.Clone(s.SourceTopics)
		for _, t := range s.RepartitionSourceTopics {
			names = append(names, t.Topic)
		}
		for _, name := range names {
			if t := img.Topic(name); t != nil {
				inputs[s.SubtopologyID] = append(inputs[s.SubtopologyID], t)
			}
		}
	}
	return inputs
}
