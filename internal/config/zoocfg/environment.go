package zoocfg

import (
	"path/filepath"
	"regexp"
	"strings"

	"github.com/kalda/kalda/internal/config/schema"
)

// JVMFlags returns the flags that Kafka's and ZooKeeper's start scripts would give to Java.
func JVMFlags(getenv func(string) string) string {
	flags := schema.JVMFlags(getenv, "KAFKA_HEAP_OPTS", "KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_JMX_OPTS",
		"KAFKA_LOG4J_OPTS", "KAFKA_OPTS", "EXTRA_ARGS", "SERVER_JVMFLAGS", "JVMFLAGS")
	if getenv("ZOO_DATADIR_AUTOCREATE_DISABLE") != "" {
		flags = "-Dzookeeper.datadir.autocreate=false " + flags
	}
	return strings.TrimSpace(flags)
}

// IgnoredFlagsScript returns the path of a script next to zoo.cfg that sets -D flags for the server, if the
// environment has no such flags. Kalda does not run the script, so its flags would be lost. Otherwise it
// returns "".
func IgnoredFlagsScript(configPath string, getenv func(string) string) string {
	if getenv("SERVER_JVMFLAGS")+getenv("JVMFLAGS") != "" {
		return ""
	}
	setsFlags := regexp.MustCompile(`(?m)^[^#\n]*\b(SERVER_)?JVMFLAGS\+?=`)
	for _, name := range []string{"java.env", "zookeeper-env.sh"} {
		path := filepath.Join(filepath.Dir(configPath), name)
		if text, _ := schema.ReadFile(path); setsFlags.Match(text) && strings.Contains(string(text), "-D") {
			return path
		}
	}
	return ""
}
