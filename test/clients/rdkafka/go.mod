module github.com/kalda/kalda/test/clients/rdkafka

go 1.27.0

require github.com/confluentinc/confluent-kafka-go/v2 v2.14.1
