package embed_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/embed"
)

// A producer without idempotence writes its record twice if the reply is lost.
func ExampleCluster_DropReply() {
	ctx := context.Background()
	kafka, err := embed.StartKafka(ctx, embed.Faults(), embed.Topic("orders", 1))
	if err != nil {
		log.Fatal(err)
	}
	defer kafka.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(kafka.Addrs()...), kgo.DisableIdempotentWrite(),
		kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	dropped, err := kafka.DropReply("Produce")
	if err != nil {
		log.Fatal(err)
	}
	record, err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).First()
	if err != nil {
		log.Fatal(err)
	}
	<-dropped
	fmt.Println("copies:", record.Offset+1)
	// Output: copies: 2
}

func ExampleCluster_CutOff() {
	ctx := context.Background()
	kafka, err := embed.StartKafka(ctx, embed.Nodes(3), embed.Faults())
	if err != nil {
		log.Fatal(err)
	}
	defer kafka.Close()

	first, _ := kafka.Leader(ctx)
	if err := kafka.CutOff(first); err != nil {
		log.Fatal(err)
	}
	second, err := kafka.Leader(ctx)
	fmt.Println("another node took over:", err == nil && second != first)
	fmt.Println("heal:", kafka.Heal(first))
	// Output:
	// another node took over: true
	// heal: <nil>
}

func ExampleCluster_Delay() {
	ctx := context.Background()
	kafka, err := embed.StartKafka(ctx, embed.Faults())
	if err != nil {
		log.Fatal(err)
	}
	defer kafka.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(kafka.Addrs()...))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	if err := kafka.Delay(200 * time.Millisecond); err != nil {
		log.Fatal(err)
	}
	short, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	fmt.Println("answered within 50 ms:", client.Ping(short) == nil)
	fmt.Println("answered at all:", client.Ping(ctx) == nil)
	// Output:
	// answered within 50 ms: false
	// answered at all: true
}
