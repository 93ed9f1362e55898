//go:build processes

package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/test/launch"
)

// producerShift is what a mirror adds to producer ids.
const producerShift = 1 << 48

// logs holds records and markers in the order of their offsets, by TOPIC-PARTITION.
type logs map[string][]*kgo.Record

// read returns what a consumer gets from the topics, at least up to their present ends.
func (s *side) read(level kgo.IsolationLevel, topics ...string) (logs, error) {
	starts, ends, err := s.bounds(topics...)
	if err != nil {
		return nil, err
	}
	unread := map[string]int64{} // the last offset, which no isolation level hides once transactions have ended
	ends.Each(func(end kadm.ListedOffset) {
		if end.Offset > starts[end.Topic][end.Partition].Offset {
			unread[fmt.Sprint(end.Topic, "-", end.Partition)] = end.Offset - 1
		}
	})
	client, err := s.newClient(kgo.ConsumeTopics(topics...), kgo.FetchIsolationLevel(level),
		kgo.KeepControlRecords(), kgo.FetchMaxWait(200*time.Millisecond))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.Env.Ctx, launch.WaitLimit)
	defer cancel()
	all := logs{}
	for len(unread) > 0 {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, fmt.Errorf("reading up to %v: %w", unread, err)
		}
		for r := range fetches.RecordsAll() {
			name := fmt.Sprint(r.Topic, "-", r.Partition)
			all[name] = append(all[name], r)
			if r.Offset >= unread[name] {
				delete(unread, name)
			}
		}
	}
	return all, nil
}

// readData returns the committed records, without markers.
func (s *side) readData(topics ...string) (logs, error) {
	all, err := s.read(kgo.ReadCommitted(), topics...)
	for name, log := range all {
		all[name] = slices.DeleteFunc(log, func(r *kgo.Record) bool { return r.Attrs.IsControl() })
	}
	return all, err
}

// describe gives all that a copy must keep of a record.
func describe(r *kgo.Record, shift int64) string {
	if r == nil {
		return "nothing"
	}
	producer := r.ProducerID
	if producer >= 0 {
		producer -= shift
	}
	return fmt.Sprintf("%q=%q null=%t headers=%q time=%d/%d codec=%d transactional=%t marker=%t producer=%d/%d",
		r.Key, r.Value, r.Value == nil, r.Headers, r.Timestamp.UnixMilli(), r.Attrs.TimestampType(),
		r.Attrs.CompressionType(), r.Attrs.IsTransactional(), r.Attrs.IsControl(), producer, r.ProducerEpoch)
}

// compareLogs compares a partition offset by offset. Only a removable record may be missing, on either side.
func compareLogs(source, copied []*kgo.Record, removable func(*kgo.Record) bool) error {
	pairs := map[int64][2]*kgo.Record{}
	for side, log := range [][]*kgo.Record{source, copied} {
		for _, r := range log {
			pair := pairs[r.Offset]
			pair[side] = r
			pairs[r.Offset] = pair
		}
	}
	for _, offset := range slices.Sorted(maps.Keys(pairs)) {
		a, b := pairs[offset][0], pairs[offset][1]
		if (a == nil || b == nil) && removable(cmp.Or(a, b)) {
			continue
		}
		if want, got := describe(a, 0), describe(b, producerShift); want != got {
			return fmt.Errorf("offset %d:\nthe source has %s\nthe copy has   %s", offset, want, got)
		}
	}
	return nil
}

// removableFrom tells which records a cleaner may have removed, given a partition's committed records. The
// two sides compact at different times, but both keep each key's last record, and for a day all markers.
func removableFrom(committed []*kgo.Record) func(*kgo.Record) bool {
	last := map[string]*kgo.Record{}
	for _, r := range committed {
		last[string(r.Key)] = r
	}
	return func(r *kgo.Record) bool {
		compacted := r.Topic == table || r.Topic == changelog
		latest := last[string(r.Key)]
		return compacted && !r.Attrs.IsControl() && (latest == nil || latest.Offset != r.Offset)
	}
}

func (m *move) compareRecords() error {
	levels := map[string]kgo.IsolationLevel{"committed": kgo.ReadCommitted(), "uncommitted": kgo.ReadUncommitted()}
	sourceData, errSource := m.source.readData(m.topics...)
	copiedData, errCopy := m.destination.readData(m.topics...)
	if err := errors.Join(errSource, errCopy); err != nil {
		return err
	}
	for levelName, level := range levels {
		source, errSource := m.source.read(level, m.topics...)
		copied, errCopy := m.destination.read(level, m.topics...)
		if err := errors.Join(errSource, errCopy); err != nil {
			return err
		}
		if len(source) != len(copied) {
			return fmt.Errorf("%d partitions of the source have records, and %d of the copy", len(source), len(copied))
		}
		total, codecsSeen := 0, map[uint8]bool{}
		for name, log := range source {
			fromSource, fromCopy := removableFrom(sourceData[name]), removableFrom(copiedData[name])
			removable := func(r *kgo.Record) bool { return fromSource(r) && fromCopy(r) }
			if err := compareLogs(log, copied[name], removable); err != nil {
				return fmt.Errorf("read_%s of %s: %w", levelName, name, err)
			}
			total += len(log)
			for _, r := range log {
				codecsSeen[r.Attrs.CompressionType()] = true
			}
		}
		if len(codecsSeen) != len(codecs) {
			return fmt.Errorf("the load used only the codecs %v", codecsSeen)
		}
		m.T.Logf("read_%s: %d records and markers in %d partitions", levelName, total, len(source))
	}
	return nil
}

// outline lists the bounds of each partition and the settings of each topic.
func (s *side) outline(topics []string) (facts []string, _ error) {
	starts, ends, errBounds := s.bounds(topics...)
	ends.Each(func(end kadm.ListedOffset) {
		start := starts[end.Topic][end.Partition]
		facts = append(facts, fmt.Sprintf("%s-%d: %d to %d", end.Topic, end.Partition, start.Offset, end.Offset))
	})
	keys := []string{"cleanup.policy", "retention.ms", "message.timestamp.type", "segment.ms"}
	described, err := s.admin.DescribeTopicConfigs(s.Env.Ctx, topics...)
	for _, topic := range described {
		err = errors.Join(err, topic.Err)
		for _, setting := range topic.Configs {
			if slices.Contains(keys, setting.Key) {
				facts = append(facts, topic.Name+": "+setting.Key+"="+setting.MaybeValue())
			}
		}
	}
	slices.Sort(facts)
	return facts, errors.Join(errBounds, err)
}

func (m *move) compareOutlines() error {
	source, errSource := m.source.outline(m.topics)
	copied, errCopy := m.destination.outline(m.topics)
	return errors.Join(errSource, errCopy, sameLines(copied, source))
}

func sameLines(got, want []string) error {
	for i := range max(len(got), len(want)) {
		if i >= min(len(got), len(want)) || got[i] != want[i] {
			return fmt.Errorf("got %q, want %q", got[i:min(i+2, len(got))], want[i:min(i+2, len(want))])
		}
	}
	return nil
}

// gapFillers returns the empty batches without a producer in a node's log of sparse.
func gapFillers(n *launch.Kafka) (fillers []batch.View, _ error) {
	segments, err := n.PartitionFiles(sparse+"-0", ".log")
	for _, segment := range segments {
		data, err := os.ReadFile(segment)
		for err == nil && len(data) > 0 {
			var b batch.View
			b, data, err = batch.Next(data)
			if err == nil && b.Count() == 0 && b.ProducerID() < 0 {
				fillers = append(fillers, b)
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return fillers, err
}
