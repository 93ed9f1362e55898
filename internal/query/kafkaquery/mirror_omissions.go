package kafkaquery

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/mirrorlog"
)

// LoadOmittedTopics is ReadOmittedTopics in this cluster.
func (c *Cluster) LoadOmittedTopics(ctx context.Context) ([]*health.Mirror, error) {
	if c.Image().Topic(mirrorlog.Topic) == nil {
		return nil, nil
	}
	return ReadOmittedTopics(ctx, c.broker(c.leaderOf(statusPartition)), time.Now())
}

// ReadOmittedTopics returns the topics that a running mirror selects, but that are no mirrors, sorted by
// name. Each heartbeat repeats them, so it reads only the recent records.
func ReadOmittedTopics(ctx context.Context, leader kmsg.Requestor, now time.Time) ([]*health.Mirror, error) {
	s := statusSearch{leader: leader}
	from, err := s.offset(ctx, now.Add(-health.MaxMirrorSilence).UnixMilli())
	if err != nil || from < 0 {
		return nil, err
	}
	end, err := s.offset(ctx, Latest)
	if err != nil {
		return nil, err
	}
	omitted := map[mirrorlog.OmissionKey]*health.Mirror{}
	_, err = s.read(ctx, from, end, func(rec *Record) {
		key, ok := mirrorlog.DecodeOmissionKey(rec.Key)
		if !ok || meta.TopicNameError(key.Topic) != "" {
			return
		}
		delete(omitted, key)
		if status, err := mirrorlog.DecodeStatus(rec.Value); err == nil {
			age := max(0, now.Sub(time.UnixMilli(rec.Timestamp)))
			omitted[key] = &health.Mirror{Topic: key.Topic, ID: status.TopicID, Status: &status, Age: age}
		}
	})
	byName := func(a, b *health.Mirror) int { return cmp.Compare(a.Topic, b.Topic) }
	return slices.SortedFunc(maps.Values(omitted), byName), err
}
