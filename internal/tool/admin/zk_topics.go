package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kafkazk"
	"github.com/kalda/kalda/internal/tool/opt"
	"github.com/kalda/kalda/internal/zkclient"
)

// zkTopics is one run of kafka-topics --zookeeper.
type zkTopics struct {
	*cli.Env
	*opt.Options
	zk zkAdmin

	allTopics, markedForDeletion []string
	brokers                      []*meta.Broker
	configs                      []setting // from --config
}

func checkZKTopicsOptions(o *opt.Options) error {
	if o.Has("bootstrap-server") {
		return errBootstrapAndZooKeeper
	}
	var errs []error
	if o.Has("create", "delete", "alter", "if-exists") {
		errs = append(errs, o.Require("topic"))
	}
	if o.Has("create") && !o.Has("replica-assignment") {
		errs = append(errs, o.Require("partitions", "replication-factor"))
	}
	for _, name := range []string{"under-min-isr-partitions", "at-min-isr-partitions", "topic-id"} {
		errs = append(errs, o.RejectWith(name, "zookeeper"))
	}
	return cli.AsUsageError(cmp.Or(append(errs, checkTopicsConflicts(o))...))
}

func topicsOnZooKeeper(env *cli.Env, o *opt.Options) int {
	t := &zkTopics{Env: env, Options: o}
	if err := withZooKeeper(env, o, t.run); err != nil {
		fmt.Fprintf(env.Out, "Error while executing topic command : %v\n", err)
		return 1
	}
	return 0
}

func (t *zkTopics) run(ctx context.Context, zk zkAdmin) error {
	t.zk = zk
	var errs [4]error
	t.allTopics, errs[0] = zk.ListChildren(ctx, znode.TopicsPath)
	t.markedForDeletion, errs[1] = zk.ListChildren(ctx, znode.DeleteTopicsPath)
	// --list and --delete do not need the brokers, so a malformed broker registration must not make them fail.
	if !t.Has("list", "delete") {
		t.brokers, errs[2] = zk.liveBrokers(ctx)
	}
	errs[3] = t.parseConfigs()
	pattern, err := t.SingleValue("topic")
	if err := cmp.Or(append(errs[:], err)...); err != nil {
		return err
	}
	action := t.describe
	switch {
	case t.Has("create"):
		return t.create(ctx, pattern)
	case t.WantsJSON():
		action = t.addJSON
	case t.Has("list"):
		action = t.list
	case t.Has("alter"):
		action = t.alter
	case t.Has("delete"):
		action = t.delete
	}
	names, err := filterTopics(t.allTopics, pattern, t.Has("topic"), t.Has("exclude-internal"))
	if err == nil && len(names) == 0 && t.Has("topic") && !t.Has("if-exists", "list") {
		return fmt.Errorf("Topic '%s' does not exist as expected", pattern)
	}
	for i := 0; err == nil && i < len(names); i++ {
		err = action(ctx, names[i])
	}
	return err
}

func (t *zkTopics) parseConfigs() error {
	for _, text := range t.AllValues("config") {
		key, value, ok := strings.Cut(text, "=")
		if !ok {
			return errConfigFormat
		}
		t.configs = append(t.configs, setting{strings.TrimSpace(key), strings.TrimSpace(value)})
	}
	if err := convertUnits(t.configs); err != nil {
		return err
	}
	// "any" stands in for the topic's name, which Validate only requires to be non-empty.
	refusal := t.zk.validator.Validate(config.ResourceTopic, "any", nil, toZnodeConfig(t.configs))
	if refusal != nil {
		return refusal
	}
	warnOfMessageFormat(t.Env, t.configs)
	return nil
}

func (t *zkTopics) create(ctx context.Context, name string) error {
	partitions, partitionsErr := t.Int("partitions", 0)
	factor, factorErr := t.Int("replication-factor", 0)
	replicas, err := parseAssignment(t.ValueOr("replica-assignment", ""))
	if err := cmp.Or(partitionsErr, factorErr, err); err != nil {
		return err
	}
	if strings.ContainsAny(name, "._") {
		fmt.Fprintln(t.Out, collisionWarning)
	}
	if replicas == nil {
		replicas, err = placeReplicas(t.Options, t.brokers, partitions, factor)
	}
	if err := cmp.Or(err, t.checkName(name)); err != nil {
		return err
	}
	body, err := appendPartitions(znode.Assignment{Partitions: map[int32][]meta.NodeID{}}, replicas)
	if err != nil {
		return err
	}
	path, configPath := znode.TopicPath(name), znode.Entity{Type: znode.Topics, Name: name}.Path()
	snapshot, err := t.zk.ReadZnodes(ctx, configPath)
	if err := cmp.Or(err, t.zk.CreateParents(ctx, path), t.zk.CreateParents(ctx, configPath)); err != nil {
		return err
	}
	// Store the keys in command-line order, which affects the order in which the tools later print them.
	// EncodeInOrderOf takes that order from any text in which the keys appear in quotes.
	configs := toZnodeConfig(t.configs).EncodeInOrderOf(fmt.Appendf(nil, "%q", t.configs))
	_, err = t.zk.Multi(ctx, t.zk.CreateOrSetOp(snapshot, configPath, configs), t.zk.CreateOp(path, body))
	switch {
	case err == nil:
		fmt.Fprintf(t.Out, "Created topic %s.\n", name)
	case zkclient.CodeOf(err) != jute.NodeExists:
		return err
	case !t.Has("if-not-exists"):
		return fmt.Errorf("Topic '%s' already exists.", name)
	}
	return nil
}

