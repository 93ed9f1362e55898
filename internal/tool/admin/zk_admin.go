package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kafkazk"
	"github.com/kalda/kalda/internal/tool/opt"
)

// The zk_*.go files implement what the tools do with the option --zookeeper (--authorizer-properties in
// kafka-acls). The tools then contact no broker, and their output matches that of Kafka 2.8, the last release
// in which all of them could work directly on ZooKeeper.

const zooKeeperWarning = "Warning: --zookeeper is deprecated and will be removed in a future version of Kafka.\n" +
	"Use --bootstrap-server instead to specify a broker to connect to."

// maxZKPartitions limits the number of a topic's partitions. The limit rejects no topic that could be stored,
// because the assignment of that many partitions would not fit in the 1 MB of the topic's znode.
const maxZKPartitions = 100_000

var errBootstrapAndZooKeeper = opt.Errorf("Only one of --bootstrap-server or --zookeeper must be specified")

func zooKeeperFlag() opt.Flag {
	return opt.Value("zookeeper", "host:port,...[/chroot]", "Connect directly to ZooKeeper instead of a broker, for a cluster in ZooKeeper mode.")
}

// zkAdmin reads and writes a cluster's znodes.
type zkAdmin struct {
	*kafkazk.Client
	validator *config.Server // a default broker configuration, used to validate configs
}

// zooKeeperModeConfig returns the configuration of a broker in ZooKeeper mode that has the given key=value
// settings, and the defaults for all other keys.
func zooKeeperModeConfig(settings []string) (*config.Server, error) {
	cfg, _, err := config.Parse("", "zookeeper.connect=unused", settings)
	return cfg, err
}

func withZooKeeper(env *cli.Env, o *opt.Options, do func(context.Context, zkAdmin) error) error {
	validator, err := zooKeeperModeConfig(nil)
	if err != nil {
		return err
	}
	ctx := context.Background()
	client, err := kafkazk.ConnectForTool(ctx, env, o.ValueOr("zookeeper", ""),
		o.ValueOr("zk-tls-config-file", ""))
	if err != nil {
		return err
	}
	defer client.Close()
	return do(ctx, zkAdmin{client, validator})
}

// liveBrokers returns the registered brokers, sorted by ID.
func (z zkAdmin) liveBrokers(ctx context.Context) ([]*meta.Broker, error) {
	tree, err := z.ReadTree(ctx, znode.BrokersPath)
	var brokers []*meta.Broker
	for _, name := range tree.Children(znode.BrokersPath) {
		path := znode.BrokersPath + "/" + name
		id, idErr := znode.ParseBrokerID(name)
		b, err := znode.DecodeBroker(tree[path].Data)
		if err := cmp.Or(idErr, err); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		brokers = append(brokers, &meta.Broker{ID: id, Rack: b.Rack})
	}
	slices.SortFunc(brokers, func(a, b *meta.Broker) int { return cmp.Compare(a.ID, b.ID) })
	return brokers, err
}

func brokerIDs(brokers []*meta.Broker) (ids []int32) {
	for _, b := range brokers {
		ids = append(ids, int32(b.ID))
	}
	return ids
}

func convertIDs[To, From ~int32 | ~int](ids []From) []To {
	out := make([]To, len(ids))
	for i, id := range ids {
		out[i] = To(id)
	}
	return out
}

// readTopicAssignment returns the assignment in a topic's znode, and the znode's version.
func (z zkAdmin) readTopicAssignment(ctx context.Context, name string) (znode.Assignment, int32, error) {
	data, stat, err := z.Get(ctx, znode.TopicPath(name), false)
	if err != nil {
		return znode.Assignment{}, 0, err
	}
	a, err := znode.DecodeAssignment(data)
	if err != nil {
		return a, 0, fmt.Errorf("%s: %w", znode.TopicPath(name), err)
	}
	return a, stat.Version, nil
}

// currentAssignment returns the replicas of the topics' partitions, and skips topics that do not exist.
func (z zkAdmin) currentAssignment(ctx context.Context, topics []string) (*assignment, error) {
	all := &assignment{replicas: map[ident.TopicPartition][]int32{}}
	for _, name := range topics {
		if meta.TopicNameError(name) != "" {
			continue
		}
		a, _, err := z.readTopicAssignment(ctx, name)
		if err != nil && !kafkazk.IsMissing(err) {
			return nil, err
		}
		for number, replicas := range a.Partitions {
			all.replicas[ident.TopicPartition{Topic: name, Partition: number}] = convertIDs[int32](replicas)
		}
	}
	return all, nil
}

