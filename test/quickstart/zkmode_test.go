//go:build processes

package quickstart

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// properties28 are what Kafka 2.8's sample file and its tutorials set beyond our sample.
const properties28 = `num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
num.recovery.threads.per.data.dir=1
log.segment.bytes=1073741824
log.retention.check.interval.ms=300000
log.cleaner.enable=false
delete.topic.enable=true
`

// quickStart follows the usual tutorial for three ZooKeeper servers and three brokers, from `make dist`.
type quickStart struct {
	*cluster.Cluster
	dist      string
	toolsKind string
}

func TestKaldaOnly(t *testing.T)       { followTutorial(t, "kalda", "kalda") }
func TestApacheTools(t *testing.T)     { followTutorial(t, "apache", "kalda") }
func TestApacheZooKeeper(t *testing.T) { followTutorial(t, "kalda", "apache") }

func followTutorial(t *testing.T, toolsKind, zooKeeperKind string) {
	e := suite.New(t)
	dist := filepath.Join(e.Work, "dist")
	suite.Must(t, e.Run(e.Root, nil, "packaging/dist.sh", e.Kalda, dist))
	e.Kalda = filepath.Join(dist, "bin", "kalda")
	q := &quickStart{cluster.New(e, "kalda"), dist, toolsKind}
	if e.Check("three ZooKeeper servers start", func() error { return q.StartZooKeeper(zooKeeperKind, 3) }) &&
		e.Check("three brokers start", q.startBrokers) {
		q.useTools(e)
	}
}

func (q *quickStart) startBrokers() error {
	sample, err := os.ReadFile(filepath.Join(q.dist, "config", "zookeeper", "server.properties"))
	for _, n := range q.Nodes {
		text := fmt.Sprintf("%s%sbroker.id=%d\nlisteners=PLAINTEXT://%s\nlog.dirs=%s\nzookeeper.connect=%s\n",
			sample, properties28, n.ID, n.Address(), n.Data, q.ZKConnect)
		err = errors.Join(err, n.WriteConfig(text), n.Launch())
	}
	if err != nil {
		return err
	}
	return q.Await(q.InSync)
}

func (q *quickStart) useTools(e *suite.Env) {
	topics := "kafka-topics --zookeeper " + q.ZKConnect
	consumer := "kafka-console-consumer --from-beginning --max-messages 1 --timeout-ms 120000 --bootstrap-server "
	for _, step := range []struct {
		command, want string
		repeat        bool // until the controller has acted
	}{
		{topics + " --create --replication-factor 2 --partitions 3 --topic test01", `Created topic test01\.`, false},
		{topics + " --describe", `TopicId: .*ReplicationFactor: 2.*\n(.*Leader: \d.*Isr: \d,\d\n){3}`, true},
		{topics + " --list", `(?m)^test01$`, false},
		{"kafka-console-producer --topic test01 --broker-list " + q.Nodes[0].Address(), "", false},
		{consumer + q.Nodes[1].Address() + " --topic test01", `(?m)^hello$`, false},
		{consumer + q.Nodes[2].Address() + " --whitelist test.*", `(?m)^hello$`, false},
		{"zookeeper-shell " + q.ZKConnect + " ls /brokers/ids", `\[1, 2, 3\]`, false},
		{topics + " --delete --topic test01", "marked for deletion", false},
		{topics + " --list", `__consumer_offsets\n$`, true},
	} {
		run := func() error { return q.runTool(strings.Fields(step.command), step.want) }
		e.Check(step.command, func() error {
			if step.repeat {
				return q.Await(run)
			}
			return run()
		})
	}
}

// runTool runs a script with "hello" as its input. Its output must match the pattern.
func (q *quickStart) runTool(words []string, pattern string) error {
	command, variables := []string{filepath.Join(q.dist, "bin", words[0]+".sh")}, []string(nil)
	if q.toolsKind == "apache" {
		libs, err := q.Env.Jars("kafka-2.8")
		if err != nil {
			return err
		}
		class := map[string]string{
			"kafka-topics": "kafka.admin.TopicCommand", "kafka-console-producer": "kafka.tools.ConsoleProducer",
			"kafka-console-consumer": "kafka.tools.ConsoleConsumer",
			"zookeeper-shell":        "org.apache.zookeeper.ZooKeeperMainWithTlsSupportForKafka -server",
		}[words[0]]
		command = append([]string{q.Env.ApacheScript(), "run"}, strings.Fields(class)...)
		variables = []string{"LIBS=" + libs}
	}
	var output strings.Builder
	cmd := launch.Command(q.Env.Ctx, q.Env.Work, variables, &output, append(command, words[1:]...)...)
	cmd.Stdin = strings.NewReader("hello\n")
	if err := cmd.Run(); err != nil || !regexp.MustCompile(pattern).MatchString(output.String()) {
		return errors.Join(err, fmt.Errorf("want %s in:\n%s", pattern, output.String()))
	}
	return nil
}
