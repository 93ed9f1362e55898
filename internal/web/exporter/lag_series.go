package exporter

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"time"

	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

// maxPartitionSeries bounds the size of a scrape, in pairs of a group and a partition.
const maxPartitionSeries = 250_000

var errTooManySeries = fmt.Errorf("one scrape is limited to %d pairs of a group and a partition, so it leaves out those that lag least", maxPartitionSeries)

type offsetGauge struct {
	name, help  string
	needsCommit bool                            // partitions without a commit are left out
	value       func(kafkaquery.Offset) float64 // negative if unknown
}

// The indexes of offsetGauges. Those before ageGauge also have a sum for each topic.
const (
	committedGauge = iota
	lagGauge
	ageGauge
)

var offsetGauges = [...]offsetGauge{
	committedGauge: {
		consumerGroup + "current_offset", "Committed offset.", true,
		func(o kafkaquery.Offset) float64 { return float64(o.Committed) },
	},
	lagGauge: {
		consumerGroup + "lag", "High watermark minus the committed offset, or minus the log start offset if nothing is committed.", false,
		func(o kafkaquery.Offset) float64 { return float64(o.Lag) },
	},
	// Alerts use the age. Without a commit it would be as high as the retention time for a healthy consumer
	// that began at the end of an idle partition.
	ageGauge: {
		consumerGroup + "lag_seconds", "Age of the next record that the group has to consume.", true,
		func(o kafkaquery.Offset) float64 { return float64(o.Age) / float64(time.Second) },
	},
}

func (m offsetGauge) covers(o kafkaquery.Offset) bool { return o.HasCommit() || !m.needsCommit }

// sum is negative if it is unknown.
func (m offsetGauge) sum(offsets []kafkaquery.Offset) (sum float64) {
	if !slices.ContainsFunc(offsets, m.covers) {
		return kafkaquery.Unknown
	}
	for _, o := range offsets {
		switch {
		case !m.covers(o):
		case m.value(o) < 0:
			return kafkaquery.Unknown
		default:
			sum += m.value(o)
		}
	}
	return sum
}

// lagSeries collects the values of one scrape. They cannot be written piece by piece, because the text format
// keeps each family together. A partition takes 32 bytes here, and each topic of a group about 120 more.
type lagSeries struct {
	limit      int // of partitions
	members    []memberCount
	topics     []*topicSeries
	partitions int  // of all topics
	isTrimmed  bool // Some partitions have been left out.
}

type memberCount struct {
	group string
	count int
}

// topicSeries holds the values of one group in one topic. A negative value has no series.
type topicSeries struct {
	group, topic string
	// isLeft lets alerts ignore the offsets that remain after a group has moved to other topics.
	isLeft     bool
	sums       [ageGauge]float64
	partitions []partitionSeries
	slowest    partitionSeries // the partition that lags most
}

type partitionSeries struct {
	index  int32
	values [len(offsetGauges)]float64
}

// compareLag orders by the lag in time, which the alerts use, and then by the lag in records.
func compareLag(a, b partitionSeries) int {
	return cmp.Or(
		cmp.Compare(max(a.values[ageGauge], 0), max(b.values[ageGauge], 0)),
		cmp.Compare(a.values[lagGauge], b.values[lagGauge]),
	)
}

func compareNames(a, b *topicSeries) int {
	return cmp.Or(cmp.Compare(a.group, b.group), cmp.Compare(a.topic, b.topic))
}

