// Package imageenv translates the environment variables of the apache/kafka and zookeeper container images
// into configuration.
package imageenv

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/kalda/kalda/internal/format/textfile"
)

// Variables is an environment, by name.
type Variables map[string]string

// Parse reads "NAME=value" entries.
func Parse(environ []string) Variables {
	vars := Variables{}
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		vars[name] = value
	}
	return vars
}

// notASetting matches the KAFKA_* variables of Apache's scripts, and those that Kubernetes sets for a service
// whose name begins with kafka.
var notASetting = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(
		`^KAFKA_(VERSION|HOME|DEBUG|JMX_.*)$|_OPTS$|_LOG4J_|_SERVICE_(HOST$|PORT)|_PORT_\d+_(TCP|UDP)`)
})

// KafkaNames returns the sorted names of the variables that stand for keys of server.properties.
func (vars Variables) KafkaNames() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(vars)), func(name string) bool {
		return !strings.HasPrefix(name, "KAFKA_") || notASetting().MatchString(name) ||
			strings.HasSuffix(name, "_PORT") && strings.HasPrefix(vars[name], "tcp://")
	})
}

// KafkaKey returns the key that a KAFKA_* variable stands for.
func KafkaKey(name string) string {
	separators := strings.NewReplacer("___", "-", "__", "_", "_", ".")
	return separators.Replace(strings.ToLower(strings.TrimPrefix(name, "KAFKA_")))
}

// KafkaSettings returns the keys and values of the KAFKA_* variables.
func (vars Variables) KafkaSettings() map[string]string {
	settings := map[string]string{}
	for _, name := range vars.KafkaNames() {
		// Apache's image pastes a value into the file, so escapes and continuation lines work in it. A value
		// with plain line breaks would be cut there, and is taken as it is here.
		value := vars[name]
		if parsed, err := textfile.ParseProperties([]byte("key=" + value)); err == nil && len(parsed) == 1 {
			value = parsed[0].Value
		}
		settings[KafkaKey(name)] = value
	}
	if settings["advertised.listeners"] == "" { // Templates set it to nothing on controllers.
		delete(settings, "advertised.listeners")
	}
	return settings
}

// zooVariables are the variables of ZooKeeper's image, with their keys and defaults. One without a key holds
// whole lines, separated by white space.
var zooVariables = []struct{ name, key, fallback string }{
	{"ZOO_DATA_DIR", "dataDir", ""},
	{"ZOO_DATA_LOG_DIR", "dataLogDir", ""},
	{"ZOO_TICK_TIME", "tickTime", "2000"},
	{"ZOO_INIT_LIMIT", "initLimit", "5"},
	{"ZOO_SYNC_LIMIT", "syncLimit", "2"},
	{"ZOO_AUTOPURGE_SNAPRETAINCOUNT", "autopurge.snapRetainCount", "3"},
	{"ZOO_AUTOPURGE_PURGEINTERVAL", "autopurge.purgeInterval", "0"},
	{"ZOO_MAX_CLIENT_CNXNS", "maxClientCnxns", "60"},
	{"ZOO_STANDALONE_ENABLED", "standaloneEnabled", "true"},
	{"ZOO_ADMINSERVER_ENABLED", "admin.enableServer", "true"},
	{"ZOO_4LW_COMMANDS_WHITELIST", "4lw.commands.whitelist", ""},
	{"ZOO_SERVERS", "", "server.1=localhost:2888:3888;2181"},
	{"ZOO_CFG_EXTRA", "", ""},
}

// ZooKeeperNames returns the names of the variables of ZooKeeper's image that are set.
func (vars Variables) ZooKeeperNames() []string {
	names := []string{"ZOO_MY_ID"}
	for _, v := range zooVariables {
		names = append(names, v.name)
	}
	return slices.DeleteFunc(names, func(name string) bool { return vars[name] == "" })
}

// ZooKeeperConfig returns the text of zoo.cfg.
func (vars Variables) ZooKeeperConfig() string {
	var text strings.Builder
	for _, v := range zooVariables {
		switch value := cmp.Or(vars[v.name], v.fallback); {
		case value == "":
		case v.key == "":
			fmt.Fprintln(&text, strings.Join(strings.Fields(value), "\n"))
		default:
			fmt.Fprintf(&text, "%s=%s\n", v.key, textfile.Escape(value))
		}
	}
	return text.String()
}
