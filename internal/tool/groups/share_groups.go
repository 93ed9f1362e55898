package groups

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

func shareGroupsSpec() *opt.Spec {
	return groupsSpecOf("share", "validate-regex", "type", "by-duration", "shift-by")
}

// shareRun is one run of kafka-share-groups. What it has in common with kafka-consumer-groups, it borrows.
type shareRun struct{ *groupsRun }

// ShareGroups is kafka-share-groups.
func ShareGroups(env *cli.Env, args []string) int {
	return manageGroups(env, args, shareGroupsSpec(), checkShareGroups,
		func(g *groupsRun, ctx context.Context) (string, error) { return (&shareRun{g}).run(ctx) })
}

func (g *shareRun) run(ctx context.Context) (call string, err error) {
	switch {
	case g.Has("list"):
		return "listGroups", g.listOfKind(ctx, shareStates)
	case g.Has("describe"):
		return "describeShareGroups", g.describe(ctx)
	case g.Has("delete"):
		return "deleteShareGroups", g.delete(ctx)
	case g.Has("reset-offsets"):
		return "describeShareGroups", g.reset(ctx)
	}
	return "deleteShareGroupOffsets", g.deleteOffsets(ctx)
}

// checkShareGroups refuses combinations of options that make no sense, in Apache's order.
func checkShareGroups(_ *cli.Env, o *opt.Options) error {
	if err := checkViews(o); err != nil {
		return err
	}
	if o.Count("list", "describe", "delete", "reset-offsets", "delete-offsets") == 0 {
		return cli.Usagef(
			"Command must include exactly one action: --list, --describe, --delete, --reset-offsets, --delete-offsets.")
	}
	err := cli.AsUsage(o.Need("bootstrap-server"))
	if err == nil {
		err = checkShareScopes(o)
	}
	if err == nil && o.Has("reset-offsets") {
		err = checkShareReset(o)
	}
	if err != nil {
		return err
	}
	if err := cli.AsUsage(cli.FirstError(
		o.Exclude("group", "all-groups", "list"),
		o.Exclude("topic", "list", "describe"),
	)); err != nil {
		return err
	}
	_, err = shareStates(o)
	return err
}

// checkShareScopes checks that an action knows its groups and topics.
func checkShareScopes(o *opt.Options) error {
	switch {
	case o.Has("describe"):
		return checkDescribe(o)
	case o.Has("delete"):
		if !o.Has("group", "all-groups") {
			return cli.Usagef("Option [delete] takes the options [group] or [all-groups].")
		}
		if o.Has("group") && o.Has("all-groups") {
			return cli.Usagef("Option [delete] takes either [group] or [all-groups], not both.")
		}
		if o.Has("topic", "all-topics") {
			return cli.Usagef("Option [delete] does not take the options [topic] or [all-topics].")
		}
	case o.Has("delete-offsets"):
		if !o.Has("group") || !o.Has("topic") {
			return cli.Usagef("Option [delete-offsets] takes the following options: [group], [topic]")
		}
	}
	return nil
}

func checkShareReset(o *opt.Options) error {
	ways := []string{"from-file", "to-current", "to-datetime", "to-earliest", "to-latest", "to-offset"}
	switch {
	case o.Has("dry-run") && o.Has("execute"):
		return cli.Usagef("Option [reset-offsets] only accepts one of [execute] and [dry-run]")
	case !o.Has("dry-run", "execute"):
		return cli.Usagef("Option [reset-offsets] takes the option: [execute] or [dry-run]")
	case !o.Has("group"):
		return cli.Usagef("Option [reset-offsets] takes the option: [group]")
	case !o.Has("topic", "all-topics", "from-file"):
		return cli.Usagef("Option [reset-offsets] takes one of these options: [all-topics], [from-file], [topic]")
	case !o.Has(ways...):
		return cli.Usagef("Option [reset-offsets] takes one of these options: [%s]", strings.Join(ways, "], ["))
	}
	err := cli.FirstError(o.Exclude("topic", "all-topics", "from-file"), o.Exclude("all-topics", "from-file"))
	for _, way := range []string{
		"to-offset", "to-datetime", "to-earliest", "to-latest", "to-current", "from-file",
	} {
		err = cli.FirstError(err, o.Exclude(way, ways...))
	}
	return cli.AsUsage(err)
}

func shareStates(o *opt.Options) ([]string, error) { return pickStates(o, "Stable", "Dead", "Empty") }

