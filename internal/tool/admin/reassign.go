package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

func reassignSpec() *opt.Spec {
	return &opt.Spec{
		About: "This tool helps to move topic partitions between replicas.",
		Flags: []opt.Flag{
			opt.Value("bootstrap-server", "host:port,...", "The brokers to ask."),
			opt.Value("bootstrap-controller", "host:port,...", "The controllers to ask; for --cancel and --list."),
			zooKeeperFlag(),
			opt.Value("command-config", "file", "Properties for the admin client."),
			{Name: "generate", Help: "Propose where the partitions of some topics could go. Nothing is moved."},
			{Name: "execute", Help: "Begin to move partitions as --reassignment-json-file says."},
			{Name: "verify", Help: "Tell how far that is; when it is done, remove the throttles."},
			{Name: "cancel", Help: "Stop it."},
			{Name: "list", Help: "List the partitions on their way to other brokers."},
			opt.Value("reassignment-json-file", "file",
				"Where partitions are to go: {\"version\": 1, \"partitions\": [{\"topic\": \"foo\", \"partition\": 1, \"replicas\": [1, 2], \"log_dirs\": [\"/data/b\", \"any\"]}]}. log_dirs may be left out; "+
					"a path moves the replica to that log directory of its broker."),
			opt.Value("topics-to-move-json-file", "file",
				"For --generate: {\"version\": 1, \"topics\": [{\"topic\": \"foo\"}]}"),
			opt.Value("broker-list", "id,...", "For --generate: the brokers that the partitions may go to."),
			{Name: "disable-rack-aware", Help: "For --generate: pay no attention to racks."},
			opt.Value("throttle", "bytes/s", "Most that moves between brokers may take."),
			opt.Value("replica-alter-log-dirs-throttle", "bytes/s",
				"Most that moves between log directories may take."),
			opt.Value("timeout", "ms", "How long moves between log directories may take to begin (default: 10000)."),
			{Name: "additional", Help: "Execute this beside others that aren't done, or change its throttle."},
			{Name: "preserve-throttles", Help: "Leave throttles as they are."},
			{Name: "disallow-replication-factor-change", Help: "Refuse to change the number of replicas."},
		},
	}
}

// reassignAction is what --execute and its like need, and take besides.
type reassignAction struct {
	name       string
	needs, may []string
	do         func(r *reassign, ctx context.Context) error
}

var reassignActions = []reassignAction{
	{
		"generate",
		[]string{"topics-to-move-json-file", "broker-list"},
		[]string{"bootstrap-server", "command-config", "disable-rack-aware", "zookeeper"},
		(*reassign).generate,
	},
	{
		"execute",
		[]string{"reassignment-json-file"},
		[]string{
			"additional", "bootstrap-server", "command-config", "throttle", "replica-alter-log-dirs-throttle",
			"timeout", "disallow-replication-factor-change", "zookeeper",
		},
		(*reassign).execute,
	},
	{
		"verify",
		[]string{"reassignment-json-file"},
		[]string{"bootstrap-server", "command-config", "preserve-throttles", "zookeeper"},
		(*reassign).verify,
	},
	{
		"cancel",
		[]string{"reassignment-json-file"},
		[]string{"bootstrap-server", "bootstrap-controller", "command-config", "preserve-throttles", "timeout"},
		(*reassign).cancel,
	},
	{
		"list", nil,
		[]string{"bootstrap-server", "bootstrap-controller", "command-config"},
		(*reassign).list,
	},
}

// reassign is one run of kafka-reassign-partitions.
type reassign struct {
	*cli.Env
	*opt.Options
	cluster
	controller *kclient.Controller // where --bootstrap-controller led; nil otherwise
	at         kmsg.Requestor      // whom to ask what the controller knows
	zk         *zkAdmin            // with --zookeeper, in place of all of the above
}

// terse is an error that Apache prints without "Error:".
type terseError string

func (e terseError) Error() string { return string(e) }

