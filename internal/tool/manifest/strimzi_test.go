package manifest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/core/desired"
	"github.com/kalda/kalda/internal/core/rights"
)

func kafkaTopic(metadata, spec string) string {
	return "---\napiVersion: kafka.strimzi.io/v1beta2\nkind: KafkaTopic\nmetadata: {" + metadata + "}\nspec: {" + spec + "}\n"
}

func kafkaUser(spec string) string {
	return "---\napiVersion: kafka.strimzi.io/v1\nkind: KafkaUser\nmetadata: {name: u}\nspec: {" + spec + "}\n"
}

func userWithRule(rule string) string {
	return kafkaUser("authorization: {type: simple, acls: [{" + rule + "}]}")
}

// readStrimzi returns a line for each entry, and the findings.
func readStrimzi(text, cluster string) (string, desired.Findings) {
	state, found := ReadForCluster([]string{"-"}, strings.NewReader(text), cluster)
	var lines []string
	for _, t := range state.Topics {
		lines = append(lines, fmt.Sprintf("%s %d %d %v", t.Name, t.Partitions, t.ReplicationFactor, t.Config))
	}
	for _, u := range state.Users {
		var acls []string
		for _, a := range u.Rights.Plain {
			acls = append(acls, fmt.Sprint(a.Permission, " ", a.Operation, " ", a.Resource, " ", a.Type, " ", a.Name, " ", a.Host))
		}
		lines = append(lines, fmt.Sprintf("%s login=%v%v %q %v", u.Name, u.HasLogin(), u.Mechanisms, acls, u.Quotas))
	}
	return strings.Join(lines, "\n"), found
}

func TestStrimzi_Entries(t *testing.T) {
	const plainTopic, other = "t 0 0 map[]", "---\n{apiVersion: apps/v1, kind: Deployment, metadata: {name: d}}\n"
	withACLs := func(acls ...string) string { return fmt.Sprintf("u login=false[] %q map[]", acls) }
	for _, c := range []struct{ text, want, warning string }{
		{kafkaTopic("name: t, uid: a, finalizers: [a]", "") + "status: {any: thing}", plainTopic, ""},
		{
			kafkaTopic("name: a", "topicName: T_1, partitions: 3, replicas: 2, config: {cleanup.policy: [compact, delete], retention.ms: 6.048e+08}"),
			"T_1 3 2 map[cleanup.policy:compact,delete retention.ms:604800000]", "",
		},
		{`{"apiVersion": "v1", "kind": "List", "items": [{"apiVersion": "kafka.strimzi.io/v1alpha1", "kind": "KafkaTopic", "metadata": {"name": "t"}}]}`, plainTopic, ""},
		{other + kafkaTopic("name: t", ""), plainTopic, "the Deployment d is skipped"},
		{kafkaTopic(`name: t, annotations: {strimzi.io/managed: "false"}`, ""), "", "skipped, because it has strimzi.io/managed"},
		{kafkaTopic(`name: t, annotations: {strimzi.io/managed: "true"}`, ""), plainTopic, ""},
		{kafkaTopic(`name: t, annotations: {strimzi.io/manged: "false"}`, ""), plainTopic, "manged has no effect"},
		{kafkaTopic(`name: t, annotations: {strimzi.io/pause-reconciliation: "true"}`, ""), "", "paused"},
		{kafkaTopic("name: t", "topicName: __consumer_offsets"), "", "manages the topic __consumer_offsets itself"},
		{kafkaTopic("name: t, deletionTimestamp: 2026-01-01T00:00:00Z", ""), "", "is deleting it"},

		{kafkaUser(""), withACLs(), ""},
		{kafkaUser("authentication: {type: scram-sha-512}"), "u login=true[SCRAM-SHA-512] [] map[]", ""},
		{
			kafkaUser("authentication: {type: scram-sha-512, password: {valueFrom: {secretKeyRef: {name: s, key: k}}}}"),
			"u login=true[SCRAM-SHA-512] [] map[]", "is not read",
		},
		{kafkaUser("authentication: {type: tls}"), "CN=" + withACLs(), "no certificate is issued"},
		{kafkaUser("authentication: {type: tls-external}"), "CN=" + withACLs(), ""},
		{kafkaUser("template: {secret: {}}"), withACLs(), "no Secret is written"},
		{
			kafkaUser("quotas: {producerByteRate: 1, consumerByteRate: 2, requestPercentage: 3, controllerMutationRate: 0.5}"),
			"u login=false[] [] map[consumer_byte_rate:2 controller_mutation_rate:0.5 producer_byte_rate:1 request_percentage:3]", "",
		},
		{
			userWithRule("resource: {type: topic, name: a}, operations: [Read, DescribeConfigs]"),
			withACLs("ALLOW READ TOPIC LITERAL a *", "ALLOW DESCRIBE_CONFIGS TOPIC LITERAL a *"), "",
		},
		{
			userWithRule("operation: Write, type: deny, host: 10.0.0.1, resource: {type: transactionalId, name: a, patternType: prefix}"),
			withACLs("DENY WRITE TRANSACTIONAL_ID PREFIXED a 10.0.0.1"), "",
		},
		{
			userWithRule("resource: {type: cluster, name: mine, patternType: prefix}, operation: All"),
			withACLs("ALLOW ALL CLUSTER LITERAL kafka-cluster *"), "the name mine has no effect",
		},
		{
			userWithRule(`resource: {type: group, name: "a*"}, operation: Read`),
			withACLs("ALLOW READ GROUP LITERAL a* *"), "ordinary character",
		},
	} {
		got, found := readStrimzi(c.text, "")
		warnings := fmt.Sprint(found.Warnings)
		warnsRightly := strings.Contains(warnings, c.warning) && (c.warning != "" || len(found.Warnings) == 0)
		if got != c.want || len(found.Errors) > 0 || !warnsRightly {
			t.Errorf("%s\ngives %s, %+v\nwant %s, and the warning %q", c.text, got, found, c.want, c.warning)
		}
	}
}

