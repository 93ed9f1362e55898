package config

import (
	"fmt"
	"strings"
)

// docSections are the parts of docs/configuration.md.
var docSections = [...]struct {
	title, intro string
	table        *[]Key
}{
	{"Node, quorum and registration", "", &kraftKeys},
	{"Listeners, sockets and requests", "Each listener can have its own value of a key of sockets, connections, TLS or SASL under `listener.name.<name>.`, the name in lower case.", &networkKeys},
	{"Log", "", &logKeys},
	{"Replicas and reading", "", &replicationKeys},
	{"Groups", "", &coordinatorKeys},
	{"Transactions and share state", "", &transactionKeys},
	{"Security", "", &securityKeys},
	{"Authorizer", "", &authorizerKeys},
	{"Metrics and quotas", "", &metricsKeys},
	{"Tiered storage", "", &remoteKeys},
	{"Kalda's own", "Apache Kafka warns that it does not know these and starts all the same.", &kaldaKeys},
	{"Topics", "Set when a topic is created, or with `kafka-configs --entity-type topics`. A topic without a value of its own takes the broker's, from the first key under *broker key* that is set.", &topicKeys},
	{
		"ZooKeeper mode", "In [ZooKeeper mode](zookeeper-mode.md) these rows add to or replace those above.",
		&zooKeeperKeys,
	},
	{"Topics in ZooKeeper mode", "", &zooKeeperTopicKeys},
	{"Groups' own", "Set with `kafka-configs --entity-type groups`.", &groupKeys},
	{"Client metrics subscriptions", "Set with `kafka-configs --entity-type client-metrics`.", &clientMetricsKeys},
}

const docIntro = `# Configuration

<!-- Made from the table in internal/config by "go test ./internal/config -update". Change it there. -->

Kalda reads Apache Kafka's ` + "`server.properties`" + `: all keys of Apache Kafka 4.4 are known, with its
types, defaults and ranges. The column *act* says what a key does in this release:

- **yes**: it acts.
- **at the start**: it acts in ` + "`server.properties`" + ` only, unlike with Apache's broker.
- **later**: it is checked, and has no effect yet. Setting it to anything but its default is warned about,
  once, at the start.
- **none**: there is nothing to tune here; the text says why. The same warning.

*Change* says how a broker key can change while the node runs: **-** not at all, **broker** for one broker,
**cluster** for one or for all (` + "`kafka-configs --entity-type brokers`" + `).

An unknown key is warned about, with the nearest known name. A value that can't be is an error that names
file, line, key, value and reason. [Input files](input-files.md) describes encodings, comments after values,
paths and config providers.
`

// Markdown renders docs/configuration.md.
func Markdown() string {
	var b strings.Builder
	b.WriteString(docIntro)
	for _, s := range docSections {
		fmt.Fprintf(&b, "\n## %s\n\n", s.title)
		if s.intro != "" {
			b.WriteString(s.intro + "\n\n")
		}
		last := "change"
		if s.table == &topicKeys || s.table == &groupKeys || s.table == &clientMetricsKeys ||
			s.table == &zooKeeperTopicKeys {
			last = "broker key"
		}
		fmt.Fprintf(&b, "| key | type | default | range | %s | act | what it does |\n|---|---|---|---|---|---|---|\n", last)
		for i := range *s.table {
			k := &(*s.table)[i]
			cell := k.ChangeCell()
			if last == "broker key" {
				cell = k.SynonymCell()
			}
			fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s | %s | %s |\n", k.Name, strings.ToLower(k.Type.String()),
				k.DefaultCell(), k.RangeCell(), cell, k.ActCell(), strings.ReplaceAll(k.Doc, "|", `\|`))
		}
	}
	return b.String()
}