func (t *zkTopics) checkName(name string) error {
	if problem := meta.TopicNameError(name); problem != "" {
		return errors.New("Topic name is illegal: " + problem)
	}
	for _, other := range t.allTopics {
		if other != name && strings.ReplaceAll(other, ".", "_") == strings.ReplaceAll(name, ".", "_") {
			return fmt.Errorf("Topic '%s' collides with existing topics: %s", name, other)
		}
	}
	return nil
}

// appendPartitions adds partitions to a and returns the data for the topic's znode. It fails if a controller
// would reject that data.
func appendPartitions(a znode.Assignment, replicas [][]int32) ([]byte, error) {
	for _, ids := range replicas {
		next := int32(len(a.Partitions))
		if a.Partitions[next] != nil {
			return nil, errors.New("partitions should be a consecutive 0-based integer sequence")
		}
		a.Partitions[next] = convertIDs[meta.NodeID](ids)
	}
	body := a.Encode()
	_, err := znode.DecodeAssignment(body)
	return body, err
}

func (t *zkTopics) list(_ context.Context, name string) error {
	if slices.Contains(t.markedForDeletion, name) {
		name += " - marked for deletion"
	}
	fmt.Fprintln(t.Out, name)
	return nil
}

func (t *zkTopics) delete(ctx context.Context, name string) error {
	if meta.IsInternalTopic(name) {
		return fmt.Errorf("Topic %s is a kafka internal topic and is not allowed to be marked for deletion.", name)
	}
	switch err := t.zk.CreateWithParents(ctx, znode.DeleteTopicPath(name), nil); {
	case zkclient.CodeOf(err) == jute.NodeExists:
		fmt.Fprintf(t.Out, "Topic %s is already marked for deletion.\n", name)
	case err != nil:
		return fmt.Errorf("Error while deleting topic %s: %w", name, err)
	default:
		fmt.Fprintf(t.Out, "Topic %s is marked for deletion.\n", name)
		fmt.Fprintln(t.Out, "Note: This will have no impact if delete.topic.enable is not set to true.")
	}
	return nil
}

func (t *zkTopics) alter(ctx context.Context, name string) error {
	if t.Has("config", "delete-config") {
		if err := t.alterConfig(ctx, znode.Entity{Type: znode.Topics, Name: name}); err != nil {
			return err
		}
	}
	if !t.Has("partitions") {
		return nil
	}
	if meta.IsInternalTopic(name) {
		return fmt.Errorf("The number of partitions for the internal topic %s cannot be changed.", name)
	}
	fmt.Fprintln(t.Out, "WARNING: If partitions are increased for a topic that has a key, the partition logic or ordering of the messages will be affected")
	a, version, err := t.zk.readTopicAssignment(ctx, name)
	if err != nil {
		return err
	}
	replicas, err := t.replicasOfNewPartitions(name, len(a.Partitions), len(a.Partitions[0])-len(a.Adding[0]))
	if err != nil {
		return err
	}
	body, err := appendPartitions(a, replicas)
	if err == nil {
		_, err = t.zk.Set(ctx, znode.TopicPath(name), body, version)
	}
	if err == nil {
		fmt.Fprintln(t.Out, "Adding partitions succeeded!")
	}
	return err
}

func (t *zkTopics) alterConfig(ctx context.Context, e znode.Entity) error {
	known := t.zk.validator.DescribeTopic(nil, config.Dynamic{})
	for _, key := range t.AllValues("delete-config") {
		if !slices.ContainsFunc(known, func(entry config.Entry) bool { return entry.Key.Name == key }) {
			return fmt.Errorf("Unknown topic config name: %s", key)
		}
	}
	fmt.Fprintln(t.Out, "WARNING: Altering topic configuration from this script has been deprecated and may be removed in future releases.\n"+
		"         Going forward, please use kafka-configs.sh for this functionality")
	if err := t.zk.alterConfig(ctx, e, t.configs, t.AllValues("delete-config")); err != nil {
		return err
	}
	fmt.Fprintf(t.Out, "Updated config for topic %s.\n", e.Name)
	return nil
}