// readConfig returns an entity's config. It also returns the znode that it read, as the snapshot to pass to
// CreateOrSetOp.
func (z zkAdmin) readConfig(ctx context.Context, e znode.Entity) (znode.Config, znode.Tree, error) {
	tree, err := z.ReadZnodes(ctx, e.Path())
	if err != nil {
		return nil, nil, err
	}
	values, err := znode.DecodeConfig(tree[e.Path()].Data)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", e.Path(), err)
	}
	return values, tree, nil
}

// alterConfig sets and removes keys in an entity's config znode, and notifies the brokers in the same
// ZooKeeper transaction.
func (z zkAdmin) alterConfig(ctx context.Context, e znode.Entity, add []setting, remove []string) error {
	before, snapshot, err := z.readConfig(ctx, e)
	if err != nil {
		return err
	}
	after := maps.Clone(before)
	maps.Copy(after, toZnodeConfig(add))
	maps.DeleteFunc(after, func(key, _ string) bool { return slices.Contains(remove, key) })
	if len(add) == 0 && len(after) == len(before) {
		return nil
	}
	if e.Type == znode.Topics {
		if _, _, err := z.readTopicAssignment(ctx, e.Name); kafkazk.IsMissing(err) {
			return fmt.Errorf("Topic '%s' does not exist.", e.Name)
		}
		if refusal := z.validator.Validate(config.ResourceTopic, e.Name, before, after); refusal != nil {
			return opt.Errorf("%s", refusal.Message)
		}
	}
	err = cmp.Or(z.CreateParents(ctx, e.Path()), z.CreateParents(ctx, znode.ConfigChangePrefix))
	if err != nil {
		return err
	}
	_, err = z.Multi(ctx, z.CreateOrSetOp(snapshot, e.Path(), after.EncodeInOrderOf(snapshot[e.Path()].Data)),
		z.NotifyOp(znode.ConfigChangePrefix, znode.EncodeConfigChange(e)))
	return err
}

func toZnodeConfig(settings []setting) znode.Config {
	values := znode.Config{}
	for _, s := range settings {
		values[s.key] = s.value
	}
	return values
}

// formatConfig returns an entity's config as comma-separated key=value pairs, in the order in which Apache's
// tools print them.
func (z zkAdmin) formatConfig(ctx context.Context, e znode.Entity) (string, error) {
	values, snapshot, err := z.readConfig(ctx, e)
	var keys []kmsg.DescribeConfigsResponseResourceConfig
	for _, key := range values.KeysInOrderOf(snapshot[e.Path()].Data) {
		keys = append(keys, kmsg.DescribeConfigsResponseResourceConfig{Name: key})
	}
	var pairs []string
	for _, key := range inJavaHashOrder(keys) {
		pairs = append(pairs, key.Name+"="+values[key.Name])
	}
	return strings.Join(pairs, ","), err
}

// warnOfMessageFormat prints Apache's warning if the settings include message.format.version.
func warnOfMessageFormat(env *cli.Env, settings []setting) {
	if version, set := toZnodeConfig(settings)["message.format.version"]; set {
		fmt.Fprintf(env.Out, "WARNING: The configuration message.format.version=%s is specified. "+
			"This configuration will be ignored if the version is newer than the inter.broker.protocol.version specified in the broker.\n",
			version)
	}
}

// checkPlacement returns an error if the partitions cannot be placed on the brokers. With
// --disable-rack-aware it also clears the brokers' racks.
func checkPlacement(o *opt.Options, brokers []*meta.Broker, partitions, replicas int) error {
	withRack := 0
	for _, b := range brokers {
		if o.Has("disable-rack-aware") {
			b.Rack = ""
		} else if b.Rack != "" {
			withRack++
		}
	}
	switch {
	case withRack > 0 && withRack < len(brokers):
		return errMissingRacks
	case partitions <= 0:
		return errors.New("Number of partitions must be larger than 0.")
	case partitions > maxZKPartitions:
		return fmt.Errorf("Number of partitions must be at most %d.", maxZKPartitions)
	case replicas <= 0:
		return errors.New("Replication factor must be larger than 0.")
	case replicas > len(brokers):
		return fmt.Errorf("Replication factor: %d larger than available brokers: %d.", replicas, len(brokers))
	}
	return nil
}

// placeReplicas spreads new partitions over the brokers, as a controller does.
func placeReplicas(o *opt.Options, brokers []*meta.Broker, partitions, replicas int) ([][]int32, error) {
	if err := checkPlacement(o, brokers, partitions, replicas); err != nil {
		return nil, err
	}
	random := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	placed, failure := meta.PlaceReplicas(random, brokers, partitions, replicas)
	if !failure.OK() {
		return nil, errors.New(failure.Message)
	}
	out := make([][]int32, len(placed))
	for i, ids := range placed {
		out[i] = convertIDs[int32](ids)
	}
	return out, nil
}
