package group

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/re2"
	"github.com/kalda/kalda/internal/format/record"
)

// durationSetting returns the duration that the config key has for the group with that id: the dynamic
// setting if there is one, and otherwise the broker's static default.
func (c *Core) durationSetting(id, key string, b *Bounds) time.Duration {
	if v, ok := c.dynamicSetting(id, key, b); ok {
		return v
	}
	return b.Default
}

// dynamicSetting looks for a value in the group's config, then in this broker's dynamic config, and then in
// the cluster-wide default. The value is clamped to the bounds.
func (c *Core) dynamicSetting(id, key string, b *Bounds) (time.Duration, bool) {
	if c.image == nil {
		return 0, false
	}
	for _, r := range [...]struct {
		kind      meta.ConfigKind
		name, key string
	}{
		{meta.ConfigGroup, id, key},
		{meta.ConfigBroker, c.cfg.BrokerID, "group." + key},
		{meta.ConfigBroker, "", "group." + key},
	} {
		if ms, err := strconv.ParseInt(c.image.Config(r.kind, r.name)[r.key], 10, 32); err == nil {
			return min(max(time.Duration(ms)*time.Millisecond, b.Min), b.Max), true
		}
	}
	return 0, false
}

// updateAndReconcile applies a heartbeat that has passed all checks, and returns the resulting member. old is
// the stored member, or nil, and updated is a copy with the fields of the request.
//
//  1. It stores the member's metadata, and bumps the group epoch if the assignment depends on the change.
//  2. It computes the target assignment for that epoch, if the assignment interval has passed.
//  3. It moves the member as far towards the target as possible.
//  4. It finds the topics that the member's regular expression matches.
func (c *Core) updateAndReconcile(g *group, old, updated *consumerMember, r *reconciler) *consumerMember {
	c.updateSubscription(g, old, updated, r)
	c.assignConsumersIfDue(g)
	reconciled := c.reconcile(g, old, updated, r)
	// As in Apache Kafka, the regular expression is resolved last, so the member gets the matching topics only
	// with a later heartbeat.
	if c.resolveRegex(g, updated.regex, r.mayDescribe) || r.regexUnresolved {
		c.bumpConsumerEpoch(g, rebalanceCause{reason: causeRegex, member: updated.id})
	}
	return reconciled
}

// updateSubscription stores a member's metadata, and bumps the group epoch if the assignment depends on the
// change. For a new regular expression whose topics are not known yet, the epoch is bumped later, in
// updateAndReconcile.
func (c *Core) updateSubscription(g *group, old, updated *consumerMember, r *reconciler) {
	s := g.consumer
	before := cmp.Or(old, &consumerMember{})
	assignor := s.preferredAssignor(&c.cfg)
	if old == nil || !old.hasSameMetadata(updated) {
		c.putConsumerMember(g, updated)
		c.writeMemberMetadata(g, updated)
	}
	namesChanged := !slices.Equal(before.topics, updated.topics)
	r.subscriptionChanged = namesChanged || before.regex != updated.regex
	regexTookEffect := before.regex != updated.regex && (updated.regex == "" || s.regexes[updated.regex] != nil)
	r.regexUnresolved = before.regex != updated.regex && before.regex != "" && !regexTookEffect
	c.dropUnusedRegex(g, before.regex)
	if namesChanged || regexTookEffect || s.preferredAssignor(&c.cfg) != assignor {
		c.bumpConsumerEpoch(g, causedByHeartbeat(updated.id, old == nil))
	} else if !r.regexUnresolved {
		c.bumpEpochIfTopicsChanged(g)
	}
}

// reconcile moves a member towards its target assignment and restarts its timers.
func (c *Core) reconcile(g *group, old, updated *consumerMember, r *reconciler) *consumerMember {
	s := g.consumer
	r.target, r.targetEpoch = s.target[updated.id], s.assignmentEpoch
	r.isOwnedByOther = func(p Partition) bool { return s.isOwnedByOther(updated, p) }
	matched := s.regexTopics(updated.regex)
	var lastTopic UUID // Partitions are sorted by topic, so caching one lookup is enough.
	subscribed := false
	r.isSubscribedTo = func(id UUID) bool {
		if id != lastTopic {
			name, ok := topicName(c.image, id)
			lastTopic = id
			subscribed = ok && (containsSorted(updated.topics, name) || containsSorted(matched, name))
		}
		return subscribed
	}
	reconciled := r.nextState(updated)
	if reconciled != updated {
		c.putConsumerMember(g, reconciled)
	}
	if reconciled != updated || old == nil {
		c.writeCurrentAssignment(g, reconciled)
	}
	c.renewConsumerSession(g, reconciled)
	c.updateRevocationTimer(g, updated, reconciled)
	return reconciled
}

