package meta_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/format/tags"
)

const minISRKey = "min.insync.replicas"

// ruledPlanner has four brokers, the topic app.good, and the topic old, which breaks every rule.
func ruledPlanner(t *testing.T) *meta.Planner {
	p := securityPlanner(t)
	p.Rules = &meta.Rules{Partitions: 1, ReplicationFactor: 1, MinISR: 1}
	for id := range meta.NodeID(4) {
		commitPlan(t, p, [][]byte{record.AppendMetadata(nil, &record.RegisterBroker{BrokerID: id}, 0)})
	}
	recs, _ := p.CreateTopics([]meta.NewTopic{sized("old", 9, 2, "1"), sized("app.good", 1, 3, "2")})
	commitPlan(t, p, recs)
	p.Rules.Topics = meta.TopicRules{
		MinReplicationFactor: 3, MinISR: 2, MaxPartitions: 4,
		Names: regexp.MustCompile(`^app\.`), Protected: regexp.MustCompile(`good$`),
	}
	return p
}

func sized(name string, partitions int32, factor int16, minISR string) meta.NewTopic {
	t := meta.NewTopic{Name: name, Partitions: partitions, ReplicationFactor: factor}
	if minISR != "" {
		t.Configs = []meta.ConfigEntry{{Name: minISRKey, Value: &minISR}}
	}
	return t
}

// expectRule expects a refusal by a rule, or success if rule is empty.
func expectRule(t *testing.T, rule string, recs [][]byte, f meta.Failure) {
	t.Helper()
	refused := f.Code == kerr.PolicyViolation && strings.Contains(f.Message, "rules."+rule) && len(recs) == 0
	if rule == "" && !f.OK() || rule != "" && !refused {
		t.Errorf("%+v with %d records; want the rule %q", f, len(recs), rule)
	}
}

func TestRulesForNewTopics(t *testing.T) {
	p := ruledPlanner(t)
	create := func(topic meta.NewTopic, rule string) {
		t.Helper()
		recs, results := p.CreateTopics([]meta.NewTopic{topic})
		expectRule(t, rule, recs, results[0].Failure)
	}
	create(sized("app.a", 4, 3, "2"), "")
	create(sized("__mine", 4, 3, "2"), "name.pattern")
	create(sized("app.a", 5, 3, "2"), "max.partitions")
	create(sized("app.a", 4, 2, "2"), "min.replication.factor")
	create(sized("app.a", -1, -1, "2"), "min.replication.factor")
	create(sized("app.a", 4, 3, ""), minISRKey)
	assigned := sized("app.a", -1, -1, "2")
	assigned.Assignments = []meta.Assignment{{Replicas: []meta.NodeID{0, 1}}}
	create(assigned, "min.replication.factor")
	for _, name := range []string{"__consumer_offsets", "__remote_log_metadata", "__kalda_mirror", "_schemas"} {
		create(sized(name, 50, 1, ""), "")
	}
	p.Rules.MinISR, p.Rules.Topics.MinReplicationFactor = 2, 1
	create(sized("app.a", 1, 2, ""), "")
	create(sized("app.a", 1, 1, ""), minISRKey)
	create(sized("app.a", 1, 2, " \u0661 "), minISRKey) // an Arabic 1
}

