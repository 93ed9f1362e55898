package kafkaquery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/tags"
)

// MaxOffsets bounds the offsets that are loaded at a time. It is checked between requests. A piece reaches it
// only with one huge group, or if the coordinators do not count the offsets.
const MaxOffsets = 250_000

var errTooManyOffsets = fmt.Errorf("the lag of some groups is left out, because one query is limited to %d pairs of a group and a partition", MaxOffsets)

// Offset is a group's position in one partition.
type Offset struct {
	ident.TopicPartition
	Committed int64         // for a share group, its start offset; Unknown without a commit
	Next      int64         // where the lag begins: Committed, or else the log's start; may be Unknown
	End       int64         // the high watermark, or Unknown
	Lag       int64         // records, or Unknown; 0 if the group has committed past the end
	Age       time.Duration // of the next record to consume, or Unknown; see LoadAges

	History *health.CommitHistory // nil if the coordinator does not tell
}

// HasCommit reports whether the group has committed an offset for the partition.
func (o Offset) HasCommit() bool { return o.Committed >= 0 }

// TotalLag returns the sum of the lags and the highest age. Each is Unknown if one of its parts is.
func TotalLag(offsets []Offset) (lag int64, age time.Duration) {
	for _, o := range offsets {
		if o.Lag == Unknown {
			return Unknown, Unknown
		}
		lag += o.Lag
		if o.Age == Unknown || age == Unknown {
			age = Unknown
		} else {
			age = max(age, o.Age)
		}
	}
	return lag, age
}

// AllTopics makes LoadLag cover every topic.
const AllTopics = ""

// LoadLag fills in the groups' offsets and their lag in records, in one topic or in AllTopics. Call
// LoadMembers first, so that it finds the topics that are assigned but have no commit yet. It reads the ends
// after the commits and the starts, so that a busy group never seems to be ahead of the log.
func (c *Cluster) LoadLag(ctx context.Context, groups []*Group, topic string) error {
	commitErr := c.loadCommitsIn(ctx, groups, topic)
	return errors.Join(commitErr, c.addLag(ctx, groups, topic, newLogBounds()))
}

// LoadLagOfCommits is like LoadLag for AllTopics, but leaves out the partitions without a commit.
func (c *Cluster) LoadLagOfCommits(ctx context.Context, groups []*Group) error {
	commitErr := c.loadCommitsIn(ctx, groups, AllTopics)
	return errors.Join(commitErr, c.compareWithEnds(ctx, groups, newLogBounds()))
}

func isWanted(name, topic string) bool { return topic == AllTopics || name == topic }

// loadCommitsIn is the first step of LoadLag.
func (c *Cluster) loadCommitsIn(ctx context.Context, groups []*Group, topic string) error {
	err := c.loadCommitted(ctx, groups)
	img := c.Image()
	for _, g := range groups {
		g.Offsets = slices.DeleteFunc(g.Offsets, func(o Offset) bool {
			return o.Committed < 0 || img.Topic(o.Topic) == nil || !isWanted(o.Topic, topic)
		})
	}
	return err
}

// addLag is the second step of LoadLag.
func (c *Cluster) addLag(ctx context.Context, groups []*Group, topic string, bounds logBounds) error {
	limitErr := addUncommitted(c.Image(), groups, func(name string) bool {
		return isWanted(name, topic) && c.lists(acl.Topic, name) // A classic group's assignment may name any topic.
	})
	return errors.Join(limitErr, c.compareWithEnds(ctx, groups, bounds))
}

// logBounds holds the starts and ends that have been read since some groups' commits were. All of those
// groups can be compared with them.
type logBounds struct {
	starts, ends map[ident.TopicPartition]int64
}

func newLogBounds() logBounds {
	return logBounds{map[ident.TopicPartition]int64{}, map[ident.TopicPartition]int64{}}
}

