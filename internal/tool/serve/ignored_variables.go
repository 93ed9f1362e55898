package serve

import (
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/imageenv"
)

// ContainerVariable is set by `kalda container`, which applies the variables of Apache's images.
const ContainerVariable = "KALDA_CONTAINER"

// ignoredKafkaVariables returns a warning if the environment was meant for Apache Kafka's image.
func ignoredKafkaVariables(environ []string) []string {
	vars := imageenv.Parse(environ)
	// Applications have KAFKA_* variables of their own, such as KAFKA_BROKERS.
	names := slices.DeleteFunc(vars.KafkaNames(), func(name string) bool {
		key := imageenv.KafkaKey(name)
		return config.BrokerKey(key) == nil && !strings.HasPrefix(key, "listener.name.")
	})
	if vars["CLUSTER_ID"] != "" {
		names = append(names, "CLUSTER_ID")
	}
	return ignoredVariables(vars, names)
}

// ignoredZooKeeperVariables returns a warning if the environment was meant for ZooKeeper's image.
func ignoredZooKeeperVariables(environ []string) []string {
	vars := imageenv.Parse(environ)
	return ignoredVariables(vars, vars.ZooKeeperNames())
}

func ignoredVariables(vars imageenv.Variables, names []string) []string {
	if len(names) == 0 || vars[ContainerVariable] != "" {
		return nil
	}
	return []string{"ignoring " + strings.Join(names, ", ") + ": only `kalda container` reads these variables"}
}
