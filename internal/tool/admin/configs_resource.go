package admin

import (
	"context"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
)

// resourceType returns the config resource type for an entity type.
func resourceType(kind string) kmsg.ConfigResourceType {
	switch kind {
	case "topics":
		return kmsg.ConfigResourceTypeTopic
	case "brokers":
		return kmsg.ConfigResourceTypeBroker
	case "broker-loggers":
		return kmsg.ConfigResourceTypeBrokerLogger
	case "client-metrics":
		return 16 // CLIENT_METRICS
	}
	return 32 // GROUP
}

// requestForEntity sends a request about one entity to the node that must handle it. A request about a node's
// configs or loggers goes to that node. The exception is a change of a node's configs with
// --bootstrap-controller, which goes to the active controller.
func (c *configsRun) requestForEntity(
	ctx context.Context, e entity, req kmsg.Request,
) (kmsg.Response, error) {
	id, err := strconv.ParseInt(e.name, 10, 32)
	if err != nil || e.kind != "brokers" && e.kind != "broker-loggers" {
		return c.Request(ctx, req)
	}
	if c.controller == nil {
		return kclient.Broker{Client: c.client, ID: int32(id)}.Request(ctx, req)
	}
	if e.kind == "broker-loggers" || req.Key() == kmsg.DescribeConfigs.Int16() {
		// This replaces the active controller in c.controller with the node that the entity names. That is safe,
		// because any further requests of this run only read, and every controller serves reads.
		if c.controller, err = kclient.ControllerWithID(ctx, c.client, int32(id)); err != nil {
			return nil, err
		}
	}
	return c.Request(ctx, req)
}

// Request sends req to c.controller if --bootstrap-controller was given, and otherwise to a broker that the
// client picks.
func (c *configsRun) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if c.controller != nil {
		return c.controller.Request(ctx, req)
	}
	return c.client.Request(ctx, req)
}

func (c *configsRun) alterResourceConfigs(
	ctx context.Context, e entity, add []setting, remove []string,
) error {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	r := kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceType, r.ResourceName = resourceType(e.kind), e.name
	for _, s := range add {
		config := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		config.Name, config.Op, config.Value = s.key, kmsg.IncrementalAlterConfigOpSet, new(s.value)
		r.Configs = append(r.Configs, config)
	}
	for _, k := range remove {
		config := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		config.Name, config.Op = k, kmsg.IncrementalAlterConfigOpDelete
		r.Configs = append(r.Configs, config)
	}
	req.Resources = append(req.Resources, r)
	resp, err := c.sendConfigChange(ctx, e, req)
	if err != nil {
		return err
	}
	for _, r := range resp.(*kmsg.IncrementalAlterConfigsResponse).Resources {
		if err := java.ErrorFor(r.ErrorCode, r.ErrorMessage); err != nil {
			return err
		}
	}
	return nil
}

func (c *configsRun) describe(ctx context.Context) error {
	switch c.entities[0].kind {
	case "users", "clients", "ips":
		return c.describeQuotas(ctx)
	}
	e := c.entities[0]
	if e.hasName || e.isDefault {
		if e.hasName {
			ok, err := c.entityExists(ctx, e)
			if err != nil {
				return err
			}
			if !ok {
				fmt.Fprintf(c.Out, "The %s '%s' doesn't exist and doesn't have dynamic config.\n",
					strings.TrimSuffix(e.kind, "s"), e.name)
				return nil
			}
		}
		return c.describeResourceConfigs(ctx, e)
	}
	names, err := c.listEntityNames(ctx, e.kind)
	if err != nil && !java.IsUnsupported(err) {
		return err
	}
	for _, n := range names {
		if err := c.describeResourceConfigs(ctx, entity{kind: e.kind, name: n, hasName: true}); err != nil {
			return err
		}
	}
	if e.kind == "brokers" {
		return c.describeResourceConfigs(ctx, entity{kind: e.kind, isDefault: true})
	}
	return nil
}

// canList reports whether the server can list the entities of a kind. A controller can list only nodes, that
// is, the kinds brokers and broker-loggers.
func (c *configsRun) canList(kind string) bool {
	return c.controller == nil || kind == "brokers" || kind == "broker-loggers"
}

// entityExists reports whether the entity exists or has a configuration. If the server cannot list entities
// of its kind, the entity is assumed to exist.
func (c *configsRun) entityExists(ctx context.Context, e entity) (bool, error) {
	if e.kind == "broker-loggers" || !c.canList(e.kind) {
		return true, nil
	}
	names, err := c.listEntityNames(ctx, e.kind)
	if java.IsUnsupported(err) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	if slices.Contains(names, e.name) {
		return true, nil
	}
	if e.kind == "groups" {
		return groupExists(ctx, c.client, e.name)
	}
	return false, nil
}

// groupExists reports whether any broker lists the group.
func groupExists(ctx context.Context, client *kgo.Client, id string) (bool, error) {
	if err := kclient.AwaitBrokers(ctx, client); err != nil {
		return false, err
	}
	for _, shard := range client.RequestSharded(ctx, kmsg.NewPtrListGroupsRequest()) {
		if shard.Err != nil {
			return false, kclient.ShardError(shard)
		}
		for _, g := range shard.Resp.(*kmsg.ListGroupsResponse).Groups {
			if g.Group == id {
				return true, nil
			}
		}
	}
	return false, nil
}

