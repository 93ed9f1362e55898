package daemon

import (
	"os"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/startscript"
)

func TestStopFindsANodeOfRunClass(t *testing.T) {
	for line, want := range map[string]bool{
		"bin/kafka-run-class.sh -name a -Db=c kafka.Kafka f": true,
		"kalda run-class kafka.Kafka f":                      true,
		"kalda run-class -daemon kafka.Kafka f":              false,
		"kalda run-class kafka.admin.TopicCommand":           false,
	} {
		if args, ok := cutServerCommand(strings.Fields(line)); ok != want || ok && args[0] != "f" {
			t.Errorf("cutServerCommand(%q) = %q, %t; want %t, and f as the first argument if true",
				line, args, ok, want)
		}
	}
}

func TestExtraArgsCanAskForTheBackground(t *testing.T) {
	t.Setenv(asServer, "1")
	t.Setenv("EXTRA_ARGS", "-loggc -daemon")
	t.Setenv("LOG_DIR", t.TempDir())
	t.Setenv("KALDA_START_SCRIPT", "") // The scripts set it.
	for _, start := range []func(*cli.Env, []string) int{ServerStart, ZooKeeperServerStart} {
		var out strings.Builder
		start(&cli.Env{Out: &out, Err: &out, Getenv: os.Getenv}, []string{"missing.properties"})
		if !strings.Contains(out.String(), ".out ends with") {
			t.Error(out.String())
		}
	}
}

// The stop scripts of releases up to 0.5 do not cut the label off, and must still recognize the server.
func TestLabelIsAValidArgument(t *testing.T) {
	kafka := []string{"kalda", "server", "/f", startscript.KafkaServerStart.Label("/f")}
	if p, ok := asKafkaNode(process{words: kafka}); !ok || p.configFile != "/f" {
		t.Errorf("asKafkaNode(%q) = %+v, %v; want the file /f", kafka, p, ok)
	}
	zooKeeper := []string{"kalda", "zookeeper", "/f", startscript.ZKServer.Label("/f")}
	if !isZooKeeperCommandLine(zooKeeper) {
		t.Errorf("isZooKeeperCommandLine(%q) = false; want true", zooKeeper)
	}
}

// Apache's kafka-server-stop.sh --node-id=1 stops each node whose last word is a file with node.id=1.
func TestLabelEndsWithTheFileOnlyIfThatIdentifiesTheNode(t *testing.T) {
	for override, want := range map[string]string{
		"ssl.key.password=secret": " kafka.Kafka /f",
		"node.id=2":               " kafka.Kafka /f --override node.id=2",
		"process.roles=broker":    " kafka.Kafka /f --override process.roles=broker",
	} {
		if got := (startArgs{file: "/f", overrides: []string{override}}).label(); !strings.HasSuffix(got, want) {
			t.Errorf("with %s, the label is %q; want the end %q", override, got, want)
		}
	}
}
