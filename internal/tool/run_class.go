package tool

import (
	"fmt"
	"strings"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/startscript"
)

// runClass is kafka-run-class. It runs the built-in tool for a Java class, because some scripts call
// tools that way.
func runClass(env *cli.Env, args []string) int {
	options, args := startscript.ParseRunClass(args)
	if len(args) == 0 {
		fmt.Fprintln(env.Err, "USAGE: kafka-run-class classname [opts]")
		return 1
	}
	t := findTool(toolOfClass(args[0]))
	if t == nil {
		fmt.Fprintf(env.Err, "Error: Could not find or load main class %s\n", args[0])
		return 1
	}
	if err := options.Export(); err != nil {
		fmt.Fprintln(env.Err, err)
		return 1
	}
	args = args[1:]
	if options.InBackground { // Only the servers accept it.
		args = append([]string{"-daemon"}, args...)
	}
	return runTool(env, t, args)
}

// toolOfClass returns the name of the tool that replaces a Java class, or class itself if the class is
// unknown. It ignores the Java package, which differs between Kafka's versions.
func toolOfClass(class string) string {
	if name, ok := toolsByClass()[class[strings.LastIndex(class, ".")+1:]]; ok {
		return name
	}
	return class
}

func toolsByClass() map[string]string {
	return map[string]string{
		"Kafka":                     "kafka-server-start",
		"QuorumPeerMain":            "zookeeper-server-start",
		"TopicCommand":              "kafka-topics",
		"ConfigCommand":             "kafka-configs",
		"ConsumerGroupCommand":      "kafka-consumer-groups",
		"ConsoleProducer":           "kafka-console-producer",
		"ConsoleConsumer":           "kafka-console-consumer",
		"ConsoleShareConsumer":      "kafka-console-share-consumer",
		"GetOffsetShell":            "kafka-get-offsets",
		"StorageTool":               "kafka-storage",
		"ProducerPerformance":       "kafka-producer-perf-test",
		"ConsumerPerformance":       "kafka-consumer-perf-test",
		"ShareConsumerPerformance":  "kafka-share-consumer-perf-test",
		"EndToEndLatency":           "kafka-e2e-latency",
		"VerifiableProducer":        "kafka-verifiable-producer",
		"VerifiableConsumer":        "kafka-verifiable-consumer",
		"VerifiableShareConsumer":   "kafka-verifiable-share-consumer",
		"StreamsResetter":           "kafka-streams-application-reset",
		"TransactionsCommand":       "kafka-transactions",
		"DumpLogSegments":           "kafka-dump-log",
		"MetadataShell":             "kafka-metadata-shell",
		"ReplicaVerificationTool":   "kafka-replica-verification",
		"ClusterTool":               "kafka-cluster",
		"FeatureCommand":            "kafka-features",
		"MetadataQuorumCommand":     "kafka-metadata-quorum",
		"GroupsCommand":             "kafka-groups",
		"ShareGroupCommand":         "kafka-share-groups",
		"StreamsGroupCommand":       "kafka-streams-groups",
		"LogDirsCommand":            "kafka-log-dirs",
		"DeleteRecordsCommand":      "kafka-delete-records",
		"LeaderElectionCommand":     "kafka-leader-election",
		"ReassignPartitionsCommand": "kafka-reassign-partitions",
		"AclCommand":                "kafka-acls",
		"DelegationTokenCommand":    "kafka-delegation-tokens",
		"ClientMetricsCommand":      "kafka-client-metrics",
		"BrokerApiVersionsCommand":  "kafka-broker-api-versions",
	}
}
