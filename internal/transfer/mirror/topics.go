package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/destination"
	"github.com/kalda/kalda/internal/transfer/source"
)

// ensureInterval is how often the destination is asked about a topic that has not changed on the source.
const ensureInterval = time.Minute

var errAbsent = errors.New("the source does not show the topic")

// survey is one look at the selected topics of both clusters.
type survey struct {
	cluster     string
	originals   map[string]*mirror.Topic
	settings    map[string]mirror.Settings
	settingsErr error // why some are missing
	copies      map[string]destination.Mirror
}

// compareTopics brings the destination's topics, and the set of partitions, in line with the source.
func (c *copier) compareTopics(ctx context.Context) (err error) {
	// The destination comes first. Otherwise a second mirror's new copy could be newer than the source's list.
	var s survey
	if s.copies, err = c.destinationTopics(ctx); err != nil {
		return fmt.Errorf("the destination: %w", err)
	}
	if s.cluster, s.originals, err = c.sourceTopics(ctx); err != nil {
		c.setOriginals(nil)
		return fmt.Errorf("the source: %w", err)
	}
	s.settings, s.settingsErr = source.Settings(ctx, c.from, slices.Sorted(maps.Keys(s.originals)))

	c.mu.Lock()
	names := slices.Collect(maps.Keys(c.topics))
	names = slices.AppendSeq(names, maps.Keys(s.originals))
	names = slices.AppendSeq(names, maps.Keys(s.copies))
	slices.Sort(names)
	var requests []destination.Topic
	for _, name := range slices.Compact(names) {
		if request, needed := c.planTopic(&s, name); needed {
			requests = append(requests, request)
		}
	}
	c.mu.Unlock()

	c.setOriginals(c.readOriginals(ctx, &s))
	results := c.writer.Ensure(ctx, requests)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.applyEnsured(&s, requests, results)
	c.started = true
	return nil
}

// planTopic carries out what needs no request, and returns what the destination must be asked for.
func (c *copier) planTopic(s *survey, name string) (request destination.Topic, needed bool) {
	found, original := s.copies[name], s.originals[name]
	found.Name = name
	facts := mirror.TopicFacts{
		Cluster: c.cluster, FoundCluster: s.cluster, Source: original, CopyID: found.ID, Setting: found.Setting,
		SourceSetting: tags.ParseMirror(s.settings[name].Get(tags.MirrorKey)),
	}
	_, facts.Promoted = c.journal.promotion(found)
	t := c.topics[name]
	if t != nil && original == nil {
		facts.Absences = t.absences + 1
	}
	action, stop := mirror.PlanTopic(facts)
	switch action {
	case mirror.IgnoreTopic:
		c.drop(name)
	case mirror.LeavePromoted:
		c.track(found, StatePromoted)
	case mirror.LeaveSealed:
		c.track(found, StateSealed)
	case mirror.RefuseTopic:
		c.refuse(found, stop)
	case mirror.AwaitTopic:
		t = c.track(found, StateMirroring)
		t.absences, t.err = facts.Absences, errAbsent
	case mirror.HaltTopic:
		t = c.track(found, StateMirroring)
		t.absences, t.err = facts.Absences, nil
		c.halt(stop, t.partitions...)
	case mirror.FollowTopic:
		t = c.track(found, StateMirroring)
		t.absences = 0
		for _, p := range t.partitions {
			if p.stop != nil && facts.Refutes(p.stop.Cause) {
				p.forgetStop()
			}
		}
		unchanged := original.Partitions <= t.Partitions && reflect.DeepEqual(s.settings[name], t.settings)
		if !unchanged || t.err != nil || time.Since(t.ensuredAt) >= ensureInterval {
			return c.requestFor(s, t, found.Setting.Source, true)
		}
	case mirror.CreateTopic:
		// A broker that lags does not show a new copy, so what is known stays until the destination has answered.
		if t == nil || t.state != StateMirroring && t.ID != found.ID {
			t = c.track(found, StateWaiting)
		}
		if t.state != StateRefused || time.Since(t.ensuredAt) >= ensureInterval {
			wasMirror := !c.journal.status(found).Time.IsZero()
			origin := tags.MirrorSource{Cluster: c.cluster, Topic: name, TopicID: original.ID}
			return c.requestFor(s, t, origin, wasMirror)
		}
	}
	return request, false
}

