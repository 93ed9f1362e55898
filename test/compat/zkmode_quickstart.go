package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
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
	*cluster
	dist      string
	toolsKind string
}

func zkModeQuickStart(toolsKind, zooKeeperKind string) func(*env, io.Writer) error {
	return func(outer *env, out io.Writer) error {
		e, name := *outer, "quickstart-"+toolsKind+"-"+zooKeeperKind
		dist := filepath.Join(e.work, name+"-dist")
		ports, err := freePorts(1)
		if err := errors.Join(err, e.sh(e.root, nil, "packaging/dist.sh", e.kalda, dist)); err != nil {
			return err
		}
		e.kalda = filepath.Join(dist, "bin", "kalda")
		q := &quickStart{e.newCluster(name, "kalda", "127.0.0", ports[0]), dist, toolsKind}
		defer q.close()
		c := &checks{out: out}
		if c.check("three ZooKeeper servers start", func() error { return q.startZooKeeper(zooKeeperKind, 3) }) &&
			c.check("three brokers start", q.startBrokers) {
			q.useTools(c)
		}
		return c.finish()
	}
}

func (q *quickStart) startBrokers() error {
	sample, err := os.ReadFile(filepath.Join(q.dist, "config", "zookeeper", "server.properties"))
	for _, n := range q.nodes {
		text := fmt.Sprintf("%s%sbroker.id=%d\nlisteners=PLAINTEXT://%s\nlog.dirs=%s\nzookeeper.connect=%s\n",
			sample, properties28, n.id, n.address(), n.data(), q.zkConnect)
		err = errors.Join(err, os.MkdirAll(n.dir, 0o755), os.WriteFile(n.properties(), []byte(text), 0o644), n.launch())
	}
	if err != nil {
		return err
	}
	return q.await(q.inSync)
}

func (q *quickStart) useTools(c *checks) {
	topics := "kafka-topics --zookeeper " + q.zkConnect
	consumer := "kafka-console-consumer --from-beginning --max-messages 1 --timeout-ms 120000 --bootstrap-server "
	for _, step := range []struct {
		command, want string
		repeat        bool // until the controller has acted
	}{
		{topics + " --create --replication-factor 2 --partitions 3 --topic test01", `Created topic test01\.`, false},
		{topics + " --describe", `TopicId: .*ReplicationFactor: 2.*\n(.*Leader: \d.*Isr: \d,\d\n){3}`, true},
		{topics + " --list", `(?m)^test01$`, false},
		{"kafka-console-producer --topic test01 --broker-list " + q.nodes[0].address(), "", false},
		{consumer + q.nodes[1].address() + " --topic test01", `(?m)^hello$`, false},
		{consumer + q.nodes[2].address() + " --whitelist test.*", `(?m)^hello$`, false},
		{"zookeeper-shell " + q.zkConnect + " ls /brokers/ids", `\[1, 2, 3\]`, false},
		{topics + " --delete --topic test01", "marked for deletion", false},
		{topics + " --list", `__consumer_offsets\n$`, true},
	} {
		run := func() error { return q.runTool(strings.Fields(step.command), step.want) }
		c.check(step.command, func() error {
			if step.repeat {
				return q.await(run)
			}
			return run()
		})
	}
}

// runTool runs a script with "hello" as its input. Its output must match the pattern.
func (q *quickStart) runTool(words []string, pattern string) error {
	command, variables := []string{filepath.Join(q.dist, "bin", words[0]+".sh")}, []string(nil)
	if q.toolsKind == "apache" {
		libs, err := q.e.jars("kafka-2.8")
		if err != nil {
			return err
		}
		class := map[string]string{
			"kafka-topics": "kafka.admin.TopicCommand", "kafka-console-producer": "kafka.tools.ConsoleProducer",
			"kafka-console-consumer": "kafka.tools.ConsoleConsumer",
			"zookeeper-shell":        "org.apache.zookeeper.ZooKeeperMainWithTlsSupportForKafka -server",
		}[words[0]]
		command = append([]string{q.e.here("java", "tool"), "run"}, strings.Fields(class)...)
		variables = []string{"LIBS=" + libs}
	}
	var output strings.Builder
	cmd := start(q.e.ctx, q.dir, variables, &output, append(command, words[1:]...)...)
	cmd.Stdin = strings.NewReader("hello\n")
	if err := cmd.Run(); err != nil || !regexp.MustCompile(pattern).MatchString(output.String()) {
		return errors.Join(err, fmt.Errorf("want %s in:\n%s", pattern, output.String()))
	}
	return nil
}
