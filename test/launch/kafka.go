package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ClusterID is what nodes are formatted with, unless a test chooses another id.
const ClusterID = "MkU3OEVBNTcwNTJENDM2Qg"

// Flags for the JVM of an Apache Kafka node.
const (
	SmallJVM = "-Xms256m -Xmx512m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC" // starts fast, for tests
	// FullJVM is for benchmarks, and has the flags of Apache's script.
	FullJVM = "-Xms1g -Xmx1g -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35 " +
		"-XX:+ExplicitGCInvokesConcurrent -XX:MaxInlineLevel=15"
)

// Kafka is one broker, controller or combined node. Its fields may change while it is stopped.
type Kafka struct {
	*Process
	Kind    string // Kalda, Apache or Previous
	Binary  string // for Kalda; empty for that of the Env
	Release string // for Apache: the name of its jars; empty for LatestKafka
	JVM     string // for Apache

	ID                             int
	ClusterID                      string
	Host                           string
	Port, ControllerPort, HTTPPort int
	Data, ConfigFile               string

	ClientOptions []kgo.Opt // for NewClient, such as credentials
}

// NewKafka describes a node on 127.0.0.1 and reserves its ports. It still has to be configured.
func (e *Env) NewKafka(name, kind string, id int) *Kafka {
	p := e.NewProcess(name)
	return &Kafka{
		Process: p, Kind: kind, JVM: SmallJVM, ID: id, ClusterID: ClusterID,
		Host: "127.0.0.1", Port: e.Port(), ControllerPort: e.Port(), HTTPPort: e.Port(),
		Data: filepath.Join(p.Dir, "data"), ConfigFile: filepath.Join(p.Dir, "server.properties"),
	}
}

// Address returns the address for clients.
func (k *Kafka) Address() string { return fmt.Sprint(k.Host, ":", k.Port) }

// ControllerAddress returns the address of the controller listener.
func (k *Kafka) ControllerAddress() string { return fmt.Sprint(k.Host, ":", k.ControllerPort) }

// HTTPAddress returns an address for kalda.http.listener, which is off unless the settings name it.
func (k *Kafka) HTTPAddress() string { return fmt.Sprint(k.Host, ":", k.HTTPPort) }

// Voter returns the node's entry in controller.quorum.voters.
func (k *Kafka) Voter() string { return fmt.Sprint(k.ID, "@", k.ControllerAddress()) }

// List joins one word for each item with commas.
func List[T any](items []T, word func(T) string) string {
	words := make([]string, len(items))
	for i, item := range items {
		words[i] = word(item)
	}
	return strings.Join(words, ",")
}

// StaticQuorum returns the setting that makes these nodes the voters.
func StaticQuorum(voters ...*Kafka) string {
	return "controller.quorum.voters=" + List(voters, (*Kafka).Voter) + "\n"
}

// WriteConfig replaces the configuration file.
func (k *Kafka) WriteConfig(text string) error {
	return os.WriteFile(k.ConfigFile, []byte(text), 0o600)
}

// AppendConfig adds settings to the configuration file. Of two lines with one key, the later counts.
func (k *Kafka) AppendConfig(settings string) error {
	text, err := os.ReadFile(k.ConfigFile)
	return errors.Join(err, k.WriteConfig(string(text)+"\n"+settings))
}

// ConfigureKRaft configures a combined node. The settings must name the quorum, and may override anything.
func (k *Kafka) ConfigureKRaft(settings string) error {
	return k.WriteConfig(fmt.Sprintf("process.roles=broker,controller\nnode.id=%d\nlog.dirs=%s\n"+
		"listeners=PLAINTEXT://%s,CONTROLLER://%s\ncontroller.listener.names=CONTROLLER\n%s",
		k.ID, k.Data, k.Address(), k.ControllerAddress(), settings))
}

// OneReplica lets the internal topics work on one node, and groups form at once.
const OneReplica = `offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
group.initial.rebalance.delay.ms=0
`

// ConfigureSingle configures and formats a node that is a cluster by itself. The flags are those of Format.
func (k *Kafka) ConfigureSingle(settings string, flags ...string) error {
	if err := k.ConfigureKRaft(StaticQuorum(k) + OneReplica + settings); err != nil {
		return err
	}
	return k.Format(flags...)
}

