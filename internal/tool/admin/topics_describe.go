package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sort"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/javahash"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
)

// topicView is a topic as --describe shows it.
type topicView struct {
	name       string
	id         [16]byte
	partitions []partitionView
	configs    []kmsg.DescribeConfigsResponseResourceConfig
}

type partitionView struct {
	number, leader    int32
	replicas, isr     []int32
	adding, removing  []int32
	elr, lastKnownELR []int32
	hasELR            bool // the server reported elr and lastKnownELR
}

func (t *topicsRun) describe(ctx context.Context) error {
	limit, err := t.Int("partition-size-limit-per-response", 2000)
	if err != nil {
		return err
	}
	var views []topicView
	if t.Has("topic-id") {
		views, err = t.describeByID(ctx, limit)
	} else {
		var names []string
		if names, err = t.requireMatchingTopics(ctx); err == nil && len(names) > 0 {
			views, err = describeTopics(ctx, t.client, names, limit)
		}
	}
	if err != nil || len(views) == 0 {
		return err
	}
	if err := addTopicConfigs(ctx, t.client, views); err != nil {
		return err
	}
	if err := addReassignments(ctx, t.client, views); err != nil {
		return err
	}
	live, err := liveBrokers(ctx, t.client)
	if err != nil {
		return err
	}
	for i := range views {
		t.printTopic(&views[i], live)
	}
	return nil
}

func (t *topicsRun) describeByID(ctx context.Context, limit int) ([]topicView, error) {
	text := t.ValueOr("topic-id", "")
	id, err := cli.ParseUUID(text)
	if err != nil {
		return nil, err
	}
	req := kmsg.NewPtrMetadataRequest()
	resp, err := req.RequestWith(ctx, t.client)
	if err != nil {
		return nil, err
	}
	for _, topic := range resp.Topics {
		if topic.TopicID == id && topic.Topic != nil {
			return describeTopics(ctx, t.client, []string{*topic.Topic}, limit)
		}
	}
	if t.Has("if-exists") {
		return nil, nil
	}
	return nil, fmt.Errorf("TopicId '%s' does not exist as expected", text)
}

// describeTopics describes topics with DescribeTopicPartitions requests, each for at most limit partitions.
// It falls back to a Metadata request on older servers.
func describeTopics(ctx context.Context, client *kgo.Client, names []string, limit int) ([]topicView, error) {
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	req.ResponsePartitionLimit = int32(limit)
	for _, n := range names {
		topic := kmsg.NewDescribeTopicPartitionsRequestTopic()
		topic.Topic = n
		req.Topics = append(req.Topics, topic)
	}
	var views []topicView
	for {
		resp, err := req.RequestWith(ctx, client)
		if errors.Is(err, kerr.UnsupportedVersion) || java.IsUnsupported(err) {
			return describeByMetadata(ctx, client, names)
		}
		if err != nil {
			return nil, err
		}
		for i := range resp.Topics {
			if err := java.ErrorFor(resp.Topics[i].ErrorCode, nil); err != nil {
				return nil, err
			}
			views = appendTopicPage(views, &resp.Topics[i])
		}
		next := resp.NextCursor
		if next == nil {
			break
		}
		cursor := kmsg.NewDescribeTopicPartitionsRequestCursor()
		cursor.Topic, cursor.Partition = next.Topic, next.Partition
		req.Cursor = &cursor
	}
	sort.Slice(views, func(i, j int) bool { return views[i].name < views[j].name })
	return views, nil
}

// appendTopicPage adds one topic of a DescribeTopicPartitions response to views. If the previous response
// ended with the same topic, the partitions are appended to that topic's view.
func appendTopicPage(views []topicView, topic *kmsg.DescribeTopicPartitionsResponseTopic) []topicView {
	name := nullable.ValueOr(topic.Topic, "")
	if len(views) == 0 || views[len(views)-1].name != name {
		views = append(views, topicView{name: name, id: topic.TopicID})
	}
	v := &views[len(views)-1]
	for _, p := range topic.Partitions {
		v.partitions = append(v.partitions, partitionView{
			number: p.Partition, leader: p.LeaderID,
			replicas: p.Replicas, isr: p.ISR, elr: p.EligibleLeaderReplicas, lastKnownELR: p.LastKnownELR,
			hasELR: true,
		})
	}
	return views
}

