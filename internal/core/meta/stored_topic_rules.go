package meta

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/format/namepattern"
	"github.com/kalda/kalda/internal/format/textfile"
)

// The rules for topics have two sources: the controller's file, and the stored defaults of all brokers. Both
// apply. So whoever may alter the cluster's configs can add a rule, but cannot lift one of the file.
//
// Kalda checks a rule before it stores it. Apache's controllers store any text. A stored rule that cannot be
// read refuses what it might have been meant to refuse, and says so.

const rulePrefix = "kalda.topic.rules."

// storedPattern is the compiled form of a stored text.
type storedPattern struct {
	text  string
	whole *regexp.Regexp // nil if the text is empty or invalid
	err   error
}

// storedRule returns the text of a rule, which is given as the end of its key, or "".
func (p *Planner) storedRule(rule string) string {
	return strings.TrimSpace(p.Image.Config(ConfigBroker, "")[rulePrefix+rule])
}

// storedRulePattern compiles a pattern once for each Planner, since a request may name many topics.
func (p *Planner) storedRulePattern(rule string, cache *storedPattern) (*regexp.Regexp, Failure) {
	if text := p.storedRule(rule); text != cache.text {
		cache.text = text
		cache.whole, cache.err = namepattern.CompileForTopics(text)
	}
	if cache.err != nil {
		return nil, unreadableRule(rule)
	}
	return cache.whole, Failure{}
}

func unreadableRule(rule string) Failure {
	return violation(rule, "A rule in the brokers' default configs is invalid; correct or delete it")
}

// topicLimits returns the file's rules, with each number replaced by the stored one if that is stricter.
// unreadable is a refusal if a stored number is invalid. Only the creation of a topic fails for it, so that
// existing topics can still be repaired.
func (p *Planner) topicLimits() (limits TopicRules, unreadable Failure) {
	number := func(rule string) int {
		text := p.storedRule(rule)
		if text == "" {
			return 0
		}
		n, err := strconv.ParseInt(strings.Map(textfile.ASCIIDigit, text), 10, 32)
		if err != nil || n < 0 {
			unreadable = unreadableRule(rule)
			return 0
		}
		return int(n)
	}
	limits = p.Rules.Topics
	limits.MinReplicationFactor = max(limits.MinReplicationFactor, number("min.replication.factor"))
	limits.MinISR = max(limits.MinISR, number(keyMinISR))
	stored := number("max.partitions")
	if stored > 0 && (limits.MaxPartitions == 0 || stored < limits.MaxPartitions) {
		limits.MaxPartitions = stored
	}
	return limits, unreadable
}

// checkNameRules checks the name of a new topic against the file's pattern and the stored one.
func (p *Planner) checkNameRules(name string) Failure {
	stored, f := p.storedRulePattern("name.pattern", &p.storedNames)
	for _, pattern := range []*regexp.Regexp{p.Rules.Topics.Names, stored} {
		if pattern != nil && !pattern.MatchString(name) {
			return violation("name.pattern", "The name '%s' does not match %s", name, pattern)
		}
	}
	return f
}

// checkNotProtected refuses the deletion of a topic that the file's pattern or the stored one matches. The
// message has no name, which a client that gave the topic's id may not know.
func (p *Planner) checkNotProtected(topic string) Failure {
	stored, f := p.storedRulePattern("protected.pattern", &p.storedProtected)
	for _, pattern := range []*regexp.Regexp{p.Rules.Topics.Protected, stored} {
		if pattern != nil && pattern.MatchString(topic) {
			return violation("protected.pattern", "This topic cannot be deleted")
		}
	}
	return f
}

// Protects reports whether the rules forbid the deletion of a topic.
func (p *Planner) Protects(topic string) bool { return !p.checkNotProtected(topic).OK() }
