package embed_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/embed"
)

// In a test, embed.Kafka(t) replaces StartKafka, the error check and Close.
func ExampleStartKafka() {
	ctx := context.Background()
	kafka, err := embed.StartKafka(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer kafka.Close()

	client, err := kgo.NewClient(kgo.SeedBrokers(kafka.Addrs()...), kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("orders"))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("one pizza")}).FirstErr(); err != nil {
		log.Fatal(err)
	}
	client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { fmt.Println(string(r.Value)) })
	// Output: one pizza
}

func ExampleStartZooKeeper() {
	zoo, err := embed.StartZooKeeper(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	defer zoo.Close()

	conn, _, err := zk.Connect(zoo.Addrs(), time.Minute, zk.WithLogInfo(false))
	if err != nil {
		log.Fatal(err)
	}
	defer conn.Close()
	fmt.Println(conn.Create("/hello", nil, 0, zk.WorldACL(zk.PermAll)))
	// Output: /hello <nil>
}

func ExampleCluster_Kill() {
	ctx := context.Background()
	kafka, err := embed.StartKafka(ctx, embed.Nodes(3), embed.Set("num.partitions", "6"))
	if err != nil {
		log.Fatal(err)
	}
	defer kafka.Close()

	first, _ := kafka.Leader(ctx)
	if err := kafka.Kill(first); err != nil {
		log.Fatal(err)
	}
	second, err := kafka.Leader(ctx)
	fmt.Println("another node took over:", err == nil && second != first)
	fmt.Println("restart:", kafka.Start(ctx, first))
	// Output:
	// another node took over: true
	// restart: <nil>
}
