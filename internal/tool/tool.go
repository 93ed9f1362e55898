package tool

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/kalda/kalda/internal/format/apachescript"
	"github.com/kalda/kalda/internal/tool/admin"
	"github.com/kalda/kalda/internal/tool/apply"
	"github.com/kalda/kalda/internal/tool/backup"
	"github.com/kalda/kalda/internal/tool/balance"
	"github.com/kalda/kalda/internal/tool/canstop"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/clients"
	"github.com/kalda/kalda/internal/tool/console"
	"github.com/kalda/kalda/internal/tool/container"
	"github.com/kalda/kalda/internal/tool/daemon"
	"github.com/kalda/kalda/internal/tool/doctor"
	"github.com/kalda/kalda/internal/tool/dump"
	"github.com/kalda/kalda/internal/tool/groups"
	"github.com/kalda/kalda/internal/tool/inittool"
	"github.com/kalda/kalda/internal/tool/kafkazk"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/kubernetes"
	"github.com/kalda/kalda/internal/tool/metashell"
	"github.com/kalda/kalda/internal/tool/migrate"
	"github.com/kalda/kalda/internal/tool/mirror"
	"github.com/kalda/kalda/internal/tool/perf"
	"github.com/kalda/kalda/internal/tool/profile"
	"github.com/kalda/kalda/internal/tool/replicacheck"
	"github.com/kalda/kalda/internal/tool/schemas"
	"github.com/kalda/kalda/internal/tool/storagetool"
	"github.com/kalda/kalda/internal/tool/users"
)

// Tool is one command.
type Tool struct {
	Name    string // Apache's name for the tool, or Kalda's if Apache has no such tool
	Summary string // one line for `kalda help`
	Run     func(*cli.Env, []string) int
}

// Main runs the tool that the program's own name or its first argument selects, and returns the exit code.
func Main(argv []string, servers cli.Servers) int {
	argv, isLabeled := apachescript.CutLabel(argv)
	if !isLabeled {
		servers.LabelProcess = processLabeler(os.Executable)
	}
	env := &cli.Env{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Getenv: os.Getenv, Servers: servers}
	return Dispatch(env, argv)
}

// Dispatch is Main with a given environment. If argv[0] is a tool's name, as it is for a link called
// kafka-topics.sh, that tool runs. Otherwise the first argument names the tool.
func Dispatch(env *cli.Env, argv []string) int {
	if len(argv) == 0 {
		argv = []string{"kalda"}
	}
	if t := findTool(filepath.Base(argv[0])); t != nil && filepath.Base(argv[0]) != "kalda" {
		return runTool(env, t, argv[1:])
	}
	for _, word := range append([]string{filepath.Base(argv[0])}, argv[1:min(2, len(argv))]...) {
		if script := apachescript.Named(word); script.Instead != "" {
			fmt.Fprintf(env.Err, "kalda: %s is not included. %s\n", script.Name, script.Instead)
			return 1
		}
	}
	if len(argv) == 1 {
		return daemon.Serve(env, nil)
	}
	word, rest := argv[1], argv[2:]
	if t := findTool(word); t != nil {
		return runTool(env, t, rest)
	}
	if strings.HasPrefix(word, "--") { // Flags without a tool, such as --override, are the server's.
		return daemon.Serve(env, argv[1:])
	}
	return reportUnknownTool(env, word)
}

func reportUnknownTool(env *cli.Env, word string) int {
	hint := "`kalda help` lists the tools."
	if info, err := os.Stat(word); err == nil && !info.IsDir() {
		hint = "To start a node with this file: kalda server " + word
	} else if suggestion := suggestTool(word); suggestion != "" {
		hint = "Did you mean " + suggestion + "? " + hint
	}
	fmt.Fprintf(env.Err, "kalda: unknown tool %q. %s\n", word, hint)
	return 1
}

func runTool(env *cli.Env, t *Tool, args []string) int {
	env.Name = t.Name
	env.LoadClientFile = func(path string) (map[string]string, error) {
		return kclient.PeekProps(path)
	}
	return env.Run(t.Run, args)
}

// findTool returns the tool with the given name, or nil. The prefix kafka- and the suffix .sh are optional.
func findTool(word string) *Tool {
	word = strings.TrimSuffix(word, ".sh")
	all := Tools()
	for i := range all {
		if name := all[i].Name; word == name || word == strings.TrimPrefix(name, "kafka-") {
			return &all[i]
		}
	}
	switch word {
	case "--help", "-h", "-help":
		return &Tool{Name: "help", Run: help}
	case "--version", "-v", "-version":
		return &Tool{Name: "version", Run: printVersion}
	}
	return nil
}

