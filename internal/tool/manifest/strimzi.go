package manifest

import (
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/desired"
	"github.com/kalda/kalda/internal/core/rights"
)

// This file reads the specs of Strimzi's KafkaTopic and KafkaUser. The fields and defaults are those of
// Strimzi's API reference, in the versions v1alpha1 to v1.

// The words of a KafkaUser, and what they stand for.
var (
	strimziQuotas = map[string]string{
		"producerByteRate": desired.ProducerByteRate, "consumerByteRate": desired.ConsumerByteRate,
		"requestPercentage": desired.RequestPercentage, "controllerMutationRate": desired.ControllerMutationRate,
	}
	strimziPermissions = map[string]acl.Permission{"allow": acl.Allow, "deny": acl.Deny}
	strimziPatterns    = map[string]acl.PatternType{"literal": acl.Literal, "prefix": acl.Prefixed}
	strimziResources   = map[string]acl.ResourceType{
		"topic": acl.Topic, "group": acl.Group, "cluster": acl.Cluster, "transactionalId": acl.TransactionalID,
	}
	strimziOperations = map[string]acl.Operation{
		"Read": acl.Read, "Write": acl.Write, "Create": acl.Create, "Delete": acl.Delete, "Alter": acl.Alter,
		"Describe": acl.Describe, "ClusterAction": acl.ClusterAction, "AlterConfigs": acl.AlterConfigs,
		"DescribeConfigs": acl.DescribeConfigs, "IdempotentWrite": acl.IdempotentWrite, "All": acl.All,
	}
)

// oneOf returns what a word stands for.
func oneOf[T any](r *reader, n *yaml.Node, what string, meanings map[string]T) T {
	word, _ := choice(r, n, what, slices.Sorted(maps.Keys(meanings)), func(word string) string { return word })
	return meanings[word]
}

func (r *reader) readKafkaTopic(res *resource, n *yaml.Node) {
	spec := r.object(n, "the spec of "+res.String(), "topicName", "partitions", "replicas", "config")
	topic := desired.Topic{Name: res.name, Place: res.place}
	if spec["topicName"] != nil {
		topic.Name = r.optionalText(spec, "topicName")
	}
	// Strimzi's older operator wrote a resource for every topic, so its users' files often have these.
	if desired.IsInternal(topic.Name) {
		r.Warnf(res.place, "%s is skipped, because the cluster manages the topic %s itself", res, topic.Name)
		return
	}
	if value := spec["partitions"]; value != nil {
		topic.Partitions = int32(r.count(value, "partitions", maxPartitions))
	}
	if value := spec["replicas"]; value != nil {
		topic.ReplicationFactor = int16(r.count(value, "replicas", math.MaxInt16))
	}
	if value := spec["config"]; value != nil {
		r.readConfig(value, &topic)
	}
	r.state.Topics = append(r.state.Topics, topic)
}

func (r *reader) readKafkaUser(res *resource, n *yaml.Node) {
	// This also keeps out the names * and ANONYMOUS, whose rights would be everybody's.
	if isValid, _ := regexp.MatchString(`^[a-z0-9][a-z0-9.-]{0,252}$`, res.name); !isValid {
		r.failf(res.metadata["name"], "%q cannot be the name of a %s, which has lower-case letters, digits, . and -",
			res.name, userKind)
		return
	}
	if n == nil {
		r.Failf(res.place, "%s needs a spec", res)
		return
	}
	spec := r.object(n, "the spec of "+res.String(), "authentication", "authorization", "quotas", "template")
	user := desired.User{Name: res.name, Place: res.place, External: true}
	if value := spec["authentication"]; value != nil {
		r.readAuthentication(res, value, &user)
	}
	if value := spec["authorization"]; value != nil {
		user.Rights.Plain = r.readAuthorization(value)
	}
	if value := spec["quotas"]; value != nil {
		user.Quotas = r.readStrimziQuotas(value)
	}
	if value := spec["template"]; value != nil {
		r.Warnf(r.place(value), "the template of %s has no effect, because no Secret is written", res)
	}
	r.state.Users = append(r.state.Users, user)
}

func (r *reader) readAuthentication(res *resource, n *yaml.Node, user *desired.User) {
	const scram, tls, tlsExternal = "scram-sha-512", "tls", "tls-external"
	o := r.object(n, "authentication", "type", "password", "validityDays", "renewalDays")
	if o["type"] == nil {
		r.failf(n, "authentication needs a type")
		return
	}
	kind := oneOf(r, o["type"], "the type of authentication",
		map[string]string{scram: scram, tls: tls, tlsExternal: tlsExternal})
	if kind == scram {
		user.External, user.Mechanisms = false, []string{desired.ScramSHA512}
	} else {
		user.Name = "CN=" + res.name
	}
	switch password := o["password"]; {
	case password == nil:
	case resolve(password).Kind != yaml.MappingNode: // The message must not repeat the value.
		r.failf(password, "files hold no passwords; in a %s, password refers to a Secret", userKind)
	case kind == scram:
		r.Warnf(r.place(password), "the Secret with the password of %s is not read, and a new login gets a random one; to keep it, first run: kalda users create %s --stdin --mechanism %s",
			res, res.name, desired.ScramSHA512)
	default:
		r.Warnf(r.place(password), "the password of %s has no effect, because its type is not %s", res, scram)
	}
	if kind == tls {
		r.Warnf(r.place(n), "no certificate is issued or renewed for %s; its rights go to the subject %s", res, user.Name)
	} else if o["validityDays"] != nil || o["renewalDays"] != nil {
		r.Warnf(r.place(n), "validityDays and renewalDays have no effect, because %s gets no certificate", res)
	}
}

