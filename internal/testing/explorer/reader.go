package explorer

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

// entry is a record or a transaction marker, as a consumer gets it.
type entry struct {
	offset      int64
	leaderEpoch batch.Epoch
	timestamp   int64
	write       int    // 0 for a marker, and in the internal topics
	content     uint32 // a checksum of the key and the value
	aborted     bool   // the fetch listed its transaction as aborted
}

// replicaLog is what one replica serves of a partition.
type replicaLog struct {
	host                             string
	topicID                          meta.UUID
	start, lastStable, highWatermark int64
	entries                          []entry
	// inAcceptedGap is nil, except for a mirror's copy that may have passed over offsets.
	inAcceptedGap func(offset int64) bool
}

// read reads a topic from one replica, which need not be its leader.
func (c *client) read(s Step) error {
	topic := topicName(s.Text("topic"))
	n := c.target(s, topic)
	if n == nil {
		return kerr.LeaderNotAvailable
	}
	_, err := c.readLog(n, topic, s.Text("isolation") != "uncommitted", cmp.Or(s.Number("bytes"), 1<<20))
	return err
}

// readLog fetches a whole log from a replica, and enters what it gets in the history.
func (c *client) readLog(
	n *clustertest.Node, topic string, committed bool, maxBytes int,
) (replicaLog, error) {
	return c.readLogFrom(0, n, topic, committed, maxBytes)
}

// readLogFrom is readLog without the entries before an offset.
func (c *client) readLogFrom(
	from int64, n *clustertest.Node, topic string, committed bool, maxBytes int,
) (log replicaLog, err error) {
	log.host = n.Host
	if log.start, err = c.listOffset(n, topic, earliestOffset); err != nil {
		return log, err
	}
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes, req.MaxBytes = max(from, log.start), int32(maxBytes), int32(maxBytes)
	if committed {
		req.IsolationLevel = 1
	}
	decided := decisions{}
	for {
		req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		r, err := call(c, n, req, fetchCode)
		id, known := r.topicID(topic)
		if err != nil || !known {
			return log, cmp.Or(err, error(kerr.UnknownTopicID))
		}
		fetched := &r.body.Topics[0].Partitions[0]
		log.topicID, log.lastStable, log.highWatermark = id, fetched.LastStableOffset, fetched.HighWatermark
		if first, _, err := batch.Next(fetched.RecordBatches); err == nil &&
			len(fetched.RecordBatches) > max(maxBytes, len(first)) {
			c.history.report(replyTooLarge, "%s sends %d bytes for a limit of %d",
				n.Host, len(fetched.RecordBatches), maxBytes)
		}
		entries, next, err := decodeFetch(fetched, p.FetchOffset)
		c.history.entriesRead(id, entries, committed, "read from "+n.Host)
		c.history.noteCommitted(topic, entries...)
		if topic == transactionsTopic {
			if err := decided.add(fetched.RecordBatches); err != nil {
				c.history.report(transactionSplit, "in %s on %s, %v", topic, n.Host, err)
			}
		}
		if c.isCopy(topic) {
			c.mirror.copies.fetched(topic, log, entries, committed)
		}
		if next == p.FetchOffset && next < log.lastStable && c.Cluster.Number("tiered") > 0 &&
			c.policy(topic) != "compact" {
			err = cmp.Or(err, error(kerr.RequestTimedOut)) // Remote storage has not answered in time.
		}
		log.entries = append(log.entries, entries...)
		if err != nil || next == p.FetchOffset {
			return log, err
		}
		p.FetchOffset = next
	}
}

func fetchCode(r *kmsg.FetchResponse) int16 {
	if r.ErrorCode != 0 {
		return r.ErrorCode
	}
	return r.Topics[0].Partitions[0].ErrorCode
}

const abortMarker record.ControlType = 0

const earliestOffset, latestOffset = -2, -1

func (c *client) listOffset(n *clustertest.Node, topic string, timestamp int64) (int64, error) {
	const debuggingReplica = -2 // Followers answer it too.
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Timestamp = timestamp
	req := &kmsg.ListOffsetsRequest{ReplicaID: debuggingReplica, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}},
	}}
	r, err := call(c, n, req, func(r *kmsg.ListOffsetsResponse) int16 {
		return r.Topics[0].Partitions[0].ErrorCode
	})
	if err != nil {
		return 0, err
	}
	return r.body.Topics[0].Partitions[0].Offset, nil
}

// decodeFetch does what Java's consumer does: a producer's records are aborted from the first offset that the
// response lists for it, up to its next abort marker. It returns the offset to fetch next.
func decodeFetch(p *kmsg.FetchResponseTopicPartition, from int64) (entries []entry, next int64, err error) {
	listed, aborting := p.AbortedTransactions, map[int64]bool{}
	next = from
	for rest := p.RecordBatches; ; {
		var v batch.View
		if v, rest, err = batch.Next(rest); err != nil {
			return entries, next, nil //nolint:nilerr // A response may end within a batch.
		}
		listed = slices.DeleteFunc(listed, func(t kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
			reached := t.FirstOffset <= int64(v.LastOffset())
			aborting[t.ProducerID] = aborting[t.ProducerID] || reached
			return reached
		})
		records, err := decodeBatch(v)
		if err != nil {
			return entries, next, fmt.Errorf("batch at offset %d: %w", v.BaseOffset(), err)
		}
		for _, r := range records {
			if kind, err := record.DecodeControlKey(r.Key); v.Control() && err == nil && kind == abortMarker {
				delete(aborting, v.ProducerID())
			}
			e := newEntry(v, r)
			e.aborted = v.Transactional() && !v.Control() && aborting[v.ProducerID()]
			if e.offset >= from {
				entries = append(entries, e)
			}
		}
		next = int64(v.LastOffset()) + 1
	}
}

func newEntry(v batch.View, r batch.Record) entry {
	e := entry{offset: int64(v.BaseOffset()) + int64(r.OffsetDelta), leaderEpoch: v.LeaderEpoch()}
	e.timestamp = v.BaseTimestamp() + r.TimestampDelta
	e.content = crc32.ChecksumIEEE(slices.Concat(r.Key, r.Value))
	if len(r.Headers) > 0 {
		e.write, _ = strconv.Atoi(string(bytes.Trim(r.Headers[0].Value, "<>")))
	}
	return e
}

func decodeBatch(v batch.View) (records []batch.Record, err error) {
	if err := batch.Verify(v); err != nil {
		return nil, err
	}
	reader, err := v.Records(new(batch.Decompressor))
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	for r := (batch.Record{}); reader.Next(&r); r = (batch.Record{}) {
		records = append(records, r)
	}
	return records, reader.Err()
}