// updateRevocationTimer starts the timer that removes a member unless it revokes its partitions within its
// rebalance timeout. It stops the timer if the member has nothing to revoke. Each revocation gets the whole
// timeout, also one that directly follows another and so leaves the member's state and epoch as they were.
func (c *Core) updateRevocationTimer(g *group, before, after *consumerMember) {
	timers := c.timersOf(g, after.id)
	switch {
	case after.state != memberUnrevoked:
		c.timers.cancel(timers.rebalance)
	case !slices.Equal(before.revoking, after.revoking) || !timers.rebalance.armed():
		c.timers.set(timers.rebalance, c.now.Add(after.rebalanceTimeout))
	}
}

// bumpConsumerEpoch increments the group epoch, and records it with the current metadata hash.
func (c *Core) bumpConsumerEpoch(g *group, cause rebalanceCause) {
	s := g.consumer
	hash := s.metadataHash
	if c.image != nil {
		hash = s.subscriptions.summarize(c.image).hash
	}
	c.setConsumerEpochs(s, s.epoch+1, s.assignmentEpoch, hash, s.assignedAt)
	c.reportRebalance(g, "consumer", s.epoch, s.members.Len(), cause)
	s.hashedImage = c.image
	c.writeConsumerEpoch(g)
}

// bumpEpochIfTopicsChanged bumps the group epoch if a subscribed topic was created, deleted or expanded.
func (c *Core) bumpEpochIfTopicsChanged(g *group) {
	s := g.consumer
	if c.image == nil || s.hashedImage == c.image {
		return
	}
	s.hashedImage = c.image
	if s.subscriptions.summarize(c.image).hash != s.metadataHash {
		c.bumpConsumerEpoch(g, rebalanceCause{reason: causeTopics})
	}
}

// assignConsumersIfDue computes the target assignment for the group epoch, unless the target is up to date or
// the assignment interval (the minimum time between two such computations) has not passed yet.
func (c *Core) assignConsumersIfDue(g *group) {
	s := g.consumer
	if s.epoch <= s.assignmentEpoch || c.image == nil {
		return
	}
	const key = "consumer.assignment.interval.ms"
	interval := c.assignmentInterval(g.id, key, &c.cfg.ConsumerAssignmentInterval, s.assignmentSize(c.image))
	if !c.isAssignmentDue(s.assignedAt, interval) {
		return
	}
	spec, ids := s.buildAssignmentSpec(c.image)
	next := assignors[s.preferredAssignor(&c.cfg)](spec)
	for i, id := range ids {
		if old, ok := s.target[id]; !ok || !slices.Equal(old, next[i]) {
			c.setConsumerTarget(g, id, next[i])
		}
	}
	c.setConsumerEpochs(s, s.epoch, s.epoch, s.metadataHash, c.nowMillis())
	c.writeAssignmentEpoch(g)
}

func (s *consumerGroup) assignmentSize(img *meta.Image) assignmentSize {
	size := s.subscriptions.assignmentSize(s.members.Len(), img)
	for re, r := range s.regexes {
		size.subscriptions += (s.regexCounts[re] - 1) * len(r.topics) // The total counts each expression once.
	}
	return size
}

func (c *Core) setConsumerTarget(g *group, id string, ps partitionSet) {
	s := g.consumer
	old, had := s.target[id]
	s.target[id] = ps
	c.onRollback(func() {
		delete(s.target, id)
		if had {
			s.target[id] = old
		}
	})
	c.writeMemberTarget(g, id)
}

// buildAssignmentSpec returns the input for an assignor, and the member ids in the order of its members.
func (s *consumerGroup) buildAssignmentSpec(img *meta.Image) (*assignmentSpec, []string) {
	spec := &assignmentSpec{}
	topicIndex := map[string]int{}
	var found []*meta.Topic
	for _, name := range s.subscribedTopics() {
		if t := img.Topic(name); t != nil {
			found = append(found, t)
		}
	}
	slices.SortFunc(found, func(a, b *meta.Topic) int {
		return comparePartitions(Partition{topic: UUID(a.ID)}, Partition{topic: UUID(b.ID)})
	})
	for i, t := range found {
		topicIndex[t.Name] = i
		spec.topics = append(spec.topics, topicSpec{UUID(t.ID), int32(len(t.Partitions))})
	}
	// Members with the same subscription share one list of indexes.
	type indexedSubscription struct {
		names   []string
		indexes []int
	}
	lastByRegex := map[string]*indexedSubscription{}
	var ids []string
	for _, m := range s.allMembers() {
		last := lastByRegex[m.regex]
		if last == nil || !slices.Equal(last.names, m.topics) {
			last = &indexedSubscription{m.topics, sortedIndexes(topicIndex, m.topics, s.regexTopics(m.regex))}
			lastByRegex[m.regex] = last
		}
		a := memberSpec{id: m.id, instance: m.instance, topics: last.indexes, previous: s.target[m.id]}
		spec.members, ids = append(spec.members, a), append(ids, m.id)
	}
	return spec, ids
}

// sortedIndexes returns the indexes of those topics in the lists that have one, without duplicates.
func sortedIndexes(topicIndex map[string]int, lists ...[]string) (indexes []int) {
	for _, names := range lists {
		for _, name := range names {
			if i, ok := topicIndex[name]; ok {
				indexes = append(indexes, i)
			}
		}
	}
	slices.Sort(indexes)
	return slices.Compact(indexes)
}

