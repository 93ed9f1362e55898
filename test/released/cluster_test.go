//go:build long

package released

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/embed"
)

func newKafkaClient(t *testing.T, addrs []string, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(addrs...), kgo.MetadataMinAge(10*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	check(t, err)
	t.Cleanup(client.Close)
	return client
}

// startCluster starts three nodes on a folder. Nothing in it expires, however old it is.
func startCluster(t *testing.T, dir string, settings ...string) *embed.Cluster {
	options := []embed.Option{embed.Nodes(3), embed.Dir(dir)}
	for _, setting := range append([]string{
		"log.retention.ms=-1", "offsets.retention.minutes=100000000", "transactional.id.expiration.ms=2147483647",
		"transaction.remove.expired.transaction.cleanup.interval.ms=2147483647",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
	}, settings...) {
		key, value, _ := strings.Cut(setting, "=")
		options = append(options, embed.Set(key, value))
	}
	return embed.Kafka(t, options...)
}

func produce(t *testing.T, client *kgo.Client, topic string, partition int32, key, value string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
	defer cancel()
	check(t, client.ProduceSync(ctx, &kgo.Record{
		Topic: topic, Partition: partition, Key: []byte(key), Value: []byte(value),
		Headers: []kgo.RecordHeader{{Key: "length", Value: fmt.Append(nil, len(value))}},
	}).FirstErr())
}

func transact(t *testing.T, writer *kgo.Client, value string, outcome kgo.TransactionEndTry) {
	t.Helper()
	check(t, writer.BeginTransaction())
	produce(t, writer, "transactions", 0, "key", value)
	check(t, writer.EndTransaction(t.Context(), outcome))
}

func commitOffset(t *testing.T, admin *kadm.Client, group string, partition int32, offset int64) {
	t.Helper()
	offsets := kadm.Offsets{}
	offsets.Add(kadm.Offset{Topic: "plain", Partition: partition, At: offset, LeaderEpoch: -1, Metadata: "note"})
	eventually(t, func() error { return admin.CommitAllOffsets(t.Context(), group, offsets) })
}

func recordCluster(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	cluster := startCluster(t, dir, "log.cleaner.backoff.ms=50", "log.initial.task.delay.ms=0",
		"metadata.log.max.record.bytes.between.snapshots=2048", "log.index.size.max.bytes=1024")
	client := newKafkaClient(t, cluster.Addrs())
	admin := kadm.NewClient(client)
	_, err := admin.CreateTopic(ctx, 3, 3, map[string]*string{"max.message.bytes": new("500000")}, "plain")
	check(t, err)
	_, err = admin.CreateTopic(ctx, 1, 3, nil, "transactions")
	check(t, err)
	_, err = admin.CreateTopic(ctx, 1, 3, map[string]*string{
		"cleanup.policy": new("compact"), "segment.ms": new("200"), "min.cleanable.dirty.ratio": new("0"),
	}, "compacted")
	check(t, err)
	for i := range 12 {
		produce(t, client, "plain", int32(i%3), fmt.Sprint("key", i), fmt.Sprint("value", i))
		produce(t, client, "compacted", 0, fmt.Sprint("key", i%3), fmt.Sprint("value", i))
	}
	time.Sleep(time.Second) // The next record begins a segment, so that the others can be compacted.
	produce(t, client, "compacted", 0, "last", "value12")
	writer := newKafkaClient(t, cluster.Addrs(), kgo.TransactionalID("writer"))
	for i, outcome := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
		transact(t, writer, fmt.Sprint("transaction", i), outcome)
	}
	commitOffset(t, admin, "readers", 0, 3)
	commitOffset(t, admin, "readers", 1, 2)
	recordClusterSettings(t, admin)
	time.Sleep(5 * time.Second) // for the cleaner and the followers

	contents, err := describeCluster(ctx, client)
	check(t, err)
	recordList(t, "cluster.txt", contents)
	check(t, cluster.Stop(ctx, 1))
	time.Sleep(time.Second)
	crashed := t.TempDir() // Nodes 2 and 3 are idle, so a copy shows them as after a kill.
	check(t, os.CopyFS(crashed, os.DirFS(dir)))
	check(t, cluster.Close())
	recordFolder(t, "cluster.zip", crashed)
}

