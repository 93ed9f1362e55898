package groups

import (
	"cmp"
	"context"
	"strings"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/opt"
)

func streamsGroupsSpec() *opt.Spec {
	spec := groupToolSpec("streams", "validate-regex", "type", "topic", "all-topics")
	spec.Flags = append(spec.Flags,
		opt.Flag{Name: "topology", Help: "With --describe: show the processor topology, if the broker has stored it."},
		opt.Values("input-topic", "topic[:p,p]",
			"With --reset-offsets or --delete-offsets: an input topic, with an optional comma-separated list of partitions. Repeatable."),
		opt.Flag{
			Name: "all-input-topics",
			Help: "With --reset-offsets or --delete-offsets: select every input topic that the group has offsets for.",
		},
		opt.Values("delete-internal-topic", "topic",
			"With --reset-offsets --execute: delete this changelog or repartition topic of the group. Repeatable."),
		opt.Flag{
			Name: "delete-all-internal-topics",
			Help: "With --delete, or --reset-offsets --execute: delete the group's changelog and repartition topics.",
		},
	)
	return spec
}

// streamsRun is one run of kafka-streams-groups.
type streamsRun struct{ *groupsRun }

// StreamsGroups is kafka-streams-groups.
func StreamsGroups(env *cli.Env, args []string) int {
	return runGroupsTool(env, args, streamsGroupsSpec(), checkStreamsOptions,
		func(g *groupsRun, ctx context.Context) (string, error) { return (&streamsRun{g}).run(ctx) })
}

func (g *streamsRun) run(ctx context.Context) (call string, err error) {
	switch {
	case g.Has("list"):
		return "listGroups", g.printGroupsOfKind(ctx, parseStreamsStates)
	case g.Has("describe"):
		return "describeStreamsGroups", g.describe(ctx)
	case g.Has("delete"):
		return "deleteStreamsGroups", g.delete(ctx)
	case g.Has("reset-offsets"):
		return "describeStreamsGroups", g.reset(ctx)
	}
	return "deleteStreamsGroupOffsets", g.deleteOffsets(ctx)
}

func parseStreamsStates(o *opt.Options) ([]string, error) {
	return parseStates(o, "NotReady", "Dead", "Stable", "Reconciling", "Empty", "Assigning")
}

// checkStreamsOptions rejects invalid combinations of options, in the same order as Apache's tool.
func checkStreamsOptions(_ *cli.Env, o *opt.Options) error {
	err := cmp.Or(
		checkDisplayOptions(o),
		cli.AsUsageError(o.Require("bootstrap-server")),
		checkStreamsAction(o),
		checkInternalTopicFlags(o),
	)
	if err != nil {
		return err
	}
	if o.Has("dry-run", "execute") && !o.Has("reset-offsets") {
		return cli.Usagef("Only Option [reset-offsets] accepts [execute] or [dry-run]")
	}
	err = cmp.Or(o.RejectWith("group", "all-groups", "list"), o.RejectWith("input-topic", "list", "describe"))
	if err != nil {
		return cli.AsUsageError(err)
	}
	if o.Count("list", "describe", "delete", "reset-offsets", "delete-offsets") != 1 {
		return cli.Usagef("Command must include exactly one action: --list, --describe, --delete, --reset-offsets, or --delete-offsets.")
	}
	if o.Has("reset-offsets") {
		if !o.Has("input-topic", "all-input-topics", "from-file") {
			return cli.Usagef("One of the reset scopes should be defined: --all-input-topics, --input-topic.")
		}
		return checkOneResetScenario(o)
	}
	_, err = parseStreamsStates(o)
	return err
}

// checkStreamsAction checks that an action has the options that it needs.
func checkStreamsAction(o *opt.Options) error {
	hasGroups, hasTopics := o.Has("group", "all-groups"), o.Has("input-topic", "all-input-topics")
	switch {
	case o.Has("describe") && hasGroups && o.Count("members", "offsets", "state", "topology") > 1:
		return cli.Usagef("Option [describe] takes at most one of these options: [members], [offsets], [state], [topology]")
	case o.Has("describe"):
		return checkDescribe(o)
	case o.Has("delete") && !hasGroups:
		return cli.Usagef("Option [delete] takes one of these options: [all-groups], [group]")
	case o.Has("delete") && hasTopics:
		return cli.Usagef("Kafka Streams does not support topic-specific offset deletion from a streams group.")
	case o.Has("delete-offsets") && (!o.Has("group") || !hasTopics):
		return cli.Usagef("Option [delete-offsets] takes the [group] and one of these options: [all-input-topics], [input-topic]")
	case o.Has("delete-offsets") && len(o.AllValues("group")) > 1:
		return cli.Usagef("Option [delete-offsets] supports only one [group] at a time, but found: [%s]",
			strings.Join(o.AllValues("group"), ", "))
	case !o.Has("reset-offsets"):
	case o.Has("dry-run") && o.Has("execute"):
		return cli.Usagef("Option [reset-offsets] only accepts one of [execute] and [dry-run]")
	case !o.Has("dry-run", "execute"):
		return cli.Usagef("Option [reset-offsets] takes the option: [execute] or [dry-run]")
	case !hasGroups:
		return cli.Usagef("Option [reset-offsets] takes one of these options: [all-groups], [group]")
	}
	return nil
}

func checkInternalTopicFlags(o *opt.Options) error {
	deleteAll, reset := o.Has("delete-all-internal-topics"), o.Has("reset-offsets")
	switch {
	case deleteAll && !reset && !o.Has("delete"):
		return cli.Usagef(
			"Option [delete-all-internal-topics] takes one of these options: [delete], [reset-offsets]")
	case deleteAll && reset && !o.Has("execute"):
		return cli.Usagef("Option [delete-all-internal-topics] takes [execute] when [reset-offsets] is used.")
	case !deleteAll && o.Has("delete-internal-topic") && (!reset || !o.Has("execute")):
		return cli.Usagef("Option [delete-internal-topic] takes [reset-offsets] when [execute] is used.")
	}
	return nil
}