// replicasOfNewPartitions returns the replicas of the partitions that --alter adds to the topic name.
// existing is the topic's current number of partitions, and factor its replication factor.
func (t *zkTopics) replicasOfNewPartitions(name string, existing, factor int) ([][]int32, error) {
	total, totalErr := t.Int("partitions", 0)
	given, err := parseAssignment(t.ValueOr("replica-assignment", ""))
	switch {
	case totalErr != nil || err != nil:
		return nil, cmp.Or(totalErr, err)
	case total <= existing:
		return nil, fmt.Errorf("The number of partitions for a topic can only be increased. Topic %s currently has %d partitions, %d would not be an increase.", name, existing, total)
	case given == nil:
		return placeReplicas(t.Options, t.brokers, total-existing, factor)
	case len(given) != total || len(given[0]) != factor:
		return nil, fmt.Errorf("--replica-assignment must list all %d partitions, with %d replicas each.",
			total, factor)
	}
	live := brokerIDs(t.brokers)
	for i := existing; i < total; i++ {
		if slices.ContainsFunc(given[i], func(id int32) bool { return !slices.Contains(live, id) }) {
			return nil, fmt.Errorf("Some brokers specified for partition id %d are not available. Specified brokers: %s, available brokers: %s.", i, cli.Join(given[i], ", "), cli.Join(live, ", "))
		}
	}
	return given[existing:], nil
}

func (t *zkTopics) describe(ctx context.Context, name string) error {
	view, err := t.readTopicView(ctx, name)
	if kafkazk.IsMissing(err) {
		fmt.Fprintf(t.Out, "Topic %s doesn't exist!\n", name)
		return nil
	}
	values, configErr := t.zk.formatConfig(ctx, znode.Entity{Type: znode.Topics, Name: name})
	if err := cmp.Or(err, configErr); err != nil {
		return err
	}
	deletionSuffix := ""
	if slices.Contains(t.markedForDeletion, name) {
		deletionSuffix = "\tMarkedForDeletion: true"
	}
	unfiltered := !t.Has("under-replicated-partitions", "unavailable-partitions", "topics-with-overrides")
	if unfiltered || t.Has("topics-with-overrides") && len(values) > 0 {
		writeTopic(t.Out, view, values+deletionSuffix)
	}
	live := brokerIDs(t.brokers)
	for _, p := range view.partitions {
		underReplicated := t.Has("under-replicated-partitions") && len(p.isr) < len(p.replicas)
		unavailable := t.Has("unavailable-partitions") && !slices.Contains(live, p.leader)
		if unfiltered || underReplicated || unavailable {
			fmt.Fprintln(t.Out, p.format(name)+deletionSuffix)
		}
	}
	return nil
}

// addJSON lists or describes a topic in the same form as with --bootstrap-server.
func (t *zkTopics) addJSON(ctx context.Context, name string) error {
	if t.Has("list") {
		t.AddJSON(topicNameJSON(name))
		return nil
	}
	view, err := t.readTopicView(ctx, name)
	values, _, configErr := t.zk.readConfig(ctx, znode.Entity{Type: znode.Topics, Name: name})
	if err := cmp.Or(err, configErr); err != nil {
		return err
	}
	live := map[int32]bool{}
	for _, id := range brokerIDs(t.brokers) {
		live[id] = true
	}
	run := &topicsRun{Env: t.Env, Options: t.Options}
	run.addTopicJSON(view, znodeConfigJSON(values), live)
	return nil
}

func (t *zkTopics) readTopicView(ctx context.Context, name string) (*topicView, error) {
	a, _, err := t.zk.readTopicAssignment(ctx, name)
	if err != nil {
		return nil, err
	}
	view := &topicView{name: name, id: a.TopicID}
	var paths []string
	for _, number := range slices.Sorted(maps.Keys(a.Partitions)) {
		p := partitionView{number: number, leader: -1, replicas: convertIDs[int32](a.Partitions[number])}
		view.partitions, paths = append(view.partitions, p), append(paths, znode.PartitionStatePath(name, number))
	}
	states, err := t.zk.ReadZnodes(ctx, paths...)
	for i, path := range paths {
		if n, exists := states[path]; exists {
			s, err := znode.DecodePartitionState(n.Data)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", path, err)
			}
			view.partitions[i].leader, view.partitions[i].isr = int32(s.Leader), convertIDs[int32](s.ISR)
		}
	}
	return view, err
}
