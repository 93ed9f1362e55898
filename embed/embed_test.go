package embed_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/embed"
)

type startFunc func(context.Context, ...embed.Option) (*embed.Cluster, error)

var kinds = map[string]startFunc{"kafka": embed.StartKafka, "zookeeper": embed.StartZooKeeper}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func deadline(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func newClient(t *testing.T, c *embed.Cluster, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.Addrs()...), kgo.AllowAutoTopicCreation(),
		kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(10*time.Millisecond), kgo.DefaultProduceTopic("t"),
		kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }))...)
	must(t, err)
	return client
}

func produce(t *testing.T, c *embed.Cluster, value string) {
	t.Helper()
	client := newClient(t, c)
	defer client.Close()
	must(t, client.ProduceSync(deadline(t), kgo.StringRecord(value)).FirstErr())
}

// expect reads the topic through a new group.
func expect(t *testing.T, c *embed.Cluster, want string) {
	t.Helper()
	client := newClient(t, c, kgo.ConsumeTopics("t"), kgo.ConsumerGroup(want))
	defer client.Close()
	got := ""
	for ctx := deadline(t); len(got) < len(want) && ctx.Err() == nil; {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got += string(r.Value) })
	}
	if got != want {
		t.Fatalf("the topic holds %q, want %q", got, want)
	}
}

func createZnode(t *testing.T, c *embed.Cluster) error {
	conn, _, err := zk.Connect(c.Addrs(), time.Minute, zk.WithLogInfo(false))
	must(t, err)
	defer conn.Close()
	_, err = conn.Create("/a", nil, 0, zk.WorldACL(zk.PermAll))
	return err
}

func testFailover(t *testing.T, opts ...embed.Option) {
	ctx, c := deadline(t), embed.Kafka(t, append(opts, embed.Nodes(3))...)
	produce(t, c, "0")
	for id := 1; id <= 3; id++ {
		if id == 2 {
			must(t, c.Stop(ctx, id))
		} else {
			must(t, c.Kill(id))
		}
		if conn, err := net.Dial("tcp", c.Addrs()[id-1]); err == nil {
			t.Fatalf("stopped node %d accepts connections: %v", id, conn.Close())
		}
		produce(t, c, strconv.Itoa(id))
		must(t, c.Start(ctx, id))
	}
	must(t, c.Stop(ctx))
	must(t, c.Start(ctx))
	expect(t, c, "0123")
}

func TestKafka_Failover(t *testing.T) {
	t.Parallel()
	testFailover(t)
}

func TestParallelClustersAreSeparate(t *testing.T) {
	for i := range 12 {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			t.Parallel()
			kafka, zoo := embed.Kafka(t), embed.ZooKeeper(t)
			produce(t, kafka, t.Name())
			must(t, errors.Join(kafka.Kill(), zoo.Kill(), kafka.Start(deadline(t)), zoo.Start(deadline(t))))
			expect(t, kafka, t.Name())
			must(t, createZnode(t, zoo))
		})
	}
}

func BenchmarkStart(b *testing.B) {
	for name, start := range kinds {
		for _, nodes := range []int{1, 3} {
			b.Run(fmt.Sprintf("%s/nodes=%d", name, nodes), func(b *testing.B) {
				for b.Loop() {
					c, err := start(b.Context(), embed.Nodes(nodes))
					b.StopTimer()
					must(b, err)
					must(b, c.Close())
					b.StartTimer()
				}
			})
		}
	}
}

func TestKafka_FailoverInZooKeeperMode(t *testing.T) {
	t.Parallel()
	testFailover(t, embed.Set("zookeeper.connect", embed.ZooKeeper(t).Addr()+"/kafka"))
}
