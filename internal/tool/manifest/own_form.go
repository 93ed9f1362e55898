package manifest

import (
	"math"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/desired"
	"github.com/kalda/kalda/internal/core/rights"
)

// The keys of Kalda's own form. A test compares them with the JSON Schema.
var (
	documentKeys = []string{"topics", "users"}
	topicKeys    = []string{"partitions", "replicas", "config", "delete"}
	// rightKeys is indexed by rights.Kind.
	rightKeys = []string{"produce", "consume", "groups", "transactional-ids", "create", "manage"}
	userKeys  = slices.Concat(rightKeys, []string{"acls", "quota", "login", "delete"})
	aclKeys   = []string{"resource", "name", "pattern", "operations", "permission", "host"}
)

const externalLogin = "external"

// maxPartitions keeps a slip of the finger from reaching a broker.
const maxPartitions = 1_000_000

func (r *reader) readOwnForm(root *yaml.Node) {
	for _, section := range r.mapping(root, "the document") {
		switch {
		case section.name == "topics":
			r.hasSection = true
			for _, entry := range r.mapping(section.value, "topics") {
				r.readTopic(entry)
			}
		case section.name == "users":
			r.hasSection = true
			for _, entry := range r.mapping(section.value, "users") {
				r.readUser(entry)
			}
		case section.name == "$schema", strings.HasPrefix(section.name, "x-"): // for editors, and for anchors
		default:
			r.failUnknownKey(section, "the document", documentKeys)
		}
	}
}

func (r *reader) readTopic(entry field) {
	what := "the topic " + entry.name
	topic := desired.Topic{Name: entry.name, Place: r.place(entry.key)}
	for _, f := range r.mapping(entry.value, what) {
		switch f.name {
		case "partitions":
			topic.Partitions = int32(r.count(f.value, f.name, maxPartitions))
		case "replicas":
			topic.ReplicationFactor = int16(r.count(f.value, f.name, math.MaxInt16))
		case "config":
			r.readConfig(f.value, &topic)
		case "delete":
			topic.Delete = r.boolean(f.value, f.name)
		default:
			r.failUnknownKey(f, what, topicKeys)
		}
	}
	r.state.Topics = append(r.state.Topics, topic)
}

func (r *reader) readConfig(n *yaml.Node, topic *desired.Topic) {
	topic.Config, topic.ConfigPlaces = map[string]string{}, map[string]desired.Place{}
	for _, f := range r.mapping(n, "config") {
		text, ok := r.settingText(f)
		if !ok {
			continue
		}
		value, err := SettingValue(f.name, text)
		if err != nil {
			r.failf(f.value, "%v", err)
			continue
		}
		topic.Config[f.name], topic.ConfigPlaces[f.name] = value, r.place(f.key)
	}
}

// settingText returns a setting's value, and a list of values with commas between them.
func (r *reader) settingText(f field) (_ string, ok bool) {
	if resolve(f.value).Kind != yaml.SequenceNode {
		return r.text(f.value, f.name)
	}
	var items []string
	for _, item := range r.list(f.value, f.name) {
		text, ok := r.text(item, "an item of "+f.name)
		if !ok {
			return "", false
		}
		items = append(items, text)
	}
	return strings.Join(items, ","), true
}

func (r *reader) readUser(entry field) {
	what := "the user " + entry.name
	user := desired.User{Name: strings.TrimPrefix(entry.name, "User:"), Place: r.place(entry.key)}
	for _, f := range r.mapping(entry.value, what) {
		switch kind := slices.Index(rightKeys, f.name); {
		case kind >= 0:
			r.readRights(f, rights.Kind(kind), &user.Rights)
		case f.name == "acls":
			for _, item := range r.list(f.value, f.name) {
				user.Rights.Plain = append(user.Rights.Plain, r.readACLs(item)...)
			}
		case f.name == "quota":
			user.Quotas = r.readQuotas(f.value)
		case f.name == "login":
			r.readLogin(f.value, &user)
		case f.name == "delete":
			user.Delete = r.boolean(f.value, f.name)
		default:
			r.failUnknownKey(f, what, userKeys)
		}
	}
	r.state.Users = append(r.state.Users, user)
}

