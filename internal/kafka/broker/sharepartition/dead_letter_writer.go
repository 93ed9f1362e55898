package sharepartition

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// errAbandoned means that the broker stops or no longer leads. The next leader writes the dead letters.
var errAbandoned = errors.New("no longer the partition's leader")

// warnEveryAttempts spaces the warnings about a dead-letter topic that stays unavailable.
const warnEveryAttempts = 30

// deadLetterWriter writes dead letters in batches as large as their topic accepts.
type deadLetterWriter struct {
	cache     *Cache
	source    *Partition
	originals recordReader

	config   config.DeadLetterConfig
	topic    *meta.Topic
	maxBytes int

	records []batch.Record
	size    int
	scratch []byte
}

func writeDeadLetters(source *Partition, letters []share.DeadLetter) error {
	c := source.cache
	w := deadLetterWriter{cache: c, source: source, originals: recordReader{log: source.log, logger: c.cfg.Log}}
	defer w.originals.close()
	if err := w.retry(w.resolveTopic); err != nil {
		return err
	}
	for i := range letters {
		for offset := letters[i].First; offset <= letters[i].Last; offset++ {
			if err := w.add(&letters[i], offset); err != nil {
				return err
			}
		}
	}
	return w.flush()
}

// retry repeats attempt for as long as it fails with a retriable code.
func (w *deadLetterWriter) retry(attempt func() error) error {
	for n := 1; ; n++ {
		var code kerr.Code
		err := attempt()
		if !errors.As(err, &code) || !code.Retriable() {
			return err
		}
		if n%warnEveryAttempts == 0 {
			w.cache.cfg.Log.Warn("cannot write dead letters, because the dead-letter topic or remote storage is unavailable; retrying",
				"group", w.source.key.Group, "partition", w.source.log.String(), "error", err)
		}
		if !clock.Sleep(w.cache.stop, retryBackoff.Pause(n)) || !w.source.leads() {
			return errAbandoned
		}
	}
}

// resolveTopic looks up the group's current dead-letter topic, and creates it if it is missing.
func (w *deadLetterWriter) resolveTopic() error {
	cfg := &w.cache.cfg
	w.config = w.cache.GroupConfig(w.source.key.Group).DeadLetters
	img, name := cfg.Image(), w.config.Topic
	w.topic = img.Topic(name)
	topicConfig := cfg.TopicConfig(img, name)
	if reason := w.checkConfig(topicConfig.DeadLetters); reason != "" {
		return errors.New(reason)
	}
	if w.topic == nil {
		code := w.cache.await(w.createTopic)
		if code == kerr.None || code == kerr.TopicAlreadyExists {
			code = kerr.UnknownTopicOrPartition // until it is in this broker's metadata
		}
		return fmt.Errorf("creating the dead-letter topic %s: %w", name, code)
	}
	w.maxBytes = topicConfig.MaxMessageBytes
	return nil
}

// checkConfig returns why the topic may not be used, or "". A topic must opt in, because the group's members
// may have no right to write to it. The texts are those that Apache Kafka logs.
func (w *deadLetterWriter) checkConfig(enabled bool) string {
	c, group := &w.config, w.source.key.Group
	switch of := "share group: " + group + ", topic: " + c.Topic; {
	case c.Topic == "":
		return "Configured DLQ topic name in share group: " + group + " is empty."
	case strings.HasPrefix(c.Topic, "__"):
		return "Configured DLQ topic name in " + of + " cannot start with __."
	case !strings.HasPrefix(c.Topic, c.Prefix):
		return "Configured DLQ topic name does not comply with the DLQ topic prefix in " + of + ", prefix: " +
			c.Prefix + "."
	case w.topic != nil && !enabled:
		return "DLQ is not enabled on configured DLQ topic for " + of + "."
	case w.topic == nil && !c.AutoCreate:
		return "DLQ topic does not exist and auto create is disabled on cluster for " + of + "."
	}
	return ""
}