func (c *copier) requestFor(
	s *survey, t *topic, of tags.MirrorSource, exists bool,
) (destination.Topic, bool) {
	settings, ok := s.settings[t.Name]
	original := s.originals[t.Name]
	if !ok {
		t.err, t.wanted = cmp.Or(s.settingsErr, errAbsent), original.Partitions
	}
	settings, _ = destination.Translate(settings)
	return destination.Topic{
		Name: t.Name, Source: of, Partitions: original.Partitions, MustExist: exists,
		ReplicationFactor: mirror.ReplicasOfCopy(c.ReplicationFactor, original.ReplicationFactor),
		Configs:           mirror.SettingsOfCopy(t.Name, settings, !exists),
	}, ok
}

func (c *copier) applyEnsured(s *survey, requests []destination.Topic, results []destination.TopicResult) {
	var created, denied, leftOut []string
	for i, request := range requests {
		result, t, found := results[i], c.topics[request.Name], s.copies[request.Name]
		found.Name = request.Name
		isCopy := found.Setting.State == tags.Mirroring
		if destination.Permanent(result.Err) && !isCopy {
			message := strings.TrimSuffix(result.Err.Error(), ".")
			c.refuse(found, &mirror.Stop{Cause: mirror.CauseRefused, Message: message})
			continue
		}
		if result.Err == nil {
			found.ID, found.Partitions = result.ID, request.Partitions
			found.Setting = tags.MirrorSetting{State: result.State, Source: request.Source}
			t = c.track(found, stateOf(found))
		}
		t.err = result.Err
		if result.Err != nil {
			t.wanted = request.Partitions
		}
		if result.Err != nil && !isCopy {
			continue
		}
		settings, isFirst := s.settings[t.Name], t.ensuredAt.IsZero()
		changed := !reflect.DeepEqual(settings, t.settings)
		t.settings, t.ensuredAt = settings, time.Now()
		if changed && !isFirst {
			c.reader.SetSettings(t.Name, settings)
		}
		if result.Created {
			created = append(created, t.Name)
		}
		if changed {
			leftOut = append(leftOut, result.LeftOut...)
			for _, warning := range result.Warnings(settings) {
				c.noticef("%s: %s.", t.Name, warning)
			}
		}
		if !settings.Known && (isFirst || changed) {
			denied = append(denied, t.Name)
		}
		clock.Wake(c.wakeResume)
	}
	if len(created) > 0 {
		c.noticef("New copies: %s.", abbreviate(created))
		clock.Wake(c.wakeSave)
	}
	if len(denied) > 0 {
		c.noticef("The source denies the settings of %s. A new copy gets settings that delete nothing. Grant DescribeConfigs on the topics, or set their retention and cleanup policy yourself.",
			abbreviate(denied))
	}
	if len(leftOut) > 0 {
		slices.Sort(leftOut)
		c.noticef("These settings do not apply to the destination, and are not copied: %s.",
			abbreviate(slices.Compact(leftOut)))
	}
}

// track returns the entry for a topic of the destination. Another id or state begins a new entry.
func (c *copier) track(found destination.Mirror, state string) *topic {
	t := c.topics[found.Name]
	if t == nil || t.ID != found.ID || t.state != state {
		if state == StatePromoted && t != nil {
			c.noticef("%s has been promoted, and is no longer copied.", found.Name)
		}
		c.drop(found.Name)
		status := c.journal.status(found)
		t = &topic{Mirror: found, state: state, groupsAt: status.Groups, lastRun: status.Time}
		c.topics[found.Name] = t
	}
	if state != StateMirroring {
		return t
	}
	acceptGap := !c.started && c.AcceptGap != nil && c.AcceptGap(t.Name)
	for _, p := range t.loadPartitions(c.journal, found.Partitions) {
		switch {
		case p.stop == nil:
		case acceptGap && p.stop.Cause.Acceptable():
			c.noticef("Accepting the gap in %s: %s.", p.Partition, p.stop.Message)
			p.forgetStop()
			p.acceptGap = true
		case p.stop.Cause == mirror.CauseCorrupt: // The source may have been repaired since.
			p.forgetStop()
		default:
			c.noticef("%s was stopped earlier: %s.", p.Partition, p.stop.Message)
		}
	}
	return t
}

func (c *copier) refuse(found destination.Mirror, why *mirror.Stop) {
	t := c.track(found, StateRefused)
	if t.refusal == nil {
		c.noticef("Not copying %s: %s.", t.Name, why.Message)
	}
	t.refusal, t.ensuredAt, t.err = why, time.Now(), nil
}

func (c *copier) drop(name string) {
	if t := c.topics[name]; t != nil {
		for _, p := range t.partitions {
			c.unassign(p, nil)
		}
		delete(c.topics, name)
	}
}
