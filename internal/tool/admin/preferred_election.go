package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
	"github.com/kalda/kalda/internal/zkclient"
)

// PreferredReplicaElection is kafka-preferred-replica-election, which Kafka 3.0 removed.
func PreferredReplicaElection(env *cli.Env, args []string) int {
	spec := &opt.Spec{About: "Makes the first replica of each partition its leader.", Flags: []opt.Flag{
		opt.Value("bootstrap-server", "host:port,...", "The brokers to connect to."),
		zooKeeperFlag(),
		opt.Value("admin.config", "file", "Properties file for the admin client."),
		opt.Target("path-to-json-file", "file",
			`JSON file with the partitions (default: all): {"partitions": [{"topic": "foo", "partition": 1}]}`),
	}}
	fmt.Fprintln(env.Out,
		"This tool is deprecated. Please use kafka-leader-election tool. Tracking issue: KAFKA-8405")
	o, exitCode := env.ParseArgs(spec, args)
	if o == nil {
		return exitCode
	}
	if o.Count("bootstrap-server", "zookeeper") != 1 {
		return env.PrintUsageError(spec, "Exactly one of '[bootstrap-server]' or '[zookeeper]' must be provided")
	}
	if err := electPreferred(env, o); err != nil {
		fmt.Fprintln(env.Err, java.Message(err, "electLeaders"))
		return 1
	}
	return 0
}

func electPreferred(env *cli.Env, o *opt.Options) (err error) {
	req := kmsg.NewPtrElectLeadersRequest()
	if o.Has("path-to-json-file") {
		file, err := readPlanFile(env.Err, o.ValueOr("path-to-json-file", ""))
		if err == nil {
			err = addElectionsFromFile(req, file)
		}
		if err != nil {
			return err
		}
	}
	if o.Has("zookeeper") {
		fmt.Fprintln(env.Out, zooKeeperWarning)
		return withZooKeeper(env, o, func(ctx context.Context, zk zkAdmin) error {
			return zk.requestPreferredElection(ctx, env, req)
		})
	}
	props := kclient.Props{}
	if o.Has("admin.config") {
		if props, err = kclient.LoadProps(env.Err, o.ValueOr("admin.config", "")); err != nil {
			return err
		}
	}
	var client *kgo.Client
	if client, err = kclient.ConnectAdmin(env, o.ValueOr("bootstrap-server", ""), props); err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := kclient.APITimeoutContext(props)
	defer cancel()
	return runElection(ctx, env, client, req, electionLabels{"preferred leader election", "Preferred"})
}

// requestPreferredElection creates the znode that makes the controller run preferred leader elections. req is
// not sent: it only lists the partitions. If req.Topics is nil, the election covers all partitions.
func (z zkAdmin) requestPreferredElection(
	ctx context.Context, env *cli.Env, req *kmsg.ElectLeadersRequest,
) (err error) {
	var topics []string
	var wanted []ident.TopicPartition
	for _, t := range req.Topics {
		topics = append(topics, t.Topic)
		for _, number := range t.Partitions {
			wanted = append(wanted, ident.TopicPartition{Topic: t.Topic, Partition: number})
		}
	}
	if req.Topics == nil {
		if topics, err = z.ListChildren(ctx, znode.TopicsPath); err != nil {
			return err
		}
	}
	existing, err := z.currentAssignment(ctx, topics)
	if err != nil {
		return err
	}
	if req.Topics == nil {
		wanted = existing.sorted()
	}
	unknown := func(p ident.TopicPartition) bool { return existing.replicas[p] == nil }
	valid := slices.DeleteFunc(slices.Clone(wanted), unknown)
	var list znode.PartitionList
	for _, p := range valid {
		list = append(list, ident.TopicPartition{Topic: p.Topic, Partition: p.Partition})
	}
	err = z.CreateWithParents(ctx, znode.PreferredElectionPath, list.Encode())
	if zkclient.CodeOf(err) == jute.NodeExists {
		return errors.New("Preferred replica leader election currently in progress. Aborting operation")
	} else if err != nil {
		return err
	}
	fmt.Fprintf(env.Out, "Created preferred replica election path with %s\n", cli.Join(valid, ","))
	fmt.Fprintf(env.Out, "Successfully started preferred replica election for partitions Set(%s)\n",
		cli.Join(valid, ", "))
	for _, p := range wanted {
		if unknown(p) {
			fmt.Fprintf(env.Out,
				"Skipping preferred replica leader election for partition %s since it doesn't exist.\n", p)
		}
	}
	return nil
}
