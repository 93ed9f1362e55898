package main

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// classicRequest favors the request that takes a rebalance forward.
func (e *episode) classicRequest() kmsg.Request {
	g := e.group
	newcomer, rejoin, sync, heartbeat, leave := 2, 2, 2, 3, 2
	switch {
	case !slices.ContainsFunc(g.members(), isClassic) && len(g.pending) == 0:
		newcomer = 30
	case g.classic.State == "PreparingRebalance" || len(g.pending) > 0:
		rejoin = 16
	case g.classic.State == "CompletingRebalance":
		sync = 14
	case len(g.consumer.Members) > 0:
		rejoin, sync = 5, 4
	}
	return e.choose(choice{newcomer, e.firstJoin}, choice{rejoin, e.rejoin}, choice{sync, e.sync},
		choice{heartbeat, e.heartbeat}, choice{leave, e.leave})
}

func isClassic(m member) bool { return m.classic }

func (e *episode) isIdleClassic(m member) bool { return m.classic && !e.group.isParked(m.id) }

func (e *episode) firstJoin() kmsg.Request {
	m := member{instance: rarely(e, 35, nil, e.instance())}
	if len(e.group.consumer.Members) > 0 && m.instance == nil && e.percent(70) {
		// A consumer group accepts any id, and one of the client's choice sorts alike on both nodes.
		m.id = e.newMemberID()
	}
	return e.join(m)
}

func (e *episode) rejoin() kmsg.Request {
	if len(e.group.pending) > 0 && e.percent(70) {
		return e.join(member{id: pick(e, e.group.pending...), instance: rarely(e, 2, nil, e.instance())})
	}
	return e.join(e.speaker(e.isIdleClassic))
}

func (e *episode) join(m member) kmsg.Request {
	req := &kmsg.JoinGroupRequest{
		Version: e.version(0, 9), Group: rarely(e, 1, e.group.id, ""), MemberID: m.id, InstanceID: m.instance,
		SessionTimeoutMillis: rarely[int32](e, 2, longTimeout, 1, 1<<30), RebalanceTimeoutMillis: longTimeout,
		ProtocolType: rarely(e, 3, "consumer", "connect", ""), Protocols: e.group.protocols[m.id],
	}
	if m.instance != nil {
		req.Version = e.version(5, 9)
	}
	if req.Protocols != nil && len(e.group.consumer.Members) == 0 && e.percent(70) {
		return req
	}
	// All members rank the protocols alike, because the nodes may break a tied vote in any way.
	names := rarely(e, 25, []string{"range", "sticky"}, subset(e, 65, "cooperative", "range", "sticky"))
	subscription := kmsg.ConsumerMemberMetadata{
		Version: e.version(0, 3), Topics: e.subscription(), Generation: m.epoch, Rack: rarely(e, 10, nil, new("r")),
	}
	for _, t := range e.assignmentOf(m.id) {
		if e.percent(50) {
			subscription.OwnedPartitions = append(subscription.OwnedPartitions,
				kmsg.ConsumerMemberMetadataOwnedPartition{Topic: t.Topic, Partitions: t.Partitions})
		}
	}
	metadata := rarely(e, 1, subscription.AppendTo(nil), []byte{0})
	req.Protocols = nil
	for _, name := range names {
		req.Protocols = append(req.Protocols, kmsg.JoinGroupRequestProtocol{Name: name, Metadata: metadata})
	}
	return req
}

func (e *episode) subscription() []string {
	return rarely(e, 30, e.topicNames()[:1], e.topicNames()[:2], subset(e, 60, e.topicNames()...))
}

func (e *episode) sync() kmsg.Request {
	m := e.speaker(e.isIdleClassic)
	req := &kmsg.SyncGroupRequest{
		Version: e.version(0, 5), Group: e.groupID(), Generation: m.epoch, MemberID: m.id, InstanceID: m.instance,
		ProtocolType: rarely(e, 5, new("consumer"), nil, new("connect")),
		Protocol:     rarely(e, 5, e.group.protocol, nil, new("other")),
	}
	for i, to := range subset(e, 90, e.group.members()...) {
		assignment := kmsg.ConsumerMemberAssignment{Version: e.version(0, 3), UserData: rarely(e, 2, nil, []byte{1})}
		if i < 3 {
			assignment.Topics = []kmsg.ConsumerMemberAssignmentTopic{
				{Topic: e.topicNames()[0], Partitions: []int32{int32(i)}},
			}
		}
		req.GroupAssignment = append(req.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{
			MemberID: rarely(e, 2, to.id, "nobody"), MemberAssignment: rarely(e, 1, assignment.AppendTo(nil), []byte{0}),
		})
	}
	return req
}

func (e *episode) heartbeat() kmsg.Request {
	m := e.speaker(isClassic)
	return &kmsg.HeartbeatRequest{
		Version: e.version(0, 4), Group: e.groupID(), Generation: m.epoch, MemberID: m.id, InstanceID: m.instance,
	}
}

func (e *episode) leave() kmsg.Request {
	req := &kmsg.LeaveGroupRequest{Version: e.version(0, 5), Group: e.groupID()}
	for range rarely(e, 20, 1, 0, 2, 3) {
		m := e.speaker(isClassic)
		req.MemberID = m.id
		if m.instance != nil && e.percent(40) {
			m.id = "" // as an administrator removes a static member
		}
		req.Members = append(req.Members, kmsg.LeaveGroupRequestMember{MemberID: m.id, InstanceID: m.instance})
	}
	return req
}

func (e *episode) groupAdminRequest() kmsg.Request {
	ids := rarely(e, 20, []string{e.groupID()}, []string{e.group.id, e.prefix + "absent"}, nil)
	return pick[kmsg.Request](e,
		&kmsg.DescribeGroupsRequest{Version: e.version(0, 6), Groups: ids, IncludeAuthorizedOperations: e.percent(30)},
		&kmsg.ConsumerGroupDescribeRequest{
			Version: e.version(0, 1), Groups: ids, IncludeAuthorizedOperations: e.percent(30),
		},
		&kmsg.DeleteGroupsRequest{Version: e.version(0, 3), Groups: ids},
		&kmsg.ListGroupsRequest{
			Version:      e.version(0, 5),
			StatesFilter: subset(e, 15, "Stable", "empty", " Reconciling", "PreparingRebalance", "Assigning", "other"),
			TypesFilter:  subset(e, 20, "classic", "Consumer", "other"),
		})
}
