package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

func reassignSpec() *opt.Spec {
	return &opt.Spec{
		About: "This tool helps to move topic partitions between replicas.",
		Flags: []opt.Flag{
			opt.Value("bootstrap-server", "host:port,...", "The brokers to connect to."),
			opt.Value("bootstrap-controller", "host:port,...", "With --cancel or --list: the controllers to connect to, instead of brokers."),
			zooKeeperFlag(),
			opt.Value("command-config", "file", "Properties file for the admin client."),
			{Name: "generate", Help: "Print a proposed assignment for the given topics. Nothing is moved."},
			{Name: "execute", Help: "Start the reassignment in --reassignment-json-file."},
			{Name: "verify", Help: "Show the status of the reassignment in --reassignment-json-file. If it is complete, remove the throttles."},
			{Name: "cancel", Help: "Cancel the reassignment in --reassignment-json-file."},
			{Name: "list", Help: "List the reassignments in progress."},
			cli.JSONFlag("list"),
			opt.Target("reassignment-json-file", "file",
				"JSON file with the target assignment. Format: {\"version\": 1, \"partitions\": [{\"topic\": \"foo\", \"partition\": 1, \"replicas\": [1, 2], \"log_dirs\": [\"/data/b\", \"any\"]}]}. "+
					"log_dirs is optional; a path moves the replica to that log directory of its broker."),
			opt.Value("topics-to-move-json-file", "file",
				"With --generate: JSON file with the topics to move. Format: {\"version\": 1, \"topics\": [{\"topic\": \"foo\"}]}"),
			opt.Value("broker-list", "id,...", "With --generate: comma-separated list of the IDs of the target brokers."),
			{Name: "disable-rack-aware", Help: "With --generate: ignore racks when placing replicas."},
			opt.Value("throttle", "bytes/s", "Maximum rate for copying replicas between brokers."),
			opt.Value("replica-alter-log-dirs-throttle", "bytes/s",
				"Maximum rate for copying replicas between the log directories of a broker."),
			opt.Value("timeout", "ms", "How long to wait for moves between log directories to start (default: 10000)."),
			{Name: "additional", Help: "With --execute: allow other reassignments to be in progress. Also use it to change the throttle of a running reassignment."},
			{Name: "preserve-throttles", Help: "With --verify or --cancel: do not remove the throttles."},
			{Name: "disallow-replication-factor-change", Help: "With --execute: reject a reassignment that changes a partition's replication factor."},
		},
	}
}

// reassignAction is one of the tool's actions, such as --execute, with the names of the options that it
// requires, and of the other options that it accepts.
type reassignAction struct {
	name               string
	required, optional []string
	do                 func(r *reassignRun, ctx context.Context) error
}

var reassignActions = []reassignAction{
	{
		"generate",
		[]string{"topics-to-move-json-file", "broker-list"},
		[]string{"bootstrap-server", "command-config", "disable-rack-aware", "zookeeper"},
		(*reassignRun).generate,
	},
	{
		"execute",
		[]string{"reassignment-json-file"},
		[]string{
			"additional", "bootstrap-server", "command-config", "throttle", "replica-alter-log-dirs-throttle",
			"timeout", "disallow-replication-factor-change", "zookeeper",
		},
		(*reassignRun).execute,
	},
	{
		"verify",
		[]string{"reassignment-json-file"},
		[]string{"bootstrap-server", "command-config", "preserve-throttles", "zookeeper"},
		(*reassignRun).verify,
	},
	{
		"cancel",
		[]string{"reassignment-json-file"},
		[]string{"bootstrap-server", "bootstrap-controller", "command-config", "preserve-throttles", "timeout"},
		(*reassignRun).cancel,
	},
	{
		"list", nil,
		[]string{"bootstrap-server", "bootstrap-controller", "command-config", "json"},
		(*reassignRun).list,
	},
}

// reassignRun is one run of kafka-reassign-partitions.
type reassignRun struct {
	*cli.Env
	*opt.Options
	clusterClient
	controller *kclient.Controller // the active controller with --bootstrap-controller; otherwise nil
	requestor  kmsg.Requestor      // the destination for reassignment requests
	zk         *zkAdmin            // set with --zookeeper; there is then no Kafka client
}

// terseError is an error that is printed without the prefix "Error:", like Apache's TerseException.
type terseError string

func (e terseError) Error() string { return string(e) }

// ReassignPartitions is kafka-reassign-partitions.
func ReassignPartitions(env *cli.Env, args []string) int {
	spec := reassignSpec()
	o, exitCode := env.ParseArgs(spec, args)
	if o == nil {
		return exitCode
	}
	action, err := selectReassignAction(spec, o)
	if err != nil {
		return env.PrintUsageError(spec, err.Error())
	}
	err = runReassignAction(env, o, action)
	terse, isTerse := errors.AsType[terseError](err)
	switch {
	case err == nil:
		return 0
	case isTerse:
		fmt.Fprintln(env.Out, string(terse))
	default:
		fmt.Fprintln(env.Out, "Error: "+java.Throwable(err, env.Name))
	}
	return 1
}