// addMissing reads the offset at a time for those of the partitions that known lacks.
func (c *Cluster) addMissing(
	ctx context.Context, known map[ident.TopicPartition]int64, partitions map[ident.TopicPartition]bool,
	timestamp int64,
) error {
	missing := slices.DeleteFunc(slices.Collect(maps.Keys(partitions)), func(p ident.TopicPartition) bool {
		_, isKnown := known[p]
		return isKnown
	})
	offsets, err := c.Offsets(ctx, missing, timestamp)
	maps.Copy(known, offsets)
	return err
}

// compareWithEnds sorts the groups' offsets, and fills in the end and the lag of each.
func (c *Cluster) compareWithEnds(ctx context.Context, groups []*Group, bounds logBounds) error {
	partitions, uncommitted := map[ident.TopicPartition]bool{}, map[ident.TopicPartition]bool{}
	for _, g := range groups {
		slices.SortFunc(g.Offsets, func(a, b Offset) int { return a.Compare(b.TopicPartition) })
		for _, o := range g.Offsets {
			partitions[o.TopicPartition] = true
			if !o.HasCommit() {
				uncommitted[o.TopicPartition] = true
			}
		}
	}
	startErr := c.addMissing(ctx, bounds.starts, uncommitted, Earliest)
	endErr := c.addMissing(ctx, bounds.ends, partitions, Latest)
	for _, g := range groups {
		for i := range g.Offsets {
			o := &g.Offsets[i]
			if start, known := bounds.starts[o.TopicPartition]; known && !o.HasCommit() {
				o.Next = start
			}
			end, known := bounds.ends[o.TopicPartition]
			if !known {
				continue
			}
			// A share group's coordinator reports the lag, less the records acknowledged out of order.
			o.End = end
			if g.Type != Share && o.Next != Unknown {
				o.Lag = max(0, end-o.Next)
			}
			if o.Lag == 0 {
				o.Age = 0
			}
		}
	}
	return errors.Join(startErr, endErr)
}

// addUncommitted adds the partitions without a commit of the topics that each group reads. It skips share
// groups, whose coordinator chooses their start, and groups whose commits are not all known.
func addUncommitted(img *meta.Image, groups []*Group, visible func(topic string) bool) (err error) {
	total := 0
	for _, g := range groups {
		total += len(g.Offsets)
	}
	for _, g := range groups {
		if g.Type == Share || !g.OffsetsKnown {
			continue
		}
		committed := make(map[ident.TopicPartition]bool, len(g.Offsets))
		for _, o := range g.Offsets {
			committed[o.TopicPartition] = true
		}
		for name, commits := range g.commitsByTopic() {
			t := img.Topic(name)
			if t == nil || commits >= len(t.Partitions) || !visible(name) {
				continue
			}
			if total+len(t.Partitions)-commits > MaxOffsets {
				g.OffsetsKnown, err = false, errTooManyOffsets
				break
			}
			total += len(t.Partitions) - commits
			for i := range t.Partitions {
				if p := (ident.TopicPartition{Topic: name, Partition: int32(i)}); !committed[p] {
					g.addOffset(p, Unknown, Unknown)
				}
			}
		}
	}
	return err
}

// commitsByTopic counts the commits in each topic that has one or is assigned to a member.
func (g *Group) commitsByTopic() map[string]int {
	counts := map[string]int{}
	for _, m := range g.Members {
		for _, p := range m.Assigned {
			counts[p.Topic] = 0
		}
	}
	for _, o := range g.Offsets {
		counts[o.Topic]++
	}
	return counts
}

func (c *Cluster) loadCommitted(ctx context.Context, groups []*Group) error {
	var loaded atomic.Int64
	return c.askCoordinators(groups, func(b *groupBatch) (err error) {
		switch {
		case loaded.Load() >= MaxOffsets:
			return errTooManyOffsets
		case b.kind == Share:
			err = b.fetchShareOffsets(ctx)
		default:
			err = b.fetchOffsets(ctx)
		}
		for _, g := range b.groups {
			loaded.Add(int64(len(g.Offsets)))
		}
		return err
	})
}

