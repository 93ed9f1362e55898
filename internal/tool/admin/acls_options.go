package admin

import (
	"cmp"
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
		opt.Values("authorizer-properties", "zookeeper.connect=host:port", "Read and write the ACLs directly in ZooKeeper, for a cluster in ZooKeeper mode."),
		opt.Value("authorizer", "class", "With --authorizer-properties: the authorizer class. Only Kafka's built-in authorizers are supported."),
		kafkazk.TLSFlag(),
		{Name: "add", Help: "Add ACLs."},
		{Name: "remove", Help: "Remove the given ACLs. Without a principal, remove all ACLs of the given resources."},
		{Name: "list", Help: "List the ACLs of the given resources, or of all resources."},
		opt.Values("topic", "name", "The topic that the ACLs apply to, or * for all. Repeatable."),
		opt.Values("group", "name", "The group that the ACLs apply to, or * for all. Repeatable."),
		{Name: "cluster", Help: "Apply the ACLs to the cluster resource."},
		opt.Values("transactional-id", "id", "The transactional ID that the ACLs apply to, or * for all. Repeatable."),
		opt.Values("delegation-token", "id", "The delegation token that the ACLs apply to, or * for all. Repeatable."),
		opt.Values("user-principal", "principal", "The user resource that the ACLs apply to, for creating or describing that user's tokens. Repeatable."),
		opt.Value("resource-pattern-type", "type", "How resource names are matched: literal (default) or prefixed. --list and --remove also accept any (either type) and match (every pattern that applies to the name)."),
		opt.Values("allow-principal", "principal", "The principal to allow, as Type:name; User:* means all users. Repeatable."),
		opt.Values("deny-principal", "principal", "The principal to deny, as Type:name. A deny ACL overrides any allow ACL. Repeatable."),
		opt.Values("allow-host", "address", "The IP address or CIDR block from which --allow-principal is allowed (default: *)."),
		opt.Values("deny-host", "address", "The IP address or CIDR block from which --deny-principal is denied (default: *)."),
		opt.Values("operation", "name", "The operation to allow or deny: All (default), Read, Write, Create, Delete, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite, CreateTokens, DescribeTokens or TwoPhaseCommit. Repeatable."),
		{Name: "producer", Help: "Shorthand for a producer's ACLs: Write, Describe and Create on topics; Write and Describe on transactional IDs."},
		{Name: "idempotent", Help: "With --producer: also include IdempotentWrite on the cluster."},
		{Name: "consumer", Help: "Shorthand for a consumer's ACLs: Read and Describe on topics, and Read on groups."},
		{Name: "principal", Arity: opt.Optional, OnRepeat: opt.UseAll, Arg: "principal", Help: "With --list: list only the ACLs of this principal. Repeatable."},
		cli.JSONFlag("list"),
		{Name: "force", Help: "With --remove: do not ask for confirmation."},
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
	err := cmp.Or(
		o.RejectWith("list", "producer", "consumer", "allow-host", "allow-principal", "deny-host",
			"deny-principal"),
		o.RejectWith("producer", "operation", "deny-principal", "deny-host"),
		o.RejectWith("consumer", "operation", "deny-principal", "deny-host"))
	switch {
	case err != nil:
		return cli.AsUsageError(err)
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

// resourceACLs is a resource pattern and the entries to add to it or remove from it. For a removal, an empty
// list of entries selects all entries of the pattern.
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
		if len(operations) == 0 { // --producer or --consumer grants nothing on this type of resource.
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
	// Search the pattern types for the name, from the highest protocol number, Prefixed, down to UnknownPattern.
	text, patternType := o.ValueOr("resource-pattern-type", "literal"), acl.Prefixed
	for patternType > acl.UnknownPattern && !strings.EqualFold(text, patternType.String()) {
		patternType--
	}
	switch {
	case patternType == acl.UnknownPattern:
		return nil, fmt.Errorf("Cannot parse argument '%s' of option resource-pattern-type", text)
	case o.Has("add") && patternType < acl.Literal: // ANY and MATCH are only filters.
		return nil, cli.Usagef("A '--resource-pattern-type' value of '%s' is not valid when adding acls.", patternType)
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
		for _, name := range o.AllValues(source.option) {
			if source.resource != acl.TransactionalID {
				name = strings.TrimSpace(name)
			}
			patterns = appendIfAbsent(patterns, acl.Pattern{Resource: source.resource, Type: patternType, Name: name})
		}
	}
	if o.Has("cluster") && patternType == acl.Literal || o.Has("idempotent") {
		patterns = append(patterns, acl.Pattern{Resource: acl.Cluster, Type: acl.Literal, Name: acl.ClusterName})
	}
	if len(patterns) == 0 && !o.Has("list") {
		return nil, cli.Usagef("You must provide at least one resource: --topic <topic> or --cluster or --group <group> or --delegation-token <Delegation Token ID>")
	}
	return patterns, nil
}

// aclOperations returns the operations that --producer, --consumer or --operation select for a resource type.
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
	for _, name := range o.AllValues("operation") {
		// Search the operations for the name, from the highest protocol number down to UnknownOperation.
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
			return cli.Usagef("ResourceType %s only supports operations %s", resource, cli.FormatList(valid))
		}
	}
	return nil
}

func aclEntries(o *opt.Options, operations []acl.Operation) (entries []acl.Entry, err error) {
	for _, permission := range []acl.Permission{acl.Allow, acl.Deny} {
		prefix := strings.ToLower(permission.String())
		principals, err := parsePrincipals(o, prefix+"-principal")
		if err != nil {
			return nil, err
		}
		hosts := o.AllValues(prefix + "-host")
		if len(hosts) == 0 {
			hosts = []string{acl.Wildcard}
		}
		for _, user := range principals {
			for _, host := range hosts {
				for _, op := range operations {
					entries = appendIfAbsent(entries, acl.Entry{
						Principal: user.String(), Host: strings.TrimSpace(host), Operation: op, Permission: permission,
					})
				}
			}
		}
	}
	return entries, nil
}

// parsePrincipals parses the values of an option, and drops duplicates.
func parsePrincipals(o *opt.Options, option string) (principals []principal.Principal, err error) {
	for _, text := range o.AllValues(option) {
		p, ok := principal.Parse(strings.TrimSpace(text))
		if !ok {
			return nil, errors.New("expected a string in format principalType:principalName but got " + text)
		}
		principals = appendIfAbsent(principals, p)
	}
	return principals, nil
}

func appendIfAbsent[T comparable](list []T, v T) []T {
	if slices.Contains(list, v) {
		return list
	}
	return append(list, v)
}