// resolveRegex matches a member's regular expression against the topics, if the expression is new or a
// refresh is due. It reports whether the set of matching topics has changed. The expressions of other members
// are resolved only on those members' heartbeats, because they may be authorized to describe other topics.
func (c *Core) resolveRegex(g *group, re string, mayDescribe func(string) bool) (changed bool) {
	old := g.consumer.regexes[re]
	if re == "" || c.image == nil || old != nil && !c.isRegexRefreshDue(old) {
		return false
	}
	r := &resolvedRegex{
		matches: matchingTopics(c.image, re, old), matchedImage: c.image,
		imageOffset: c.image.Offset, resolvedAt: c.nowMillis(),
	}
	r.topics = describableTopics(r.matches, mayDescribe)
	if old != nil && slices.Equal(r.topics, old.topics) {
		// Only the time and the image offset have changed. No record is written for that. The only consequence is
		// that the next coordinator sees the older time, and refreshes the expression sooner.
		*old = *r
		return false
	}
	c.setResolvedRegex(g, re, r)
	return old != nil || len(r.topics) > 0
}

func (c *Core) isRegexRefreshDue(r *resolvedRegex) bool {
	since := c.now.Sub(time.UnixMilli(r.resolvedAt)).Abs() // The previous coordinator's clock may be ahead.
	return since >= c.cfg.RegexRefreshInterval || since >= minRegexRefreshInterval &&
		r.imageOffset < c.image.Offset
}

// minRegexRefreshInterval is the minimum time between two resolutions of a regular expression, if the second
// one is caused by a change of the metadata.
const minRegexRefreshInterval = 10 * time.Second

// matchingTopics returns the names of the topics in img that re matches, sorted. previous is the last result
// for re, or nil. Only names that are new since then are matched, and re is compiled only if there is one.
//
// The size of re is not limited here. A heartbeat cannot bring an expression that is too large, but the log
// may have one from another coordinator, and its members must keep their topics.
func matchingTopics(img *meta.Image, re string, previous *resolvedRegex) (names []string) {
	var compiled *regexp.Regexp
	for t := range img.Topics() {
		if previous != nil && topicByName(previous.matchedImage, t.Name) != nil {
			if containsSorted(previous.matches, t.Name) {
				names = append(names, t.Name)
			}
			continue
		}
		if compiled == nil {
			var err error
			compiled, err = re2.CompileFullMatch(re)
			if err != nil {
				return nil // Another coordinator stored an expression that is invalid here. It matches nothing.
			}
		}
		if compiled.MatchString(t.Name) {
			names = append(names, t.Name)
		}
	}
	return names
}

// describableTopics returns the names that mayDescribe allows. If it allows all, the result is names itself.
func describableTopics(names []string, mayDescribe func(string) bool) []string {
	if mayDescribe == nil {
		return names
	}
	allowed := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !mayDescribe(name) })
	if len(allowed) == len(names) {
		return names
	}
	return allowed
}

// setResolvedRegex stores and records the topics that an expression matches. A nil r deletes the expression.
func (c *Core) setResolvedRegex(g *group, re string, r *resolvedRegex) {
	var value []byte
	if r != nil {
		v := record.ConsumerRegex{Topics: r.topics, Version: r.imageOffset, Timestamp: r.resolvedAt}
		value = v.Encode()
	}
	c.writeRecord(g, record.KindConsumerRegex, re, value)
	old := g.consumer.swapRegex(re, r)
	c.onRollback(func() { g.consumer.swapRegex(re, old) })
}

// removeConsumerMembers removes members and bumps the group epoch. If only classic members remain and
// mayDowngrade allows it, the group is converted to a classic group instead.
func (c *Core) removeConsumerMembers(g *group, reason removalReason, ids ...string) {
	for _, id := range ids {
		c.logRemoval(g, id, reason)
	}
	s := g.consumer
	cause := causedByRemoval(cmp.Or(ids...), reason)
	if c.mayDowngrade(g, ids, 0) {
		c.prepareRebalance(c.downgrade(g, s.epoch, setOf(ids)), cause)
		return
	}
	for _, id := range ids {
		re := s.member(id).regex
		c.deleteConsumerMember(g, id)
		c.dropUnusedRegex(g, re)
	}
	if s.members.Len() > 0 {
		c.bumpConsumerEpoch(g, cause)
		return
	}
	// The group is now empty and needs no assignment, so the assignment epoch advances with the group epoch.
	c.setConsumerEpochs(s, s.epoch+1, s.epoch+1, 0, 0)
	c.writeConsumerEpoch(g)
	c.writeAssignmentEpoch(g)
}

func (c *Core) dropUnusedRegex(g *group, re string) {
	if s := g.consumer; s.regexes[re] != nil && s.regexCounts[re] == 0 {
		c.setResolvedRegex(g, re, nil)
	}
}
