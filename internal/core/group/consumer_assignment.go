package group

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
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
//
// Steps 2 and 4 only start a job if they would take long.
func (c *Core) updateAndReconcile(g *group, old, updated *consumerMember, r *reconciler) *consumerMember {
	c.updateSubscription(g, old, updated, r)
	// The result of a job is taken before the assignment, so that the member gets its topics with the same
	// heartbeat as after an inline resolution.
	if c.takeResolvedRegex(g, updated.regex) {
		c.bumpConsumerEpoch(g, rebalanceCause{reason: causeRegex, member: updated.id})
	}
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

// assignConsumersIfDue stores the result of the group's assignment job, if there is one. It then computes the
// target assignment for the group epoch, unless the target is up to date, a job is computing one, or the
// assignment interval (the minimum time between two such computations) has not passed yet.
func (c *Core) assignConsumersIfDue(g *group) {
	s := g.consumer
	if t := takeComputedTarget[partitionSet](g, s.epoch, &s.members, s.staticMembers); t != nil {
		c.storeConsumerTargets(g, t)
	}
	if s.epoch <= s.assignmentEpoch || g.assignmentJob != nil || c.image == nil {
		return
	}
	const key = "consumer.assignment.interval.ms"
	size := s.assignmentSize(c.image)
	interval := c.assignmentInterval(g.id, key, &c.cfg.ConsumerAssignmentInterval, size)
	if !c.isAssignmentDue(s.assignedAt, interval) {
		return
	}
	request := targetRequest[partitionSet]{
		epoch: s.epoch, members: s.members.Len(), cost: size.cost(), staticMembers: s.staticMembers,
		assign: s.snapshot(c.image, s.preferredAssignor(&c.cfg)).assign,
	}
	if t := computeTarget(c, g, request); t != nil {
		c.storeConsumerTargets(g, t)
	}
}

func (c *Core) storeConsumerTargets(g *group, t *computedTarget[partitionSet]) {
	s := g.consumer
	for id, partitions := range changedTargets(t, &s.members, s.target) {
		c.setConsumerTarget(g, id, partitions)
	}
	c.setConsumerEpochs(s, s.epoch, t.epoch, s.metadataHash, t.computedAt)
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

// consumerSnapshot holds what the target assignment of a consumer group is computed from. It never changes.
type consumerSnapshot struct {
	image       *meta.Image
	assignor    string
	members     []*consumerMember       // sorted by id
	topics      []string                // all subscribed topics
	regexTopics map[string][]string     // by regular expression
	previous    map[string]partitionSet // the target assignment, by member id
}

func (s *consumerGroup) snapshot(img *meta.Image, assignor string) *consumerSnapshot {
	regexTopics := make(map[string][]string, len(s.regexes))
	for re, r := range s.regexes {
		regexTopics[re] = r.topics
	}
	return &consumerSnapshot{
		image: img, assignor: assignor, members: s.allMembers(), topics: s.subscribedTopics(),
		regexTopics: regexTopics, previous: maps.Clone(s.target),
	}
}

// assign returns the new target assignment, by member id.
func (s *consumerSnapshot) assign() map[string]partitionSet {
	next := make(map[string]partitionSet, len(s.members))
	for i, partitions := range assignors[s.assignor](s.buildAssignmentSpec()) {
		next[s.members[i].id] = partitions
	}
	return next
}

// buildAssignmentSpec returns the input for an assignor.
func (s *consumerSnapshot) buildAssignmentSpec() *assignmentSpec {
	spec := &assignmentSpec{}
	topicIndex := map[string]int{}
	var found []*meta.Topic
	for _, name := range s.topics {
		if t := s.image.Topic(name); t != nil {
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
	for _, m := range s.members {
		last := lastByRegex[m.regex]
		if last == nil || !slices.Equal(last.names, m.topics) {
			last = &indexedSubscription{m.topics, sortedIndexes(topicIndex, m.topics, s.regexTopics[m.regex])}
			lastByRegex[m.regex] = last
		}
		a := memberSpec{id: m.id, instance: m.instance, topics: last.indexes, previous: s.previous[m.id]}
		spec.members = append(spec.members, a)
	}
	return spec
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
	s, img := g.consumer, c.image
	old := s.regexes[re]
	if re == "" || img == nil {
		return false
	}
	isBeingResolved := s.regexJobs[re] != nil
	isFresh := old != nil && !c.isRegexRefreshDue(old)
	if isBeingResolved || isFresh {
		return false
	}
	var previous *resolvedRegex
	if old != nil {
		previous = new(*old) // A copy, because storeResolvedRegex may change old in place.
	}
	resolve := func() *resolvedRegex {
		matches := matchingTopics(img, re, previous)
		return &resolvedRegex{
			topics: describableTopics(matches, mayDescribe), imageOffset: img.Offset,
			matches: matches, matchedImage: img,
		}
	}
	if !c.needsJob(matchingCost(re, img.TopicCount())) {
		return c.storeResolvedRegex(g, re, resolve(), c.nowMillis())
	}
	s.regexJobs[re] = c.startJob(g, func() any { return resolve() })
	c.onRollback(func() { c.cancelRegexJob(s, re) }) // The rollback may remove the only subscriber.
	return false
}

// takeResolvedRegex stores the result of a regular expression's job, if it is done. It reports whether the
// set of matching topics has changed.
func (c *Core) takeResolvedRegex(g *group, re string) (changed bool) {
	j := g.consumer.regexJobs[re]
	if j == nil || !j.isDone() {
		return false
	}
	delete(g.consumer.regexJobs, re)
	return c.storeResolvedRegex(g, re, j.result.(*resolvedRegex), j.doneAt)
}

func (c *Core) cancelRegexJob(s *consumerGroup, re string) {
	c.cancelJob(s.regexJobs[re])
	delete(s.regexJobs, re)
}

// matchingCost estimates how long it takes to match re against that many topics. It may be far too high,
// which does little harm, because the member's next heartbeat can both take the result and assign its topics.
func matchingCost(re string, topics int) time.Duration {
	const (
		costPerTopic       = 300 * time.Nanosecond
		costPerByteOfRegex = 100 * time.Nanosecond // for each topic
		compilation        = 10                    // It costs about as much as that many topics.
		maxCopies          = 1000                  // The parser refuses more.
	)
	// A repetition such as x{2,30} is compiled to copies of x. Assume that each repeats the whole expression.
	copies := 1
	for _, rest := range strings.Split(re, "{")[1:] {
		bounds, _, _ := strings.Cut(rest, "}")
		bounds = strings.TrimSuffix(bounds, ",")
		largest := bounds[strings.LastIndex(bounds, ",")+1:]
		if n, err := strconv.ParseInt(largest, 10, 16); err == nil && n > 1 {
			copies = min(copies*int(n), maxCopies)
		}
	}
	perTopic := costPerTopic + time.Duration(len(re)*copies)*costPerByteOfRegex
	return time.Duration(topics+compilation) * perTopic
}

// storeResolvedRegex stores r, which was resolved at the given time in ms. It reports whether the set of
// matching topics has changed.
func (c *Core) storeResolvedRegex(g *group, re string, r *resolvedRegex, resolvedAt int64) (changed bool) {
	old := g.consumer.regexes[re]
	r.resolvedAt = resolvedAt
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
	c.cancelAssignmentJob(g)
	c.setConsumerEpochs(s, s.epoch+1, s.epoch+1, 0, 0)
	c.writeConsumerEpoch(g)
	c.writeAssignmentEpoch(g)
}

func (c *Core) dropUnusedRegex(g *group, re string) {
	s := g.consumer
	if s.regexCounts[re] > 0 {
		return
	}
	c.cancelRegexJob(s, re)
	if s.regexes[re] != nil {
		c.setResolvedRegex(g, re, nil)
	}
}
