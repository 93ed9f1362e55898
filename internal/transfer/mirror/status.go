package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/destination"
	"github.com/kalda/kalda/internal/transfer/source"
)

var errNoMirrors = errors.New("no mirrored topic of the destination matches; the expression must match a whole name")

// Status describes the mirrored topics, and changes nothing. It asks the source only briefly, if at all.
func Status(ctx context.Context, config Config) (Report, error) {
	s, err := openSession(config)
	if err != nil {
		return Report{}, err
	}
	defer s.close()
	r, err := s.status(ctx)
	// A running mirror needs a moment to notice a new topic or partition.
	isMissing := func(t TopicReport) bool { return t.Omission == mirrorlog.Missing }
	isRunning := func(t TopicReport) bool { return time.Since(t.Heartbeat) < mirrorlog.MaxHeartbeatInterval }
	if slices.ContainsFunc(r.Topics, isMissing) && slices.ContainsFunc(r.Topics, isRunning) {
		clock.Sleep(ctx.Done(), 2*s.Interval)
		r, err = s.status(ctx)
	}
	return r, err
}

func (s *session) status(ctx context.Context) (Report, error) {
	v, err := s.loadStandby(ctx)
	if errors.Is(err, errNoMirrors) { // A running mirror may have said why.
		return s.reportStandby(v), err
	}
	if err != nil {
		return Report{}, err
	}
	// A partition without a leader is shown with its checkpoint.
	ends, _ := source.Offsets(ctx, s.to, namesOf(v.unreleased()))
	for _, p := range partitionsOf(v.topics) {
		if end, ok := ends[p.Partition]; ok {
			p.end = end.HighWatermark
		}
		if p.stop.PassedBy(p.end) {
			p.stop = nil
		}
	}
	s.glanceAtSource(ctx, v)
	r := s.reportStandby(v)
	r.Unverified = unverified(v.unreleased())
	r.LeftBehind, _ = s.previewTransfer(ctx, v.unreleased())
	return r, nil
}

// standby is what the destination knows of the selected topics, without a copier.
type standby struct {
	all       map[string]destination.Mirror
	topics    []*topic // those that are mirrors, or have been
	uncopied  []*topic // the source's other topics
	cluster   string   // the source's id, if it has answered
	sourceErr error
}

func (s *session) loadStandby(ctx context.Context) (*standby, error) {
	v := &standby{}
	err := s.retry(ctx, useDestination, func() (err error) {
		v.all, err = s.destinationTopics(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	var names []string
	for _, m := range sortedValues(v.all) {
		status := s.journal.status(m)
		t := &topic{Mirror: m, state: stateOf(m), groupsAt: status.Groups}
		done, promoted := s.journal.promotion(m)
		switch state := m.Setting.State; {
		case state == tags.NoMirror && promoted:
			t.state, t.Setting.Source.Cluster = StatePromoted, done.Cluster
		case (state == tags.Mirroring || state == tags.MirrorSealed) && !m.Setting.Source.Restore:
			for _, p := range t.loadPartitions(s.journal, m.Partitions) {
				if p.stop == nil { // An idle partition's checkpoint can be older than the status.
					p.position.CaughtUpMs = max(p.position.CaughtUpMs, status.CaughtUp.UnixMilli())
				}
			}
		default:
			continue
		}
		v.topics, names = append(v.topics, t), append(names, m.Name)
	}
	if len(v.topics) == 0 {
		return v, errNoMirrors
	}
	if s.SawCopies != nil {
		s.SawCopies(names)
	}
	return v, nil
}

// narrowTo keeps the copies of one cluster. If there are none, it changes nothing and returns an error.
func (v *standby) narrowTo(cluster string) error {
	others := func(t *topic) bool { return t.Setting.Source.Cluster != cluster }
	kept := slices.DeleteFunc(slices.Clone(v.topics), others)
	if len(kept) == 0 {
		return fmt.Errorf("the source is the cluster %s, but %s is a copy from the cluster %s",
			cluster, v.topics[0].Name, v.topics[0].Setting.Source.Cluster)
	}
	v.topics = kept
	return nil
}

// unreleased returns the topics that still refuse writes.
func (v *standby) unreleased() []*topic {
	return slices.DeleteFunc(slices.Clone(v.topics), func(t *topic) bool { return t.state == StatePromoted })
}

// glanceAtSource adds what the source says within OptionalSourceTimeout.
func (s *session) glanceAtSource(ctx context.Context, v *standby) {
	if s.from == nil {
		v.sourceErr = errors.New("no source was given")
		return
	}
	brief, cancel := context.WithTimeout(ctx, OptionalSourceTimeout)
	defer cancel()
	cluster, originals, err := s.sourceTopics(brief)
	if err == nil {
		err = v.narrowTo(cluster)
	}
	if err != nil {
		v.sourceErr = err
		return
	}
	v.cluster = cluster
	promoted := s.readOriginals(ctx, &survey{cluster: cluster, originals: originals, copies: v.all})
	var unchanged []*topic
	for _, t := range v.topics {
		t.original = promoted[t.Name]
		original := originals[t.Name]
		delete(originals, t.Name)
		if original == nil {
			t.err = errAbsent
			continue
		}
		stop := mirror.Identity{Topic: t.Setting.Source.TopicID}.Check(mirror.Identity{Topic: original.ID})
		for _, p := range t.partitions {
			p.stop = cmp.Or(p.stop, stop)
		}
		if stop == nil {
			unchanged = append(unchanged, t)
		}
		t.wanted = original.Partitions
	}
	for name, original := range originals {
		t := &topic{Name: name, state: StateWaiting}
		if s.Expected != nil && s.Expected(name) {
			t.wanted = original.Partitions
		}
		if _, exists := v.all[name]; exists {
			t.state = StateRefused
			t.refusal = mirror.Stopf(mirror.CauseRefused, "the destination's topic is no copy of this source")
		}
		v.uncopied = append(v.uncopied, t)
	}
	ends, err := source.Offsets(brief, s.from, namesOf(unchanged))
	v.sourceErr = err
	for _, p := range partitionsOf(unchanged) {
		end, ok := ends[p.Partition]
		if ok {
			p.sourceEnd = end.HighWatermark
		}
		if ok && p.stop == nil && p.sourceEnd < p.position.Offset {
			p.err = fmt.Errorf("the source ends at offset %d, before the copy, so %w", p.sourceEnd, errTruncated)
		}
	}
}

func (s *session) reportStandby(v *standby) (r Report) {
	if v.sourceErr != nil {
		r.SourceError = v.sourceErr.Error()
	}
	entries := map[string]TopicReport{}
	for _, t := range slices.Concat(v.topics, v.uncopied) {
		entry := t.report(s.selected(t))
		var status mirrorlog.Status
		if t.state == StateMirroring {
			status = s.journal.status(t.Mirror)
		}
		entry.Heartbeat = status.Time
		entry.Omission = cmp.Or(entry.Omission, status.Omission)
		entry.Problem = cmp.Or(entry.Problem, status.Problem)
		entries[t.Name] = entry.judged(status.Started)
	}
	s.addPublishedOmissions(v, entries)
	r.Topics = sortedValues(entries)
	return r
}
