package broker

import (
	"github.com/kalda/kalda/internal/kafka/logdirs"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/sharepartition"
	"github.com/kalda/kalda/internal/obs"
)

// Metrics is what the broker counts; Apache's BrokerTopicMetrics and ReplicaManager. The zero value is ready.
type Metrics struct {
	Partition partition.Metrics
	LogDirs   logdirs.Metrics
	Share     sharepartition.Metrics

	ReplicationBytesIn, ReplicationBytesOut obs.Counter

	FetchConsumerTime, FetchFollowerTime obs.Histogram
	Throughput                           obs.History // see montag.Throughput

	BytesIn, BytesOut, BytesRejected   obs.Counter
	MessagesIn                         obs.Counter
	ProducePartitions, FetchPartitions obs.Counter // Total…RequestsPerSec: per partition
	FailedProduce                      obs.Counter // unexpected errors only
	InvalidMagic                       obs.Counter
	NoKey                              obs.Counter
	FetchExpired, ProduceExpired       obs.Counter // parked requests whose time was up
	ParkedFetch, ParkedProduce         obs.Gauge
	FetchSessions, FetchSessionParts   obs.Gauge
	FetchSessionEvictions              obs.Counter
	ParkedShareFetch                   obs.Gauge
	ShareFetchResumes                  obs.Counter   // parked ones that looked again
	ShareFetchTopics, ShareAckTopics   obs.Counter   // Total…RequestsPerSec: per topic
	FailedShareFetch, FailedShareAck   obs.Counter   // likewise
	ShareWrites                        obs.Histogram // to the share coordinators here
	RecoveredLogs, RecoveredBytes      obs.Counter
	LogFlush                           obs.Histogram
	ProducerIDs, ProducerIDBlocks      obs.Counter
}
