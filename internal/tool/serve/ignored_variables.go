package serve

import (
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/imageenv"
	"github.com/kalda/kalda/internal/tool/startscript"
)

// kafkaVariableWarnings returns a warning if the environment has configuration variables of Apache Kafka's
// Docker image, which this process ignores.
func kafkaVariableWarnings(environ []string) []string {
	vars := imageenv.Parse(environ)
	// Applications have KAFKA_* variables of their own, such as KAFKA_BROKERS, so only those that name a broker
	// setting count.
	names := slices.DeleteFunc(vars.KafkaNames(), func(name string) bool {
		key := imageenv.KafkaKey(name)
		return config.BrokerKey(key) == nil && !strings.HasPrefix(key, "listener.name.")
	})
	if vars["CLUSTER_ID"] != "" {
		names = append(names, "CLUSTER_ID")
	}
	return ignoredVariableWarnings(vars, names)
}

// zooKeeperVariableWarnings returns a warning if the environment has configuration variables of ZooKeeper's
// Docker image, which this process ignores.
func zooKeeperVariableWarnings(environ []string) []string {
	vars := imageenv.Parse(environ)
	return ignoredVariableWarnings(vars, vars.ZooKeeperNames())
}

func ignoredVariableWarnings(vars imageenv.Variables, names []string) []string {
	if len(names) == 0 || vars[startscript.ContainerVariable] != "" {
		return nil
	}
	return []string{"ignoring " + strings.Join(names, ", ") + ": only `kalda container` reads these variables"}
}
