package serving

import (
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/broker/sharepartition"
	"github.com/kalda/kalda/internal/kafka/logdirs"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/obs/requests"
	"github.com/kalda/kalda/internal/obs/traffic"
)

// Metrics holds the broker's counters, which correspond to Apache's BrokerTopicMetrics and ReplicaManager.
// The zero value is ready for use.
type Metrics struct {
	Partition partition.Metrics
	LogDirs   logdirs.Metrics
	Share     sharepartition.Metrics

	ReplicationBytesIn, ReplicationBytesOut obs.Counter

	FetchConsumerTime, FetchFollowerTime requests.Times
	Throughput                           obs.History // recent increases of MessagesIn, BytesIn and BytesOut

	Recent traffic.Ledger // by client and by partition

	BytesIn, BytesOut, MessagesIn obs.ShardedCounter
	// These count the partitions in requests, as Apache's Total…RequestsPerSec do.
	ProducePartitions, FetchPartitions obs.ShardedCounter

	BytesRejected                    obs.Counter
	FailedProduce                    obs.Counter // Apache's FailedProduceRequestsPerSec
	FetchExpired, ProduceExpired     obs.Counter // parked requests that timed out
	ParkedFetch, ParkedProduce       obs.Gauge
	FetchSessions                    obs.Gauge
	ParkedShareFetch                 obs.Gauge
	ShareFetchResumes                obs.Counter   // parked ShareFetch requests that were resumed
	ShareFetchTopics, ShareAckTopics obs.Counter   // topics in requests: Apache's Total…RequestsPerSec
	FailedShareFetch, FailedShareAck obs.Counter   // topics in requests that had a failure
	ShareWrites                      obs.Histogram // latency of writes to this broker's share coordinators
	ProducerIDs, ProducerIDBlocks    obs.Counter
}

// CountReadError reports a failed read with Partition.ReportReadError, and returns the error code for the
// client. Unless the offset was out of range, it also counts a failed fetch in p.Traffic.
func CountReadError(p *partition.Partition, offset batch.Offset, err error) kerr.Code {
	code := p.ReportReadError(offset, err)
	if code != kerr.OffsetOutOfRange {
		p.Traffic.FailedFetches.Inc()
	}
	return code
}