func (s *lagSeries) add(g *kafkaquery.Group) {
	if g.MembersKnown {
		s.members = append(s.members, memberCount{g.Name, len(g.Members)})
	}
	assigned := g.AssignedTopics()
	isSettled := g.State == "Stable" && len(assigned) > 0 // A rebalance leaves the assignment incomplete.
	for topic, offsets := range byTopic(g.Offsets) {
		t := &topicSeries{group: g.Name, topic: topic, isLeft: isSettled && !assigned[topic]}
		for gauge := range t.sums {
			t.sums[gauge] = kafkaquery.Unknown
			if g.OffsetsKnown {
				t.sums[gauge] = offsetGauges[gauge].sum(offsets)
			}
		}
		t.partitions = make([]partitionSeries, len(offsets))
		for i, o := range offsets {
			t.partitions[i] = newPartitionSeries(o)
		}
		t.slowest = slices.MaxFunc(t.partitions, compareLag)
		s.topics = append(s.topics, t)
		s.partitions += len(offsets)
	}
	if s.partitions > s.limit+s.limit/4 { // The margin makes trimming rare.
		s.trim()
	}
}

func newPartitionSeries(o kafkaquery.Offset) partitionSeries {
	p := partitionSeries{index: o.Partition}
	for gauge, m := range offsetGauges {
		p.values[gauge] = kafkaquery.Unknown
		if m.covers(o) {
			p.values[gauge] = m.value(o)
		}
	}
	return p
}

// trim drops the partitions beyond the limit. First each topic of a group keeps its sums and its slowest
// partition, which is all that the alerts use. The remaining room goes to the topics that lag most.
func (s *lagSeries) trim() {
	slices.SortFunc(s.topics, func(a, b *topicSeries) int {
		if order := compareLag(b.slowest, a.slowest); order != 0 {
			return order
		}
		return compareNames(a, b)
	})
	s.topics = slices.Delete(s.topics, min(len(s.topics), s.limit), len(s.topics))
	s.partitions, s.isTrimmed = len(s.topics), true
	for _, t := range s.topics {
		if others := len(t.partitions) - 1; s.partitions+others <= s.limit {
			s.partitions += others
		} else {
			t.partitions = []partitionSeries{t.slowest}
		}
	}
}

func (s *lagSeries) write(w *obs.TextWriter) {
	if s.partitions > s.limit {
		s.trim()
	}
	slices.SortFunc(s.members, func(a, b memberCount) int { return cmp.Compare(a.group, b.group) })
	slices.SortFunc(s.topics, compareNames)

	w.Family(consumerGroup+"members", "gauge", "Members of the group.")
	for _, m := range s.members {
		w.Sample(consumerGroup+"members", float64(m.count), "consumergroup", m.group)
	}
	for gauge, m := range offsetGauges {
		w.Family(m.name, "gauge", m.help)
		for _, t := range s.topics {
			for _, p := range t.partitions {
				if v := p.values[gauge]; v >= 0 {
					w.Sample(m.name, v, "consumergroup", t.group, "partition", strconv.Itoa(int(p.index)), "topic", t.topic)
				}
			}
		}
	}
	for gauge, m := range offsetGauges[:ageGauge] {
		name := m.name + "_sum"
		w.Family(name, "gauge", m.help+" Summed over the topic's partitions.")
		for _, t := range s.topics {
			if sum := t.sums[gauge]; sum >= 0 {
				w.Sample(name, sum, "consumergroup", t.group, "topic", t.topic)
			}
		}
	}
	const left = "kalda_consumergroup_topic_left"
	w.Family(left, "gauge", "1 if the group has offsets in the topic, but its members read only other topics.")
	for _, t := range s.topics {
		w.Sample(left, float64(oneIf(t.isLeft)), "consumergroup", t.group, "topic", t.topic)
	}
}

// byTopic splits offsets that are sorted by topic.
func byTopic(offsets []kafkaquery.Offset) iter.Seq2[string, []kafkaquery.Offset] {
	return func(yield func(string, []kafkaquery.Offset) bool) {
		start := 0
		for i, o := range offsets {
			if i+1 < len(offsets) && offsets[i+1].Topic == o.Topic {
				continue
			}
			if !yield(o.Topic, offsets[start:i+1]) {
				return
			}
			start = i + 1
		}
	}
}
