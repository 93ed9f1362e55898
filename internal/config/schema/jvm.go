package schema

import "strings"

// JVMFlags returns the flags that Java would get from a script that passes the given variables, together
// with those of the variables that Java reads by itself. Later flags win.
func JVMFlags(getenv func(string) string, variables ...string) string {
	flags := []string{getenv("JAVA_TOOL_OPTIONS"), getenv("JDK_JAVA_OPTIONS")}
	for _, name := range variables {
		flags = append(flags, getenv(name))
	}
	return strings.TrimSpace(strings.Join(append(flags, getenv("_JAVA_OPTIONS")), " "))
}

// KafkaFlags is JVMFlags for Apache Kafka's scripts.
func KafkaFlags(getenv func(string) string) string {
	return JVMFlags(getenv, "KAFKA_HEAP_OPTS", "KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_JMX_OPTS", "KAFKA_OPTS")
}