func (r *reader) readAuthorization(n *yaml.Node) (acls []rights.ACL) {
	o := r.object(n, "authorization", "type", "acls")
	if o["type"] == nil || o["acls"] == nil {
		r.failf(n, "authorization needs type: simple, and acls")
		return nil
	}
	oneOf(r, o["type"], "the type of authorization", map[string]bool{"simple": true})
	for _, item := range r.list(o["acls"], "acls") {
		acls = append(acls, r.readACLRule(item)...)
	}
	return acls
}

// readACLRule returns one ACL for each operation of a rule.
func (r *reader) readACLRule(n *yaml.Node) (acls []rights.ACL) {
	errorsBefore := len(r.Errors)
	a := rights.ACL{Host: acl.Wildcard, Permission: acl.Allow}
	var named []*yaml.Node
	// An empty type or host is an error here. A template may have lost it, and its default opens access.
	for _, f := range r.mapping(n, "an ACL rule") {
		switch f.name {
		case "type":
			a.Permission = oneOf(r, f.value, "the type of an ACL rule", strimziPermissions)
		case "host":
			a.Host, _ = r.text(f.value, f.name)
		case "resource":
			a.Pattern = r.readACLResource(f.value)
		case "operation", "operations":
			if named != nil && !isNull(f.value) {
				r.failf(f.key, "an ACL rule has operation or operations, but not both")
			}
			named = append(named, r.operationsOf(f)...)
		default:
			r.failUnknownKey(f, "an ACL rule", []string{"type", "resource", "host", "operation", "operations"})
		}
	}
	for _, item := range named {
		a.Operation = oneOf(r, item, "an operation", strimziOperations)
		acls = append(acls, a)
	}
	if len(r.Errors) == errorsBefore && (a.Resource == acl.UnknownResource || len(acls) == 0) {
		r.failf(n, "an ACL rule needs a resource and operations")
	}
	if len(r.Errors) > errorsBefore {
		return nil
	}
	return acls
}

func (r *reader) operationsOf(f field) []*yaml.Node {
	if f.name == "operation" && !isNull(f.value) {
		return []*yaml.Node{f.value}
	}
	return r.list(f.value, f.name)
}

func (r *reader) readACLResource(n *yaml.Node) acl.Pattern {
	o := r.object(n, "the resource of an ACL rule", "type", "name", "patternType")
	p := acl.Pattern{Type: acl.Literal, Name: r.optionalText(o, "name")}
	if o["type"] == nil {
		r.failf(n, "the resource of an ACL rule needs a type")
		return p
	}
	p.Resource = oneOf(r, o["type"], "the type of a resource", strimziResources)
	if o["patternType"] != nil {
		p.Type = oneOf(r, o["patternType"], "patternType", strimziPatterns)
	}
	isWildcard := p.Type == acl.Literal && p.Name == acl.Wildcard
	switch {
	case p.Resource == acl.Cluster:
		if p.Name != "" && p.Name != acl.ClusterName && p.Name != acl.Wildcard {
			r.Warnf(r.place(n), "the name %s has no effect, because the rule is for the whole cluster", p.Name)
		}
		p.Type, p.Name = acl.Literal, acl.ClusterName
	case p.Name == "":
		r.failf(n, "the resource of an ACL rule needs a name, unless its type is cluster")
	case strings.Contains(p.Name, "*") && !isWildcard:
		r.Warnf(r.place(n), "the * in %q is an ordinary character, as it is for Strimzi; write a literal * for all names, or a prefix without *", p.Name)
	}
	return p
}

func (r *reader) readStrimziQuotas(n *yaml.Node) map[string]float64 {
	names := slices.Sorted(maps.Keys(strimziQuotas))
	o, quotas := r.object(n, "quotas", names...), map[string]float64{}
	for _, name := range names {
		if o[name] == nil {
			continue
		}
		text, ok := r.text(o[name], name)
		if !ok {
			continue
		}
		value, err := quotaValue(strimziQuotas[name], text)
		if err != nil {
			r.failf(o[name], "%s: %v", name, err)
			continue
		}
		quotas[strimziQuotas[name]] = value
	}
	return quotas
}