func TestStrimzi_Errors(t *testing.T) {
	const topic = "resource: {type: topic, name: a}, "
	for text, want := range map[string]string{
		userWithRule(topic + "operation: Read, tpye: deny"):               `-:5: an ACL rule has the unknown key "tpye"`,
		userWithRule(topic + "operation: Read, hosts: 10.0.0.1"):          `unknown key "hosts"`,
		userWithRule(topic + "operation: Read, type: denied"):             "must be one of allow, deny",
		userWithRule(topic + "operation: Read, type: "):                   "but is empty",
		userWithRule(topic + "operation: Read, host: "):                   "but is empty",
		userWithRule(topic + `operation: Read, host: ""`):                 "the host in an ACL",
		userWithRule(topic + "operation: Read, operations: [Write]"):      "not both",
		userWithRule(topic + "operation: Raed"):                           "Raed",
		userWithRule(topic + "type: deny"):                                "needs a resource and operations",
		userWithRule("operation: Read"):                                   "needs a resource and operations",
		userWithRule("operation: Read, resource: {type: topic}"):          "needs a name",
		userWithRule("operation: All, resource: {name: a}"):               "needs a type",
		userWithRule("operation: All, resource: {type: topic, names: a}"): "names",

		kafkaUser("authorisation: {}"):                                  "authorisation",
		kafkaUser("authorization: {type: simple}"):                      "needs type: simple, and acls",
		kafkaUser("authorization: {type: opa, acls: []}"):               "one of simple",
		kafkaUser("authentication: {}"):                                 "needs a type",
		kafkaUser("authentication: {type: scram-sha-256}"):              "scram-sha-256",
		kafkaUser("authentication: {type: tls, password: secret}"):      "files hold no passwords",
		kafkaUser("quotas: {producerBytesRate: 1}"):                     "producerBytesRate",
		strings.Replace(kafkaUser(""), "name: u", `name: "*"`, 1):       "cannot be the name of a KafkaUser",
		strings.Replace(kafkaUser(""), "/v1", "/v2", 1):                 `but is "kafka.strimzi.io/v2"`,
		strings.Replace(kafkaUser(""), "KafkaUser", "KafkaUsr", 1):      `no kind "KafkaUsr"`,
		kafkaTopic("name: t, anotations: {}", ""):                       "anotations",
		kafkaTopic("name: t, annotations: {strimzi.io/managed: n}", ""): `"true" or "false"`,
		kafkaTopic("", ""):                                                "needs metadata.name",
		kafkaTopic("name: t", "partitions: 0"):                            "from 1",
		kafkaTopic("name: t", "") + kafkaTopic("name: b", "topicName: t"): "also named",
		"kind: KafkaTopic":                                                "needs both apiVersion and kind",
	} {
		if _, found := readStrimzi(text, ""); !strings.Contains(fmt.Sprint(found.Errors), want) {
			t.Errorf("%s\ngives the errors %v; want %q", text, found.Errors, want)
		}
	}
}

func TestStrimzi_SeveralClusters(t *testing.T) {
	text := kafkaTopic("name: a, namespace: eu, labels: {strimzi.io/cluster: prod}", "") +
		kafkaTopic("name: b, namespace: us, labels: {strimzi.io/cluster: prod}", "") +
		kafkaTopic("name: c, labels: {strimzi.io/cluster: test}", "") + kafkaTopic("name: d", "")
	for cluster, want := range map[string]string{
		"":        "--strimzi-cluster NAME",
		"prod":    "the namespace is us here, and eu at -:2",
		"us/prod": "b 0 0 map[] []",
		"test":    "c 0 0 map[] []",
		"tset":    "no KafkaTopic or KafkaUser is for the cluster tset",
	} {
		entries, found := readStrimzi(text, cluster)
		got := fmt.Sprint(entries, " ", found.Errors)
		if !strings.Contains(got, want) || len(found.Errors) == 0 && got != want {
			t.Errorf("the cluster %q gives %s; want %s", cluster, got, want)
		}
	}
}

// FuzzStrimzi checks that no rule gets a wildcard that its text lacks.
func FuzzStrimzi(f *testing.F) {
	f.Add("type: deny, host: 10.0.0.1, resource: {type: topic, name: a, patternType: prefix}, operation: All")
	f.Add("<<: {operations: [Read]}, resource: {type: cluster}")
	f.Fuzz(func(t *testing.T, rule string) {
		state, found := Read([]string{"-"}, strings.NewReader(userWithRule(rule)))
		if len(found.Errors) > 0 || strings.Contains(rule, `\`) {
			return
		}
		for _, u := range state.Users {
			isWildcard := func(a rights.ACL) bool { return a.Name == "*" }
			if slices.ContainsFunc(u.Rights.Plain, isWildcard) && !strings.Contains(rule, "*") {
				t.Errorf("%q gives %v, which has a wildcard", rule, u.Rights.Plain)
			}
		}
	})
}
