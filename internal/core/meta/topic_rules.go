package meta

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/format/textfile"
)

// TopicRules holds the kalda.topic.rules keys of the controller's file, to which the cluster may add stored
// ones. They bind every user. The zero value allows everything.
//
// A new topic must meet all rules, unless the cluster itself needs it. A change of an existing topic is
// refused only if it moves the topic further from a rule. So a topic that is older than the rules can still
// be configured, repaired and moved off a broker.
type TopicRules struct {
	MinReplicationFactor int
	MinISR               int
	MaxPartitions        int            // of one topic; 0 for no limit
	Names                *regexp.Regexp // matches the names that new topics may have; nil for all
	Protected            *regexp.Regexp // matches the topics that cannot be deleted; nil for none
}

// violation returns the refusal by a rule, which is given as the end of its key.
func violation(rule, format string, args ...any) Failure {
	return failf(kerr.PolicyViolation, format+" ("+rulePrefix+rule+").", args...)
}

func (r *TopicRules) checkPartitions(count int) Failure {
	if r.MaxPartitions > 0 && count > r.MaxPartitions {
		return violation("max.partitions", "A topic may have at most %d partitions, not %d", r.MaxPartitions, count)
	}
	return Failure{}
}

// checkReplicas also applies MinISR, because the number of replicas caps min.insync.replicas.
func (r *TopicRules) checkReplicas(count int) Failure {
	const format = "The replication factor must be at least %d, not %d"
	switch {
	case count < r.MinReplicationFactor:
		return violation("min.replication.factor", format, r.MinReplicationFactor, count)
	case count < r.MinISR:
		return violation(keyMinISR, format, r.MinISR, count)
	}
	return Failure{}
}

func (r *TopicRules) checkMinISR(value int) Failure {
	if value < r.MinISR {
		return violation(keyMinISR, "min.insync.replicas must be at least %d, but would be %d", r.MinISR, value)
	}
	return Failure{}
}

// checkReassignment checks a partition's new number of replicas. During another reassignment, the partition
// may return to its original number or keep that of the target.
func (r *TopicRules) checkReassignment(part *Partition, count int) Failure {
	current := len(part.Replicas) - max(len(part.Adding), len(part.Removing))
	if count >= current {
		return Failure{}
	}
	return r.checkReplicas(count)
}

// IsClusterTopic reports whether the nodes keep their own state in a topic. The names are exact, since a
// prefix would let anybody avoid the rules.
func IsClusterTopic(name string) bool {
	return IsInternalTopic(name) || isMirrorLog(name) ||
		name == remoteLogMetadataTopic || name == schemalog.Topic
}

// checkRulesForNewTopic checks a topic as it would be created, with all defaults resolved.
func (p *Planner) checkRulesForNewTopic(name string, placement [][]NodeID, values map[string]string) Failure {
	if IsClusterTopic(name) {
		return Failure{}
	}
	rules, unreadable := p.topicLimits()
	if f := cmp.Or(unreadable, p.checkNameRules(name)); !f.OK() {
		return f
	}
	if f := rules.checkPartitions(len(placement)); !f.OK() {
		return f
	}
	if f := rules.checkReplicas(len(placement[0])); !f.OK() {
		return f
	}
	if rules.MinISR <= 1 {
		return Failure{}
	}
	return rules.checkMinISR(minISROr(values, p.inheritedMinISR(ConfigResource{ConfigTopic, name})))
}

// checkRulesForConfig checks all values that an existing resource would have after a change.
func (p *Planner) checkRulesForConfig(res ConfigResource, values map[string]string) Failure {
	rules, _ := p.topicLimits()
	if rules.MinISR <= 1 {
		return Failure{}
	}
	inherited := p.inheritedMinISR(res)
	before := minISROr(p.Image.Config(res.Kind, res.Name), inherited)
	after := minISROr(values, inherited)
	if after >= before {
		return Failure{}
	}
	isWeakened := func(part *Partition) bool { return len(part.Replicas) > after }
	if res.Kind == ConfigTopic && !slices.ContainsFunc(p.Image.Topic(res.Name).Partitions, isWeakened) {
		return Failure{} // Writes still need all of the topic's few replicas.
	}
	return rules.checkMinISR(after)
}

// inheritedMinISR returns the min.insync.replicas of a resource that does not set it. For a topic that is
// the lowest of all brokers, since any of them may come to lead it.
func (p *Planner) inheritedMinISR(res ConfigResource) int {
	if res == (ConfigResource{Kind: ConfigBroker}) {
		return p.Rules.MinISR
	}
	clusterDefault := minISROr(p.Image.Config(ConfigBroker, ""), p.Rules.MinISR)
	lowest := clusterDefault
	if res.Kind == ConfigTopic {
		for b := range p.Image.Brokers() {
			own := p.Image.Config(ConfigBroker, strconv.Itoa(int(b.ID)))
			lowest = min(lowest, minISROr(own, clusterDefault))
		}
	}
	return lowest
}

// minISROr reads the number as brokers do, who accept the digits of any script.
func minISROr(values map[string]string, inherited int) int {
	n, err := strconv.Atoi(strings.Map(textfile.ASCIIDigit, strings.TrimSpace(values[keyMinISR])))
	if err != nil {
		return inherited
	}
	return n
}
