//go:build long

package released

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/embed"
)

// Release 0.4.0 repaired a follower by renaming its folder to a stray, and copying the log into an empty one.
// In the fixture, broker 1 leads t-0 and has all records. Broker 2 had lost its first segment: its old folder
// has all later records, and its new one only the first few.
const (
	recopyRelease   = release("0.4.0")
	recopyRecords   = 20
	recopyFollower  = 2
	recopyNewFolder = "kafka/kafka-2/t-0"
	recopyOldFolder = recopyNewFolder + ".*-stray"
)

func startRecopyCluster(t *testing.T, dir string) (*embed.Cluster, *kgo.Client) {
	cluster := startCluster(t, dir, "broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=200")
	return cluster, newKafkaClient(t, cluster.Addrs(), kgo.ProducerBatchCompression(kgo.NoCompression()))
}

func throttleFollower(t *testing.T, client *kgo.Client, bytesPerSecond int) {
	rate := []kadm.AlterConfig{{Name: "follower.replication.throttled.rate", Value: new(fmt.Sprint(bytesPerSecond))}}
	eventually(t, func() error {
		results, err := kadm.NewClient(client).AlterBrokerConfigs(t.Context(), rate, recopyFollower)
		if err != nil {
			return err
		}
		return results[0].Err
	})
}

func recordRecopy(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	cluster, client := startRecopyCluster(t, dir)
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: "t", NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, recopyFollower}}},
		Configs: []kmsg.CreateTopicsRequestTopicConfig{
			{Name: "segment.bytes", Value: new("1048576")},
			{Name: "min.insync.replicas", Value: new("2")},
			{Name: "follower.replication.throttled.replicas", Value: new("*")},
		},
	}}
	_, err := create.RequestWith(ctx, client)
	check(t, err)
	for i := range recopyRecords {
		produce(t, client, "t", 0, fmt.Sprint("key", i), strings.Repeat("v", 400_000))
	}
	records, err := describeOffsets(ctx, client, 1)
	check(t, err)
	recordList(t, "recopy.txt", records)

	throttleFollower(t, client, 100_000)
	check(t, cluster.Stop(ctx, recopyFollower))
	check(t, os.Remove(filepath.Join(dir, recopyNewFolder, firstSegment)))
	check(t, cluster.Start(ctx, recopyFollower))
	awaitFile(t, dir, recopyOldFolder)
	awaitFile(t, dir, recopyNewFolder+"/*[1-9].log")
	time.Sleep(500 * time.Millisecond)
	check(t, cluster.Kill())
	check(t, cluster.Close())
	recordFolder(t, "recopy.zip", dir)
}

func TestInterruptedRecopyEnds(t *testing.T) {
	t.Parallel()
	if *recording && releases()[0] == recopyRelease {
		recordRecopy(t)
	}
	dir, recorded := recopyRelease.unpack(t, "recopy.zip"), recopyRelease.list(t, "recopy.txt")
	requireFiles(t, dir, recopyOldFolder+"/*.log", recopyNewFolder+"/*.log")
	_, client := startRecopyCluster(t, dir)
	throttleFollower(t, client, 1<<30)
	describe := func() ([]string, error) { return describeOffsets(t.Context(), client, recopyFollower) }
	awaitContents(t, recorded, nil, describe)

	produce(t, client, "t", 0, "added", "value") // It needs both replicas in the ISR.
	awaitContents(t, recorded, map[string]int{"added": 1}, describe)
	eventually(t, func() error {
		left, err := filepath.Glob(filepath.Join(dir, recopyOldFolder))
		if len(left) > 0 {
			return fmt.Errorf("the old folder stays: %v", left)
		}
		return err
	})
}
