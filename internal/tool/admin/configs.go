package admin

import (
	"context"
	"errors"
	"fmt"
	"sort"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kafkazk"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

func configsSpec() *opt.Spec {
	return &opt.Spec{
		About: "This tool helps to manipulate and describe entity config for a topic, client, user, broker, ip, client-metrics or group",
		Flags: []opt.Flag{
			opt.Value("bootstrap-server", "host:port,...", "The brokers to connect to."),
			opt.Value("bootstrap-controller", "host:port,...", "The controllers to connect to, instead of brokers."),
			zooKeeperFlag(),
			kafkazk.TLSFlag(),
			{Name: "force", Help: "Ignored; accepted for compatibility."},
			opt.Value("command-config", "file", "Properties file for the admin client."),
			{Name: "describe", Help: "Show an entity's configuration."},
			{Name: "all", Help: "With --describe: show all configs, including static and default values."},
			cli.JSONFlag("describe"),
			{Name: "alter", Help: "Change an entity's configuration."},
			opt.Values("add-config", "k=v,k=[v,v]", "Comma-separated list of configs to set. Enclose a value that contains commas in square brackets."),
			opt.Target("add-config-file", "file", "Properties file with the configs to set."),
			opt.Values("delete-config", "k,k", "Comma-separated list of configs to remove."),
			opt.Values("entity-type", "type", "The entity type: topics, clients, users, brokers, broker-loggers, ips, client-metrics or groups."),
			opt.Values("entity-name", "name", "The entity's name. For a user and a client together, give one after each --entity-type."),
			{Name: "entity-default", Help: "Select the default entity instead of a named one, for users, clients, brokers or ips."},
			opt.Target("topic", "topic", "Select this topic."),
			opt.Target("client", "id", "Select this client ID."),
			{Name: "client-defaults", Help: "Select the defaults for all client IDs."},
			opt.Target("user", "name", "Select this user."),
			{Name: "user-defaults", Help: "Select the defaults for all users."},
			opt.Target("broker", "id", "Select this broker."),
			{Name: "broker-defaults", Help: "Select the defaults for all brokers."},
			opt.Target("broker-logger", "id", "Select the log levels of this broker."),
			opt.Target("ip", "address", "Select this client IP address."),
			{Name: "ip-defaults", Help: "Select the defaults for all IP addresses."},
			opt.Target("group", "id", "Select this group."),
			opt.Target("client-metrics", "name", "Select this client metrics subscription."),
		},
	}
}

// entity is the owner of a configuration, such as a topic or a broker. If neither hasName nor isDefault is
// set, it stands for all entities of its kind.
type entity struct {
	kind      string // plural, as --entity-type spells it
	name      string
	hasName   bool
	isDefault bool
}

// configsRun is one run of kafka-configs.
type configsRun struct {
	*cli.Env
	*opt.Options
	client     *kgo.Client
	controller *kclient.Controller // the active controller with --bootstrap-controller; otherwise nil
	entities   []entity            // one entity, or a user and a client
}

// Configs is kafka-configs.
func Configs(env *cli.Env, args []string) int {
	spec := configsSpec()
	o, err := env.Parse(spec, args)
	if err != nil {
		fmt.Fprintln(env.Err, err)
		return 1
	}
	if code := env.HandleHelpAndVersion(spec, o, args); code >= 0 {
		return code
	}
	if o.Count("describe", "alter") != 1 {
		return env.PrintUsageError(spec, "Command must include exactly one action: --describe, --alter")
	}
	entities, err := checkConfigsOptions(o)
	if err != nil {
		fmt.Fprintln(env.Err, err)
		return 1
	}
	if hasSurplusEntityNames(o) {
		fmt.Fprintln(env.Err, "Warning: ignoring each --entity-name or --entity-default that has no --entity-type of its own.")
	}
	if o.Has("zookeeper") {
		return configsOnZooKeeper(&configsRun{Env: env, Options: o, entities: entities})
	}
	p, client, err := connectForConfigs(env, o)
	if err != nil {
		fmt.Fprintln(env.Err, err)
		return 1
	}
	defer client.Close()
	ctx, cancel := kclient.APITimeoutContext(p)
	defer cancel()
	c := &configsRun{Env: env, Options: o, client: client, entities: entities}
	if o.Has("bootstrap-controller") {
		c.controller, err = kclient.ActiveController(ctx, client)
	}
	switch {
	case err != nil:
	case o.Has("describe"):
		err = c.describe(ctx)
	default:
		err = c.alter(ctx)
	}
	var optErr *opt.Error
	switch {
	case err == nil:
		return 0
	case errors.As(err, &optErr):
		fmt.Fprintln(env.Err, err)
	default:
		fmt.Fprintf(env.Err, "Error while executing config command with args '%s'\n%s\n", redactArgs(args),
			java.Throwable(err, "configs"))
	}
	return 1
}

// redactArgs joins a command line for an error message, and hides everything after an "=" in each argument.
// It hides all values, not only secrets, because the key of a secret would not be recognized if it were
// misspelled.
func redactArgs(args []string) string {
	shown := make([]string, len(args))
	for i, arg := range args {
		if key, _, ok := strings.Cut(arg, "="); ok {
			arg = key + "=[hidden]"
		}
		shown[i] = arg
	}
	return strings.Join(shown, " ")
}

// connectForConfigs connects to the brokers, or to the controllers that --bootstrap-controller names.
func connectForConfigs(env *cli.Env, o *opt.Options) (kclient.Props, *kgo.Client, error) {
	if !o.Has("bootstrap-controller") {
		return kclient.AdminFromOptions(env, o)
	}
	p, err := kclient.LoadOptionalProps(env.Err, o.ValueOr("command-config", ""))
	if err != nil {
		return nil, nil, errors.New(java.Message(err, ""))
	}
	client, err := kclient.ConnectControllers(env, o.ValueOr("bootstrap-controller", ""), p)
	if err != nil {
		return nil, nil, fmt.Errorf("Failed to create new KafkaAdminClient\n%w", err)
	}
	return p, client, nil
}

// entityShorthand is an option that gives an entity's type and name at once. For example, --topic t is short
// for --entity-type topics --entity-name t.
type entityShorthand struct{ flag, kind string }

func entityShorthands() []entityShorthand {
	return []entityShorthand{
		{"topic", "topics"},
		{"client", "clients"},
		{"user", "users"},
		{"broker", "brokers"},
		{"broker-logger", "broker-loggers"},
		{"ip", "ips"},
		{"client-metrics", "client-metrics"},
		{"group", "groups"},
	}
}

// parseEntities returns the entities on the command line. The nth --entity-type is paired with the nth
// --entity-name or --entity-default. Entities given by shorthand options come last.
func parseEntities(o *opt.Options) []entity {
	var all []entity
	for _, kind := range o.AllValues("entity-type") {
		all = append(all, entity{kind: kind})
	}
	names, order := o.AllValues("entity-name"), o.Occurrences("entity-name", "entity-default")
	for i := range all {
		if i < len(order) && order[i] == "entity-name" {
			all[i].name, all[i].hasName, names = names[0], true, names[1:]
		} else if o.Has("entity-default") {
			all[i].isDefault = true
		}
	}
	for _, s := range entityShorthands() {
		if o.Has(s.flag) {
			all = append(all, entity{kind: s.kind, name: o.ValueOr(s.flag, ""), hasName: true})
		}
		if o.Has(s.flag + "-defaults") {
			all = append(all, entity{kind: s.kind, isDefault: true})
		}
	}
	return all
}

// hasSurplusEntityNames reports whether parseEntities leaves a name or a default unpaired.
func hasSurplusEntityNames(o *opt.Options) bool {
	return len(o.Occurrences("entity-name", "entity-default")) > len(o.AllValues("entity-type"))
}

const entityKinds = "broker-loggers, topics, clients, users, brokers, ips, client-metrics, groups"

// checkConfigsOptions validates the command line and returns its entities.
func checkConfigsOptions(o *opt.Options) ([]entity, error) {
	entities := parseEntities(o)
	if len(entities) == 0 {
		return nil, errors.New("At least one entity type must be specified")
	}
	if err := checkZKConfigsOptions(o, entities); err != nil {
		return nil, err
	}
	seen := make(map[string]bool)
	for _, e := range entities {
		if !strings.Contains(", "+entityKinds+",", ", "+e.kind+",") {
			return nil, fmt.Errorf("Invalid entity type %s, the entity type must be one of %s with a --bootstrap-server or --bootstrap-controller argument", e.kind, entityKinds)
		}
		if seen[e.kind] {
			return nil, fmt.Errorf("Duplicate entity type(s) specified: %s", e.kind)
		}
		seen[e.kind] = true
	}
	if len(entities) > 1 && !(len(entities) == 2 && seen["users"] && seen["clients"]) {
		return nil, errors.New("Only 'users' and 'clients' entity types may be specified together")
	}
	if !o.Has("bootstrap-server", "bootstrap-controller", "zookeeper") {
		return nil, errors.New("Either --bootstrap-server or --bootstrap-controller must be specified.")
	}
	if o.Has("bootstrap-server") && o.Has("bootstrap-controller") {
		return nil, errors.New("Only one of --bootstrap-server or --bootstrap-controller can be specified.")
	}
	for _, e := range entities {
		if err := checkEntity(o, e); err != nil {
			return nil, err
		}
	}
	if o.Has("alter") && hasSurplusEntityNames(o) {
		return nil, errors.New("An entity name must be specified for every entity type")
	}
	if o.Has("alter") && !o.Has("add-config", "add-config-file", "delete-config") {
		return nil, errors.New("At least one of --add-config, --add-config-file, or --delete-config must be specified with --alter")
	}
	if o.Has("add-config") && o.Has("add-config-file") {
		return nil, errors.New("Only one of --add-config or --add-config-file must be specified")
	}
	return entities, nil
}

func checkEntity(o *opt.Options, e entity) error {
	if e.hasName && (e.kind == "brokers" || e.kind == "broker-loggers") {
		if _, err := strconv.ParseInt(e.name, 10, 32); err != nil {
			return fmt.Errorf("The entity name for %s must be a valid integer broker id, but it is: %s", e.kind,
				e.name)
		}
	}
	if !o.Has("alter") {
		if e.kind == "broker-loggers" && !e.hasName {
			return fmt.Errorf("An entity name must be specified with --describe of %s", e.kind)
		}
		return nil
	}
	switch e.kind {
	case "topics", "broker-loggers", "client-metrics", "groups":
		if !e.hasName {
			return fmt.Errorf("An entity name must be specified with --alter of %s", e.kind)
		}
	default:
		if !e.hasName && !e.isDefault {
			return fmt.Errorf("An entity-name or default entity must be specified with --alter of users, clients, brokers or ips")
		}
	}
	return nil
}

// setting is a config key and the value to set it to.
type setting struct{ key, value string }

// settingsToAdd returns the settings in --add-config or --add-config-file, sorted by key.
func (c *configsRun) settingsToAdd() ([]setting, error) {
	var list []setting
	if file := c.ValueOr("add-config-file", ""); file != "" {
		p, err := kclient.ReadUnresolvedProps(c.Err, file)
		if err != nil {
			return nil, err
		}
		for k, v := range p {
			list = append(list, setting{k, v})
		}
	}
	for _, text := range c.AllValues("add-config") {
		more, err := parseSettings(text)
		if err != nil {
			return nil, err
		}
		list = append(list, more...)
	}
	sort.SliceStable(list, func(i, j int) bool { return list[i].key < list[j].key })
	return list, convertUnits(list)
}

// parseSettings parses k=v,k=[v,v]. Commas inside brackets belong to the value. In the pattern of a rule
// for topics, so do those inside braces.
func parseSettings(text string) ([]setting, error) {
	var list []setting
	depth, start := 0, 0
	addSettingEndingAt := func(end int) error {
		part := strings.TrimSpace(text[start:end])
		if part == "" {
			return nil
		}
		k, v, ok := strings.Cut(part, "=")
		if !ok {
			return opt.Errorf("Invalid entity config: all configs to be added must be in the format \"key=val\" or  \"key=[val1,val2]\" to group values which contain commas.")
		}
		v = strings.TrimSpace(v)
		isEnclosed := strings.HasPrefix(v, "[") && strings.HasSuffix(v, "]")
		if isEnclosed && (!beginsWithTopicPattern(part) || isOneBracket(v)) {
			v = v[1 : len(v)-1]
		}
		list = append(list, setting{strings.TrimSpace(k), v})
		return nil
	}
	for i := 0; i < len(text); i++ {
		switch {
		case text[i] == '[', text[i] == '{' && beginsWithTopicPattern(text[start:]):
			depth++
		case text[i] == ']', text[i] == '}' && beginsWithTopicPattern(text[start:]):
			depth--
		case text[i] == ',' && depth <= 0:
			if err := addSettingEndingAt(i); err != nil {
				return nil, err
			}
			start = i + 1
		}
	}
	return list, addSettingEndingAt(len(text))
}

// keysToDelete returns the keys in --delete-config.
func (c *configsRun) keysToDelete() []string {
	var keys []string
	for _, text := range c.AllValues("delete-config") {
		for k := range strings.SplitSeq(text, ",") {
			k = strings.TrimSpace(k)
			if k != "" {
				keys = append(keys, k)
			}
		}
	}
	return keys
}

func (c *configsRun) alter(ctx context.Context) error {
	add, err := c.settingsToAdd()
	if err != nil {
		return err
	}
	e := c.entities[len(c.entities)-1]
	switch c.entities[0].kind {
	case "users", "clients", "ips":
		err = c.alterQuotasAndScram(ctx, add, c.keysToDelete())
	default:
		err = c.alterResourceConfigs(ctx, c.entities[0], add, c.keysToDelete())
	}
	if err != nil {
		return err
	}
	reviewConfigKeys(c.Env, c.entities[0].kind, add, c.keysToDelete())
	if e.kind == "brokers" {
		reviewTopicRules(c.Env, add, c.keysToDelete())
	}
	for _, other := range c.entities {
		if other.kind == "clients" { // Apache's message names only the client of a user and client pair.
			e = other
		}
	}
	if e.isDefault {
		fmt.Fprintf(c.Out, "Completed updating default config for %s in the cluster.\n", e.kind)
		return nil
	}
	fmt.Fprintf(c.Out, "Completed updating config for %s %s.\n", strings.TrimSuffix(e.kind, "s"), e.name)
	return nil
}
