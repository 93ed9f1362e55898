package pages

import (
	"context"
	"errors"
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/obs/traffic"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

var unknownRates = traffic.Rates{
	RecordsIn: kafkaquery.Unknown, BytesIn: kafkaquery.Unknown, BytesOut: kafkaquery.Unknown,
}

// rateTable tells an idle topic or partition from one whose leader has not reported.
type rateTable struct {
	topics      map[string]traffic.Rates
	partitions  map[int32]traffic.Rates
	answered    map[meta.NodeID]bool
	truncated   bool
	histories   []traffic.History
	unsupported []meta.NodeID // the brokers whose software reports no rates
}

// loadRates asks about one topic and its partitions, or with an empty name about all topics.
func loadRates(ctx context.Context, r *request, topic string) *rateTable {
	answer := r.cluster.Rates(ctx, topic)
	table := &rateTable{
		topics: map[string]traffic.Rates{}, partitions: map[int32]traffic.Rates{},
		answered: map[meta.NodeID]bool{}, truncated: answer.Truncated, histories: answer.Histories,
	}
	for _, t := range answer.Topics {
		table.topics[t.Topic] = t.Rates
	}
	for _, p := range answer.Partitions {
		table.partitions[p.Partition] = table.partitions[p.Partition].Plus(p.Rates)
	}
	for id, err := range answer.Outcomes {
		table.answered[id] = err == nil
		if errors.Is(err, kafkaquery.ErrNoTraffic) {
			table.unsupported = append(table.unsupported, id)
		}
	}
	slices.Sort(table.unsupported)
	return table
}

func (t *rateTable) lacksLeaderOf(p *meta.Partition) bool {
	return p.Leader != meta.NoNode && !t.answered[p.Leader]
}

func (t *rateTable) ofTopic(topic *meta.Topic) traffic.Rates {
	if slices.ContainsFunc(topic.Partitions, t.lacksLeaderOf) {
		return unknownRates
	}
	return t.topics[topic.Name]
}

func (t *rateTable) ofPartition(topic *meta.Topic, index int) traffic.Rates {
	rates, reported := t.partitions[int32(index)]
	mayBeCutOff := t.truncated && !reported
	if mayBeCutOff || t.lacksLeaderOf(topic.Partitions[index]) {
		return unknownRates
	}
	return rates
}

// perSecond formats a rate, which may be unknown.
func (s scale) perSecond(rate float64) string {
	switch {
	case rate < 0:
		return unknown
	case rate == 0:
		return "0"
	}
	return s.format(rate) + "/s"
}
