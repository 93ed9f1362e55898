package healthquery

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

// The bounds of a survey of the groups. It loads them in pieces, which package kafkaquery bounds.
const (
	pieceTimeout = 5 * time.Second
	// A node begins no further piece after surveyTime. Its next survey continues with the remaining groups.
	surveyTime = 2 * time.Second
	// A result is reused for surveyRest times as long as the survey took, so that large clusters are surveyed
	// less often.
	surveyRest = 20
	// maxRecordReads bounds the positions at which a survey reads records.
	maxRecordReads = 20
	// A lag of up to maxAbortedTail offsets is searched for a record that was not aborted.
	maxAbortedTail = 1000
)

// observeConsumers adds the groups that are in trouble, after the brokers have been observed. It covers the
// groups of these coordinators, or all if that is nil.
func (k *Collector) observeConsumers(
	ctx context.Context, c *health.Cluster, coordinators map[meta.NodeID]bool,
) {
	if began := time.Now(); !began.Before(k.groups.next) {
		k.groups.forgetIfStale(began)
		isWanted := func(id meta.NodeID) bool { return coordinators == nil || coordinators[id] }
		k.groups.failure = k.surveyGroups(ctx, c, isWanted)
		k.groups.next = began.Add(surveyRest * time.Since(began))
	}
	if k.groups.failure != nil {
		c.Consumers.Failure, _, _ = strings.Cut(reason(k.groups.failure), "\n")
	}
	for _, name := range slices.Sorted(maps.Keys(k.groups.troubled)) {
		c.Consumers.Groups = append(c.Consumers.Groups, k.groups.troubled[name])
	}
}

// survey is one examination of the groups.
type survey struct {
	cluster   *kafkaquery.Cluster
	retention map[string]health.Retention // of each topic that the observer sees
	mirrored  map[string]bool
	starts    map[ident.TopicPartition]int64
	density   map[ident.TopicPartition]float64 // bytes for each offset, where retention.bytes applies
	reads     int
}

var errUnfinished = errors.New("there are many groups, and some have not had their turn yet")

func (k *Collector) surveyGroups(
	ctx context.Context, c *health.Cluster, isWanted func(meta.NodeID) bool,
) error {
	began := time.Now()
	s, groups, err := k.beginSurvey(ctx, c, isWanted)
	isListed := err == nil
	k.groups.forgetUnlisted(groups)
	first, _ := searchGroups(groups, k.groups.resumeAt)
	offsets, hasTime := kafkaquery.PieceOffsets(k.Memory), true
	for piece := range kafkaquery.Pieces(groups[first:], offsets) {
		if !hasTime {
			k.groups.resumeAt = piece[0].Name
			if k.groups.isWhole {
				return err
			}
			return cmp.Or(err, errUnfinished)
		}
		pieceCtx, cancel := context.WithTimeout(ctx, pieceTimeout)
		troubled, pieceErr := s.examine(pieceCtx, piece)
		hasTime = pieceCtx.Err() == nil && (!c.OriginObserves || time.Since(began) < surveyTime)
		cancel()
		err = cmp.Or(err, pieceErr)
		for _, g := range piece {
			k.groups.forget(g.Name)
		}
		for _, g := range troubled {
			k.groups.keep(g, offsets)
		}
	}
	k.groups.resumeAt, k.groups.isWhole = "", isListed
	return err
}

// beginSurvey lists the groups of the wanted coordinators, by name.
func (k *Collector) beginSurvey(
	ctx context.Context, c *health.Cluster, isWanted func(meta.NodeID) bool,
) (_ *survey, _ []*kafkaquery.Group, err error) {
	s := &survey{retention: map[string]health.Retention{}, mirrored: map[string]bool{}}
	for _, m := range c.Mirrors {
		s.mirrored[m.Topic] = true
	}
	mayHaveGroups := !c.OriginObserves // The topic may be hidden from the doctor's user.
	for _, t := range c.Topics {
		s.retention[t.Name] = t.Retention
		if t.Name == "__consumer_offsets" {
			hasWantedLeader := func(p *meta.Partition) bool { return isWanted(p.Leader) }
			mayHaveGroups = slices.ContainsFunc(t.Partitions, hasWantedLeader)
		}
	}
	if !mayHaveGroups || len(c.Topics) == 0 || !slices.ContainsFunc(c.Brokers, hasAnswered) {
		return s, nil, nil
	}
	if s.cluster, err = k.queries(c); err != nil {
		return s, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, pieceTimeout)
	defer cancel()
	groups, err := s.cluster.GroupsOf(ctx, isWanted)
	return s, groups, err
}

// examine returns those of the groups that are in trouble.
func (s *survey) examine(ctx context.Context, groups []*kafkaquery.Group) ([]health.Group, error) {
	err := s.cluster.LoadMembers(ctx, groups)
	err = errors.Join(err, s.cluster.LoadLagOfCommits(ctx, groups))
	err = errors.Join(err, s.loadLogs(ctx, groups))
	// A consumer may have committed, and had those records deleted, between the two reads.
	overtaken := slices.DeleteFunc(slices.Clone(groups), s.isWithinLogs)
	for _, g := range overtaken {
		g.Offsets = nil
	}
	err = errors.Join(err, s.cluster.LoadLagOfCommits(ctx, overtaken))
	err = errors.Join(err, s.cluster.LoadAges(ctx, groups))
	var troubled []health.Group
	for _, g := range groups {
		if !g.MembersKnown {
			continue
		}
		group := s.describe(g)
		if readErr := s.keepTroubled(ctx, &group); err == nil {
			err = readErr
		}
		if len(group.Positions) > 0 {
			troubled = append(troubled, group)
		}
	}
	return troubled, err
}

