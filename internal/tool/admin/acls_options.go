package admin

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/principal"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kafkazk"
	"github.com/kalda/kalda/internal/tool/opt"
)

func aclSpec() *opt.Spec {
	return &opt.Spec{About: "This tool helps to manage acls on kafka.", Flags: append(adminFlags(), []opt.Flag{
		opt.Value("authorizer-properties", "zookeeper.connect=host:port", "Work on the znodes of ZooKeeper mode."),
		opt.Value("authorizer", "class", "With --authorizer-properties: one of Kafka's own authorizers."),
		kafkazk.TLSFlag(),
		{Name: "add", Help: "Add ACLs."},
		{Name: "remove", Help: "Remove the ACLs given, or all those of the resources if none is."},
		{Name: "list", Help: "List the ACLs of the resources, or all."},
		opt.Value("topic", "name", "A topic, or * for all. Repeatable, as are all resources."),
		opt.Value("group", "name", "A group, or * for all."),
		{Name: "cluster", Help: "The cluster."},
		opt.Value("transactional-id", "id", "A transactional id, or * for all."),
		opt.Value("delegation-token", "id", "A delegation token, or * for all."),
		opt.Value("user-principal", "principal", "A user whose tokens are created or described."),
		opt.Value("resource-pattern-type", "type", "literal (default) or prefixed. To list or remove, also any (both of those) or match (every pattern that applies to the name)."),
		opt.Value("allow-principal", "principal", "Whom to allow, as Type:name; User:* is everybody. Repeatable."),
		opt.Value("deny-principal", "principal", "Whom to deny, whatever else allows them. Repeatable."),
		opt.Value("allow-host", "address", "An address or CIDR block for --allow-principal (default *)."),
		opt.Value("deny-host", "address", "An address or CIDR block for --deny-principal (default *)."),
		opt.Value("operation", "name", "All (default), Read, Write, Create, Delete, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite, CreateTokens, DescribeTokens or TwoPhaseCommit. Repeatable."),
		{Name: "producer", Help: "Write, Describe and Create on topics; Write and Describe on transactional ids."},
		{Name: "idempotent", Help: "With --producer, also IdempotentWrite on the cluster."},
		{Name: "consumer", Help: "Read and Describe on topics, and Read on groups."},
		{Name: "principal", Arity: opt.Optional, Arg: "principal", Help: "List only its ACLs. Repeatable."},
		{Name: "force", Help: "Remove without asking."},
	}...)}
}

func checkACLOptions(o *opt.Options) error {
	switch n := o.Count("bootstrap-server", "bootstrap-controller"); {
	case n > 1:
		return cli.Usagef("Only one of --bootstrap-server or --bootstrap-controller must be specified")
	case n > 0 && o.Has("authorizer-properties", "authorizer"):
		return cli.Usagef("Only one of --bootstrap-server or --authorizer must be specified")
	case n == 0 && !o.Has("authorizer-properties"):
		return cli.Usagef("One of --bootstrap-server or --bootstrap-controller must be specified")
	case o.Count("list", "add", "remove") != 1:
		return cli.Usagef("Command must include exactly one action: --list, --add, --remove. ")
	}
	err := cli.FirstError(
		o.Exclude("list", "producer", "consumer", "allow-host", "allow-principal", "deny-host", "deny-principal"),
		o.Exclude("producer", "operation", "deny-principal", "deny-host"),
		o.Exclude("consumer", "operation", "deny-principal", "deny-host"))
	switch {
	case err != nil:
		return cli.AsUsage(err)
	case o.Has("principal") && !o.Has("list"):
		return cli.Usagef("The --principal option is only available if --list is set")
	case o.Has("producer") && !o.Has("topic"):
		return cli.Usagef("With --producer you must specify a --topic")
	case o.Has("idempotent") && !o.Has("producer"):
		return cli.Usagef("The --idempotent option is only available if --producer is set")
	case o.Has("consumer") &&
		(o.Count("topic", "group") < 2 || !o.Has("producer") && o.Has("cluster", "transactional-id")):
		return cli.Usagef("With --consumer you must specify a --topic and a --group and no --cluster or --transactional-id option should be specified.")
	}
	return nil
}

// resourceACLs is a pattern with some of its entries.
type resourceACLs struct {
	pattern acl.Pattern
	entries []acl.Entry
}

// aclTargets returns the resources that the options name, each with the entries to add or remove.
func aclTargets(o *opt.Options) (targets []resourceACLs, err error) {
	patterns, err := aclPatterns(o)
	if err != nil {
		return nil, err
	}
	for _, p := range patterns {
		operations := aclOperations(o, p.Resource)
		if len(operations) == 0 { // The role has no use for this type of resource.
			continue
		}
		entries, err := aclEntries(o, operations)
		switch {
		case err != nil:
			return nil, err
		case len(entries) > 0:
			if err := checkOperations(p.Resource, operations); err != nil {
				return nil, err
			}
		case o.Has("add"):
			return nil, cli.Usagef(
				"You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.")
		}
		targets = append(targets, resourceACLs{p, entries})
	}
	return targets, nil
}