// ConfigureZKMode configures a broker in ZooKeeper mode, which needs no formatting.
func (k *Kafka) ConfigureZKMode(connect, settings string) error {
	return k.WriteConfig(fmt.Sprintf("broker.id=%d\nlog.dirs=%s\nlisteners=PLAINTEXT://%s\nzookeeper.connect=%s\n%s",
		k.ID, k.Data, k.Address(), connect, settings))
}

// program returns the command that runs the server and the tools of the node's kind, and its environment.
func (k *Kafka) program() (path string, env []string, err error) {
	if k.Kind == Kalda {
		return cmp.Or(k.Binary, k.Env.Kalda), nil, nil
	}
	if k.Kind == Previous {
		_, path, err = k.Env.Release(PreviousRelease)
		return path, nil, err
	}
	libs, err := k.Env.Jars(cmp.Or(k.Release, LatestKafka))
	return k.Env.ApacheScript(), []string{"LIBS=" + libs}, err
}

// Format runs the kafka-storage format of the node's kind, with further flags.
func (k *Kafka) Format(flags ...string) error {
	program, env, err := k.program()
	if err != nil {
		return err
	}
	args := []string{program, "kafka-storage", "format", "-t", k.ClusterID, "-c", k.ConfigFile}
	return k.Env.Run(k.Dir, env, append(args, flags...)...)
}

// Launch starts the server and does not wait. A member of a cluster may not listen before a majority runs.
func (k *Kafka) Launch() error {
	program, env, err := k.program()
	if err != nil {
		return err
	}
	return k.Spawn(append(env, "HEAP="+k.JVM), program, "server", k.ConfigFile)
}

// Start starts the server and waits until it accepts connections.
func (k *Kafka) Start() error {
	if err := k.Launch(); err != nil {
		return err
	}
	return k.AwaitPort(k.Address())
}

// Stop is Process.Stop. After SIGTERM, Kalda must also exit with code 0.
func (k *Kafka) Stop(signal syscall.Signal) error {
	err := k.Process.Stop(signal)
	if err == nil && signal == syscall.SIGTERM && k.Kind != Apache && k.ExitError() != nil {
		return fmt.Errorf("%s after SIGTERM: %w\n%s", k.Name, k.ExitError(), k.LogTail())
	}
	return err
}

// NewClient returns a client whose only seed broker is this node.
func (k *Kafka) NewClient(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(append(options, k.ClientOptions...), kgo.SeedBrokers(k.Address()))...)
}

// WithClient calls do with a new client, so that no answer comes from a cache or waits on a dead connection.
func (k *Kafka) WithClient(do func(context.Context, *kgo.Client) error) error {
	client, err := k.NewClient(kgo.RequestRetries(0), kgo.DisableClientMetrics())
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(k.Env.Ctx, 5*time.Second)
	defer cancel()
	if err := do(ctx, client); err != nil {
		return fmt.Errorf("node %d: %w", k.ID, err)
	}
	return nil
}

// Metadata returns this node's own view of the cluster.
func (k *Kafka) Metadata() (resp *kmsg.MetadataResponse, err error) {
	err = k.WithClient(func(ctx context.Context, client *kgo.Client) error {
		resp, err = kmsg.NewPtrMetadataRequest().RequestWith(ctx, client.SeedBrokers()[0])
		return err
	})
	return resp, err
}

// PartitionFiles lists a partition's files with a suffix, oldest first. It is an error if there are none.
func (k *Kafka) PartitionFiles(partition, suffix string) ([]string, error) {
	pattern := filepath.Join(k.Data, partition, "0*"+suffix)
	files, err := filepath.Glob(pattern)
	if err == nil && len(files) == 0 {
		err = fmt.Errorf("no file matches %s", pattern)
	}
	return files, err
}

// CleanerOffset returns the offset up to which partition 0 of a topic is compacted, and the base offset of its
// active segment, which compaction does not pass. The latter is -1 if the partition has no log.
func (k *Kafka) CleanerOffset(topic string) (compacted, active int64) {
	checkpoint, _ := os.ReadFile(filepath.Join(k.Data, "cleaner-offset-checkpoint")) // It may not exist yet.
	_, rest, _ := strings.Cut(string(checkpoint), "\n"+topic+" 0 ")
	_, _ = fmt.Sscan(rest, &compacted)
	segments, err := k.PartitionFiles(topic+"-0", ".log")
	if err != nil {
		return compacted, -1
	}
	_, _ = fmt.Sscanf(filepath.Base(segments[len(segments)-1]), "%d.log", &active)
	return compacted, active
}
