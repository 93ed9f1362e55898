//go:build long || processes

package acl

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// admin is the super user, as which the nodes also talk to each other. Every password is the user's name.
const admin = "admin"

type binding = kmsg.CreateACLsRequestCreation

type user struct {
	name string
	acls []binding
}

// on returns ACLs on the topics, groups and transactional ids, in that order, that have a prefix.
func on(prefix string, op kmsg.ACLOperation, permission kmsg.ACLPermissionType) (acls []binding) {
	pattern := kmsg.ACLResourcePatternTypePrefixed
	if prefix == "*" {
		pattern = kmsg.ACLResourcePatternTypeLiteral
	}
	for _, resource := range []kmsg.ACLResourceType{
		kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeGroup, kmsg.ACLResourceTypeTransactionalId,
	} {
		acls = append(acls, binding{
			ResourceType: resource, ResourceName: prefix, ResourcePatternType: pattern,
			Host: "*", Operation: op, PermissionType: permission,
		})
	}
	return acls
}

func literal(resource kmsg.ACLResourceType, name string, op kmsg.ACLOperation) []binding {
	return []binding{{
		ResourceType: resource, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Host: "*", Operation: op, PermissionType: kmsg.ACLPermissionTypeAllow,
	}}
}

// users has one user for each single operation, so that the answers show exactly which one an API needs. A user
// such as "read" has it on the names that begin with "ok", and "c-alter" has it on the cluster.
func users() []user {
	const all, allow, deny = kmsg.ACLOperationAll, kmsg.ACLPermissionTypeAllow, kmsg.ACLPermissionTypeDeny
	cluster := func(op kmsg.ACLOperation) []binding { return literal(kmsg.ACLResourceTypeCluster, "kafka-cluster", op) }
	list := []user{{name: "none"}}
	for op := kmsg.ACLOperationRead; op <= kmsg.ACLOperationIdempotentWrite; op++ {
		name := strings.ToLower(strings.ReplaceAll(op.String(), "_", ""))
		if op != kmsg.ACLOperationClusterAction && op != kmsg.ACLOperationIdempotentWrite {
			list = append(list, user{name, on("ok", op, allow)})
		}
		if op >= kmsg.ACLOperationCreate {
			list = append(list, user{"c-" + name, cluster(op)})
		}
	}
	return append(list,
		user{"notopics", on("ok", all, allow)[1:]},
		user{"partial", on("ok", all, allow)},
		user{"denied", slices.Concat(on("*", all, allow), on("secret", all, deny))},
		user{"blind", slices.Concat(on("ok", all, allow), on("*", kmsg.ACLOperationDescribe, deny))},
		user{"tokens", literal(kmsg.ACLResourceTypeDelegationToken, "*", kmsg.ACLOperationDescribe)},
		user{"full", slices.Concat(on("*", all, allow), cluster(all), literal(kmsg.ACLResourceTypeUser, "*", all))},
	)
}

// securityProperties configures a node of either implementation.
func securityProperties() []string {
	login := `org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="admin"`
	for _, u := range append(users(), user{name: admin}) {
		login += " user_" + u.name + `="` + u.name + `"`
	}
	return []string{
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
		"inter.broker.listener.name=PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN",
		"sasl.mechanism.inter.broker.protocol=PLAIN",
		"sasl.mechanism.controller.protocol=PLAIN",
		"listener.name.plaintext.plain.sasl.jaas.config=" + login + ";",
		"listener.name.controller.plain.sasl.jaas.config=" + login + ";",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:admin",
		"delegation.token.secret.key=only-for-tests",
		"offsets.topic.num.partitions=1",
		"offsets.topic.replication.factor=1",
		"transaction.state.log.num.partitions=1",
		"transaction.state.log.replication.factor=1",
		"transaction.state.log.min.isr=1",
		"share.coordinator.state.topic.num.partitions=1",
		"share.coordinator.state.topic.replication.factor=1",
		"share.coordinator.state.topic.min.isr=1",
		// Nothing may time out on a slow machine.
		"broker.session.timeout.ms=600000",
		"group.consumer.session.timeout.ms=600000",
		"group.consumer.max.session.timeout.ms=600000",
		"group.share.session.timeout.ms=600000",
		"group.share.max.session.timeout.ms=600000",
	}
}
