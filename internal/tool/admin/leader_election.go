package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

func leaderElectionSpec() *opt.Spec {
	return &opt.Spec{
		About: "This tool attempts to elect a new leader for a set of topic partitions. " +
			"The type of elections supported are preferred replicas and unclean replicas.",
		Flags: []opt.Flag{
			{
				Name: "bootstrap-server", Arity: opt.Required, Arg: "host:port",
				Help: "A hostname and port for the broker to connect to. REQUIRED.",
			},
			{
				Name: "command-config", Arity: opt.Required, Arg: "Config file",
				Help: "Properties for the admin client.",
			},
			{Name: "admin.config", Arity: opt.Required, Arg: "config file", Help: "Deprecated: --command-config."},
			{
				Name: "election-type", Arity: opt.Required, Arg: "election type",
				Help: "\"preferred\": where the first replica doesn't lead; \"unclean\": where nobody leads. REQUIRED.",
			},
			{Name: "all-topic-partitions", Help: "All partitions for which such an election makes sense."},
			{Name: "topic", Arity: opt.Required, Arg: "topic name", Help: "The topic; needs --partition."},
			{Name: "partition", Arity: opt.Required, Arg: "partition id", Help: "The partition of --topic."},
			{
				Name: "path-to-json-file", Arity: opt.Required, Arg: "Path to JSON file",
				Help: "The partitions: {\"partitions\": [{\"topic\": \"foo\", \"partition\": 1}]}",
			},
		},
	}
}

// LeaderElection is kafka-leader-election. Its mistakes are told without the help text.
func LeaderElection(env *cli.Env, args []string) int {
	elect := func(ctx context.Context, env *cli.Env, c *kgo.Client, o *opt.Options) error {
		err := elect(ctx, env, c, o)
		if mistake, ok := errors.AsType[*cli.UsageError](err); ok {
			return errors.New(mistake.Text)
		}
		return err
	}
	return kclient.RunAdmin(env, args, leaderElectionSpec(), nil, elect)
}

// wantedElection is the request that the command line asks for.
func wantedElection(env *cli.Env, o *opt.Options) (*kmsg.ElectLeadersRequest, error) {
	var missing []string
	for _, name := range []string{"bootstrap-server", "election-type"} {
		if !o.Has(name) {
			missing = append(missing, name)
		}
	}
	if o.Has("topic") && !o.Has("partition") {
		missing = append(missing, "partition")
	}
	if len(missing) > 0 {
		return nil, cli.Usagef("Missing required option(s): %s", strings.Join(missing, ", "))
	}
	if o.Count("topic", "all-topic-partitions", "path-to-json-file") != 1 {
		return nil, cli.Usagef(
			"One and only one of the following options is required: topic, all-topic-partitions, path-to-json-file")
	}
	req := kmsg.NewPtrElectLeadersRequest()
	switch kind := o.Or("election-type", ""); strings.ToLower(kind) {
	case "preferred":
	case "unclean":
		req.ElectionType = 1
	default:
		return nil, cli.Usagef("Cannot parse argument '%s' of option election-type", kind)
	}
	switch {
	case o.Has("path-to-json-file"):
		file, err := readPlan(env.Err, o.Or("path-to-json-file", ""))
		if err != nil {
			return nil, fmt.Errorf("java.io.IOException: %w", err)
		}
		return req, addPlannedElections(req, file)
	case o.Has("topic"):
		n, err := o.Int("partition", 0)
		if err != nil {
			return nil, err
		}
		return req, addElection(req, o.Or("topic", ""), int32(n))
	default:
		return req, nil
	}
}

func addPlannedElections(req *kmsg.ElectLeadersRequest, file *plan) error {
	// A reassignment plan is often used again for the election that follows it.
	entries := file.entries("partitions", "topic", "partition", "replicas", "log_dirs")
	if entries == nil {
		file.fail(file.root, `Replica election data is missing "partitions" field`)
	}
	req.Topics = []kmsg.ElectLeadersRequestTopic{} // nil would mean every partition
	for _, e := range entries {
		p := file.partition(e)
		if err := addElection(req, p.topic, p.number); err != nil {
			file.fail(e, "%v", err)
		}
	}
	return file.err
}

func addElection(req *kmsg.ElectLeadersRequest, topic string, n int32) error {
	for i := range req.Topics {
		if t := &req.Topics[i]; t.Topic == topic {
			if slices.Contains(t.Partitions, n) {
				return fmt.Errorf("Replica election data contains duplicate partitions: %s-%d", topic, n)
			}
			t.Partitions = append(t.Partitions, n)
			return nil
		}
	}
	t := kmsg.NewElectLeadersRequestTopic()
	t.Topic, t.Partitions = topic, []int32{n}
	req.Topics = append(req.Topics, t)
	return nil
}

func elect(ctx context.Context, env *cli.Env, client *kgo.Client, o *opt.Options) error {
	req, err := wantedElection(env, o)
	if err != nil {
		return err
	}
	kind := []string{"PREFERRED", "UNCLEAN"}[req.ElectionType]
	return runElection(ctx, env, client, req, electionWords{"leader election (" + kind + ")", "Valid"})
}

// electionWords are what a tool calls the election, and a replica that leads already.
type electionWords struct{ election, replica string }

func runElection(
	ctx context.Context, env *cli.Env, client *kgo.Client, req *kmsg.ElectLeadersRequest, words electionWords,
) error {
	resp, err := req.RequestWith(ctx, client)
	if err == nil {
		err = java.ErrorFor(resp.ErrorCode, nil)
	}
	if err != nil {
		return err
	}
	var elected, needless, failed []string
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			name := fmt.Sprintf("%s-%d", t.Topic, p.Partition)
			switch err := java.ErrorFor(p.ErrorCode, p.ErrorMessage); {
			case err == nil:
				elected = append(elected, name)
			case p.ErrorCode == int16(kerr.ElectionNotNeeded):
				needless = append(needless, name)
			default:
				failed = append(failed, fmt.Sprintf("%s: %s", name, java.Throwable(err, "electLeaders")))
			}
		}
	}
	if len(elected) > 0 {
		fmt.Fprintf(env.Out, "Successfully completed %s for partitions %s\n", words.election,
			strings.Join(elected, ", "))
	}
	if len(needless) > 0 {
		fmt.Fprintf(env.Out, "%s replica already elected for partitions %s\n", words.replica,
			strings.Join(needless, ", "))
	}
	for _, f := range failed {
		fmt.Fprintf(env.Out, "Error completing %s for partition: %s\n", words.election, f)
	}
	if len(failed) > 0 {
		return fmt.Errorf("%d replica(s) could not be elected", len(failed))
	}
	return nil
}
