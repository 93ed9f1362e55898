//go:build processes

package zookeeper

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

const brokerSettings = `zookeeper.session.timeout.ms=6000
offsets.topic.replication.factor=3
offsets.topic.num.partitions=6
transaction.state.log.replication.factor=3
transaction.state.log.min.isr=2
group.initial.rebalance.delay.ms=0
`

// zkKafka is three brokers of Apache Kafka 3.9.2 on one ZooKeeper server.
type zkKafka struct {
	*suite.Env
	zk      *launch.ZooKeeper
	brokers []*launch.Kafka // with ids from 1
	libs    string          // Kafka 3.9.2's
	oldLibs string          // Kafka 2.8.2's
	tool    string          // clients/go/zk
}

func newZKKafka(e *suite.Env) *zkKafka {
	k := &zkKafka{Env: e}
	var errs [4]error
	k.libs, errs[0] = e.Jars("kafka-3.9")
	k.oldLibs, errs[1] = e.Jars("kafka-2.8")
	k.tool, errs[2] = e.BuildGoClient("zk")
	k.zk, errs[3] = e.SingleZooKeeper("zookeeper", *suite.Node)
	suite.Must(e.T, errs[:]...)
	for id := 1; id <= 3; id++ {
		b := e.NewKafka(fmt.Sprint("broker", id), apache, id)
		b.Release, k.brokers = "kafka-3.9", append(k.brokers, b)
		suite.Must(e.T, b.ConfigureZKMode(k.zk.Address(), brokerSettings))
	}
	return k
}

func (k *zkKafka) bootstrap() string { return launch.List(k.brokers, (*launch.Kafka).Address) }

// runApacheTool runs a tool's class from the given jars.
func (k *zkKafka) runApacheTool(libs, class string, in io.Reader, args ...string) (string, error) {
	var b strings.Builder
	args = append([]string{k.ApacheScript(), "run", class}, args...)
	cmd := launch.Command(k.Ctx, k.Work, []string{"LIBS=" + libs}, &b, args...)
	cmd.Stdin = in
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%s: %w\n%s", class, err, b.String())
	}
	return b.String(), nil
}

const (
	topicCommand = "org.apache.kafka.tools.TopicCommand"
	oldTopics    = "kafka.admin.TopicCommand"
)

// runZKClient runs a command of clients/go/zk.
func (k *zkKafka) runZKClient(args ...string) (string, error) {
	out, err := k.Output(k.Work, []string{"ZOOKEEPER=" + k.zk.Address()}, append([]string{k.tool}, args...)...)
	return strings.TrimSpace(out), err
}

// controller returns the broker that /controller names.
func (k *zkKafka) controller() (*launch.Kafka, error) {
	text, err := k.runZKClient("get", "/controller")
	if err != nil {
		return nil, err
	}
	var c struct {
		ID int `json:"brokerid"`
	}
	if err := json.Unmarshal([]byte(text), &c); err != nil || c.ID < 1 || c.ID > len(k.brokers) {
		return nil, fmt.Errorf("/controller is %q", text)
	}
	return k.brokers[c.ID-1], nil
}

func (k *zkKafka) until(try func() error) error {
	return launch.Poll(k.Ctx, 3*time.Minute, 500*time.Millisecond, try)
}

// awaitInSync waits until all running brokers are registered and every partition has all its replicas in sync.
func (k *zkKafka) awaitInSync() error {
	want := 0
	for _, b := range k.brokers {
		if b.Running() {
			want++
		}
	}
	return k.until(func() error {
		ids, err := k.runZKClient("ls", "/brokers/ids")
		if err != nil {
			return err
		}
		if n := len(strings.Fields(ids)); n != want {
			return fmt.Errorf("%d brokers of %d are registered", n, want)
		}
		text, err := k.runApacheTool(k.libs, topicCommand, nil, "--bootstrap-server", k.bootstrap(), "--describe",
			"--under-replicated-partitions")
		if err != nil {
			return err
		}
		if strings.Contains(text, "Topic: ") {
			return fmt.Errorf("under-replicated:\n%s", text)
		}
		return nil
	})
}

func (k *zkKafka) createTopics() {
	k.Check("kafka-topics 3.9.2 creates a topic of two replicas", func() error {
		_, err := k.runApacheTool(k.libs, topicCommand, nil, "--bootstrap-server", k.bootstrap(), "--create", "--topic", "modern",
			"--partitions", "3", "--replication-factor", "2")
		return err
	})
	k.Check("kafka-topics 2.8.2 creates one over ZooKeeper", func() error {
		_, err := k.runApacheTool(k.oldLibs, oldTopics, nil, "--zookeeper", k.zk.Address(), "--create", "--topic", "old", "--partitions",
			"3", "--replication-factor", "2")
		return err
	})
	k.Check("both tools describe both topics", func() error {
		return k.until(func() error {
			for name, args := range map[string][]string{
				k.libs: {topicCommand, "--bootstrap-server", k.bootstrap()}, k.oldLibs: {oldTopics, "--zookeeper", k.zk.Address()},
			} {
				text, err := k.runApacheTool(name, args[0], nil, append(args[1:], "--describe")...)
				if err != nil {
					return err
				}
				for _, topic := range []string{"modern", "old"} {
					if n := strings.Count(text, "Topic: "+topic+"\tPartition: "); n != 3 || !strings.Contains(text, "ReplicationFactor: 2") {
						return fmt.Errorf("%d partitions of %s in\n%s", n, topic, text)
					}
				}
			}
			return nil
		})
	})
}