func hasAnswered(b *health.Broker) bool { return b.Contact == health.Answered }

// queries returns a way to query the brokers. Those that have not answered cost no second timeout.
func (k *Collector) queries(c *health.Cluster) (*kafkaquery.Cluster, error) {
	md := new(kmsg.MetadataResponse)
	links := map[meta.NodeID]kmsg.Requestor{}
	for _, b := range c.Brokers {
		if isUsable(b) {
			links[b.ID] = k.Brokers.To(b.ID, b.Addr)
			md.Brokers = append(md.Brokers, kmsg.MetadataResponseBroker{NodeID: int32(b.ID)})
		}
	}
	for _, t := range c.Topics {
		partitions := make([]kmsg.MetadataResponseTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			partitions[i].Partition, partitions[i].Leader = int32(i), int32(p.Leader)
			if links[p.Leader] == nil {
				partitions[i].Leader = int32(meta.NoNode)
			}
		}
		md.Topics = append(md.Topics, kmsg.MetadataResponseTopic{Topic: &t.Name, Partitions: partitions})
	}
	return kafkaquery.ForClient(md, func(id int32) kmsg.Requestor { return links[meta.NodeID(id)] })
}

func (s *survey) sees(topic string) bool {
	_, seen := s.retention[topic]
	return seen
}

// loadLogs reads the starts and the sizes of the partitions in which some group lags.
func (s *survey) loadLogs(ctx context.Context, groups []*kafkaquery.Group) error {
	ends := map[ident.TopicPartition]int64{}
	for _, g := range groups {
		for _, o := range g.Offsets {
			if o.HasCommit() && o.Committed < o.End {
				ends[o.TopicPartition] = o.End
			}
		}
	}
	var startErr, sizeErr error
	s.starts, startErr = s.cluster.Offsets(ctx, slices.Collect(maps.Keys(ends)), kafkaquery.Earliest)
	var limited []kafkaquery.Range
	for p, start := range s.starts {
		if s.retention[p.Topic].Bytes > 0 {
			limited = append(limited, kafkaquery.Range{TopicPartition: p, Start: start, End: ends[p]})
		}
	}
	s.density, sizeErr = s.cluster.BytesPerOffset(ctx, limited)
	return errors.Join(startErr, sizeErr)
}

func (s *survey) isWithinLogs(g *kafkaquery.Group) bool {
	return !slices.ContainsFunc(g.Offsets, func(o kafkaquery.Offset) bool {
		return o.HasCommit() && o.Committed < s.starts[o.TopicPartition]
	})
}

func (s *survey) describe(g *kafkaquery.Group) health.Group {
	group := health.Group{
		Name: g.Name, IsShare: g.Type == kafkaquery.Share,
		Standalone: g.ProtocolType == "", HasMembers: len(g.Members) > 0,
	}
	assigned := g.AssignedTopics()
	seesInternalTopics := s.sees("__consumer_offsets")
	mayHaveMarkers := s.sees("__transaction_state") || !seesInternalTopics
	for _, o := range g.Offsets {
		if !o.HasCommit() || o.End == kafkaquery.Unknown {
			continue
		}
		group.Positions = append(group.Positions, health.Position{
			Topic: o.Topic, Index: o.Partition, Retention: s.retention[o.Topic],
			Committed: o.Committed, Start: s.starts[o.TopicPartition], End: o.End,
			UnreadBytes: int64(s.density[o.TopicPartition] * float64(o.End-o.Committed)),
			Assigned:    assigned[o.Topic], MayHaveMarkers: mayHaveMarkers, Age: o.Age, History: o.History,
			Mirrored: s.mirrored[o.Topic],
		})
	}
	return group
}

var errTooManyReads = errors.New("the brokers do not report lag in time, and too many partitions lag")

// keepTroubled drops the positions that need no finding. It reads records where the leader has told no age,
// and where that may be the age of an aborted record, which no consumer has to commit.
func (s *survey) keepTroubled(ctx context.Context, g *health.Group) (failure error) {
	inUse := g.InUse()
	g.Positions = nil
	for _, p := range inUse {
		state := g.State(&p)
		lacksAge := p.Age < 0 && p.Committed < p.End
		mayBeAborted := state != "" && p.MayHaveMarkers && p.End-p.Committed <= maxAbortedTail
		if state != health.ConsumerLostRecords && (lacksAge || mayBeAborted) {
			if err := s.readAge(ctx, &p); err != nil && lacksAge {
				failure = err
			}
		}
		if g.State(&p) != "" {
			g.Positions = append(g.Positions, p)
		}
	}
	return failure
}

// readAge sets a position's age to that of the next record that a read_committed consumer can get.
func (s *survey) readAge(ctx context.Context, p *health.Position) error {
	if s.reads == maxRecordReads {
		return errTooManyReads
	}
	s.reads++
	found := false
	visit := func(r *kafkaquery.Record) bool {
		found = !r.Control && r.Outcome != kafkaquery.Aborted
		switch {
		case r.Outcome == kafkaquery.Undecided: // The open transaction has a finding of its own.
			p.Age = 0
		case found && r.Timestamp >= 0:
			p.Age = max(0, time.Since(time.UnixMilli(r.Timestamp)))
		}
		return !found && r.Offset < p.Committed+maxAbortedTail
	}
	partition := ident.TopicPartition{Topic: p.Topic, Partition: p.Index}
	next, err := s.cluster.ReadRecords(ctx, partition, max(p.Committed, p.Start), visit)
	if !found && next >= p.End {
		p.Age = 0
	}
	if errors.Is(err, kerr.OffsetOutOfRange) { // The next survey finds that loss.
		return nil
	}
	return err
}