// ReassignPartitions is kafka-reassign-partitions.
func ReassignPartitions(env *cli.Env, args []string) int {
	spec := reassignSpec()
	o, err := spec.Parse(args)
	if err != nil {
		return env.Usage(spec, err.Error())
	}
	if code := env.Preamble(spec, o, args); code >= 0 {
		return code
	}
	action, err := chooseReassign(spec, o)
	if err != nil {
		return env.Usage(spec, err.Error())
	}
	err = onReassign(env, o, action)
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

// chooseReassign finds the action and checks that its options are there, and no others.
func chooseReassign(spec *opt.Spec, o *opt.Options) (*reassignAction, error) {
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
	needBrokers := o.Order("additional", "command-config", "replica-alter-log-dirs-throttle", "timeout",
		"disallow-replication-factor-change")
	switch targets := o.Count("bootstrap-server", "bootstrap-controller"); {
	case targets == 0 && o.Has("zookeeper") && len(needBrokers) > 0:
		return nil, fmt.Errorf("You must specify --bootstrap-server when using \"[%s]\"", needBrokers[0])
	case targets == 0 && !o.Has("zookeeper"):
		return nil, errors.New("Please specify either --bootstrap-server or --bootstrap-controller")
	case targets == 2:
		return nil, errors.New("Please don't specify both --bootstrap-server and --bootstrap-controller")
	}
	for _, name := range action.needs {
		if !o.Has(name) {
			return nil, fmt.Errorf("Missing required argument \"[%s]\"", name)
		}
	}
	for _, f := range spec.Flags {
		if o.Has(f.Name) && f.Name != action.name && !slices.Contains(action.needs, f.Name) &&
			!slices.Contains(action.may, f.Name) {
			return nil, fmt.Errorf("Option \"[%s]\" can't be used with action \"[%s]\"", f.Name, action.name)
		}
	}
	return action, nil
}

func onReassign(env *cli.Env, o *opt.Options, action *reassignAction) error {
	if o.Has("zookeeper") && !o.Has("bootstrap-server") {
		fmt.Fprintln(env.Out,
			"Warning: --zookeeper is deprecated, and will be removed in a future version of Kafka.")
		return withZooKeeper(env, o, (&reassign{Env: env, Options: o}).runOnZooKeeper)
	} else if o.Has("zookeeper") {
		fmt.Fprintln(env.Out, "Warning: ignoring deprecated --zookeeper option because --bootstrap-server was specified. "+
			" The --zookeeper option will be removed in a future version of Kafka.")
	}
	p := make(kclient.Props)
	if file := o.Or("command-config", ""); file != "" {
		var err error
		if p, err = kclient.LoadProps(env.Err, file); err != nil {
			return err
		}
	}
	return withCluster(env, o, p, func(ctx context.Context, c *cluster) error {
		r := &reassign{Env: env, Options: o, cluster: *c, at: c.Client}
		if r.controllers {
			var err error
			if r.controller, err = kclient.ActiveController(ctx, c.Client); err != nil {
				return err
			}
			r.at = r.controller
		}
		return action.do(r, ctx)
	})
}

// movements are partitions on their way to other brokers.
type movements map[partition]movement

type movement = kmsg.ListPartitionReassignmentsResponseTopicPartition

func (r *reassign) moving(ctx context.Context) (movements, error) {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	resp, err := req.RequestWith(ctx, r.at)
	if err == nil {
		err = java.ErrorFor(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return nil, err
	}
	all := movements{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			all[partition{t.Topic, p.Partition}] = p
		}
	}
	return all, nil
}

func (r *reassign) list(ctx context.Context) error {
	all, err := r.moving(ctx)
	if err != nil {
		return err
	}
	if len(all) == 0 {
		fmt.Fprintln(r.Out, "No partition reassignments found.")
		return nil
	}
	fmt.Fprintln(r.Out, "Current partition reassignments:")
	for _, p := range sortedPartitions(all) {
		m := all[p]
		fmt.Fprintf(r.Out, "%s: replicas: %s.", p, cli.Commas(m.Replicas))
		if len(m.AddingReplicas) > 0 {
			fmt.Fprintf(r.Out, " adding: %s.", cli.Commas(m.AddingReplicas))
		}
		if len(m.RemovingReplicas) > 0 {
			fmt.Fprintf(r.Out, " removing: %s.", cli.Commas(m.RemovingReplicas))
		}
		fmt.Fprintln(r.Out)
	}
	return nil
}
