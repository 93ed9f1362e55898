package meta_test

import (
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
)

// storeRule stores a rule without a check, as Apache's controller does.
func storeRule(t *testing.T, p *meta.Planner, rule, value string) {
	t.Helper()
	recs, results := p.AlterConfigs([]meta.ResourceChange{{
		Resource: meta.ConfigResource{Kind: meta.ConfigBroker},
		Changes:  []meta.ConfigChange{{Name: "kalda.topic.rules." + rule, Value: &value}},
	}})
	expectRule(t, "", recs, results[0])
	commitPlan(t, p, recs)
}

func TestStoredRules_OnlyTightenThoseOfTheFile(t *testing.T) {
	for _, c := range []struct {
		rule, value string
		topic       meta.NewTopic
		refused     bool
	}{
		{"max.partitions", "2", sized("app.a", 2, 3, "2"), false},
		{"max.partitions", "2", sized("app.a", 3, 3, "2"), true},
		{"max.partitions", "9", sized("app.a", 5, 3, "2"), true},
		{"max.partitions", "0", sized("app.a", 5, 3, "2"), true},
		{"max.partitions", "few", sized("app.a", 1, 3, "2"), true},
		{"max.partitions", "few", sized("__consumer_offsets", 50, 1, ""), false},
		{"min.replication.factor", "4", sized("app.a", 1, 3, "2"), true},
		{"min.replication.factor", "1", sized("app.a", 1, 2, "2"), true},
		{minISRKey, "3", sized("app.a", 1, 3, "2"), true},
		{minISRKey, "1", sized("app.a", 1, 3, "1"), true},
		{"name.pattern", ".{1,5}", sized("app.a", 1, 3, "2"), false},
		{"name.pattern", ".{1,5}", sized("app.ab", 1, 3, "2"), true},
		{"name.pattern", ".*", sized("other", 1, 3, "2"), true},
		{"name.pattern", "(", sized("app.a", 1, 3, "2"), true},
	} {
		t.Run(c.rule+"="+c.value, func(t *testing.T) {
			p := ruledPlanner(t)
			storeRule(t, p, c.rule, c.value)
			recs, results := p.CreateTopics([]meta.NewTopic{c.topic})
			if !c.refused {
				c.rule = ""
			}
			expectRule(t, c.rule, recs, results[0].Failure)
		})
	}
}

func TestStoredRules_ProtectTopics(t *testing.T) {
	p := ruledPlanner(t)
	for _, c := range []struct{ pattern, topic, rule string }{
		{"old", "old", "protected.pattern"},
		{"old", "app.good", "protected.pattern"},
		{"ol", "old", ""},
		{"*invalid", "old", "protected.pattern"},
		{"", "old", ""},
		{"", "app.good", "protected.pattern"},
	} {
		storeRule(t, p, "protected.pattern", c.pattern)
		recs, results := p.DeleteTopics([]meta.TopicRef{{Name: c.topic}})
		expectRule(t, c.rule, recs, results[0].Failure)
	}
}
