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
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kafkazk"
	"github.com/kalda/kalda/internal/tool/opt"
)

// The zk_*.go files are the --zookeeper forms of the tools. They talk to no broker, and print what Kafka 2.8,
// the last release that had them all, prints.

const zooKeeperWarning = "Warning: --zookeeper is deprecated and will be removed in a future version of Kafka.\n" +
	"Use --bootstrap-server instead to specify a broker to connect to."

// maxZKPartitions is more than the 1 MB of a topic's znode can hold.
const maxZKPartitions = 100_000

var errTwoTargets = opt.Errorf("Only one of --bootstrap-server or --zookeeper must be specified")

func zooKeeperFlag() opt.Flag {
	return opt.Value("zookeeper", "host:port,...[/chroot]", "Work on the znodes of a cluster in ZooKeeper mode.")
}

// zkAdmin reads and writes a cluster's znodes.
type zkAdmin struct {
	*kafkazk.Client
	rules *config.Server // validates configs
}

// zooKeeperModeConfig returns the configuration of a broker that has only these key=value settings.
func zooKeeperModeConfig(settings []string) (*config.Server, error) {
	cfg, _, err := config.Parse("", "zookeeper.connect=unused", settings)
	return cfg, err
}

func withZooKeeper(env *cli.Env, o *opt.Options, do func(context.Context, zkAdmin) error) error {
	rules, err := zooKeeperModeConfig(nil)
	if err != nil {
		return err
	}
	ctx := context.Background()
	client, err := kafkazk.ConnectTool(ctx, env, o.Or("zookeeper", ""), o.Or("zk-tls-config-file", ""))
	if err != nil {
		return err
	}
	defer client.Close()
	return do(ctx, zkAdmin{client, rules})
}

// brokers returns the live brokers by id.
func (z zkAdmin) brokers(ctx context.Context) ([]*meta.Broker, error) {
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

func idsOf(brokers []*meta.Broker) (ids []int32) {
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

// topic reads a topic's znode and its version.
func (z zkAdmin) topic(ctx context.Context, name string) (znode.Assignment, int32, error) {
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

// assignment returns the replicas of those of the topics that exist.
func (z zkAdmin) assignment(ctx context.Context, topics []string) (*assignment, error) {
	all := &assignment{replicas: map[partition][]int32{}}
	for _, name := range topics {
		if meta.TopicNameError(name) != "" {
			continue
		}
		a, _, err := z.topic(ctx, name)
		if err != nil && !kafkazk.IsMissing(err) {
			return nil, err
		}
		for number, replicas := range a.Partitions {
			all.replicas[partition{name, number}] = convertIDs[int32](replicas)
		}
	}
	return all, nil
}

// config returns an entity's config, and its znode for a later PutOp.
func (z zkAdmin) config(ctx context.Context, e znode.Entity) (znode.Config, znode.Tree, error) {
	tree, err := z.Read(ctx, e.Path())
	if err != nil {
		return nil, nil, err
	}
	values, err := znode.DecodeConfig(tree[e.Path()].Data)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", e.Path(), err)
	}
	return values, tree, nil
}

// alterConfig changes some keys of an entity, and notifies the brokers in the same transaction.
func (z zkAdmin) alterConfig(ctx context.Context, e znode.Entity, add []setting, remove []string) error {
	before, read, err := z.config(ctx, e)
	if err != nil {
		return err
	}
	after := maps.Clone(before)
	maps.Copy(after, configOf(add))
	maps.DeleteFunc(after, func(key, _ string) bool { return slices.Contains(remove, key) })
	if len(add) == 0 && len(after) == len(before) {
		return nil
	}
	if e.Type == znode.Topics {
		if _, _, err := z.topic(ctx, e.Name); kafkazk.IsMissing(err) {
			return fmt.Errorf("Topic '%s' does not exist.", e.Name)
		}
		if refusal := z.rules.Validate(config.ResourceTopic, e.Name, before, after); refusal != nil {
			return opt.Errorf("%s", refusal.Message)
		}
	}
	err = cmp.Or(z.CreateParents(ctx, e.Path()), z.CreateParents(ctx, znode.ConfigChangePrefix))
	if err != nil {
		return err
	}
	_, err = z.Multi(ctx, z.PutOp(read, e.Path(), after.EncodeLike(read[e.Path()].Data)),
		z.NotifyOp(znode.ConfigChangePrefix, znode.EncodeConfigChange(e)))
	return err
}

func configOf(settings []setting) znode.Config {
	values := znode.Config{}
	for _, s := range settings {
		values[s.key] = s.value
	}
	return values
}

// formatConfig lists an entity's values in the order of Apache's tools.
func (z zkAdmin) formatConfig(ctx context.Context, e znode.Entity) (string, error) {
	values, read, err := z.config(ctx, e)
	var keys []kmsg.DescribeConfigsResponseResourceConfig
	for _, key := range values.KeysLike(read[e.Path()].Data) {
		keys = append(keys, kmsg.DescribeConfigsResponseResourceConfig{Name: key})
	}
	var pairs []string
	for _, key := range inHashOrder(keys) {
		pairs = append(pairs, key.Name+"="+values[key.Name])
	}
	return strings.Join(pairs, ","), err
}

func warnOfMessageFormat(env *cli.Env, settings []setting) {
	if version, set := configOf(settings)["message.format.version"]; set {
		fmt.Fprintf(env.Out, "WARNING: The configuration message.format.version=%s is specified. "+
			"This configuration will be ignored if the version is newer than the inter.broker.protocol.version specified in the broker.\n",
			version)
	}
}

// checkPlacement checks that partitions can be placed. With --disable-rack-aware it clears the brokers'
// racks.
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
	placed, failure := meta.Spread(random, brokers, partitions, replicas)
	if !failure.OK() {
		return nil, errors.New(failure.Message)
	}
	out := make([][]int32, len(placed))
	for i, ids := range placed {
		out[i] = convertIDs[int32](ids)
	}
	return out, nil
}