// recordClusterSettings changes each kind of metadata that is not a topic. describeCluster shows the result.
func recordClusterSettings(t *testing.T, admin *kadm.Client) {
	ctx := t.Context()
	_, err := admin.CreateACLs(ctx, kadm.NewACLs().Allow("User:alice").AllowHosts("*").Deny("User:bob").
		DenyHosts("192.0.2.1").Topics("plain").Groups("readers").Operations(kadm.OpRead).
		ResourcePatternType(kadm.ACLPatternLiteral))
	check(t, err)
	_, err = admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "message.max.bytes", Value: new("900000")}})
	check(t, err)
	_, err = admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("alice")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1024}},
	}})
	check(t, err)
	_, err = admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{
		{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"},
	})
	check(t, err)
}

// describeCluster lists all that a client can read, one fact in a line.
func describeCluster(ctx context.Context, client *kgo.Client) (facts []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, waitLimit)
	defer cancel()
	admin := kadm.NewClient(client)
	metadata, err := admin.Metadata(ctx, "plain", "compacted", "transactions")
	if err = cmp.Or(err, metadata.Topics.Error()); err != nil {
		return nil, err
	}
	facts, err = describeSettings(ctx, admin, metadata.Topics.Names())
	facts = append(facts, "cluster "+metadata.Cluster)
	for _, topic := range metadata.Topics {
		for _, p := range topic.Partitions {
			name := fmt.Sprint(topic.Topic, "-", p.Partition)
			facts = append(facts, fmt.Sprintf("partition %s topic-id=%s replicas=%v", name, topic.ID, p.Replicas))
			for _, broker := range p.Replicas {
				records, readErr := describeReplica(ctx, client.Broker(int(broker)), topic, p.Partition)
				facts = append(facts, withPrefix(fmt.Sprintf("record %s broker=%d", name, broker), records)...)
				err = errors.Join(err, readErr)
			}
		}
	}
	offsets, offsetsErr := admin.FetchOffsets(ctx, "readers")
	offsets.Each(func(o kadm.OffsetResponse) {
		facts = append(facts, fmt.Sprintf("offset readers %s-%d %d %s", o.Topic, o.Partition, o.At, o.Metadata))
	})
	transactions, transactionsErr := admin.DescribeTransactions(ctx, "writer")
	for _, d := range transactions {
		facts = append(facts, fmt.Sprintf("transaction %s producer=%d %s", d.TxnID, d.ProducerID, d.State))
	}
	return facts, errors.Join(err, offsetsErr, transactionsErr)
}

func describeSettings(ctx context.Context, admin *kadm.Client, topics []string) (facts []string, err error) {
	topicConfigs, topicsErr := admin.DescribeTopicConfigs(ctx, topics...)
	brokerConfigs, brokersErr := admin.DescribeBrokerConfigs(ctx)
	for _, resource := range append(topicConfigs, brokerConfigs...) {
		for _, c := range resource.Configs {
			if resource.Name == "" || c.Source == kmsg.ConfigSourceDynamicTopicConfig {
				facts = append(facts, fmt.Sprintf("config %s %s=%s", cmp.Or(resource.Name, "brokers"), c.Key, c.MaybeValue()))
			}
		}
	}
	filters, aclsErr := admin.DescribeACLs(ctx, kadm.NewACLs().AnyResource().Allow().AllowHosts().Deny().DenyHosts().
		Operations().ResourcePatternType(kadm.ACLPatternAny))
	for _, filter := range filters {
		for _, acl := range filter.Described {
			facts = append(facts, fmt.Sprint("acl ", acl))
		}
	}
	quotas, quotasErr := admin.DescribeClientQuotas(ctx, false, nil)
	for _, quota := range quotas {
		facts = append(facts, fmt.Sprint("quota ", quota.Entity, " ", quota.Values))
	}
	users, usersErr := admin.DescribeUserSCRAMs(ctx)
	for _, user := range users {
		facts = append(facts, fmt.Sprint("scram ", user.User, " ", user.CredInfos))
	}
	return facts, errors.Join(topicsErr, brokersErr, aclsErr, quotasErr, usersErr)
}

