package group

import (
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
)

func (c *Core) onList(in *List) Output {
	out := &Listed{}
	c.groups.Scan(func(_ string, g *group) bool {
		l := ListedGroup{Group: g.id, ProtocolType: g.protocolType, State: g.state.String(), Type: "classic"}
		l.Epoch, l.Offsets = g.generation, len(g.offsets)
		if g.streams != nil {
			l.Type, l.ProtocolType, l.State = streamsType, streamsType, g.streams.state()
			l.Epoch = g.streams.metadata.Epoch
		}
		if g.consumer != nil {
			l.Type, l.ProtocolType, l.State = consumerType, consumerType, g.consumer.state()
			l.Epoch = g.consumer.epoch
		}
		if g.share != nil {
			l.Type, l.ProtocolType, l.State = shareType, shareType, g.share.state()
		}
		if in.matches(&l) {
			out.Groups = append(out.Groups, l)
		}
		return true
	})
	return out
}

func (in *List) matches(l *ListedGroup) bool {
	isState := func(name string) bool { return strings.EqualFold(strings.ReplaceAll(name, "_", ""), l.State) }
	return (in.States == nil || slices.ContainsFunc(in.States, isState)) &&
		(in.Types == nil || slices.Contains(in.Types, l.Type))
}

func (c *Core) onDescribe(in *Describe) Output {
	g := c.group(in.Group)
	if g == nil {
		return &Described{
			Code: kerr.GroupIDNotFound, Message: "Group " + in.Group + " not found.",
			State: stateDead.String(),
		}
	}
	if !g.isClassic() {
		return &Described{
			Code: kerr.GroupIDNotFound, Message: "Group " + in.Group + " is not a classic group.",
			State: stateDead.String(),
		}
	}
	out := &Described{State: g.state.String(), ProtocolType: g.protocolType}
	protocolKnown := g.state == stateStable && g.protocol != nil
	if protocolKnown {
		out.Protocol = *g.protocol
	}
	for _, m := range g.members {
		d := DescribedMember{Member: m.id, Instance: m.instance, ClientID: m.clientID, ClientHost: m.clientHost}
		d.Assignment = m.assignment // During a rebalance, this is the previous generation's assignment.
		if protocolKnown {
			d.Metadata = m.metadata(*g.protocol)
		}
		out.Members = append(out.Members, d)
	}
	return out
}

// onDelete deletes an empty group and its offsets. If the share coordinator may still have state for a share
// group, the group stays, and the reply names the state that must be deleted first (see Delete).
func (c *Core) onDelete(in *Delete) Output {
	g := c.group(in.Group)
	switch {
	case g == nil:
		return &Deleted{Code: kerr.GroupIDNotFound}
	case g.state != stateEmpty || g.isNonClassicWithMembers():
		return &Deleted{Code: kerr.NonEmptyGroup}
	case g.share != nil && g.share.mayHaveShareState(in.StateDeleted):
		if ps := c.markAllTopicsDeleting(g); len(ps) > 0 {
			return &Deleted{StateToDelete: ps}
		}
	}
	c.deleteOffsets(g, g.partitionsWhere(func(ident.TopicPartition) bool { return true }))
	c.deleteGroup(g)
	return &Deleted{}
}
