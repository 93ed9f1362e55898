package groups

import (
	"context"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
)

// This file holds the objects that --json prints. Scripts rely on their fields, so add but never rename.

func listingJSON(groups []kadm.ListedGroup) (objects []cli.Object) {
	for _, l := range groups {
		objects = append(objects, cli.Object{
			"group": l.Group, "type": groupType(l.GroupType), "protocol": l.ProtocolType, "state": l.State,
		})
	}
	return objects
}

// numberCell returns the number in a table's cell, or nil for the dash that stands for none.
func numberCell(cell string) any {
	if n, err := strconv.ParseInt(cell, 10, 64); err == nil {
		return n
	}
	return nil
}

// coordinatorJSON splits the text "host:port (id)".
func coordinatorJSON(text string) cli.Object {
	address, id, _ := strings.Cut(text, " ")
	return cli.Object{"address": address, "id": numberCell(strings.Trim(id, " ()"))}
}

// showsOffsets reports whether --describe has its default form, the only one that needs rights on the topics.
func (g *groupsRun) showsOffsets() bool { return !g.Has("members", "state", "topology") }

func (g *groupsRun) addGroupJSON(ctx context.Context, v *groupView) error {
	var members []cli.Object
	for _, m := range v.members {
		members = append(members, cli.Object{
			"id": m.id, "instance_id": m.instanceID, "client_id": m.clientID, "host": m.host,
			"epoch": numberCell(m.epoch), "assignment": m.assigned, "target_assignment": m.target,
		})
	}
	group := cli.Object{
		"group": v.id, "state": v.state, "assignor": v.assignor, "epoch": numberCell(v.epoch),
		"coordinator": coordinatorJSON(v.coordinator), "members": members,
	}
	if g.showsOffsets() {
		rows, err := g.offsetRows(ctx, v)
		if err != nil {
			return err
		}
		group["offsets"] = offsetsJSON(rows)
	}
	g.AddJSON(group)
	return nil
}

func offsetsJSON(rows []offsetRow) (objects []cli.Object) {
	for _, r := range rows {
		if r.partition == "-" { // The row is that of a member without partitions.
			continue
		}
		member := &r.member
		if r.member == "-" {
			member = nil
		}
		objects = append(objects, cli.Object{
			"topic": r.topic, "partition": numberCell(r.partition), "member": member, "lag": numberCell(r.lag),
			"offset": numberCell(r.current), "end_offset": numberCell(r.end), "leader_epoch": numberCell(r.epoch),
		})
	}
	return objects
}

func (g *shareRun) addGroupJSON(ctx context.Context, v *shareView) error {
	var members, offsets []cli.Object
	for _, m := range v.Members {
		assigned := kclient.TopicPartitions{}
		for _, t := range m.Assignment.TopicPartitions {
			assigned[t.Topic] = cli.SortInPlace(t.Partitions)
		}
		members = append(members, cli.Object{
			"id": m.MemberID, "client_id": m.ClientID, "host": m.ClientHost, "epoch": m.MemberEpoch,
			"assignment": assigned,
		})
	}
	group := cli.Object{
		"group": v.GroupID, "state": v.GroupState, "epoch": v.GroupEpoch,
		"coordinator": coordinatorJSON(v.coordinator), "members": members,
	}
	if g.showsOffsets() {
		starts, err := g.startOffsets(ctx, v.GroupID)
		if err != nil {
			return err
		}
		for _, s := range starts {
			offsets = append(offsets, cli.Object{
				"topic": s.topic, "partition": s.partition, "offset": cli.NullIfNegative(s.start),
				"lag": cli.NullIfNegative(s.lag), "leader_epoch": cli.NullIfNegative(s.epoch),
			})
		}
		group["offsets"] = offsets
	}
	g.AddJSON(group)
	return nil
}

func (g *streamsRun) addGroupJSON(ctx context.Context, v *streamsView) error {
	var members []cli.Object
	owners := &groupView{id: v.Group}
	for _, m := range v.Members {
		members = append(members, cli.Object{
			"id": m.MemberID, "client_id": m.ClientID, "host": m.ClientHost, "epoch": m.MemberEpoch,
			"process_id": m.ProcessID, "tasks": tasksJSON(&m.Assignment), "target_tasks": tasksJSON(&m.TargetAssignment),
		})
		alone := *v
		alone.Members = []kmsg.StreamsGroupDescribeResponseGroupMember{m}
		owners.members = append(owners.members, memberView{id: m.MemberID, assigned: alone.activePartitions()})
	}
	group := cli.Object{
		"group": v.Group, "state": v.State, "assignor": v.AssignorName, "epoch": v.Epoch,
		"coordinator": coordinatorJSON(v.coordinator), "members": members,
	}
	switch {
	case g.showsOffsets():
		rows, err := g.offsetRows(ctx, owners)
		if err != nil {
			return err
		}
		group["offsets"] = offsetsJSON(rows)
	case v.TopologyDescription != nil:
		group["topology"] = topologyJSON(v.TopologyDescription)
	case g.Has("topology"):
		return g.showTopology(v) // It says why there is none.
	}
	g.AddJSON(group)
	return nil
}

// tasksJSON returns the partitions by role and subtopology.
func tasksJSON(a *kmsg.StreamsAssignment) cli.Object {
	bySubtopology := func(tasks []kmsg.TaskIDs) cli.Object {
		partitions := cli.Object{}
		for _, t := range tasks {
			partitions[t.SubtopologyID] = t.Partitions
		}
		return partitions
	}
	return cli.Object{
		"active": bySubtopology(a.ActiveTasks), "standby": bySubtopology(a.StandbyTasks),
		"warmup": bySubtopology(a.WarmupTasks),
	}
}

// topologyJSON lists the nodes. Those of global stores have no subtopology.
func topologyJSON(d *kmsg.StreamsGroupDescribeResponseGroupTopologyDescription) (objects []cli.Object) {
	add := func(subtopology *string, nodes ...kmsg.TopologyDescriptionNode) {
		for _, n := range nodes {
			objects = append(objects, cli.Object{
				"subtopology": subtopology, "name": n.Name, "source_topics": n.SourceTopics, "sink_topic": n.SinkTopic,
				"stores": n.Stores, "successors": n.Successors,
			})
		}
	}
	for _, s := range d.Subtopologies {
		add(&s.SubtopologyID, s.Nodes...)
	}
	for _, s := range d.GlobalStores {
		add(nil, s.Source, s.Processor)
	}
	return objects
}
