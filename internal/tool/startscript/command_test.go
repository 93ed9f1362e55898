package startscript

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/security/jaas"
)

type variables = map[string]string

func getenv(env variables) func(string) string { return func(name string) string { return env[name] } }

func read(t *testing.T, s Script, env variables) *Command {
	t.Helper()
	c, err := s.ReadServer(getenv(env))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
}

func TestEachScriptReadsItsVariablesInOrder(t *testing.T) {
	const kafka = "KAFKA_HEAP_OPTS KAFKA_JVM_PERFORMANCE_OPTS KAFKA_GC_LOG_OPTS KAFKA_JMX_OPTS KAFKA_LOG4J_OPTS JAVA_DEBUG_OPTS KAFKA_OPTS"
	for script, want := range map[Script]string{
		KafkaTool: kafka, KafkaServerStart: kafka + " EXTRA_ARGS", KaldaServer: kafka + " EXTRA_ARGS",
		ZooKeeperServerStart: kafka + " EXTRA_ARGS SERVER_JVMFLAGS JVMFLAGS",
		KaldaZooKeeper:       kafka + " EXTRA_ARGS SERVER_JVMFLAGS JVMFLAGS",
		ZKServer:             "KAFKA_OPTS SERVER_JVMFLAGS JVMFLAGS", ZKCli: "CLIENT_JVMFLAGS JVMFLAGS",
	} {
		c, err := script.Read(func(name string) string { return "-Dlast=" + name })
		got := strings.Join(c.Variables(), " ")
		if err != nil || got != "JAVA_TOOL_OPTIONS JDK_JAVA_OPTIONS "+want+" _JAVA_OPTIONS" {
			t.Errorf("%s reads %s: %v", script, got, err)
		}
		if last := c.Properties()["last"]; last != "_JAVA_OPTIONS" {
			t.Errorf("%s: %s wins", script, last)
		}
	}
}

func TestAForeignVariableUndoesNoProtection(t *testing.T) {
	for _, c := range []struct{ property, own, foreign, want string }{
		{"zookeeper.sessionRequireClientSASLAuth", "true", "false", "true"},
		{"zookeeper.sessionRequireClientSASLAuth", "false", "true", "true"},
		{"java.security.auth.login.config", "a", "b", "a"},
		{"zookeeper.snapCount", "10", "20", "20"},
	} {
		flag := "-D" + c.property + "="
		java := read(t, ZooKeeperServerStart, variables{"EXTRA_ARGS": flag + c.own, "JVMFLAGS": flag + c.foreign})
		if got := java.Properties()[c.property]; got != c.want || (len(java.Warnings()) == 0) != (got == c.foreign) {
			t.Errorf("%+v: the property is %q with the warnings %q; want %q, and a warning exactly if the foreign value loses",
				c, got, java.Warnings(), c.want)
		}
	}
}

func TestSpellingsAndFilesOfFlags(t *testing.T) {
	t.Chdir(t.TempDir())
	writeFile(t, "args", "\ufeff# -Dc=3\r\n-Da=\"x \\\r\n  y\\t#\" # -Dc=3\r\n-XX:VMOptionsFile=options")
	writeFile(t, "options", "-Db='2'")
	for value, want := range map[string]string{
		"-Da=it's -Db=2 -Dc=it's":         "map[a:it's b:2 c:it's]",
		`-Da="x y" "-Db=x y"`:             "map[a:x y b:x y]",
		`"-Da=1 -Db=2"`:                   "map[a:1 b:2]",
		"-XX:OnError='kill -9 %p'\n\t-Da": "map[a:]",
		"-name a -loggc -Db=1 @args @@x":  "map[a:x y\t# b:2]",
	} {
		if got := fmt.Sprint(read(t, KafkaServerStart, variables{"EXTRA_ARGS": value}).Properties()); got != want {
			t.Errorf("%s: got %s, want %s", value, got, want)
		}
	}
	writeFile(t, "nested", "@args")
	writeFile(t, "many", strings.Repeat("x ", maxFlags+1))
	for _, value := range []string{"@missing", "@nested", "@many", "-XX:VMOptionsFile=.", "-Djava.security.manager"} {
		if _, err := ZKServer.ReadServer(getenv(variables{"JDK_JAVA_OPTIONS": value})); err == nil {
			t.Errorf("%s does not stop the start", value)
		}
	}
}

