package tool

import (
	"io"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
)

func TestSender_FollowsARecreatedTopic(t *testing.T) {
	t.Parallel()
	addr := startNode(t, "127.0.0.1:0").Addr("PLAINTEXT").String()
	sender, err := kclient.NewSender(&cli.Env{Err: io.Discard, Getenv: os.Getenv},
		kclient.Props{"bootstrap.servers": addr}, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer sender.Close()
	for _, values := range [][]string{{"old"}, {"a", "b", "c"}} {
		runKalda(t, "", "kalda", "topics", "--bootstrap-server", addr, "--delete", "--if-exists", "--topic", "t")
		runKalda(t, "", "kalda", "topics", "--bootstrap-server", addr, "--create", "--topic", "t")
		for i, value := range values {
			sender.Send(&kgo.Record{Topic: "t", Value: []byte(value)}, func(r *kgo.Record, err error) {
				if err != nil || r.Offset != int64(i) {
					t.Errorf("record %q: offset %d, error %v; want offset %d", value, r.Offset, err, i)
				}
			})
		}
		sender.Flush()
	}
}

// In ZooKeeper mode, records reach the new topic by its name before the client notices the new id. Those that
// it sends afterwards must not repeat their sequences.
func TestSender_ResendsUnderANewProducerID(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Brokers: 1, ZooKeepers: 1}, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopic("t", 4, 1)
		env := &cli.Env{Err: io.Discard, Getenv: os.Getenv, Network: c.Net.Host(clustertest.ClientHost)}
		addr := c.Nodes[0].Server().Addr("PLAINTEXT").IP.String() + ":9092"
		sender, err := kclient.NewSender(env, kclient.Props{"bootstrap.servers": addr}, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer sender.Close()
		send := func(value string) {
			sender.Send(&kgo.Record{Topic: "t", Key: []byte(value[:1]), Value: []byte(value)}, func(*kgo.Record, error) {})
			time.Sleep(5 * time.Second) // Flush would wait for a mutex, which stops virtual time.
		}
		send("a")
		if _, err := c.Admin().DeleteTopics(t.Context(), "t"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		c.CreateTopic("t", 4, 1)
		time.Sleep(5 * time.Second)
		want := []string{"c0", "d0", "e0", "c1", "d1", "e1"}
		for i, value := range want {
			if send(value); i == 2 {
				time.Sleep(6 * time.Minute) // beyond metadata.max.age.ms
			}
		}
		var got []string
		for partition := range int32(4) {
			got = append(got, c.Consume("t", partition)...)
		}
		if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
			t.Errorf("stored %v, want %v", got, want)
		}
	})
}

func TestSender_ResendsWithoutItsBootstrapServer(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{2})
		env := &cli.Env{Err: io.Discard, Getenv: os.Getenv, Network: c.Net.Host(clustertest.ClientHost)}
		addr := c.Node(3).Server().Addr("PLAINTEXT").IP.String() + ":9092"
		sender, err := kclient.NewSender(env, kclient.Props{"bootstrap.servers": addr}, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer sender.Close()
		send := func(value string) {
			sender.Send(&kgo.Record{Topic: "t", Value: []byte(value)}, func(*kgo.Record, error) {})
			time.Sleep(time.Minute)
		}
		send("old")
		c.Node(3).Stop()
		if _, err := c.Admin().DeleteTopics(t.Context(), "t"); err != nil {
			t.Fatal(err)
		}
		c.CreateTopicOn("t", []int32{2})
		send("new")
		if got := c.Consume("t", 0); !slices.Equal(got, []string{"new"}) {
			t.Errorf("stored %v, want [new]", got)
		}
	})
}

func TestSender_OutlivesAnOutageAtItsFirstLargeRecord(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{2})
		env := &cli.Env{Err: io.Discard, Getenv: os.Getenv, Network: c.Net.Host(clustertest.ClientHost)}
		addr := c.Node(3).Server().Addr("PLAINTEXT").IP.String() + ":9092"
		sender, err := kclient.NewSender(env, kclient.Props{"bootstrap.servers": addr}, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer sender.Close()
		send := func(size int) error { return sender.SendAndWait(&kgo.Record{Topic: "t", Value: make([]byte, size)}) }
		before := send(1)
		c.Node(3).Stop()
		c.Node(2).Stop()
		during := send(20_000)
		c.Node(2).Start()
		if after := send(20_000); before != nil || during == nil || after != nil {
			t.Errorf("before the outage %v, during it %v, after it %v", before, during, after)
		}
	})
}

func openSender(t *testing.T, c *clustertest.Cluster) *kclient.Sender {
	env := &cli.Env{Err: io.Discard, Getenv: os.Getenv, Network: c.Net.Host(clustertest.ClientHost)}
	addr := c.Node(2).Server().Addr("PLAINTEXT").IP.String() + ":9092"
	sender, err := kclient.NewSender(env, kclient.Props{"bootstrap.servers": addr, "max.block.ms": "10000"}, 0)
	if err != nil {
		t.Fatal(err)
	}
	return sender
}

func TestSender_ALargeRecordDoesNotWaitForASilentBroker(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{2})
		for range 8 { // The client asks a random broker.
			sender := openSender(t, c)
			small := sender.SendAndWait(&kgo.Record{Topic: "t"})
			c.Net.Partition(clustertest.ClientHost, c.Node(3).Host)
			if large := sender.SendAndWait(&kgo.Record{Topic: "t", Value: make([]byte, 20_000)}); small != nil || large != nil {
				t.Error(small, large)
			}
			c.Net.Heal()
			sender.Close()
		}
	})
}

func TestSender_ReplacesItsClientOverASlowLink(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{2})
		c.Net.Delay(c.Node(2).Host, clustertest.ClientHost, 2600*time.Millisecond) // over a quarter of max.block.ms
		sender := openSender(t, c)
		defer sender.Close()
		if err := sender.SendAndWait(&kgo.Record{Topic: "t", Value: make([]byte, 20_000)}); err != nil {
			t.Error(err)
		}
	})
}

func TestSender_SendsWithMaxBlockZero(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{2})
		env := &cli.Env{Err: io.Discard, Getenv: os.Getenv, Network: c.Net.Host(clustertest.ClientHost)}
		addr := c.Node(2).Server().Addr("PLAINTEXT").IP.String() + ":9092"
		sender, err := kclient.NewSender(env, kclient.Props{"bootstrap.servers": addr, "max.block.ms": "0"}, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer sender.Close()
		for _, size := range []int{1, 20_000} { // The second one replaces the client.
			if err := sender.SendAndWait(&kgo.Record{Topic: "t", Value: make([]byte, size)}); err != nil {
				t.Errorf("%d bytes: %v", size, err)
			}
		}
	})
}

func TestSender_AnOldTimestampDoesNotChangeTheDeliveryTimeout(t *testing.T) {
	t.Parallel()
	env := &cli.Env{Err: io.Discard, Getenv: os.Getenv}
	sender, err := kclient.NewSender(env, kclient.Props{"bootstrap.servers": startNodeAt(t, "127.0.0.1:0")}, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer sender.Close()
	for _, age := range []time.Duration{time.Hour, 24 * time.Hour} {
		if err := sender.SendAndWait(&kgo.Record{Topic: "t", Timestamp: time.Now().Add(-age)}); err != nil {
			t.Errorf("SendAndWait() of a record that is %v old = %v; want nil", age, err)
		}
	}
	if got := sender.Client.OptValue(kgo.RecordDeliveryTimeout); got != 2*time.Minute {
		t.Errorf("the delivery timeout is %v; want 2m0s", got)
	}
}