func TestRulesForSettings(t *testing.T) {
	p := ruledPlanner(t)
	alter := func(kind meta.ConfigKind, name string, value *string, rule string) {
		t.Helper()
		recs, results := p.AlterConfigs([]meta.ResourceChange{{
			Resource: meta.ConfigResource{Kind: kind, Name: name},
			Changes:  []meta.ConfigChange{{Name: minISRKey, Value: value}},
		}})
		expectRule(t, rule, recs, results[0])
		commitPlan(t, p, recs)
	}
	good := meta.ConfigResource{Kind: meta.ConfigTopic, Name: "app.good"}
	recs, results := p.AlterConfigs([]meta.ResourceChange{{Resource: good, Replace: true}})
	expectRule(t, minISRKey, recs, results[0])
	alter(meta.ConfigTopic, "app.good", new("1"), minISRKey)
	alter(meta.ConfigTopic, "app.good", nil, minISRKey)
	alter(meta.ConfigTopic, "old", nil, "")
	alter(meta.ConfigBroker, "2", new("1"), "")
	alter(meta.ConfigBroker, "", new("2"), "")
	alter(meta.ConfigTopic, "app.good", nil, minISRKey) // Broker 2 may come to lead it.
	alter(meta.ConfigBroker, "2", nil, "")
	alter(meta.ConfigTopic, "app.good", nil, "")
	alter(meta.ConfigBroker, "", new("1"), minISRKey)
	alter(meta.ConfigBroker, "", nil, minISRKey)
	alter(meta.ConfigBroker, "2", new("1"), minISRKey)
	p.Rules.Topics.MinISR = 3
	alter(meta.ConfigTopic, "old", new("3"), "")
	alter(meta.ConfigTopic, "old", new("2"), "") // It has only two replicas.
}

func TestRulesForReassignments(t *testing.T) {
	p := ruledPlanner(t)
	move := func(topic, rule string, replicas ...meta.NodeID) {
		t.Helper()
		recs, f := p.Reassign(&meta.Reassignment{Topic: topic, Replicas: replicas, Cancel: replicas == nil})
		expectRule(t, rule, recs, f)
		commitPlan(t, p, recs)
	}
	move("app.good", "min.replication.factor", 0, 1)
	move("old", "min.replication.factor", 0)
	move("old", "", 0, 1, 2)
	move("old", "")
	move("old", "", 0, 1)
	move("old", "", 2, 3)
	move("old", "", 1, 3)
	move("old", "min.replication.factor", 3)
}

func TestRulesForPartitionsAndDeletion(t *testing.T) {
	p := ruledPlanner(t)
	for count, rule := range map[int32]string{4: "", 5: "max.partitions"} {
		recs, results := p.CreatePartitions([]meta.MorePartitions{{Name: "app.good", Count: count}})
		expectRule(t, rule, recs, results[0].Failure)
	}
	for ref, rule := range map[meta.TopicRef]string{
		{Name: "old"}: "", {Name: "app.good"}: "protected", {ID: p.Image.Topic("app.good").ID}: "protected",
	} {
		recs, results := p.DeleteTopics([]meta.TopicRef{ref})
		expectRule(t, rule, recs, results[0].Failure)
	}
}

func TestTheMirrorsTopicStaysWhileAMirrorCanUseIt(t *testing.T) {
	for name, c := range map[string]struct {
		partitions                     int32
		promoted, offline, alsoDeleted bool
		want                           kerr.Code
	}{
		"in use":             {partitions: 2, want: kerr.InvalidRequest},
		"after a promotion":  {partitions: 2, promoted: true},
		"with the last copy": {partitions: 2, alsoDeleted: true},
		"offline":            {partitions: 2, offline: true},
		"made by a client":   {partitions: 1},
	} {
		p := ruledPlanner(t)
		recs, created := p.CreateTopics([]meta.NewTopic{sized(mirrorlog.Topic, c.partitions, 1, "")})
		if !c.promoted {
			setting := tags.MirrorSetting{State: tags.Mirroring, Source: tags.MirrorSource{Cluster: "source"}}
			recs = append(recs, record.AppendMetadata(nil, &record.Config{
				ResourceType: int8(meta.ConfigTopic), ResourceName: "old",
				Name: tags.MirrorKey, Value: new(setting.String()),
			}, 0))
		}
		if c.offline {
			change := record.NewPartitionChange()
			change.TopicID, change.Leader = created[0].ID, meta.NoNode
			recs = append(recs, record.AppendMetadata(nil, change, 0))
		}
		commitPlan(t, p, recs)
		refs := []meta.TopicRef{{Name: mirrorlog.Topic}}
		if c.alsoDeleted {
			refs = append(refs, meta.TopicRef{Name: "old"})
		}
		if _, results := p.DeleteTopics(refs); results[0].Code != c.want {
			t.Errorf("%s: DeleteTopics() = %+v; want the code %v", name, results[0], c.want)
		}
	}
}
