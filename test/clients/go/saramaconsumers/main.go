// Command saramaconsumers runs sarama's consumers for test/failover, whose package comment describes the
// input and the output.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/IBM/sarama"
)

var topic = os.Getenv("TOPIC")

func main() {
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		mode, group, _ := strings.Cut(input.Text(), " ")
		go func() {
			err := reader{group}.run(mode)
			fmt.Println("died", group, err)
		}()
	}
}

// reader is the only consumer of a group.
type reader struct{ group string }

func (r reader) run(mode string) error {
	client, err := sarama.NewClient(strings.Split(os.Getenv("BOOTSTRAP"), ","), sarama.NewConfig())
	if err != nil {
		return err
	}
	defer client.Close()
	if mode == "assign" {
		return r.assign(client)
	}
	return r.subscribe(client)
}

func (r reader) assign(client sarama.Client) error {
	partitions, err := client.Partitions(topic)
	if err != nil {
		return err
	}
	consumer, err := sarama.NewConsumerFromClient(client)
	if err != nil {
		return err
	}
	offsets, err := sarama.NewOffsetManagerFromClient(r.group, client)
	if err != nil {
		return err
	}
	defer offsets.Close()
	ended := make(chan error, len(partitions))
	for _, partition := range partitions {
		position, err := offsets.ManagePartition(topic, partition)
		if err != nil {
			return fmt.Errorf("ManagePartition: %w", err)
		}
		next, _ := position.NextOffset()
		records, err := consumer.ConsumePartition(topic, partition, next)
		if err != nil {
			return fmt.Errorf("ConsumePartition: %w", err)
		}
		defer records.AsyncClose()
		go func() {
			for record := range records.Messages() {
				r.report(record)
				position.MarkOffset(record.Offset+1, "")
			}
			ended <- fmt.Errorf("the consumer of partition %d closed itself", partition)
		}()
	}
	return <-ended
}

func (r reader) subscribe(client sarama.Client) error {
	member, err := sarama.NewConsumerGroupFromClient(r.group, client)
	if err != nil {
		return err
	}
	defer member.Close()
	for { // Consume returns nil at each rebalance.
		if err := member.Consume(context.Background(), []string{topic}, r); err != nil {
			return fmt.Errorf("Consume: %w", err)
		}
	}
}

func (reader) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (reader) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (r reader) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for record := range claim.Messages() {
		r.report(record)
		session.MarkMessage(record, "")
	}
	return nil
}

func (r reader) report(record *sarama.ConsumerMessage) {
	fmt.Println("record", r.group, record.Partition, string(record.Value))
}
