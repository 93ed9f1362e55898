package groups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

// ListAllGroups is kafka-groups.
func ListAllGroups(env *cli.Env, args []string) int {
	spec := &opt.Spec{About: "This tool helps to list groups of all types.", Flags: []opt.Flag{
		opt.Value("bootstrap-server", "host:port,...", "REQUIRED: the brokers to connect to."),
		opt.Value("command-config", "file", "Properties file for the admin client."),
		{Name: "list", Help: "List the groups."},
		cli.JSONFlag(),
		opt.Value("group-type", "type", "List only groups of this type: classic, consumer, share or streams."),
		opt.Value("protocol", "protocol", "List only groups with this protocol type."),
		{Name: "consumer", Help: "List only consumer groups, including classic and simple consumer groups."},
		{Name: "share", Help: "List only share groups."},
		{Name: "streams", Help: "List only streams groups."},
	}}
	check := func(o *opt.Options) error {
		if !o.Has("list") {
			return cli.Usagef("Command must include exactly one action: --list.")
		}
		for _, pair := range [][2]string{
			{"consumer", "group-type"},
			{"consumer", "protocol"},
			{"consumer", "share"},
			{"consumer", "streams"},
			{"share", "group-type"},
			{"share", "protocol"},
			{"share", "streams"},
			{"streams", "group-type"},
			{"streams", "protocol"},
		} {
			if err := o.RejectWith(pair[0], pair[1]); err != nil {
				return cli.AsUsageError(err)
			}
		}
		kinds := []string{"classic", "consumer", "share", "streams"}
		if t := o.ValueOr("group-type", "classic"); !slices.Contains(kinds, strings.ToLower(t)) {
			return errors.New("java.lang.IllegalArgumentException: --group-type must be a valid group type.")
		}
		return nil
	}
	return kclient.RunAdmin(env, args, spec, []string{"bootstrap-server"},
		func(ctx context.Context, env *cli.Env, client *kgo.Client, o *opt.Options) error {
			if err := check(o); err != nil {
				return err
			}
			groups, err := allGroups(ctx, client)
			if err != nil {
				fmt.Fprintf(env.Out, "Error while executing groups command : %s\n", java.Message(err, "listGroups"))
				return cli.ErrAlreadyPrinted
			}
			printGroups(env, slices.DeleteFunc(groups, func(g listedGroup) bool { return !g.matchesFilter(o) }))
			return nil
		})
}

// listedGroup is one row of the output of kafka-groups.
type listedGroup struct{ id, kind, protocol string }

func (g listedGroup) matchesFilter(o *opt.Options) bool {
	kind := strings.ToLower(g.kind)
	switch {
	case o.Has("consumer"):
		return kind == "consumer" || kind == "classic" && (g.protocol == "consumer" || g.protocol == "")
	case o.Has("share"):
		return kind == "share"
	case o.Has("streams"):
		return kind == "streams"
	}
	return kind == strings.ToLower(o.ValueOr("group-type", kind)) &&
		g.protocol == o.ValueOr("protocol", g.protocol)
}

// allGroups asks every broker for the groups that it coordinates.
func allGroups(ctx context.Context, client *kgo.Client) ([]listedGroup, error) {
	if err := kclient.AwaitBrokers(ctx, client); err != nil {
		return nil, err
	}
	var all []listedGroup
	for _, shard := range client.RequestSharded(ctx, kmsg.NewPtrListGroupsRequest()) {
		if shard.Err != nil {
			return nil, kclient.ShardError(shard)
		}
		resp := shard.Resp.(*kmsg.ListGroupsResponse)
		if err := java.ErrorFor(resp.ErrorCode, nil); err != nil {
			return nil, err
		}
		for _, g := range resp.Groups {
			all = append(all, listedGroup{g.Group, groupType(g.GroupType), g.ProtocolType})
		}
	}
	slices.SortFunc(all, func(a, b listedGroup) int { return strings.Compare(a.id, b.id) })
	return all, nil
}

func printGroups(env *cli.Env, groups []listedGroup) {
	if env.WantsJSON() {
		for _, g := range groups {
			env.AddJSON(cli.Object{"group": g.id, "type": g.kind, "protocol": g.protocol})
		}
		return
	}
	width := 20
	for _, g := range groups {
		width = max(width, len(g.id))
	}
	fmt.Fprintf(env.Out, "%-*s %-*s %-*s\n", width, "GROUP", width, "TYPE", width, "PROTOCOL")
	for _, g := range groups {
		fmt.Fprintf(env.Out, "%-*s %-*s %-*s \n", width, g.id, width, g.kind, width, g.protocol)
	}
}