const consoleRecords = 500

// checkConsoleTools produces and consumes with the console tools.
func (k *zkKafka) checkConsoleTools(topic, prefix string) {
	var in strings.Builder
	var want []string
	for i := range consoleRecords {
		want = append(want, fmt.Sprintf("%s-%03d", prefix, i))
		fmt.Fprintln(&in, want[i])
	}
	k.Check("the console producer with --broker-list, to "+topic, func() error {
		text, err := k.runApacheTool(k.libs, "kafka.tools.ConsoleProducer", strings.NewReader(in.String()), "--broker-list",
			k.bootstrap(), "--topic", topic, "--request-required-acks", "all")
		if err == nil && strings.Contains(text, "ERROR") {
			err = errors.New(text)
		}
		return err
	})
	k.Check("the console consumer, from "+topic, func() error {
		text, err := k.runApacheTool(k.libs, "org.apache.kafka.tools.consumer.ConsoleConsumer", nil, "--bootstrap-server",
			k.bootstrap(), "--topic", topic, "--group", "console-"+prefix, "--from-beginning", "--timeout-ms", "15000")
		if err != nil {
			return err
		}
		lines := strings.Split(text, "\n")
		for _, line := range want {
			if !slices.Contains(lines, line) {
				return fmt.Errorf("%s is missing", line)
			}
		}
		return nil
	})
}

// checkNoLossDuring produces to the topics while body runs, and then checks that each acknowledged record is
// stored once.
func (k *zkKafka) checkNoLossDuring(topics []string, body func()) {
	var ledgers []*cluster.Ledger
	for _, topic := range topics {
		l := cluster.NewLedger(k.T, k.brokers[0], topic, 8,
			kgo.RecordDeliveryTimeout(3*time.Minute), kgo.MetadataMaxAge(5*time.Second))
		// franz-go gives up if a broker dies during the handshake that precedes its first write.
		suite.Must(k.T, l.Fill(1))
		l.Start(10 * time.Millisecond)
		ledgers = append(ledgers, l)
	}
	body()
	for i, l := range ledgers {
		k.Check("nothing acknowledged is lost in "+topics[i], l.Verify)
	}
}

// injectFaults kills and restarts a broker, the ZooKeeper server and the controller in turn.
func (k *zkKafka) injectFaults() {
	restartBroker := func(b *launch.Kafka) func() error {
		return func() error { return errors.Join(b.Start(), k.awaitInSync()) }
	}
	restartZooKeeper := func(signal syscall.Signal) func() error {
		return func() error {
			if err := errors.Join(k.zk.Stop(signal), k.zk.Start()); err != nil {
				return err
			}
			return k.awaitInSync()
		}
	}
	var victim, leader *launch.Kafka
	k.Check("a broker that isn't the controller is killed", func() (err error) {
		if leader, err = k.controller(); err != nil {
			return err
		}
		victim = k.brokers[0]
		if victim == leader {
			victim = k.brokers[1]
		}
		return victim.Stop(syscall.SIGKILL)
	})
	k.Check("its partitions get other leaders", func() error { return k.awaitNewLeaders(victim) })
	k.Check("it is restarted", restartBroker(victim))
	k.Check("the ZooKeeper server is restarted", restartZooKeeper(syscall.SIGTERM))
	k.Check("the ZooKeeper server is killed, and restarted", restartZooKeeper(syscall.SIGKILL))
	k.Check("the controller is killed", func() (err error) {
		if leader, err = k.controller(); err != nil {
			return err
		}
		return leader.Stop(syscall.SIGKILL)
	})
	k.Check("another broker is the controller", func() error {
		return k.until(func() error {
			now, err := k.controller()
			if err == nil && now == leader {
				err = fmt.Errorf("the controller is still %s", leader.Name)
			}
			return err
		})
	})
	k.Check("the old controller is restarted", restartBroker(leader))
}

// awaitNewLeaders waits until every partition has a leader other than the dead broker.
func (k *zkKafka) awaitNewLeaders(dead *launch.Kafka) error {
	id := strconv.Itoa(slices.Index(k.brokers, dead) + 1)
	return k.until(func() error {
		text, err := k.runApacheTool(k.libs, topicCommand, nil, "--bootstrap-server", k.bootstrap(), "--describe")
		if err != nil {
			return err
		}
		for line := range strings.Lines(text) {
			if strings.Contains(line, "Leader: "+id+"\t") || strings.Contains(line, "Leader: none") {
				return errors.New(line)
			}
		}
		return nil
	})
}

// TestKafkaOnStandalone creates topics with the tools of Kafka 3.9.2 and 2.8.2, and produces and consumes while a
// broker, the controller and the ZooKeeper server are killed. No acknowledged record may be lost.
func TestKafkaOnStandalone(t *testing.T) {
	k := newZKKafka(suite.New(t))
	suite.Must(t, k.zk.Start())
	suite.Must(t, launch.Each(k.brokers, (*launch.Kafka).Start))
	k.createTopics()
	k.checkConsoleTools("modern", "before")
	k.checkConsoleTools("old", "early")
	k.checkNoLossDuring([]string{"modern", "old"}, k.injectFaults)
	k.checkConsoleTools("modern", "after")
	for _, b := range k.brokers {
		k.Check(b.Name+" stops", func() error { return b.Stop(syscall.SIGTERM) })
	}
	k.Check("the ZooKeeper server stops", func() error { return k.zk.Stop(syscall.SIGTERM) })
}
