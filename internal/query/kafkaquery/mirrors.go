package kafkaquery

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/peer/request"
)

const (
	// maxStatusBytes bounds one search. It covers several heartbeats of 10,000 topics, so a topic whose status
	// lies further back has no running tool.
	maxStatusBytes = 16 << 20
	// Each window of the search has this many times the offsets of the one before.
	statusWindowGrowth = 4
	usualStatusBytes   = 256
)

var statusPartition = ident.TopicPartition{Topic: mirrorlog.Topic, Partition: mirrorlog.StatusPartition}

// LoadMirrorStatus is ReadMirrorStatus in this cluster.
func (c *Cluster) LoadMirrorStatus(ctx context.Context, mirrors []*health.Mirror) error {
	if len(mirrors) == 0 || c.Image().Topic(mirrorlog.Topic) == nil {
		return nil
	}
	if err := ReadMirrorStatus(ctx, c.broker(c.leaderOf(statusPartition)), mirrors, time.Now()); err != nil {
		return fmt.Errorf("this node cannot read the mirrors' status from %s: %w", mirrorlog.Topic, err)
	}
	return nil
}

// ReadMirrorStatus gives each mirror the latest status that its tool has written. leader reaches the leader
// of the status partition, and now is the cluster's time. After an error, the rest are Unknown.
//
// A running tool keeps rewriting the status of all its topics. So the search goes back from the log's end,
// and usually reads one record for each topic.
func ReadMirrorStatus(
	ctx context.Context, leader kmsg.Requestor, mirrors []*health.Mirror, now time.Time,
) error {
	s := statusSearch{leader: leader, now: now, wanted: map[string]*health.Mirror{}}
	for _, m := range mirrors {
		if m.NeedsStatus() {
			s.wanted[m.Topic] = m
		}
	}
	if len(s.wanted) == 0 {
		return nil
	}
	err := s.run(ctx)
	for _, m := range s.wanted {
		m.Unknown = err != nil
	}
	return err
}

// statusSearch is the state of one call of ReadMirrorStatus.
type statusSearch struct {
	leader kmsg.Requestor
	now    time.Time
	wanted map[string]*health.Mirror // those without a record so far, by topic
	bytes  int                       // fetched so far
}

func (s *statusSearch) run(ctx context.Context) error {
	start, err := s.offset(ctx, Earliest)
	if errors.Is(err, kerr.UnknownTopicOrPartition) { // No tool has written a status.
		return nil
	}
	if err != nil {
		return err
	}
	end, err := s.offset(ctx, Latest)
	if err != nil {
		return err
	}
	window := int64(len(s.wanted))
	for start < end && len(s.wanted) > 0 && s.bytes < maxStatusBytes {
		from := max(start, end-window)
		latest, err := s.readWindow(ctx, from, end)
		if err == nil {
			err = s.adopt(latest)
		}
		if err != nil {
			return err
		}
		end = from
		window *= statusWindowGrowth
	}
	return nil
}

func (s *statusSearch) offset(ctx context.Context, timestamp int64) (int64, error) {
	leader := request.Leader(s.leader, statusPartition.Topic, statusPartition.Partition)
	offset, err := leader.Offset(ctx, timestamp)
	return int64(offset), err
}

// statusRecord is a record of the status partition.
type statusRecord struct {
	status  mirrorlog.Status // zero for a tombstone
	err     error
	written time.Time // by the broker's clock
}

// readWindow returns the last record of each wanted topic in a range of offsets. It returns none if the
// search's bytes run out, since the rest of the range may hold later ones.
func (s *statusSearch) readWindow(ctx context.Context, from, end int64) (map[string]statusRecord, error) {
	latest := map[string]statusRecord{}
	exhausted, err := s.read(ctx, from, end, func(rec *Record) {
		if m := s.wanted[string(rec.Key)]; m != nil {
			found := statusRecord{written: time.UnixMilli(rec.Timestamp)}
			if rec.Value != nil {
				found.status, found.err = mirrorlog.DecodeStatus(rec.Value)
			}
			latest[m.Topic] = found
		}
	})
	if exhausted {
		return nil, nil
	}
	return latest, err
}

// read visits the records in a range of offsets, until the search's bytes are exhausted.
func (s *statusSearch) read(
	ctx context.Context, from, end int64, visit func(*Record),
) (exhausted bool, err error) {
	var damage error
	r := recordReader{next: from, end: end, codec: &batch.Decompressor{MaxBytes: fetchBytes}}
	r.visit = func(rec *Record) bool {
		visit(rec)
		damage = rec.Err
		return damage == nil
	}
	for r.next < end && damage == nil {
		if s.bytes >= maxStatusBytes {
			return true, nil
		}
		// A fetch has no last offset, so its size keeps it from bringing the later windows again.
		size := min(end-r.next, fetchBytes/usualStatusBytes) * usualStatusBytes
		f, err := fetchFrom(ctx, s.leader, newFetch(statusPartition, r.next, int32(size)))
		if err != nil || len(f.batches) == 0 { // Compaction may have removed the last records.
			return false, err
		}
		s.bytes += len(f.batches)
		if err := r.readBatches(ctx, f); err != nil {
			return false, err
		}
	}
	return false, damage
}

// adopt ends the search for the topics whose records can be decoded.
func (s *statusSearch) adopt(latest map[string]statusRecord) (err error) {
	for topic, found := range latest {
		if found.err != nil {
			err = found.err
			continue
		}
		if m := s.wanted[topic]; found.status.TopicID == m.ID { // An earlier topic may have had the name.
			m.Status = &found.status
			m.Age = max(0, s.now.Sub(found.written))
		}
		delete(s.wanted, topic)
	}
	return err
}