func (w *deadLetterWriter) createTopic(done func(kerr.Code)) {
	req := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: w.config.Topic, NumPartitions: -1, ReplicationFactor: -1,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{
			{Name: "errors.deadletterqueue.group.enable", Value: new("true")},
			{Name: "message.timestamp.type", Value: new("CreateTime")},
		},
	}}}
	w.cache.cfg.Forward(req, func(resp kmsg.Response) {
		code := kerr.RequestTimedOut
		if r, ok := resp.(*kmsg.CreateTopicsResponse); ok && len(r.Topics) == 1 {
			code = kerr.Code(r.Topics[0].ErrorCode)
		}
		done(code)
	})
}

// add puts the dead letter for one offset into the batch, after sending the batch if it is full.
func (w *deadLetterWriter) add(l *share.DeadLetter, offset int64) error {
	r := batch.Record{Headers: w.headers(l, offset)}
	if w.config.CopyRecord {
		err := w.retry(func() (err error) {
			r.Key, r.Value, err = w.originals.read(batch.Offset(offset))
			return err
		})
		if err != nil {
			return err
		}
		if batch.HeaderSize+w.encodedSize(&r) > w.maxBytes {
			r.Key, r.Value = nil, nil
		}
	}
	if w.records != nil && batch.HeaderSize+w.size+w.encodedSize(&r) > w.maxBytes {
		if err := w.flush(); err != nil {
			return err
		}
	}
	w.size += w.encodedSize(&r) + 4 // for its offset delta
	w.records = append(w.records, r)
	return nil
}

func (w *deadLetterWriter) encodedSize(r *batch.Record) int {
	w.scratch = batch.AppendRecord(w.scratch[:0], r)
	return len(w.scratch)
}

// headers returns the headers of KIP-1191, in Apache Kafka's order.
func (w *deadLetterWriter) headers(l *share.DeadLetter, offset int64) []batch.Header {
	reason := "Offset delivery count exceeded the threshold."
	if l.Rejected {
		reason = "Offset rejected by client."
	}
	header := func(key string, value any) batch.Header {
		return batch.Header{Key: "__dlq.errors." + key, Value: fmt.Append(nil, value)}
	}
	key := w.source.key
	return []batch.Header{
		header("topic", w.source.log.Topic()), header("partition", key.Partition), header("offset", offset),
		header("group", key.Group), header("delivery.count", l.Deliveries), header("message", reason),
	}
}

// flush writes the batch and waits until it is committed.
func (w *deadLetterWriter) flush() error {
	records := w.records
	w.records, w.size = nil, 0
	w.originals.close() // The wait may be long, and decompression memory is shared.
	err := w.writeSplitting(records)
	if err != nil {
		w.cache.GroupMetrics(w.source.key.Group).deadLetterFailures.Inc()
	}
	return err
}

// writeSplitting writes a batch, and halves it if it is refused for its size. The topic's compression may
// have enlarged the batch, or it may exceed the segment size or a lowered limit. A single dead letter that is
// still too large is written without the original key and value.
func (w *deadLetterWriter) writeSplitting(records []batch.Record) error {
	err := w.write(records)
	if !errors.Is(err, kerr.MessageTooLarge) && !errors.Is(err, kerr.RecordListTooLarge) {
		return err
	}
	if half := len(records) / 2; half > 0 {
		if err := w.writeSplitting(records[:half]); err != nil {
			return err
		}
		return w.writeSplitting(records[half:])
	}
	return w.write([]batch.Record{{Headers: records[0].Headers}})
}

func (w *deadLetterWriter) write(records []batch.Record) error {
	for i := range records {
		records[i].OffsetDelta = int32(i)
	}
	raw, err := batch.Build(nil, batch.MetaWithoutProducer(0, 0, w.cache.cfg.Now().UnixMilli()), records)
	if err != nil {
		return fmt.Errorf("building a batch of dead letters: %w", err)
	}
	m := w.cache.GroupMetrics(w.source.key.Group)
	err = w.retry(func() error {
		if err := w.resolveTopic(); err != nil {
			return err
		}
		m.deadLetterBatches.Inc()
		n := w.source.key.Partition % int32(len(w.topic.Partitions))
		code := w.cache.await(func(done func(kerr.Code)) { w.cache.produce(w.topic, n, raw, done) })
		if code != kerr.None {
			return fmt.Errorf("writing to the dead-letter topic %s: %w", w.topic.Name, code)
		}
		return nil
	})
	if err == nil {
		m.deadLetters.Add(int64(len(records)))
	}
	return err
}
