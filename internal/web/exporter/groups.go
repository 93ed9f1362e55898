package exporter

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strconv"
	"time"

	"github.com/kalda/kalda/internal/access"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

// lagTimeout keeps a scrape well within Prometheus' default timeout of 10 s.
const lagTimeout = 5 * time.Second

const consumerGroup = "kafka_consumergroup_"

// WriteGroups writes the series of those consumer groups that the user may see. A value that cannot be
// determined is left out, and the error says why.
func WriteGroups(
	ctx context.Context, w *obs.TextWriter, c *kafkaquery.Cluster, groups []*kafkaquery.Group, user *access.User,
) error {
	groups = slices.DeleteFunc(groups, func(g *kafkaquery.Group) bool {
		return g.Type == kafkaquery.Share || !user.SeesGroup(g.Name)
	})
	ctx, cancel := context.WithTimeout(ctx, lagTimeout)
	defer cancel()
	err := errors.Join(c.LoadMembers(ctx, groups), c.LoadLag(ctx, groups, kafkaquery.AllTopics))
	err = errors.Join(err, c.LoadAges(ctx, groups))
	w.Family(consumerGroup+"members", "gauge", "Members of the group.")
	for _, g := range groups {
		if g.MembersKnown {
			w.Sample(consumerGroup+"members", float64(len(g.Members)), "consumergroup", g.Name)
		}
	}
	for _, gauge := range []offsetGauge{committedGauge, lagGauge, ageGauge} {
		gauge.write(w, groups)
	}
	committedGauge.writeSums(w, groups)
	lagGauge.writeSums(w, groups)
	writeLeftTopics(w, groups)
	return err
}

// writeLeftTopics lets alerts ignore the offsets that remain after a group has moved to other topics. During
// a rebalance the assignment is incomplete, and proves nothing.
func writeLeftTopics(w *obs.TextWriter, groups []*kafkaquery.Group) {
	const name = "kalda_consumergroup_topic_left"
	w.Family(name, "gauge", "1 if the group has offsets in the topic, but its members read only other topics.")
	for _, g := range groups {
		assigned := g.AssignedTopics()
		isSettled := g.State == "Stable" && len(assigned) > 0
		for topic := range byTopic(g.Offsets) {
			w.Sample(name, float64(oneIf(isSettled && !assigned[topic])), "consumergroup", g.Name, "topic", topic)
		}
	}
}

// WriteLagComplete tells alert rules whether missing lag series mean that something has failed.
func WriteLagComplete(w *obs.TextWriter, complete bool) {
	const name = "kalda_consumergroup_lag_complete"
	w.Family(name, "gauge", "1 if all lag series are present; 0 if some may be missing, for example because a broker did not answer or the scrape needs a login.")
	w.Sample(name, float64(oneIf(complete)))
}

type offsetGauge struct {
	name, help  string
	needsCommit bool                            // partitions without a commit are left out
	value       func(kafkaquery.Offset) float64 // negative if unknown
}

var (
	committedGauge = offsetGauge{
		consumerGroup + "current_offset", "Committed offset.", true,
		func(o kafkaquery.Offset) float64 { return float64(o.Committed) },
	}
	lagGauge = offsetGauge{
		consumerGroup + "lag", "High watermark minus the committed offset, or minus the log start offset if nothing is committed.", false,
		func(o kafkaquery.Offset) float64 { return float64(o.Lag) },
	}
	// Alerts use the age. Without a commit it would be as high as the retention time for a healthy consumer
	// that began at the end of an idle partition.
	ageGauge = offsetGauge{
		consumerGroup + "lag_seconds", "Age of the next record that the group has to consume.", true,
		func(o kafkaquery.Offset) float64 { return float64(o.Age) / float64(time.Second) },
	}
)

func (m offsetGauge) covers(o kafkaquery.Offset) bool { return o.HasCommit() || !m.needsCommit }

func (m offsetGauge) write(w *obs.TextWriter, groups []*kafkaquery.Group) {
	w.Family(m.name, "gauge", m.help)
	for _, g := range groups {
		for _, o := range g.Offsets {
			if v := m.value(o); v >= 0 && m.covers(o) {
				w.Sample(m.name, v, "consumergroup", g.Name, "partition", strconv.Itoa(int(o.Index)), "topic", o.Topic)
			}
		}
	}
}

func (m offsetGauge) writeSums(w *obs.TextWriter, groups []*kafkaquery.Group) {
	name := m.name + "_sum"
	w.Family(name, "gauge", m.help+" Summed over the topic's partitions.")
	for _, g := range groups {
		for topic, offsets := range byTopic(g.Offsets) {
			sum, known := 0.0, g.OffsetsKnown && slices.ContainsFunc(offsets, m.covers)
			for _, o := range offsets {
				if m.covers(o) {
					sum, known = sum+m.value(o), known && m.value(o) >= 0
				}
			}
			if known {
				w.Sample(name, sum, "consumergroup", g.Name, "topic", topic)
			}
		}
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
