package broker

import (
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/kafka/broker/wirecodec"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// maxPooledOffsetQueries bounds the memory of a pooled listOffsets to about 20 MiB.
const maxPooledOffsetQueries = 1 << 16

// listOffsets is a ListOffsets request and its response, in memory that later requests reuse. Exporters ask
// for every partition every few seconds, and collecting that garbage would cost more than the answers.
type listOffsets struct {
	kmsg.ListOffsetsRequest
	response kmsg.ListOffsetsResponse

	// The topics of the request and of the response refer to parts of these.
	queries []kmsg.ListOffsetsRequestTopicPartition
	answers []kmsg.ListOffsetsResponseTopicPartition

	hosted     []*partition.Topic     // for the topics so far; nil if it has no replica here
	prefetched []*partition.Partition // a buffer for findNextTopics

	// These are for repeatedPartitions.
	firstIndexes map[string]int
	keys         []uint64
}

var listOffsetsPool = sync.Pool{New: func() any { return &listOffsets{firstIndexes: map[string]int{}} }}

// free gives q to a later request. The response must have been encoded.
func (q *listOffsets) free() {
	if max(cap(q.queries), cap(q.answers), cap(q.Topics)) <= maxPooledOffsetQueries {
		q.reset()
		listOffsetsPool.Put(q)
	}
}

// reset drops the references to topics and replicas. The next request also relies on finding answers,
// hosted and firstIndexes empty.
func (q *listOffsets) reset() {
	clear(q.Topics)
	clear(q.response.Topics)
	clear(q.answers)
	clear(q.hosted)
	q.hosted = q.hosted[:0]
	clear(q.prefetched)
	clear(q.firstIndexes)
}

// ReadFrom decodes a body, and keeps no reference to it. It leaves unusual ones to kmsg, which allocates the
// partitions of each topic anew.
func (q *listOffsets) ReadFrom(body []byte) error {
	if q.readWithoutTags(body) {
		return nil
	}
	q.ListOffsetsRequest = kmsg.ListOffsetsRequest{Version: q.Version}
	return q.ListOffsetsRequest.ReadFrom(slices.Clone(body))
}

// readWithoutTags returns false if the body is malformed or has tagged fields.
func (q *listOffsets) readWithoutTags(body []byte) bool {
	const minTopicBytes, minPartitionBytes = 3, 12
	version := q.Version
	c := wirecodec.Reader{Rest: body, Flexible: q.IsFlexible()}
	hasTags := func() bool { return c.Flexible && c.Int8() != 0 }
	q.ListOffsetsRequest = kmsg.ListOffsetsRequest{Version: version, Topics: q.Topics[:0]}
	q.Default()
	q.queries = slices.Grow(q.queries[:0], len(body)/minPartitionBytes) // So append never moves them.

	q.ReplicaID = c.Int32()
	if version >= 2 {
		q.IsolationLevel = c.Int8()
	}
	for range c.ArrayLen(minTopicBytes) {
		name, first := c.StringBytes(), len(q.queries)
		for range c.ArrayLen(minPartitionBytes) {
			query := kmsg.NewListOffsetsRequestTopicPartition()
			query.Partition = c.Int32()
			if version >= 4 {
				query.CurrentLeaderEpoch = c.Int32()
			}
			query.Timestamp = c.Int64()
			if version == 0 {
				query.MaxNumOffsets = c.Int32()
			}
			if hasTags() {
				return false
			}
			q.queries = append(q.queries, query)
		}
		if name == nil || hasTags() {
			return false
		}
		topic := kmsg.ListOffsetsRequestTopic{Topic: string(name), Partitions: q.queries[first:]}
		q.Topics = append(q.Topics, topic)
	}
	if version >= listOffsetsTimeoutSince {
		q.TimeoutMillis = c.Int32()
	}
	return !hasTags() && !c.Failed
}

// prepareResponse gives the response the request's topics, each with an empty answer for every partition.
func (q *listOffsets) prepareResponse() {
	total := 0
	for i := range q.Topics {
		total += len(q.Topics[i].Partitions)
	}
	q.answers = slices.Grow(q.answers[:0], total)[:total]
	q.response = kmsg.ListOffsetsResponse{Topics: q.response.Topics[:0]}
	rest := q.answers
	for i := range q.Topics {
		n := len(q.Topics[i].Partitions)
		topic := kmsg.ListOffsetsResponseTopic{Topic: q.Topics[i].Topic, Partitions: rest[:n]}
		q.response.Topics, rest = append(q.response.Topics, topic), rest[n:]
	}
}

// findNextTopics extends q.hosted, and loads the requested replicas into the processor's cache. It takes only
// a few topics, because many replicas would evict each other.
func (q *listOffsets) findNextTopics(table *partition.Table) {
	const enough = 64
	clear(q.prefetched)
	q.prefetched = q.prefetched[:0]
	for i := len(q.hosted); i < len(q.Topics) && len(q.prefetched) < enough; i++ {
		topic := table.Topic(q.Topics[i].Topic)
		q.hosted = append(q.hosted, topic)
		for j := range q.Topics[i].Partitions {
			if p := topic.Partition(q.Topics[i].Partitions[j].Partition); p != nil {
				q.prefetched = append(q.prefetched, p)
			}
		}
	}
	partition.Prefetch(q.prefetched)
}

// repeatedPartitions returns the partitions that the request lists more than once, or nil. Most requests
// repeat nothing, so it sorts numbers instead of hashing each partition's name.
func (q *listOffsets) repeatedPartitions() (repeated map[ident.TopicPartition]bool) {
	topics, firstIndexes := q.Topics, q.firstIndexes
	keys := q.keys[:0] // the topic's first index in the high half, the partition in the low half
	for i := range topics {
		first, seen := firstIndexes[topics[i].Topic]
		if !seen {
			first = i
			firstIndexes[topics[i].Topic] = i
		}
		for j := range topics[i].Partitions {
			keys = append(keys, uint64(first)<<32|uint64(uint32(topics[i].Partitions[j].Partition)))
		}
	}
	q.keys = keys
	slices.Sort(keys)
	for i := 1; i < len(keys); i++ {
		if keys[i] != keys[i-1] {
			continue
		}
		if repeated == nil {
			repeated = map[ident.TopicPartition]bool{}
		}
		repeated[ident.TopicPartition{Topic: topics[keys[i]>>32].Topic, Partition: int32(keys[i])}] = true
	}
	return repeated
}