// describeReplica reads a partition from one broker, which may be a follower. A record that only a
// read_uncommitted consumer gets is marked as aborted.
func describeReplica(
	ctx context.Context, broker *kgo.Broker, topic kadm.TopicDetail, partition int32,
) ([]string, error) {
	all, err := readReplica(ctx, broker, topic, partition, false)
	committed, committedErr := readReplica(ctx, broker, topic, partition, true)
	for _, record := range without(all, committed) {
		committed = append(committed, strings.Replace(record, " headers=", " aborted headers=", 1))
	}
	return committed, errors.Join(err, committedErr)
}

func readReplica(
	ctx context.Context, broker *kgo.Broker, topic kadm.TopicDetail, partition int32, onlyCommitted bool,
) (records []string, err error) {
	req, options := kmsg.NewPtrFetchRequest(), kgo.ProcessFetchPartitionOpts{}
	if onlyCommitted {
		req.IsolationLevel, options.IsolationLevel = 1, kgo.ReadCommitted()
	}
	for {
		wanted := kmsg.NewFetchRequestTopicPartition()
		wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = partition, options.Offset, 1<<20
		req.Topics = []kmsg.FetchRequestTopic{
			{Topic: topic.Topic, TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{wanted}},
		}
		resp, err := req.RequestWith(ctx, broker)
		if err != nil {
			return nil, err
		}
		if resp.ErrorCode != 0 {
			return nil, kerr.ErrorForCode(resp.ErrorCode)
		}
		fetched, next := kgo.ProcessFetchPartition(options, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		for _, r := range fetched.Records {
			records = append(records, fmt.Sprintf("offset=%02d time=%d %s=%s headers=%s",
				r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value, r.Headers))
		}
		if fetched.Err != nil || next <= options.Offset {
			return records, fetched.Err
		}
		options.Offset = next
	}
}

func TestClusterFolders(t *testing.T) {
	t.Parallel()
	forEachRelease(t, testClusterFolders)
}

func testClusterFolders(t *testing.T, r release) {
	if *recording {
		recordCluster(t)
	}
	dir, recorded := r.unpack(t, "cluster.zip"), r.list(t, "cluster.txt")
	for id := 1; id <= 3; id++ {
		requireFiles(t, dir, fmt.Sprintf("kafka/kafka-%d/__cluster_metadata-0/*[1-9]*.checkpoint", id))
	}
	// The two brokers that were killed can register again only when their old sessions have expired.
	cluster := startCluster(t, dir, "log.cleaner.enable=false", "broker.session.timeout.ms=3000",
		"broker.heartbeat.interval.ms=200")
	client := newKafkaClient(t, cluster.Addrs())
	describe := func() ([]string, error) { return describeCluster(t.Context(), client) }
	awaitContents(t, recorded, nil, describe)

	for partition := range int32(3) {
		produce(t, client, "plain", partition, "key", "added")
	}
	produce(t, client, "compacted", 0, "key", "added")
	transact(t, newKafkaClient(t, cluster.Addrs(), kgo.TransactionalID("writer")), "added", kgo.TryCommit)
	commitOffset(t, kadm.NewClient(client), "readers", 2, 1)
	// Five partitions with three replicas each have a new record.
	added := map[string]int{"key=added headers": 5 * 3, "offset readers plain-2 1": 1}
	awaitContents(t, recorded, added, describe)

	check(t, cluster.Stop(t.Context()))
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
	defer cancel()
	check(t, cluster.Start(ctx))
	awaitContents(t, recorded, added, describe)
}
