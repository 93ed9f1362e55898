package broker

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/logdirs"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// serveDescribeLogDirs lists the replicas in each log directory. A failed directory is listed with an error
// and without replicas, because its contents cannot be read.
func (b *Broker) serveDescribeLogDirs(r *wire.Request, req *kmsg.DescribeLogDirsRequest) {
	resp := kmsg.NewPtrDescribeLogDirsResponse()
	found := b.LogDirs().Replicas(logDirFilter(req.Topics))
	for _, d := range b.LogDirs().Dirs() {
		dir := kmsg.NewDescribeLogDirsResponseDir()
		dir.Dir, dir.IsCordoned = d.Path(), d.Cordoned() && b.Image().SupportsCordonedDirs()
		if d.Failed() {
			dir.ErrorCode = int16(kerr.KafkaStorageError)
		} else {
			dir.TotalBytes, dir.UsableBytes = d.Space()
			dir.Topics = logDirTopics(found[d])
		}
		resp.Dirs = append(resp.Dirs, dir)
	}
	// These directories are not in LogDirs, because their ids could not be read at startup.
	for _, path := range slices.Sorted(maps.Keys(b.cfg.FailedDirs)) {
		dir := kmsg.NewDescribeLogDirsResponseDir()
		dir.Dir, dir.ErrorCode = path, int16(kerr.KafkaStorageError)
		resp.Dirs = append(resp.Dirs, dir)
	}
	b.addThroughput(req, resp)
	b.addRemoteUsage(req, resp)
	b.answerTraffic(b.permissions(r), &req.UnknownTags, &resp.UnknownTags)
	if b.cfg.AnswerHealth != nil {
		b.cfg.AnswerHealth(b.permissions(r), &req.UnknownTags, &resp.UnknownTags)
	}
	r.Reply(resp)
}

// logDirFilter returns a function that reports whether a partition was requested. A null list requests all.
func logDirFilter(topics []kmsg.DescribeLogDirsRequestTopic) func(*Partition) bool {
	if topics == nil {
		return func(*Partition) bool { return true }
	}
	wanted := make(map[ident.TopicPartition]bool)
	for _, t := range topics {
		for _, n := range t.Partitions {
			wanted[ident.TopicPartition{Topic: t.Topic, Partition: n}] = true
		}
	}
	return func(p *Partition) bool {
		return wanted[ident.TopicPartition{Topic: p.Topic(), Partition: p.Number()}]
	}
}

// logDirTopics groups replicas by topic. A replica whose size cannot be read is omitted.
func logDirTopics(parts []logdirs.Replica) []kmsg.DescribeLogDirsResponseDirTopic {
	slices.SortFunc(parts, func(a, b logdirs.Replica) int {
		return cmp.Or(strings.Compare(a.Topic(), b.Topic()), cmp.Compare(a.Number(), b.Number()))
	})
	var topics []kmsg.DescribeLogDirsResponseDirTopic
	for _, p := range parts {
		size, err := p.Size()
		if err != nil {
			continue
		}
		if len(topics) == 0 || topics[len(topics)-1].Topic != p.Topic() {
			t := kmsg.NewDescribeLogDirsResponseDirTopic()
			t.Topic = p.Topic()
			topics = append(topics, t)
		}
		k := kmsg.NewDescribeLogDirsResponseDirTopicPartition()
		k.Partition, k.Size, k.OffsetLag, k.IsFuture = p.Number(), size, p.Lag, p.Future
		t := &topics[len(topics)-1]
		t.Partitions = append(t.Partitions, k)
	}
	return topics
}
