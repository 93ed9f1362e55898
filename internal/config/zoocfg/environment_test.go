package zoocfg

import "testing"

func TestJVMFlags_ReadsTheVariablesOfKafkasScript(t *testing.T) {
	const flag = "-Dzookeeper.sessionRequireClientSASLAuth=true"
	for _, variable := range []string{"KAFKA_OPTS", "EXTRA_ARGS", "KAFKA_HEAP_OPTS", "KAFKA_JVM_PERFORMANCE_OPTS"} {
		env := map[string]string{variable: flag}
		if got := JVMFlags(func(name string) string { return env[name] }); got != flag {
			t.Errorf("%s: got %q", variable, got)
		}
	}
}
