package main

import (
	"os"
	"strings"
	"time"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"
)

// environmentSettings are the lines key=value of CLIENT_SETTINGS.
func environmentSettings() kafka.ConfigMap {
	settings := kafka.ConfigMap{}
	for line := range strings.SplitSeq(os.Getenv("CLIENT_SETTINGS"), "\n") {
		if key, value, ok := strings.Cut(line, "="); ok {
			settings[key] = value
		}
	}
	return settings
}

// login is `rdkafka login`. It writes a record to the topic logins, and returns it as it is read back.
func login() (string, error) {
	settings := environmentSettings()
	producer, err := kafka.NewProducer(&settings)
	if err != nil {
		return "", err
	}
	defer producer.Close()
	record := &kafka.Message{Value: []byte("round trip")}
	record.TopicPartition.Topic = new("logins")
	if err := producer.Produce(record, nil); err != nil {
		return "", err
	}
	for event := range producer.Events() {
		switch event := event.(type) {
		case kafka.Error:
			return "", event
		case *kafka.Message:
			return readBack(settings, event.TopicPartition)
		}
	}
	return "", os.ErrClosed
}

func readBack(settings kafka.ConfigMap, at kafka.TopicPartition) (string, error) {
	if at.Error != nil {
		return "", at.Error
	}
	settings["group.id"], settings["enable.auto.commit"] = "logins", false
	consumer, err := kafka.NewConsumer(&settings)
	if err != nil {
		return "", err
	}
	defer consumer.Close()
	if err := consumer.Assign([]kafka.TopicPartition{at}); err != nil {
		return "", err
	}
	record, err := consumer.ReadMessage(time.Minute)
	if err != nil {
		return "", err
	}
	return string(record.Value), nil
}