// listEntityNames returns the names of all topics, or the IDs of all nodes, if kind is topics, brokers or
// broker-loggers. For other kinds it returns the names of the entities that have a configuration.
func (c *configsRun) listEntityNames(ctx context.Context, kind string) ([]string, error) {
	if !c.canList(kind) {
		return nil, java.ErrorFor(kerr.UnsupportedEndpointType.Code,
			new("Controllers cannot list "+kind+". Use --bootstrap-server, or name one with --entity-name."))
	}
	switch kind {
	case "topics":
		return listTopicNames(ctx, c.client)
	case "brokers", "broker-loggers":
		ids, err := c.nodeIDs(ctx)
		if err != nil {
			return nil, err
		}
		sort.Ints(ids)
		names := make([]string, len(ids))
		for i, id := range ids {
			names[i] = strconv.Itoa(id)
		}
		return names, nil
	}
	req := kmsg.NewPtrListConfigResourcesRequest()
	req.ResourceTypes = []int8{int8(resourceType(kind))}
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, r := range resp.ConfigResources {
		names = append(names, r.Name)
	}
	sort.Strings(names)
	return names, java.ErrorFor(resp.ErrorCode, nil)
}

// nodeIDs returns the IDs of the live brokers or, with --bootstrap-controller, of the controllers.
func (c *configsRun) nodeIDs(ctx context.Context) ([]int, error) {
	var ids []int
	if c.controller != nil {
		nodes, err := kclient.DescribeControllers(ctx, c.controller)
		if err != nil {
			return nil, err
		}
		for _, n := range nodes.Brokers {
			ids = append(ids, int(n.NodeID))
		}
		return ids, nil
	}
	live, err := liveBrokers(ctx, c.client)
	for id := range live {
		ids = append(ids, int(id))
	}
	return ids, err
}

func (c *configsRun) describeResourceConfigs(ctx context.Context, e entity) error {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.IncludeSynonyms = true
	r := kmsg.NewDescribeConfigsRequestResource()
	r.ResourceType, r.ResourceName = resourceType(e.kind), e.name
	req.Resources = append(req.Resources, r)
	resp, err := c.requestForEntity(ctx, e, req)
	if err != nil {
		return err
	}
	for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		if err := java.ErrorFor(r.ErrorCode, r.ErrorMessage); err != nil {
			return err
		}
		if c.WantsJSON() {
			c.AddJSON(resourceConfigsJSON(e, r.Configs, c.Has("all")))
			continue
		}
		c.printHeading(e)
		sort.Slice(r.Configs, func(i, j int) bool { return r.Configs[i].Name < r.Configs[j].Name })
		for i := range r.Configs {
			if c.Has("all") || isSetOnEntity(e, &r.Configs[i]) {
				fmt.Fprintln(c.Out, configLine(&r.Configs[i]))
			}
		}
	}
	return nil
}

func (c *configsRun) printHeading(e entity) {
	if e.isDefault {
		fmt.Fprintf(c.Out, "Default configs for %s in the cluster are:\n", e.kind)
		return
	}
	what := "Dynamic"
	if c.Has("all") {
		what = "All"
	}
	fmt.Fprintf(c.Out, "%s configs for %s %s are:\n", what, strings.TrimSuffix(e.kind, "s"), e.name)
}

// isSetOnEntity reports whether a value is set on the entity itself, and not inherited.
func isSetOnEntity(e entity, c *kmsg.DescribeConfigsResponseResourceConfig) bool {
	switch e.kind {
	case "topics":
		return c.Source == kmsg.ConfigSourceDynamicTopicConfig
	case "brokers":
		if e.isDefault {
			return c.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig
		}
		return c.Source == kmsg.ConfigSourceDynamicBrokerConfig
	case "broker-loggers":
		return true
	case "client-metrics":
		return c.Source == 7 // DYNAMIC_CLIENT_METRICS_CONFIG
	}
	return c.Source == 8 // DYNAMIC_GROUP_CONFIG
}

// shownValue hides the passwords in URLs, which Apache's brokers send.
func shownValue(value *string) string { return printable.RedactURLs(nullable.ValueOr(value, "null")) }

func configLine(c *kmsg.DescribeConfigsResponseResourceConfig) string {
	var synonyms []string
	for _, s := range c.ConfigSynonyms {
		synonyms = append(synonyms, sourceName(s.Source)+":"+s.Name+"="+shownValue(s.Value))
	}
	return fmt.Sprintf("  %s=%s sensitive=%t synonyms={%s}", c.Name, shownValue(c.Value), c.IsSensitive,
		strings.Join(synonyms, ", "))
}

func sourceName(s kmsg.ConfigSource) string {
	switch s {
	case 7:
		return "DYNAMIC_CLIENT_METRICS_CONFIG"
	case 8:
		return "DYNAMIC_GROUP_CONFIG"
	}
	return s.String()
}