func describeByMetadata(ctx context.Context, client *kgo.Client, names []string) ([]topicView, error) {
	req := kmsg.NewPtrMetadataRequest()
	for _, n := range names {
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = new(n)
		req.Topics = append(req.Topics, topic)
	}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	var views []topicView
	for _, topic := range resp.Topics {
		if err := java.ErrorFor(topic.ErrorCode, nil); err != nil {
			return nil, err
		}
		v := topicView{name: *topic.Topic, id: topic.TopicID}
		for _, p := range topic.Partitions {
			v.partitions = append(v.partitions, partitionView{
				number: p.Partition, leader: p.Leader,
				replicas: p.Replicas, isr: p.ISR,
			})
		}
		sort.Slice(v.partitions, func(i, j int) bool { return v.partitions[i].number < v.partitions[j].number })
		views = append(views, v)
	}
	sort.Slice(views, func(i, j int) bool { return views[i].name < views[j].name })
	return views, nil
}

// addTopicConfigs fills in the topics' configs, in the order that Apache's tool prints them.
func addTopicConfigs(ctx context.Context, client *kgo.Client, views []topicView) error {
	req := kmsg.NewPtrDescribeConfigsRequest()
	byName := make(map[string]*topicView)
	for i := range views {
		r := kmsg.NewDescribeConfigsRequestResource()
		r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeTopic, views[i].name
		req.Resources = append(req.Resources, r)
		byName[views[i].name] = &views[i]
	}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, r := range resp.Resources {
		if err := java.ErrorFor(r.ErrorCode, r.ErrorMessage); err != nil {
			return err
		}
		if v := byName[r.ResourceName]; v != nil {
			v.configs = inJavaHashOrder(r.Configs)
		}
	}
	return nil
}

// inJavaHashOrder sorts configs into the iteration order of a Java HashMap. Apache's tool prints them in that
// order, and scripts compare whole lines.
func inJavaHashOrder(
	configs []kmsg.DescribeConfigsResponseResourceConfig,
) []kmsg.DescribeConfigsResponseResourceConfig {
	javahash.SortAsMap(configs, func(c kmsg.DescribeConfigsResponseResourceConfig) string { return c.Name })
	return configs
}

// addReassignments fills in the replicas that are being added and removed, if the server supports the
// request and the user may describe the cluster.
func addReassignments(ctx context.Context, client kmsg.Requestor, views []topicView) error {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.TimeoutMillis = 30000
	byName := make(map[string]*topicView)
	for i := range views {
		topic := kmsg.NewListPartitionReassignmentsRequestTopic()
		topic.Topic = views[i].name
		for _, p := range views[i].partitions {
			topic.Partitions = append(topic.Partitions, p.number)
		}
		req.Topics = append(req.Topics, topic)
		byName[views[i].name] = &views[i]
	}
	resp, err := req.RequestWith(ctx, client)
	if java.IsUnsupported(err) {
		return nil
	}
	if err != nil {
		return err
	}
	if resp.ErrorCode == kerr.ClusterAuthorizationFailed.Code || resp.ErrorCode == kerr.UnsupportedVersion.Code {
		return nil
	}
	if err := java.ErrorFor(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return err
	}
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			v := byName[topic.Topic]
			for i := range v.partitions {
				if v.partitions[i].number == p.Partition {
					v.partitions[i].adding, v.partitions[i].removing = p.AddingReplicas, p.RemovingReplicas
				}
			}
		}
	}
	return nil
}

func liveBrokers(ctx context.Context, client *kgo.Client) (map[int32]bool, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	live := make(map[int32]bool)
	for _, b := range resp.Brokers {
		live[b.NodeID] = true
	}
	return live, nil
}