// suggestTool returns a tool to suggest for an unknown name: a tool whose name ends with the word, such as
// kafka-console-producer for producer, or else the tool whose name shares the longest prefix with the word.
// It returns "" if that prefix has fewer than three characters.
func suggestTool(word string) string {
	word = strings.TrimPrefix(strings.TrimSuffix(word, ".sh"), "kafka-")
	best, bestPrefixLen := "", 2
	for _, t := range Tools() {
		if strings.HasSuffix(t.Name, "-"+word) {
			return t.Name
		}
		short := strings.TrimPrefix(t.Name, "kafka-")
		if n := commonPrefixLen(short, word); n > bestPrefixLen {
			best, bestPrefixLen = t.Name, n
		}
	}
	return best
}

func commonPrefixLen(a, b string) int {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

// toolGroup is a section of `kalda help`.
type toolGroup struct {
	title string
	tools []Tool
}

func toolGroups() []toolGroup {
	return []toolGroup{
		{"Run servers", serverTools()},
		{"Write and read records", recordTools()},
		{"Manage topics, groups and transactions", topicTools()},
		{"Control access", accessTools()},
		{"Operate a cluster", clusterTools()},
		{"Inspect and repair", inspectionTools()},
		{"Work with ZooKeeper", zooKeeperTools()},
		{"Measure and test", testTools()},
		{"Other", otherTools()},
	}
}

// Tools lists every tool in the order `kalda help` shows them.
func Tools() (all []Tool) {
	for _, group := range toolGroups() {
		all = append(all, group.tools...)
	}
	return all
}

func serverTools() []Tool {
	return []Tool{
		{"server", "start a node: kalda server [server.properties] [--override key=value]...", daemon.Serve},
		{"zookeeper", "start a ZooKeeper server: kalda zookeeper [zoo.cfg]", daemon.ServeZooKeeper},
		{"dev", "start Kafka and ZooKeeper in one process; --nodes 3 runs three of each", daemon.Dev},
		{"container", "start a server from the KAFKA_* or ZOO_* variables of Apache's Docker images", container.Run},
		{"kubernetes", "start a server or prepare an upgrade in a pod of the Helm chart", kubernetes.Run},
		{"init", "write the settings and certificates of a secured cluster, and renew them", inittool.Run},
		{"kafka-storage", "format log directories and show their state", storagetool.Storage},
		{
			"kafka-server-start", "start a node, as Apache's script does (-daemon puts it in the background)",
			daemon.ServerStart,
		},
		{"kafka-server-stop", "stop the Kafka brokers and controllers on this machine", daemon.ServerStop},
		{
			"zookeeper-server-start", "start a ZooKeeper server, as Kafka's script does",
			daemon.ZooKeeperServerStart,
		},
		{"zookeeper-server-stop", "stop the ZooKeeper servers on this machine", daemon.ZooKeeperServerStop},
	}
}

func recordTools() []Tool {
	return []Tool{
		{"produce", "write records: kalda produce TOPIC [VALUE...]", console.Produce},
		{"consume", "print records: kalda consume TOPIC", console.Consume},
		{"schemas", "list, show, check and register the schemas of a schema registry", schemas.Run},
		{"kafka-console-producer", "write lines from standard input to a topic", console.Producer},
		{"kafka-console-consumer", "print the records of topics", console.Consumer},
		{"kafka-console-share-consumer", "print a topic's records through a share group", console.ShareConsumer},
		{"kafka-get-offsets", "print partitions' earliest or latest offsets, or those at a given time", admin.GetOffsets},
		{"kafka-delete-records", "delete the records of partitions before given offsets", admin.DeleteRecords},
	}
}

func topicTools() []Tool {
	return []Tool{
		{"kafka-topics", "create, list, describe, alter and delete topics", admin.Topics},
		{"apply", "compare topics and users in files with the cluster, and make the changes", apply.Apply},
		{"export", "print the cluster's topics and users as a file for apply", apply.Export},
		{
			"kafka-configs", "show and change the configuration of topics, brokers, groups, users and clients",
			admin.Configs,
		},
		{"kafka-consumer-groups", "list, describe and delete consumer groups, and reset their offsets", groups.ConsumerGroups},
		{"kafka-share-groups", "list, describe and delete share groups, and reset their offsets", groups.ShareGroups},
		{
			"kafka-streams-groups", "list, describe and delete streams groups, and reset their offsets",
			groups.StreamsGroups,
		},
		{"lag", "show how far groups are behind in each topic, in records and time", groups.Lag},
		{"kafka-groups", "list groups of every type", groups.ListAllGroups},
		{
			"kafka-transactions", "list and describe transactions, and find and abort hanging ones",
			admin.Transactions,
		},
		{"kafka-streams-application-reset", "reset a Kafka Streams application so that it reprocesses its input", groups.ResetStreams},
	}
}

func accessTools() []Tool {
	return []Tool{
		{"users", "create, list, rotate and delete logins; grant and revoke their rights", users.Run},
		{"kafka-acls", "list, add and remove ACLs", admin.ACLs},
		{"kafka-delegation-tokens", "create, renew, expire and list delegation tokens", admin.DelegationTokens},
		{"zookeeper-security-migration", "secure or unsecure the ACLs of a Kafka cluster's znodes", kafkazk.SecurityMigration},
	}
}

func clusterTools() []Tool {
	return []Tool{
		{"balance", "spread replicas, disk usage and leaders evenly over the brokers", balance.Balance},
		{"can-stop", "check that the cluster can do without a node, before you stop it", canstop.Run},
		{"decommission", "move all replicas off a broker and remove it from the cluster", balance.Decommission},
		{"mirror", "copy topics from another cluster with the same offsets, and switch over to them", mirror.Mirror},
		{"kafka-cluster", "show a cluster's id, nodes and API versions, or unregister a node", admin.Cluster},
		{"backup", "copy a running cluster to a folder or to S3; list, verify and prune the copies", backup.Backup},
		{"restore", "restore topics from a backup, with the same offsets", backup.Restore},
		{"kafka-metadata-quorum", "describe the metadata quorum, and add or remove controllers", admin.MetadataQuorum},
		{
			"kafka-reassign-partitions", "move partitions to other brokers and log directories",
			admin.ReassignPartitions,
		},
		{"kafka-leader-election", "run a preferred or an unclean leader election", admin.LeaderElection},
		{"kafka-preferred-replica-election", "run a preferred leader election, with Kafka 2.8's command line", admin.PreferredReplicaElection},
		{"kafka-log-dirs", "list the partitions in brokers' log directories", admin.LogDirs},
		{"kafka-features", "describe and change feature levels, and show those of a release", admin.Features},
		{"kafka-client-metrics", "manage the subscriptions that make clients send their metrics", admin.ClientMetrics},
		{"migrate", "convert a stopped cluster from ZooKeeper mode to KRaft, or back", migrate.Command},
	}
}

func inspectionTools() []Tool {
	return []Tool{
		{"doctor", "check a configuration, its data directories or a running cluster for problems", doctor.Command},
		{"clients", "show who is connected, and the busiest clients, topics and partitions", clients.Run},
		{"kafka-dump-log", "print the contents of log segments, indexes and snapshots", dump.Log},
		{"kafka-metadata-shell", "browse a metadata log or snapshot as a tree of files", metashell.Run},
		{"kafka-replica-verification", "check that all replicas hold the same records", replicacheck.Run},
		{"kafka-broker-api-versions", "show the API versions that each broker supports", admin.BrokerAPIVersions},
		{"recover-quorum", "rebuild a metadata quorum that has lost its majority", storagetool.RecoverQuorum},
	}
}

func zooKeeperTools() []Tool {
	tools := []Tool{
		{"zkCli", "ZooKeeper's shell: zkCli [-server host:port] [command]", zkCli},
		{"zkServer", "start or stop a ZooKeeper server, or show its status, as Apache's script does", daemon.ZKServer},
		{"zkCleanup", "remove old ZooKeeper snapshots and logs: zkCleanup [dirs] -n count", daemon.ZKCleanup},
		{"zkSnapShotToolkit", "print the contents of a ZooKeeper snapshot", dump.ZKSnapshot},
		{"zkTxnLogToolkit", "print, repair or truncate a ZooKeeper transaction log", dump.ZKTxnLog},
	}
	for i := range tools {
		tools[i].Run = daemon.WithZKEnv(tools[i].Run)
	}
	return append(tools,
		Tool{"zookeeper-shell", "ZooKeeper's shell: zookeeper-shell host:port [command]", zooKeeperShell})
}

func testTools() []Tool {
	return []Tool{
		{"kafka-producer-perf-test", "measure producer throughput and latency", perf.Producer},
		{"kafka-consumer-perf-test", "measure consumer throughput", perf.Consumer},
		{"kafka-share-consumer-perf-test", "measure the throughput of a share group", perf.ShareConsumer},
		{"kafka-e2e-latency", "measure the latency from producer to consumer", perf.EndToEnd},
		{
			"kafka-verifiable-producer", "produce increasing numbers and print the result of each send as JSON",
			console.VerifiableProducer,
		},
		{"kafka-verifiable-consumer", "read a topic and print the consumer's events as JSON", console.VerifiableConsumer},
		{
			"kafka-verifiable-share-consumer", "read a topic through a share group and print events as JSON",
			console.VerifiableShareConsumer,
		},
	}
}

func otherTools() []Tool {
	return []Tool{
		{"kafka-run-class", "run a tool by the name of its Java class in Apache Kafka", runClass},
		{"profile", "save the addresses and logins of clusters by name, and choose one", profile.Run},
		{"completion", "print the completion script for bash or zsh", completion},
		{"version", "print the version", printVersion},
		{"help", "list the tools, or show the flags of one", help},
	}
}
