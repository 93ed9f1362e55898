package groups

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

// This file lists groups for the share and the streams tool, whose kind is also a group type of ListGroups.

// listedOfKind returns the groups of the tool's kind, sorted.
func (g *groupsRun) listedOfKind(ctx context.Context, states []string) ([]kadm.ListedGroup, error) {
	if err := kclient.AwaitBrokers(ctx, g.client); err != nil {
		return nil, err
	}
	all, err := g.admin.ListGroupsByType(ctx, []string{g.kind}, states...)
	return all.Sorted(), err
}

// listOfKind is --list. parseStates reads --state.
func (g *groupsRun) listOfKind(ctx context.Context, parseStates func(*opt.Options) ([]string, error)) error {
	states, err := parseStates(g.Options)
	if err != nil {
		return err
	}
	groups, err := g.listedOfKind(ctx, states)
	if err != nil {
		return err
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

// idsOfKind returns the groups that the command is about, sorted.
func (g *groupsRun) idsOfKind(ctx context.Context) ([]string, error) {
	if !g.Has("all-groups") {
		ids := slices.Sorted(slices.Values(g.All("group")))
		return slices.Compact(ids), nil
	}
	groups, err := g.listedOfKind(ctx, nil)
	ids := make([]string, len(groups))
	for i, l := range groups {
		ids[i] = l.Group
	}
	return ids, err
}

// statesByID returns the state of every group of the tool's kind.
func (g *groupsRun) statesByID(ctx context.Context) (map[string]string, error) {
	listed, err := g.listedOfKind(ctx, nil)
	states := map[string]string{}
	for _, l := range listed {
		states[l.Group] = l.State
	}
	return states, err
}