// printTopic prints the topic's header line, its partitions, or both, depending on the filter options.
func (t *topicsRun) printTopic(v *topicView, live map[int32]bool) {
	if t.WantsJSON() {
		t.addTopicJSON(v, v.overridesJSON(), live)
		return
	}
	filtered := t.filtersPartitions()
	overrides := v.formatOverrides()
	onlyOverrides := t.Has("topics-with-overrides")
	if !filtered && (!onlyOverrides || overrides != "") {
		writeTopic(t.Out, v, overrides)
	}
	if onlyOverrides {
		return
	}
	for i := range v.partitions {
		p := &v.partitions[i]
		if !filtered || t.matchesFilter(v, p, live) {
			writePartition(t.Out, v.name, p)
		}
	}
}

func (t *topicsRun) filtersPartitions() bool {
	return t.Has("under-replicated-partitions", "unavailable-partitions",
		"under-min-isr-partitions", "at-min-isr-partitions")
}

func (t *topicsRun) matchesFilter(v *topicView, p *partitionView, live map[int32]bool) bool {
	underReplicated := t.Has("under-replicated-partitions") && len(p.isr) < len(p.replicas)-len(p.adding)
	unavailable := t.Has("unavailable-partitions") && !live[p.leader]
	underMinISR := t.Has("under-min-isr-partitions") && len(p.isr) < v.minISR()
	atMinISR := t.Has("at-min-isr-partitions") && len(p.isr) == v.minISR()
	return underReplicated || unavailable || underMinISR || atMinISR
}

func (v *topicView) minISR() int {
	for _, c := range v.configs {
		if c.Name == "min.insync.replicas" && c.Value != nil {
			n, _ := strconv.Atoi(*c.Value)
			return n
		}
	}
	return 1
}

// formatOverrides returns the configs that do not come from Kafka's defaults, as comma-separated key=value
// pairs.
func (v *topicView) formatOverrides() string {
	var words []string
	for _, c := range v.configs {
		if c.Source != kmsg.ConfigSourceDefaultConfig && c.Value != nil {
			words = append(words, c.Name+"="+*c.Value)
		}
	}
	return strings.Join(words, ",")
}

func writeTopic(w io.Writer, v *topicView, overrides string) {
	fmt.Fprintf(w, "Topic: %s", v.name)
	if v.id != [16]byte{} {
		fmt.Fprintf(w, "\tTopicId: %s", cli.FormatUUID(v.id))
	}
	replicas := 0
	if len(v.partitions) > 0 {
		replicas = len(v.partitions[0].replicas)
	}
	fmt.Fprintf(w, "\tPartitionCount: %d\tReplicationFactor: %d\tConfigs: %s\n", len(v.partitions), replicas,
		overrides)
}

// format returns the columns that are common to the output with and without --zookeeper.
func (p *partitionView) format(topic string) string {
	leader := "none"
	if p.leader >= 0 {
		leader = strconv.Itoa(int(p.leader))
	}
	return fmt.Sprintf("\tTopic: %s\tPartition: %d\tLeader: %s\tReplicas: %s\tIsr: %s",
		topic, p.number, leader, cli.JoinIDs(p.replicas), cli.JoinIDs(p.isr))
}

func writePartition(w io.Writer, topic string, p *partitionView) {
	fmt.Fprint(w, p.format(topic))
	if len(p.adding) > 0 || len(p.removing) > 0 {
		fmt.Fprintf(w, "\tAdding Replicas: %s\tRemoving Replicas: %s", cli.JoinIDs(p.adding), cli.JoinIDs(p.removing))
	}
	if p.hasELR {
		fmt.Fprintf(w, "\tElr: %s\tLastKnownElr: %s\n", cli.JoinIDs(p.elr), cli.JoinIDs(p.lastKnownELR))
		return
	}
	fmt.Fprint(w, "\tElr: N/A\tLastKnownElr: N/A\n")
}
