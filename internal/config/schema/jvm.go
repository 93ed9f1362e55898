package schema

import (
	"strings"

	"github.com/kalda/kalda/internal/format/textfile"
)

// JVMFlags returns the flags that Java would get from a script that passes the given variables, together with
// those of the variables that Java reads by itself. A later flag overrides an earlier one.
func JVMFlags(getenv func(string) string, variables ...string) string {
	flags := []string{unquoteFlags(getenv("JAVA_TOOL_OPTIONS")), unquoteFlags(getenv("JDK_JAVA_OPTIONS"))}
	for _, name := range variables {
		flags = append(flags, getenv(name))
	}
	return strings.TrimSpace(strings.Join(append(flags, unquoteFlags(getenv("_JAVA_OPTIONS"))), " "))
}

// unquoteFlags removes the quotes that are not needed to keep a flag together. Java interprets quotes in the
// variables that it reads by itself, whereas quotes in a script's variables reach it as part of the flag.
func unquoteFlags(flags string) string {
	words := textfile.SplitWords(flags)
	for i, word := range words {
		if strings.ContainsAny(word, `"'`) || len(strings.Fields(word+".")) > 1 {
			words[i] = `"` + strings.ReplaceAll(word, `"`, `"'"'"`) + `"`
		}
	}
	return strings.Join(words, " ")
}

// KafkaJVMFlags is JVMFlags for Apache Kafka's scripts.
func KafkaJVMFlags(getenv func(string) string) string {
	return JVMFlags(getenv, "KAFKA_HEAP_OPTS", "KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_JMX_OPTS", "KAFKA_OPTS")
}
