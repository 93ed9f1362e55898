//go:build long

package released

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	stateRecords = 10
	firstSegment = "00000000000000000000.log"
)

// storageStates are the states of a killed node that leave files which only Kalda writes or completes.
var storageStates = []struct {
	name     string
	evidence string // matches a file that shows the state
	record   func(t *testing.T, dir string)
}{
	{"journal", "?/.kalda_journal.*", recordJournal},
	{"doubt", "?/.kalda_doubt", recordDoubt},
	{"hole", "?/t-0/.kalda_damage", recordHole},
	{"move", "?/t-0.*-future/*.log", recordMove},
	{"tiered", "remote/*", recordTiered},
}

const stateConfig = `node.id=1
process.roles=broker,controller
listeners=PLAINTEXT://%s,CONTROLLER://%s
controller.listener.names=CONTROLLER
controller.quorum.voters=1@%[2]s
log.dirs=%[3]s/a,%[3]s/b
log.retention.ms=-1
log.initial.task.delay.ms=0
log.retention.check.interval.ms=200
kalda.durability=sync
remote.log.storage.system.enable=true
remote.log.manager.task.interval.ms=200
rlmm.config.remote.log.metadata.topic.num.partitions=1
rlmm.config.remote.log.metadata.topic.replication.factor=1
rlmm.config.remote.log.metadata.topic.min.isr=1
kalda.remote.storage.url=file://%[3]s/remote
`

// withNode runs a node with two log directories in dir, and kills it when use returns.
func withNode(t *testing.T, dir string, use func(*testing.T, *kgo.Client)) {
	passed := t.Run("node", func(t *testing.T) {
		addr := loopback(reservePort(t))
		file := writeConfig(t, fmt.Sprintf(stateConfig, addr, loopback(reservePort(t)), filepath.ToSlash(dir)))
		check(t, os.MkdirAll(filepath.Join(dir, "remote"), 0o755))
		output, code := runTool("storage", "format", "--ignore-formatted", "-c", file, "-t", "r1a0WbGkQ5mZ3x8NcT7vHg")
		if code != 0 {
			t.Fatal(output)
		}
		startServer(t, "server", file)
		use(t, newKafkaClient(t, []string{addr}, kgo.ProducerBatchCompression(kgo.NoCompression())))
	})
	if !passed {
		t.FailNow()
	}
}

// fillTopic creates the topic t, and writes stateRecords batches to it.
func fillTopic(t *testing.T, client *kgo.Client, configs map[string]*string, valueBytes int) {
	eventually(t, func() error {
		_, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, configs, "t")
		return err
	})
	for i := range stateRecords {
		produce(t, client, "t", 0, fmt.Sprint("key", i), strings.Repeat("v", valueBytes))
	}
}

// awaitFile returns the first file that matches a pattern, once there is one.
func awaitFile(t *testing.T, dir, pattern string) (path string) {
	t.Helper()
	eventually(t, func() error {
		found, _ := fs.Glob(os.DirFS(dir), pattern)
		if len(found) == 0 {
			return fmt.Errorf("no file matches %s", pattern)
		}
		path = filepath.Join(dir, found[0])
		return nil
	})
	return path
}

func editFirstSegment(t *testing.T, dir string, edit func([]byte) []byte) {
	path := awaitFile(t, dir, "?/t-0/"+firstSegment)
	content, err := os.ReadFile(path)
	check(t, err)
	check(t, os.WriteFile(path, edit(content), 0o600))
}

// recordJournal leaves half of the records only in the journal, as a power loss can.
func recordJournal(t *testing.T, dir string) {
	withNode(t, dir, func(t *testing.T, client *kgo.Client) { fillTopic(t, client, nil, 100) })
	editFirstSegment(t, dir, func(content []byte) []byte { return content[:len(content)/2] })
}

func recordDoubt(t *testing.T, dir string) {
	withNode(t, dir, func(t *testing.T, client *kgo.Client) { fillTopic(t, client, nil, 100) })
	for _, logDir := range []string{"a", "b"} {
		check(t, os.WriteFile(filepath.Join(dir, logDir, ".kalda_boot"), []byte("another boot\n"), 0o600))
	}
	withNode(t, dir, func(t *testing.T, _ *kgo.Client) { awaitFile(t, dir, "b/.kalda_doubt") })
}

// recordHole uses batches that are too large for the journal, whose replay would undo the damage.
func recordHole(t *testing.T, dir string) {
	withNode(t, dir, func(t *testing.T, client *kgo.Client) {
		fillTopic(t, client, nil, 50_000)
		time.Sleep(70 * time.Second) // for the checkpoint of the recovery point
	})
	editFirstSegment(t, dir, func(content []byte) []byte {
		return bytes.Replace(content, []byte("key4"), []byte("KEY4"), 1)
	})
	withNode(t, dir, func(t *testing.T, client *kgo.Client) {
		recordOffsets(t, client, "hole") // A consumer makes the broker verify the batches.
		awaitFile(t, dir, "?/t-0/.kalda_damage")
	})
}

