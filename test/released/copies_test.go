//go:build long

package released

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/embed"
)

// startSite starts a cluster of one node in a folder below dir. Nothing in it expires.
func startSite(t *testing.T, dir, name string) (*embed.Cluster, *kgo.Client) {
	site := embed.Kafka(t, embed.Dir(filepath.Join(dir, name)), embed.Set("log.retention.ms", "-1"),
		embed.Set("offsets.retention.minutes", "100000000"), embed.Set("offsets.topic.num.partitions", "1"),
		embed.Set("transaction.state.log.num.partitions", "1"))
	return site, newKafkaClient(t, site.Addrs())
}

func mustRunTool(t *testing.T, args ...string) {
	t.Helper()
	if output, code := runTool(args...); code != 0 {
		t.Fatalf("%v: exit code %d\n%s", args, code, output)
	}
}

func runMirror(t *testing.T, action string, source, standby *embed.Cluster) {
	t.Helper()
	mustRunTool(t, "mirror", action, "--source", source.Addr(), "--bootstrap-server", standby.Addr(), "--topics", ".*")
}

func backupURL(dir string) string { return "file://" + filepath.ToSlash(dir) + "/backup" }

// describeSite lists the records and offsets that a mirror or a backup copies.
func describeSite(ctx context.Context, client *kgo.Client) (facts []string, err error) {
	admin := kadm.NewClient(client)
	topics, err := admin.ListTopics(ctx, "plain", "transactions")
	if err = cmp.Or(err, topics.Error()); err != nil {
		return nil, err
	}
	offsets, err := admin.FetchOffsets(ctx, "readers")
	offsets.Each(func(o kadm.OffsetResponse) {
		facts = append(facts, fmt.Sprintf("offset readers %s-%d %d", o.Topic, o.Partition, o.At))
	})
	for _, topic := range topics {
		records, readErr := describeReplica(ctx, client.Broker(1), topic, 0)
		facts = append(facts, withPrefix("record "+topic.Topic, records)...)
		err = errors.Join(err, readErr)
	}
	return facts, err
}

func recordCopies(t *testing.T) {
	dir := t.TempDir()
	source, client := startSite(t, dir, "source")
	standby, _ := startSite(t, dir, "standby")
	check(t, source.CreateTopic(t.Context(), "plain", 1))
	check(t, source.CreateTopic(t.Context(), "transactions", 1))
	writer := newKafkaClient(t, source.Addrs(), kgo.TransactionalID("writer"))
	for i, outcome := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
		transact(t, writer, fmt.Sprint("transaction", i), outcome)
		produce(t, client, "plain", 0, fmt.Sprint("key", i), fmt.Sprint("value", i))
	}
	commitOffset(t, kadm.NewClient(client), "readers", 0, 2)
	runMirror(t, "--once", source, standby)
	mustRunTool(t, "backup", "--bootstrap-server", source.Addr(), "--to", backupURL(dir))

	contents, err := describeSite(t.Context(), client)
	check(t, err)
	recordList(t, "copies.txt", contents)
	check(t, source.Close())
	check(t, standby.Close())
	recordFolder(t, "copies.zip", dir)
}

func TestMirrorAndBackupContinue(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, "0.4.0", func(t *testing.T, r release) {
		if *recording {
			recordCopies(t)
		}
		dir, recorded := r.unpack(t, "copies.zip"), r.list(t, "copies.txt")
		await := func(client *kgo.Client, added int) {
			t.Helper()
			describe := func() ([]string, error) { return describeSite(t.Context(), client) }
			awaitContents(t, recorded, map[string]int{"key=added": added}, describe)
		}
		restore := func() *kgo.Client {
			t.Helper()
			site, client := startSite(t, t.TempDir(), "restored")
			mustRunTool(t, "backup", "verify", "--from", backupURL(dir))
			mustRunTool(t, "restore", "--from", backupURL(dir), "--bootstrap-server", site.Addr())
			return client
		}
		source, sourceClient := startSite(t, dir, "source")
		standby, standbyClient := startSite(t, dir, "standby")
		await(standbyClient, 0)
		await(restore(), 0)

		produce(t, sourceClient, "plain", 0, "key", "added")
		mustRunTool(t, "backup", "--bootstrap-server", source.Addr(), "--to", backupURL(dir))
		await(restore(), 1)
		runMirror(t, "--once", source, standby)
		await(standbyClient, 1)

		runMirror(t, "promote", source, standby)
		produce(t, standbyClient, "plain", 0, "key", "added")
		await(standbyClient, 2)
	})
}