func (r *reader) readRights(f field, kind rights.Kind, set *rights.Set) {
	for _, item := range r.list(f.value, f.name) {
		name, ok := r.text(item, "an item of "+f.name)
		if !ok {
			continue
		}
		if err := (rights.Right{Kind: kind, Name: name}).Check(); err != nil {
			r.failf(item, "%s: %v", f.name, err)
			continue
		}
		set.Add(kind, name)
	}
}

// readLogin reads "external", a mechanism, or a list of mechanisms.
func (r *reader) readLogin(n *yaml.Node, user *desired.User) {
	items, words := []*yaml.Node{n}, []string{desired.ScramSHA256, desired.ScramSHA512, externalLogin}
	if resolve(n).Kind == yaml.SequenceNode {
		items, words = resolve(n).Content, words[:2]
	}
	if len(items) == 0 {
		r.failf(n, "login must not be an empty list; for a user without SCRAM, write login: external")
	}
	for _, item := range items {
		word, ok := choice(r, item, "login", words, strings.ToLower)
		switch {
		case word == externalLogin:
			user.External = true
		case ok && !slices.Contains(user.Mechanisms, word):
			user.Mechanisms = append(user.Mechanisms, word)
		}
	}
}

func (r *reader) readQuotas(n *yaml.Node) map[string]float64 {
	quotas := map[string]float64{}
	for _, f := range r.mapping(n, "quota") {
		if !slices.Contains(desired.QuotaKeys(), f.name) {
			r.failUnknownKey(f, "quota", desired.QuotaKeys())
			continue
		}
		text, ok := r.text(f.value, f.name)
		if !ok {
			continue
		}
		value, err := quotaValue(f.name, text)
		if err != nil {
			r.failf(f.value, "%v", err)
			continue
		}
		quotas[f.name] = value
	}
	return quotas
}

// The values of an ACL's keys.
var (
	resourceTypes = []acl.ResourceType{
		acl.Topic, acl.Group, acl.Cluster, acl.TransactionalID, acl.DelegationToken, acl.User,
	}
	operations = []acl.Operation{
		acl.All, acl.Read, acl.Write, acl.Create, acl.Delete, acl.Alter, acl.Describe, acl.ClusterAction,
		acl.DescribeConfigs, acl.AlterConfigs, acl.IdempotentWrite, acl.CreateTokens, acl.DescribeTokens,
		acl.TwoPhaseCommit,
	}
	patternTypes = []acl.PatternType{acl.Literal, acl.Prefixed}
	permissions  = []acl.Permission{acl.Allow, acl.Deny}
)

func word[T interface{ String() string }](value T) string { return rights.Word(value.String()) }

// readACLs reads an item of acls, which stands for one ACL for each of its operations.
func (r *reader) readACLs(n *yaml.Node) (acls []rights.ACL) {
	errorsBefore := len(r.Errors)
	a := rights.ACL{Host: acl.Wildcard, Permission: acl.Allow}
	var named []acl.Operation
	for _, f := range r.mapping(n, "an ACL") {
		switch f.name {
		case "resource":
			a.Resource, _ = choice(r, f.value, f.name, resourceTypes, word)
		case "name":
			a.Name, _ = r.text(f.value, f.name)
		case "pattern":
			a.Type, _ = choice(r, f.value, f.name, patternTypes, word)
		case "operations":
			for _, item := range r.list(f.value, f.name) {
				operation, _ := choice(r, item, "an operation", operations, word)
				named = append(named, operation)
			}
		case "permission":
			a.Permission, _ = choice(r, f.value, f.name, permissions, word)
		case "host":
			a.Host, _ = r.text(f.value, f.name)
		default:
			r.failUnknownKey(f, "an ACL", aclKeys)
		}
	}
	if a.Resource == acl.Cluster && a.Name == "" {
		a.Name = acl.ClusterName
	}
	if len(r.Errors) > errorsBefore {
		return nil
	}
	if a.Resource == acl.UnknownResource || a.Name == "" || len(named) == 0 {
		r.failf(n, "an ACL needs a resource, its name unless it is the cluster, and operations")
		return nil
	}
	if a.Type == acl.UnknownPattern {
		if strings.Contains(strings.TrimSuffix(a.Name, "*"), "*") {
			r.failf(n, "only a final * makes a prefix; if %q is the exact name, add pattern: literal", a.Name)
		}
		a.Pattern = rights.ParsePattern(a.Resource, a.Name)
	}
	for _, a.Operation = range named {
		acls = append(acls, a)
	}
	return acls
}
