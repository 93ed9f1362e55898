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
