package groups

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

// This file lists groups for kafka-share-groups and kafka-streams-groups. Their groupsRun.kind, "share" or
// "streams", also serves as the group type filter of ListGroups.

// groupsOfKind returns the groups of the tool's kind, sorted.
func (g *groupsRun) groupsOfKind(ctx context.Context, states []string) ([]kadm.ListedGroup, error) {
	if err := kclient.AwaitBrokers(ctx, g.client); err != nil {
		return nil, err
	}
	all, err := g.admin.ListGroupsByType(ctx, []string{g.kind}, states...)
	return all.Sorted(), err
}

// printGroupsOfKind implements --list. selectedStates returns the states that --state selects.
func (g *groupsRun) printGroupsOfKind(
	ctx context.Context, selectedStates func(*opt.Options) ([]string, error),
) error {
	states, err := selectedStates(g.Options)
	if err != nil {
		return err
	}
	groups, err := g.groupsOfKind(ctx, states)
	if err != nil {
		return err
	}
	if g.WantsJSON() {
		g.AddJSON(listingJSON(groups)...)
		return nil
	}
	width := 15
	for _, l := range groups {
		width = max(width, len(l.Group))
	}
	if g.Has("state") {
		fmt.Fprintf(g.Out, "%-*s %s\n", width, "GROUP", "STATE")
	}
	for _, l := range groups {
		if g.Has("state") {
			fmt.Fprintf(g.Out, "%-*s %s\n", width, l.Group, l.State)
		} else {
			fmt.Fprintln(g.Out, l.Group)
		}
	}
	return nil
}

// selectedGroupsOfKind returns the groups that --group names or, with --all-groups, all groups of the tool's
// kind (share or streams). The result is sorted.
func (g *groupsRun) selectedGroupsOfKind(ctx context.Context) ([]string, error) {
	if !g.Has("all-groups") {
		ids := slices.Sorted(slices.Values(g.AllValues("group")))
		return slices.Compact(ids), nil
	}
	groups, err := g.groupsOfKind(ctx, nil)
	ids := make([]string, len(groups))
	for i, l := range groups {
		ids[i] = l.Group
	}
	return ids, err
}

// statesByID returns the state of every group of the tool's kind.
func (g *groupsRun) statesByID(ctx context.Context) (map[string]string, error) {
	listed, err := g.groupsOfKind(ctx, nil)
	states := map[string]string{}
	for _, l := range listed {
		states[l.Group] = l.State
	}
	return states, err
}
