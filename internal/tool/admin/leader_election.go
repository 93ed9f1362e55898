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
			opt.Value("bootstrap-server", "host:port", "REQUIRED: the broker to connect to."),
			opt.Value("command-config", "file", "Properties file for the admin client."),
			opt.Value("admin.config", "file", "Deprecated: use --command-config."),
			opt.Value("election-type", "type", "REQUIRED: preferred, for partitions whose first replica is not the leader, or unclean, for partitions without a leader."),
			{Name: "all-topic-partitions", Help: "Run the election for all eligible partitions."},
			opt.Target("topic", "topic", "The topic to run the election for. Requires --partition."),
			opt.Value("partition", "number", "The partition to run the election for. Requires --topic."),
			opt.Target("path-to-json-file", "file", "JSON file with the partitions. Format: {\"partitions\": [{\"topic\": \"foo\", \"partition\": 1}]}"),
		},
	}
}

// LeaderElection is kafka-leader-election. It prints command-line errors without the help text.
func LeaderElection(env *cli.Env, args []string) int {
	run := func(ctx context.Context, env *cli.Env, c *kgo.Client, o *opt.Options) error {
		err := electLeaders(ctx, env, c, o)
		if usageErr, ok := errors.AsType[*cli.UsageError](err); ok {
			return errors.New(usageErr.Text)
		}
		return err
	}
	return kclient.RunAdmin(env, args, leaderElectionSpec(), nil, run)
}

// newElectionRequest builds the request that the command line describes.
func newElectionRequest(env *cli.Env, o *opt.Options) (*kmsg.ElectLeadersRequest, error) {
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
	switch kind := o.ValueOr("election-type", ""); strings.ToLower(kind) {
	case "preferred":
	case "unclean":
		req.ElectionType = 1 // UNCLEAN; the default, 0, is PREFERRED.
	default:
		return nil, cli.Usagef("Cannot parse argument '%s' of option election-type", kind)
	}
	switch {
	case o.Has("path-to-json-file"):
		file, err := readPlanFile(env.Err, o.ValueOr("path-to-json-file", ""))
		if err != nil {
			return nil, fmt.Errorf("java.io.IOException: %w", err)
		}
		return req, addElectionsFromFile(req, file)
	case o.Has("topic"):
		n, err := o.Int("partition", 0)
		if err != nil {
			return nil, err
		}
		return req, addElection(req, o.ValueOr("topic", ""), int32(n))
	default:
		return req, nil
	}
}

func addElectionsFromFile(req *kmsg.ElectLeadersRequest, file *planFile) error {
	// The fields of a reassignment plan are allowed, because that file is often reused for the election.
	entries := file.entries("partitions", "topic", "partition", "replicas", "log_dirs")
	if entries == nil {
		file.fail(file.root, `Replica election data is missing "partitions" field`)
	}
	req.Topics = []kmsg.ElectLeadersRequestTopic{} // nil would mean every partition
	for _, e := range entries {
		p := file.asPartition(e)
		if err := addElection(req, p.Topic, p.Partition); err != nil {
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

func electLeaders(ctx context.Context, env *cli.Env, client *kgo.Client, o *opt.Options) error {
	req, err := newElectionRequest(env, o)
	if err != nil {
		return err
	}
	kind := []string{"PREFERRED", "UNCLEAN"}[req.ElectionType]
	return runElection(ctx, env, client, req, electionLabels{"leader election (" + kind + ")", "Valid"})
}

// electionLabels are the words in which the output of kafka-leader-election differs from that of
// kafka-preferred-replica-election. The fields are used in the messages "Successfully completed <election>
// for partitions" and "<replica> replica already elected".
type electionLabels struct{ election, replica string }

func runElection(
	ctx context.Context, env *cli.Env, client *kgo.Client, req *kmsg.ElectLeadersRequest, labels electionLabels,
) error {
	resp, err := req.RequestWith(ctx, client)
	if err == nil {
		err = java.ErrorFor(resp.ErrorCode, nil)
	}
	if err != nil {
		return err
	}
	var elected, notNeeded, failed []string
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			name := fmt.Sprintf("%s-%d", t.Topic, p.Partition)
			switch err := java.ErrorFor(p.ErrorCode, p.ErrorMessage); {
			case err == nil:
				elected = append(elected, name)
			case p.ErrorCode == int16(kerr.ElectionNotNeeded):
				notNeeded = append(notNeeded, name)
			default:
				env.MarkFailed(err)
				failed = append(failed, fmt.Sprintf("%s: %s", name, java.Throwable(err, "electLeaders")))
			}
		}
	}
	if len(elected) > 0 {
		fmt.Fprintf(env.Out, "Successfully completed %s for partitions %s\n", labels.election,
			strings.Join(elected, ", "))
	}
	if len(notNeeded) > 0 {
		fmt.Fprintf(env.Out, "%s replica already elected for partitions %s\n", labels.replica,
			strings.Join(notNeeded, ", "))
	}
	for _, f := range failed {
		fmt.Fprintf(env.Out, "Error completing %s for partition: %s\n", labels.election, f)
	}
	if len(failed) > 0 {
		return fmt.Errorf("%d replica(s) could not be elected", len(failed))
	}
	return nil
}
