package explorer

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// settingDelay is how long a broker may go on with a setting after its change was acknowledged.
const settingDelay = 2 * time.Second

// setting is a value that a set step has given to a topic.
type setting struct {
	topic, key, value string
	until             time.Time // zero while it is in force
}

// set changes a topic's setting, and waits for that. Only a topic with policy=compact may be compacted.
func (r *run) set(s Step) {
	next := &setting{topic: topicName(s.Text("topic")), key: s.Text("key"), value: s.Text("value")}
	if next.key == "cleanup.policy" && strings.Contains(next.value, "compact") &&
		r.policy(next.topic) != "compact" {
		r.t.Fatalf("%s: the topic needs policy=compact", s)
	}
	key := next.key
	if key == "segment.bytes" && !r.zooKeeperMode() {
		key = "internal.segment.bytes" // It has no minimum.
	}
	r.history.settingRequested(next)
	r.await("operator", func(c *client) error { return c.setTopicConfig(next.topic, key, next.value) })
	r.history.settingAcknowledged(next)
}

func (h *history) settingRequested(s *setting) {
	defer h.lock()()
	h.settings = append(h.settings, s)
}

func (h *history) settingAcknowledged(s *setting) {
	defer h.lock()()
	h.reached[settingChanged]++
	for _, old := range h.settings {
		if old != s && old.topic == s.topic && old.key == s.key && old.until.IsZero() {
			old.until = time.Now().Add(settingDelay)
		}
	}
}

// mayExpire reports whether retention was at any time allowed to delete a record with that timestamp.
func (h *history) mayExpire(topic, policy string, written time.Time) bool {
	defer h.lock()()
	return h.mayExpireLocked(topic, policy, written)
}

func (h *history) mayExpireLocked(topic, policy string, written time.Time) bool {
	if policy == "retention" && time.Since(written) >= shortRetention {
		return true
	}
	return slices.ContainsFunc(h.settings, func(s *setting) bool {
		return s.topic == topic && s.expires(written)
	})
}

// expires does not know the size of a log, so retention.bytes may delete any record of its time.
func (s *setting) expires(written time.Time) bool {
	limit, err := strconv.ParseInt(s.value, 10, 64)
	if err != nil || limit < 0 {
		return false
	}
	age := time.Since(written)
	if !s.until.IsZero() {
		age = min(age, s.until.Sub(written))
	}
	switch s.key {
	case "retention.ms":
		return age.Milliseconds() >= limit
	case "retention.bytes":
		return age >= 0
	}
	return false
}