func TestMonitoringGetsOneWarning(t *testing.T) {
	env := variables{"JMX_PORT": "1", "EXTRA_ARGS": "-javaagent:/a/jolokia.jar=password=hunter2"}
	want := "ignoring -javaagent:jolokia.jar, JMX_PORT: Kalda has no JMX and runs no Java agents; " + MetricsAdvice
	if got := read(t, KafkaServerStart, env).Warnings(); !slices.Equal(got, []string{want}) {
		t.Errorf("Warnings() = %q; want only %q", got, want)
	}
}

func TestLogFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	writeFile(t, "k/config/log4j.properties", "log4j.rootLogger=INFO,f\nlog4j.appender.f.File=${kafka.logs.dir}/own")
	writeFile(t, "console only", "log4j.rootLogger=INFO,c\nlog4j.appender.c=ConsoleAppender")
	writeFile(t, "z/log4j.properties", "log4j.rootLogger=INFO,f\nlog4j.appender.f.File=${zookeeper.log.dir}/own")
	for _, c := range []struct {
		script Script
		env    variables
		want   string
	}{
		{KaldaServer, variables{"LOG_DIR": "d"}, ""},
		{KafkaServerStart, variables{"LOG_DIR": "d"}, "d/server.log d/kafka-authorizer.log d/controller.log d/state-change.log d/log-cleaner.log"},
		{KafkaServerStart, variables{ContainerVariable: "1"}, ""},
		{KafkaServerStart, variables{homeVariable: "k", "EXTRA_ARGS": "-name n"}, "k/logs/n.out k/logs/own"},
		{KafkaServerStart, variables{"KAFKA_LOG4J_OPTS": "-Dlog4j.configuration=file:console%20only"}, ""},
		{ZooKeeperServerStart, variables{"LOG_DIR": "d", "KAFKA_OPTS": "-Dkafka.logs.dir=e"}, "e/server.log"},
		{ZooKeeperServerStart, variables{"LOG_DIR": "d", "KAFKA_HEAP_OPTS": "-Dkafka.logs.dir=e"}, "d/server.log"},
		{ZooKeeperServerStart, variables{"LOG_DIR": "d", "KAFKA_OPTS": "-Dlog4j.configuration=no"}, "d/server.log error"},
		{ZKServer, variables{"ZOO_LOG_DIR": "d"}, ""},
		{ZKServer, variables{"ZOO_LOG_DIR": "d", "ZOOCFGDIR": "z"}, "d/own"},
		{ZKServer, variables{"ZOO_LOG_DIR": "d", "ZOO_LOG_FILE": "f", "ZOO_LOG4J_PROP": "INFO,ROLLINGFILE"}, "d/f"},
	} {
		files, err := read(t, c.script, c.env).LogFiles(true)
		var got []string
		for _, f := range files {
			got = append(got, f.Path)
		}
		if err != nil {
			got = append(got, "error")
		}
		if strings.Join(slices.Compact(got), " ") != c.want {
			t.Errorf("%+v: LogFiles() = %v, %v; want %q", c, got, err, c.want)
		}
	}
}

// FuzzFlags checks that no text hides a later flag, and that Flags and Properties agree.
func FuzzFlags(f *testing.F) {
	f.Add(`-Da="b c" '-Dd=\` + "\n# it's")
	f.Fuzz(func(t *testing.T, text string) {
		text = strings.ToValidUTF8(text, "?")
		c := &Command{flags: append(literalFlags(splitArgumentFile(text)), splitScriptVariable(text+" -Dz=1")...)}
		if got := c.Properties(); got["z"] != "1" || !maps.Equal(got, jaas.SystemProperties(c.Flags())) {
			t.Errorf("%q from %q", got, c.Flags())
		}
	})
}
