package embed_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kalda/kalda/embed"
)

// A user logs in over TLS, and may write to one of two topics.
func ExampleCluster_ClientSettings() {
	ctx := context.Background()
	kafka, err := embed.StartKafka(ctx, embed.Topic("orders", 1), embed.Topic("salaries", 1),
		embed.TLS(), embed.User("shop", "secret"), embed.Allow("shop", "topic:orders", "Write"))
	if err != nil {
		log.Fatal(err)
	}
	defer kafka.Close()

	s, err := kafka.ClientSettings("shop")
	if err != nil {
		log.Fatal(err)
	}
	login := scram.Auth{User: s.User, Pass: s.Password}.AsSha512Mechanism()
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Addrs...), kgo.DialTLSConfig(s.TLS), kgo.SASL(login),
		kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	fmt.Println("orders:", client.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr())
	err = client.ProduceSync(ctx, &kgo.Record{Topic: "salaries"}).FirstErr()
	fmt.Println("salaries refused:", errors.Is(err, kerr.TopicAuthorizationFailed))
	// Output:
	// orders: <nil>
	// salaries refused: true
}

// A broker in ZooKeeper mode logs in to its ensemble over TLS.
func ExampleZooKeeperMode() {
	ctx := context.Background()
	zoo, err := embed.StartZooKeeper(ctx, embed.TLS(), embed.User("kafka", "secret"))
	if err != nil {
		log.Fatal(err)
	}
	defer zoo.Close()
	settings, err := zoo.ClientSettings("kafka")
	if err != nil {
		log.Fatal(err)
	}
	kafka, err := embed.StartKafka(ctx, embed.ZooKeeperMode(settings))
	if err != nil {
		log.Fatal(err)
	}
	defer kafka.Close()
	fmt.Println(kafka.CreateTopic(ctx, "orders", 1))
	// Output: <nil>
}

// Fixed ports suit a program whose addresses are in a file. Two such tests cannot run at the same time.
func ExamplePorts() {
	kafka, err := embed.StartKafka(context.Background(), embed.Ports(28492))
	if err != nil {
		log.Fatal(err)
	}
	defer kafka.Close()
	fmt.Println(kafka.Addr())
	// Output: 127.0.0.1:28492
}