func recordMove(t *testing.T, dir string) {
	withNode(t, dir, func(t *testing.T, client *kgo.Client) {
		fillTopic(t, client, nil, 400_000)
		admin := kadm.NewClient(client)
		throttle := kadm.AlterConfig{Name: "replica.alter.log.dirs.io.max.bytes.per.second", Value: new("1000")}
		_, err := admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{throttle}, 1)
		check(t, err)
		target := filepath.Join(dir, "a")
		if filepath.Dir(awaitFile(t, dir, "?/t-0")) == target {
			target = filepath.Join(dir, "b")
		}
		_, err = admin.AlterAllReplicaLogDirs(t.Context(), kadm.AlterReplicaLogDirsReq{target: {"t": {0: {}}}})
		check(t, err)
		awaitFile(t, dir, "?/t-0.*-future/*.log")
		time.Sleep(time.Second)
	})
}

func recordTiered(t *testing.T, dir string) {
	withNode(t, dir, func(t *testing.T, client *kgo.Client) {
		fillTopic(t, client, map[string]*string{
			"remote.storage.enable": new("true"), "segment.bytes": new("1048576"), "local.retention.bytes": new("1000000"),
		}, 400_000)
		segment := filepath.Join(awaitFile(t, dir, "?/t-0"), firstSegment)
		eventually(t, func() error {
			if _, err := os.Stat(segment); err == nil {
				return errors.New("the first segment is still local")
			}
			return nil
		})
	})
}

// describeOffsets fetches each offset of the topic t on its own, so that it also reads past damage.
func describeOffsets(ctx context.Context, client *kgo.Client, broker int) (facts []string, err error) {
	admin := kadm.NewClient(client)
	topics, topicsErr := admin.ListTopics(ctx, "t")
	ends, endsErr := admin.ListEndOffsets(ctx, "t")
	if err := cmp.Or(topicsErr, endsErr, ends.Error()); err != nil {
		return nil, err
	}
	for offset := range ends["t"][0].Offset {
		wanted := kmsg.NewFetchRequestTopicPartition()
		wanted.FetchOffset, wanted.PartitionMaxBytes = offset, 1
		req := kmsg.NewPtrFetchRequest()
		req.MinBytes, req.MaxWaitMillis = 1, 1000
		req.Topics = []kmsg.FetchRequestTopic{
			{Topic: "t", TopicID: topics["t"].ID, Partitions: []kmsg.FetchRequestTopicPartition{wanted}},
		}
		resp, err := req.RequestWith(ctx, client.Broker(broker))
		if err != nil {
			return nil, err
		}
		if resp.ErrorCode != 0 {
			return nil, kerr.ErrorForCode(resp.ErrorCode)
		}
		options := kgo.ProcessFetchPartitionOpts{Offset: offset}
		fetched, _ := kgo.ProcessFetchPartition(options, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		if len(fetched.Records) > 0 {
			r := fetched.Records[0]
			facts = append(facts, fmt.Sprintf("offset=%02d time=%d %s bytes=%d",
				r.Offset, r.Timestamp.UnixMilli(), r.Key, len(r.Value)))
		}
	}
	return facts, nil
}

// recordOffsets records what the release reads from a state. A hole takes one record.
func recordOffsets(t *testing.T, client *kgo.Client, name string) {
	want := stateRecords
	if name == "hole" {
		want--
	}
	eventually(t, func() error {
		facts, err := describeOffsets(t.Context(), client, 1)
		if len(facts) != want {
			return errors.Join(fmt.Errorf("read %d records, want %d", len(facts), want), err)
		}
		recordList(t, name+".txt", facts)
		return nil
	})
}

func TestStorageStates(t *testing.T) {
	t.Parallel()
	for _, r := range releases() {
		if r == "0.2.0" { // It has none of these fixtures.
			continue
		}
		for _, state := range storageStates {
			t.Run(string(r)+"/"+state.name, func(t *testing.T) {
				if *recording {
					dir := t.TempDir()
					state.record(t, dir)
					recordFolder(t, state.name+".zip", dir)
					withNode(t, dir, func(t *testing.T, client *kgo.Client) { recordOffsets(t, client, state.name) })
				}
				dir, recorded := r.unpack(t, state.name+".zip"), r.list(t, state.name+".txt")
				requireFiles(t, dir, state.evidence)
				if state.name == "tiered" && r.isSince("0.5.0") {
					requireFiles(t, dir, "remote/.kalda_store")
				}
				withNode(t, dir, func(t *testing.T, client *kgo.Client) {
					describe := func() ([]string, error) { return describeOffsets(t.Context(), client, 1) }
					awaitContents(t, recorded, nil, describe)
					produce(t, client, "t", 0, "added", "value")
					awaitContents(t, recorded, map[string]int{"added": 1}, describe)
				})
			})
		}
	}
}