func (g *Group) addOffset(p ident.TopicPartition, committed, lag int64) {
	o := Offset{TopicPartition: p, Committed: committed, Next: committed, End: Unknown, Lag: lag, Age: Unknown}
	g.Offsets = append(g.Offsets, o)
}

func (b *groupBatch) fetchOffsets(ctx context.Context) error {
	req := kmsg.NewPtrOffsetFetchRequest()
	tags.Set(&req.UnknownTags, tags.CommitHistory, nil)
	for _, name := range b.names {
		req.Groups = append(req.Groups, kmsg.OffsetFetchRequestGroup{Group: name})
	}
	resp, err := req.RequestWith(ctx, b.coordinator)
	if err != nil {
		return err
	}
	if resp.Version < 8 {
		return errors.New("reading the offsets of several groups needs Kafka 3.0 or later")
	}
	for _, fetched := range resp.Groups {
		g := b.answered(fetched.Group, fetched.ErrorCode)
		if g == nil {
			continue
		}
		g.OffsetsKnown = true
		for _, t := range fetched.Topics {
			for _, p := range t.Partitions {
				g.OffsetsKnown = !b.failed(p.ErrorCode) && g.OffsetsKnown
				g.addOffset(ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}, p.Offset, Unknown)
				g.Offsets[len(g.Offsets)-1].History = historyIn(&p.UnknownTags)
			}
		}
	}
	return nil
}

func historyIn(fields *kmsg.Tags) *health.CommitHistory {
	values, _ := tags.Get(fields, tags.CommitHistory)
	if len(values) < 3 {
		return nil
	}
	return &health.CommitHistory{
		SinceCommit: time.Duration(values[0]) * time.Millisecond,
		SinceChange: time.Duration(values[1]) * time.Millisecond,
		Repeated:    values[2] > 1,
	}
}

func (b *groupBatch) fetchShareOffsets(ctx context.Context) error {
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	for _, name := range b.names {
		req.Groups = append(req.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name})
	}
	resp, err := req.RequestWith(ctx, b.coordinator)
	if err != nil {
		return err
	}
	for _, fetched := range resp.Groups {
		g := b.answered(fetched.GroupID, fetched.ErrorCode)
		if g == nil {
			continue
		}
		g.OffsetsKnown = true
		for _, t := range fetched.Topics {
			for _, p := range t.Partitions {
				g.OffsetsKnown = !b.failed(p.ErrorCode) && g.OffsetsKnown
				tp := ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}
				g.addOffset(tp, p.StartOffset, max(p.Lag, Unknown))
			}
		}
	}
	return nil
}

// LoadAges fills in the lag in time, after LoadLag. It stays Unknown where an Apache broker leads.
func (c *Cluster) LoadAges(ctx context.Context, groups []*Group) error {
	var lagging []*Offset
	wanted := map[ident.TopicPartition][]int64{}
	for _, g := range groups {
		for i, o := range g.Offsets {
			if o.Lag > 0 {
				lagging = append(lagging, &g.Offsets[i])
				wanted[o.TopicPartition] = append(wanted[o.TopicPartition], o.Next)
			}
		}
	}
	for p, offsets := range wanted {
		slices.Sort(offsets)
		wanted[p] = slices.Compact(offsets)
	}
	now := time.Now()
	answers, err := c.listOffsets(ctx, slices.Collect(maps.Keys(wanted)), Latest, wanted)
	times := make(map[ident.TopicPartition][]int64, len(answers))
	for p, answer := range answers {
		times[p], _ = tags.Get(&answer.UnknownTags, tags.RecordTimes)
	}
	for _, o := range lagging {
		i, _ := slices.BinarySearch(wanted[o.TopicPartition], o.Next)
		switch known := times[o.TopicPartition]; {
		case i >= len(known):
		case known[i] == tags.NoRecord:
			o.Age = 0
		case known[i] >= 0:
			o.Age = max(0, now.Sub(time.UnixMilli(known[i])).Round(time.Millisecond))
		}
	}
	return err
}
