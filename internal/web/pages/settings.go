package pages

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

type settingRow struct {
	Name      string
	Value     value
	Sensitive bool
	source    kmsg.ConfigSource
}

// Source says where the value is set.
func (s settingRow) Source() string {
	switch s.source {
	case kmsg.ConfigSourceDynamicTopicConfig:
		return "this topic"
	case kmsg.ConfigSourceDynamicBrokerConfig:
		return "broker, dynamic"
	case kmsg.ConfigSourceDynamicDefaultBrokerConfig:
		return "cluster, dynamic"
	case kmsg.ConfigSourceStaticBrokerConfig:
		return "broker's file"
	case kmsg.ConfigSourceDefaultConfig:
		return "default"
	default:
		return unknown
	}
}

// settingRows puts the most specific source first, which is the order of the protocol's values.
func settingRows(settings []kafkaquery.Setting) (rows []settingRow) {
	for _, s := range settings {
		row := settingRow{Name: s.Name, Value: value{Null: true}, Sensitive: s.IsSensitive, source: s.Source}
		if s.Value != nil && !s.IsSensitive {
			row.Value = preview(append([]byte{}, printable.RedactURLs(*s.Value)...), maxValue) // Apache hides none.
		}
		rows = append(rows, row)
	}
	slices.SortFunc(rows, func(a, b settingRow) int {
		return cmp.Or(cmp.Compare(a.source, b.source), cmp.Compare(a.Name, b.Name))
	})
	return rows
}

// splitSettings separates a topic's own settings from those that it inherits.
func splitSettings(rows []settingRow) (own, inherited []settingRow) {
	for _, row := range rows {
		if row.source == kmsg.ConfigSourceDynamicTopicConfig {
			own = append(own, row)
		} else {
			inherited = append(inherited, row)
		}
	}
	return own, inherited
}

// topicSettings returns a topic's effective settings or, if no leader answers, only its overrides. Those
// pass through the broker's rules for sensitive values.
func topicSettings(ctx context.Context, r *request, t *meta.Topic) []settingRow {
	settings, err := r.cluster.TopicSettings(ctx, t)
	if err != nil && r.User.May(acl.DescribeConfigs, acl.Topic, t.Name) {
		r.warn(err)
		settings = slices.DeleteFunc(r.localSettings(t), func(s kafkaquery.Setting) bool {
			return s.Source != kmsg.ConfigSourceDynamicTopicConfig
		})
	}
	return settingRows(settings)
}

// localSettings returns a topic's settings as this node would report them.
func (r *request) localSettings(t *meta.Topic) (settings []kafkaquery.Setting) {
	for _, e := range r.Kafka.DescribeTopic(r.cluster.Image().Config(meta.ConfigTopic, t.Name)) {
		settings = append(settings, kafkaquery.Setting{
			Name: e.Key.Name, Value: e.Value, IsSensitive: e.Key.Sensitive(), Source: kmsg.ConfigSource(e.Source),
		})
	}
	return settings
}