// selectReassignAction returns the action on the command line. It fails if a required option is missing or an
// option does not apply to the action.
func selectReassignAction(spec *opt.Spec, o *opt.Options) (*reassignAction, error) {
	var action *reassignAction
	names := make([]string, len(reassignActions))
	for i := range reassignActions {
		names[i] = "--" + reassignActions[i].name
		if o.Has(reassignActions[i].name) {
			action = &reassignActions[i]
		}
	}
	if o.Count("generate", "execute", "verify", "cancel", "list") != 1 {
		return nil, fmt.Errorf("Command must include exactly one action: %s", strings.Join(names, ", "))
	}
	brokerOnlyOptions := o.Occurrences("additional", "command-config", "replica-alter-log-dirs-throttle", "timeout",
		"disallow-replication-factor-change")
	switch targets := o.Count("bootstrap-server", "bootstrap-controller"); {
	case targets == 0 && o.Has("zookeeper") && len(brokerOnlyOptions) > 0:
		return nil, fmt.Errorf("You must specify --bootstrap-server when using \"[%s]\"", brokerOnlyOptions[0])
	case targets == 0 && !o.Has("zookeeper"):
		return nil, errors.New("Please specify either --bootstrap-server or --bootstrap-controller")
	case targets == 2:
		return nil, errors.New("Please don't specify both --bootstrap-server and --bootstrap-controller")
	}
	for _, name := range action.required {
		if !o.Has(name) {
			return nil, fmt.Errorf("Missing required argument \"[%s]\"", name)
		}
	}
	for _, f := range spec.Flags {
		if o.Has(f.Name) && f.Name != action.name && !slices.Contains(action.required, f.Name) &&
			!slices.Contains(action.optional, f.Name) {
			return nil, fmt.Errorf("Option \"[%s]\" can't be used with action \"[%s]\"", f.Name, action.name)
		}
	}
	return action, nil
}

func runReassignAction(env *cli.Env, o *opt.Options, action *reassignAction) error {
	if o.Has("zookeeper") && !o.Has("bootstrap-server") {
		fmt.Fprintln(env.Out,
			"Warning: --zookeeper is deprecated, and will be removed in a future version of Kafka.")
		return withZooKeeper(env, o, (&reassignRun{Env: env, Options: o}).runOnZooKeeper)
	} else if o.Has("zookeeper") {
		fmt.Fprintln(env.Out, "Warning: ignoring deprecated --zookeeper option because --bootstrap-server was specified. "+
			" The --zookeeper option will be removed in a future version of Kafka.")
	}
	p, err := kclient.LoadOptionalProps(env.Err, o.ValueOr("command-config", ""))
	if err != nil {
		return err
	}
	return withCluster(env, o, p, func(ctx context.Context, c *clusterClient) error {
		r := &reassignRun{Env: env, Options: o, clusterClient: *c, requestor: c.Client}
		if r.toControllers {
			var err error
			if r.controller, err = kclient.ActiveController(ctx, c.Client); err != nil {
				return err
			}
			r.requestor = r.controller
		}
		return action.do(r, ctx)
	})
}

// reassignments holds the partition reassignments that are in progress.
type reassignments map[ident.TopicPartition]reassignment

type reassignment = kmsg.ListPartitionReassignmentsResponseTopicPartition

func (r *reassignRun) activeReassignments(ctx context.Context) (reassignments, error) {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	resp, err := req.RequestWith(ctx, r.requestor)
	if err == nil {
		err = java.ErrorFor(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return nil, err
	}
	all := reassignments{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			all[ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p
		}
	}
	return all, nil
}

func (r *reassignRun) list(ctx context.Context) error {
	all, err := r.activeReassignments(ctx)
	if err != nil {
		return err
	}
	defer r.checkMoves(ctx, all)
	if r.WantsJSON() {
		for _, p := range sortedPartitions(all) {
			r.AddJSON(cli.Object{
				"topic": p.Topic, "partition": p.Partition,
				"replicas": all[p].Replicas, "adding": all[p].AddingReplicas, "removing": all[p].RemovingReplicas,
			})
		}
		return nil
	}
	if len(all) == 0 {
		fmt.Fprintln(r.Out, "No partition reassignments found.")
		return nil
	}
	fmt.Fprintln(r.Out, "Current partition reassignments:")
	for _, p := range sortedPartitions(all) {
		m := all[p]
		fmt.Fprintf(r.Out, "%s: replicas: %s.", p, cli.JoinIDs(m.Replicas))
		if len(m.AddingReplicas) > 0 {
			fmt.Fprintf(r.Out, " adding: %s.", cli.JoinIDs(m.AddingReplicas))
		}
		if len(m.RemovingReplicas) > 0 {
			fmt.Fprintf(r.Out, " removing: %s.", cli.JoinIDs(m.RemovingReplicas))
		}
		fmt.Fprintln(r.Out)
	}
	return nil
}