func aclPatterns(o *opt.Options) (patterns []acl.Pattern, err error) {
	text, kind := o.Or("resource-pattern-type", "literal"), acl.Prefixed
	for kind > acl.UnknownPattern && !strings.EqualFold(text, kind.String()) {
		kind--
	}
	switch {
	case kind == acl.UnknownPattern:
		return nil, fmt.Errorf("Cannot parse argument '%s' of option resource-pattern-type", text)
	case o.Has("add") && kind < acl.Literal:
		return nil, cli.Usagef("A '--resource-pattern-type' value of '%s' is not valid when adding acls.", kind)
	}
	for _, source := range []struct {
		option   string
		resource acl.ResourceType
	}{
		{"topic", acl.Topic},
		{"group", acl.Group},
		{"transactional-id", acl.TransactionalID},
		{"delegation-token", acl.DelegationToken},
		{"user-principal", acl.User},
	} {
		for _, name := range o.All(source.option) {
			if source.resource != acl.TransactionalID {
				name = strings.TrimSpace(name)
			}
			patterns = appendNew(patterns, acl.Pattern{Resource: source.resource, Type: kind, Name: name})
		}
	}
	if o.Has("cluster") && kind == acl.Literal || o.Has("idempotent") {
		patterns = append(patterns, acl.Pattern{Resource: acl.Cluster, Type: acl.Literal, Name: acl.ClusterName})
	}
	if len(patterns) == 0 && !o.Has("list") {
		return nil, cli.Usagef("You must provide at least one resource: --topic <topic> or --cluster or --group <group> or --delegation-token <Delegation Token ID>")
	}
	return patterns, nil
}

// aclOperations returns the operations on a type of resource that the roles or --operation ask for.
func aclOperations(o *opt.Options, resource acl.ResourceType) (operations []acl.Operation) {
	if !o.Has("producer", "consumer", "operation") {
		return []acl.Operation{acl.All}
	}
	for _, role := range []struct {
		option     string
		resource   acl.ResourceType
		operations []acl.Operation
	}{
		{"producer", acl.Topic, []acl.Operation{acl.Write, acl.Describe, acl.Create}},
		{"producer", acl.TransactionalID, []acl.Operation{acl.Write, acl.Describe}},
		{"idempotent", acl.Cluster, []acl.Operation{acl.IdempotentWrite}},
		{"consumer", acl.Topic, []acl.Operation{acl.Read, acl.Describe}},
		{"consumer", acl.Group, []acl.Operation{acl.Read}},
	} {
		if o.Has(role.option) && role.resource == resource {
			operations = append(operations, role.operations...)
		}
	}
	for _, name := range o.All("operation") {
		op := acl.TwoPhaseCommit
		name = strings.ReplaceAll(strings.TrimSpace(name), "_", "")
		for op > acl.UnknownOperation && !strings.EqualFold(name, strings.ReplaceAll(op.String(), "_", "")) {
			op--
		}
		operations = append(operations, op)
	}
	return operations
}

func checkOperations(resource acl.ResourceType, operations []acl.Operation) error {
	valid := append(resource.Operations(), acl.All)
	for _, op := range operations {
		if !slices.Contains(valid, op) {
			return cli.Usagef("ResourceType %s only supports operations %s", resource, bracketList(valid))
		}
	}
	return nil
}

func aclEntries(o *opt.Options, operations []acl.Operation) (entries []acl.Entry, err error) {
	for _, permission := range []acl.Permission{acl.Allow, acl.Deny} {
		prefix := strings.ToLower(permission.String())
		principals, err := principalsOf(o, prefix+"-principal")
		if err != nil {
			return nil, err
		}
		hosts := o.All(prefix + "-host")
		if len(hosts) == 0 {
			hosts = []string{acl.Wildcard}
		}
		for _, who := range principals {
			for _, host := range hosts {
				for _, op := range operations {
					entries = appendNew(entries, acl.Entry{
						Principal: who.String(), Host: strings.TrimSpace(host), Operation: op, Permission: permission,
					})
				}
			}
		}
	}
	return entries, nil
}

// principalsOf parses the values of an option.
func principalsOf(o *opt.Options, option string) (principals []principal.Principal, err error) {
	for _, text := range o.All(option) {
		p, ok := principal.Parse(strings.TrimSpace(text))
		if !ok {
			return nil, errors.New("expected a string in format principalType:principalName but got " + text)
		}
		principals = appendNew(principals, p)
	}
	return principals, nil
}

func appendNew[T comparable](list []T, v T) []T {
	if slices.Contains(list, v) {
		return list
	}
	return append(list, v)
}

// bracketList prints values as Java prints a collection.
func bracketList[T fmt.Stringer](values []T) string {
	texts := make([]string, len(values))
	for i, v := range values {
		texts[i] = v.String()
	}
	return "[" + strings.Join(texts, ", ") + "]"
}