// shareView is a share group, and who coordinates it.
type shareView struct {
	kmsg.ShareGroupDescribeResponseGroup
	coordinator string
}

// views describes groups; the first failure is all of it.
func (g *shareRun) views(ctx context.Context, ids []string) ([]shareView, error) {
	req := kmsg.NewPtrShareGroupDescribeRequest()
	req.GroupIDs = ids
	byID := map[string]shareView{}
	for _, s := range kclient.AskLeaders(ctx, g.client, req) {
		if s.Err != nil {
			return nil, s.Err
		}
		where := coordinatorText(s.Meta)
		for _, v := range s.Resp.(*kmsg.ShareGroupDescribeResponse).Groups {
			byID[v.GroupID] = shareView{v, where}
		}
	}
	var views []shareView
	for _, id := range ids {
		v, ok := byID[id]
		if !ok {
			return nil, &java.APIError{Code: kerr.GroupIDNotFound.Code, Message: "Group " + id + " not found."}
		}
		if err := java.ErrorFor(v.ErrorCode, v.ErrorMessage); err != nil {
			return nil, err
		}
		views = append(views, v)
	}
	return views, nil
}

func (g *shareRun) describe(ctx context.Context) error {
	ids, err := g.idsOfKind(ctx)
	if err != nil || len(ids) == 0 {
		return err
	}
	views, err := g.views(ctx, ids)
	if err != nil {
		return err
	}
	for i := range views {
		v := &views[i]
		switch {
		case g.Has("members"):
			g.showMembers(v)
		case g.Has("state"):
			g.showState(v)
		default:
			if err := g.showOffsets(ctx, v); err != nil {
				return err
			}
		}
	}
	return nil
}

// note says what is special about a group's state.
func (g *shareRun) note(v *shareView) {
	if v.GroupState == "Empty" {
		fmt.Fprintf(g.Err, "\nShare group '%s' has no active members.\n", v.GroupID)
	}
}

func (g *shareRun) showState(v *shareView) {
	g.note(v)
	group, coordinator := max(15, len(v.GroupID)), max(25, len(v.coordinator))
	line := func(id, where, state, epoch, target, members string) {
		fmt.Fprintf(g.Out, "%-*s %-*s %-15s ", group, id, coordinator, where, state)
		if g.Has("verbose") {
			fmt.Fprintf(g.Out, "%-12s %-17s ", epoch, target)
		}
		fmt.Fprintln(g.Out, members)
	}
	fmt.Fprintln(g.Out)
	line("GROUP", "COORDINATOR (ID)", "STATE", "GROUP-EPOCH", "ASSIGNMENT-EPOCH", "#MEMBERS")
	line(v.GroupID, v.coordinator, v.GroupState, strconv.Itoa(int(v.GroupEpoch)),
		strconv.Itoa(int(v.AssignmentEpoch)), strconv.Itoa(len(v.Members)))
}

func (g *shareRun) showMembers(v *shareView) {
	g.note(v)
	if len(v.Members) == 0 {
		return
	}
	group, member, host, client := max(15, len(v.GroupID)), 15, 15, 15
	for i := range v.Members {
		m := &v.Members[i]
		member, host = max(member, len(m.MemberID)), max(host, len(m.ClientHost))
		client = max(client, len(m.ClientID))
	}
	line := func(id string, cells ...string) {
		fmt.Fprintf(g.Out, "%-*s %-*s %-*s %-*s %-12s ", group, id, member, cells[0], host, cells[1], client,
			cells[2], cells[3])
		if g.Has("verbose") {
			fmt.Fprintf(g.Out, "%-13s ", cells[4])
		}
		fmt.Fprintln(g.Out, cells[5])
	}
	fmt.Fprintln(g.Out)
	line("GROUP", "CONSUMER-ID", "HOST", "CLIENT-ID", "#PARTITIONS", "MEMBER-EPOCH", "ASSIGNMENT")
	for i := range v.Members {
		m := &v.Members[i]
		has, n := make(kclient.TopicPartitions), 0
		for _, t := range m.Assignment.TopicPartitions {
			has[t.Topic] = cli.Sorted(t.Partitions)
			n += len(t.Partitions)
		}
		text := ""
		if n > 0 {
			text = assignmentText(has)
		}
		line(v.GroupID, m.MemberID, m.ClientHost, m.ClientID, strconv.Itoa(n),
			strconv.Itoa(int(m.MemberEpoch)), text)
	}
}
