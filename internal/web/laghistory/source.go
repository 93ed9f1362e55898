package laghistory

import (
	"context"

	"github.com/kalda/kalda/internal/query/kafkaquery"
)

// FromCluster returns the Source that asks a group's coordinator, and the leaders of its partitions. It does
// not list the groups, so its cost depends only on that group.
func FromCluster(c *kafkaquery.Cluster) Source {
	return func(ctx context.Context, group, groupType string) map[string]Sample {
		g := c.GroupByName(group, groupType)
		survey, groups := c.ForSurvey(), []*kafkaquery.Group{g}
		// Each failure leaves its values unknown. The group's page makes the same calls, and shows their errors.
		_ = survey.LoadMembers(ctx, groups)
		_ = survey.LoadLag(ctx, groups, kafkaquery.AllTopics)
		if len(g.Offsets) <= MaxPartitions {
			_ = survey.LoadAges(ctx, groups)
		}
		return ByTopic(g)
	}
}

// ByTopic sums up a group's lag as a Source does.
func ByTopic(g *kafkaquery.Group) map[string]Sample {
	if !g.OffsetsKnown {
		return nil
	}
	offsets := map[string][]kafkaquery.Offset{}
	for _, o := range g.Offsets {
		offsets[o.Topic] = append(offsets[o.Topic], o)
	}
	lag := make(map[string]Sample, len(offsets))
	for topic, ofTopic := range offsets {
		records, age := kafkaquery.TotalLag(ofTopic)
		lag[topic] = Sample{records, age}
	}
	return lag
}
