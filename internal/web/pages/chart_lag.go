package pages

import (
	"fmt"
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/query/kafkaquery"
	"github.com/kalda/kalda/internal/web/laghistory"
)

var secondScale = scale{60, []string{" s", " min", " h"}}

// watchLagging begins the histories of the groups that a visitor is likely to open next.
func (r *request) watchLagging(groups []groupRow) {
	for _, g := range groups {
		if g.Lag > 0 && g.Partitions <= laghistory.MaxPartitions {
			r.Kafka.Lag.Watch(g.Name, g.Type)
		}
	}
}

// groupCharts draws a group's lag in the topics that the user may see. g has the present lag.
func (r *request) groupCharts(g *kafkaquery.Group) chartGroup {
	if len(g.Offsets) > laghistory.MaxPartitions {
		limit := plural(laghistory.MaxPartitions, "partition")
		return chartGroup{Notes: []string{"There is no graph of the lag, because the group reads more than " + limit + "."}}
	}
	past := r.Kafka.Lag.History(g.Name)
	r.Kafka.Lag.Watch(g.Name, g.Type)
	isFull := len(past.Topics) == laghistory.MaxTopics
	isHidden := func(topic string, _ []laghistory.Sample) bool { return !r.User.SeesTopic(topic) }
	maps.DeleteFunc(past.Topics, isHidden)
	group := lagCharts(past, laghistory.ByTopic(g), isFull)
	if len(group.Charts) > 0 && past.Len() < laghistory.MaxSamples {
		group.Notes = append(group.Notes, fmt.Sprintf(
			"The graphs begin when somebody first looked at the group on %s. They grow by a sample every %s, up to an hour.",
			r.Node, formatAge(laghistory.Interval)))
	}
	return group
}

// lagCharts draws the past lag, followed by the present one. isFull says that the past has no room for more
// topics.
func lagCharts(past laghistory.History, now map[string]laghistory.Sample, isFull bool) (group chartGroup) {
	samples, leftOut := map[string][]laghistory.Sample{}, 0
	for topic, earlier := range past.Topics {
		samples[topic] = append(earlier, laghistory.In(now, topic))
	}
	for topic, present := range now {
		switch {
		case samples[topic] != nil:
		case isFull:
			leftOut++
		default:
			samples[topic] = append(slices.Clone(past.Unread), present)
		}
	}
	var records []series
	oldest := make([]float64, past.Len()+1)
	for _, topic := range slices.Sorted(maps.Keys(samples)) {
		s := series{name: topic}
		for i, sample := range samples[topic] {
			s.values = append(s.values, float64(sample.Records))
			if sample.Age < 0 || oldest[i] < 0 {
				oldest[i] = kafkaquery.Unknown
			} else {
				oldest[i] = max(oldest[i], sample.Age.Seconds())
			}
		}
		records = append(records, s)
	}
	if len(records) == 0 {
		return group
	}
	group.Legend = legendOf(records)
	group.Charts = []chart{
		plot{"Lag, records", countScale, "", laghistory.Interval, "all topics"}.draw(records),
		plot{"Lag, time", secondScale, "", laghistory.Interval, ""}.draw([]series{{"the oldest record", oldest}}),
	}
	hasGap := func(s series) bool { return slices.Min(s.values) < 0 }
	if slices.ContainsFunc(records, hasGap) || slices.Min(oldest) < 0 {
		group.Notes = append(group.Notes, "A graph is empty where the lag in some partition was not known, for example while a broker did not answer.")
	}
	if leftOut > 0 {
		group.Notes = append(group.Notes, fmt.Sprintf("The graphs leave out %s, because they hold at most %d.",
			plural(leftOut, "topic"), laghistory.MaxTopics))
	}
	return group
}
