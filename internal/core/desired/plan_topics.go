package desired

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
)

// TopicChange is all that changes about one topic.
type TopicChange struct {
	Outline
	Entry *Topic

	Set   map[string]string // the settings to write; for a new topic, all of them
	Unset []string          // the settings to remove
	// AddedPartitions and ChangesReplicas are for an existing topic. The new numbers are in Entry.
	AddedPartitions int
	ChangesReplicas bool
}

// IsInternal reports whether the cluster keeps its own state in a topic. No plan changes such a topic, and no
// export holds it.
func IsInternal(topic string) bool {
	return meta.IsClusterTopic(topic) || topic == "__cluster_metadata"
}

func (p *planner) planTopic(t *Topic) {
	c := &TopicChange{
		Kind: "topic", Name: t.Name, Place: t.Place, Action: Change,
		Entry: t, Set: map[string]string{},
	}
	live := p.cluster.Topics[t.Name]
	switch {
	case t.Delete && live == nil:
		return
	case t.Delete:
		p.deleteTopic(c, live)
	case live == nil:
		p.createTopic(c)
	default:
		p.comparePartitions(c, live)
		p.compareReplicas(c, live)
		p.compareSettings(c, live)
	}
	switch {
	case len(c.Details) == 0:
	case IsInternal(t.Name):
		p.refusef(&c.Outline, "it is one of the cluster's internal topics, which files cannot create, change or delete")
	default:
		p.Topics = append(p.Topics, c)
	}
}

func (p *planner) deleteTopic(c *TopicChange, live *LiveTopic) {
	c.Action = Delete
	c.addf(Mark{Deletion, "all its records are destroyed"}, "partitions: %d", len(live.Partitions))
	switch rules := p.cluster.Rules; {
	case rules.ForbidsDeletion:
		p.refusef(&c.Outline, "the cluster deletes no topics, because delete.topic.enable is false")
	case rules.Protects != nil && rules.Protects(c.Name):
		p.refusef(&c.Outline, "it cannot be deleted, because kalda.topic.rules.protected.pattern matches it")
	case live.Allowed.Lacks(acl.Delete):
		p.Denials = append(p.Denials, c.Remarkf("you need the right delete on this topic"))
	}
}

func (p *planner) createTopic(c *TopicChange) {
	t := c.Entry
	c.Action = Create
	// A broker checks this only against the topics that exist.
	collisionKey := strings.ReplaceAll(t.Name, ".", "_")
	if other := p.newTopics[collisionKey]; other != nil {
		p.refusef(&c.Outline, "it collides with %s at %s, because Kafka takes . and _ for the same", other.Name, other.Place)
	}
	p.newTopics[collisionKey] = t
	c.addf(Mark{}, "partitions: %s", numberOrDefault(int(t.Partitions)))
	c.addf(Mark{}, "replicas: %s", numberOrDefault(int(t.ReplicationFactor)))
	for _, key := range slices.Sorted(maps.Keys(t.Config)) {
		if !IsKept(key) {
			c.Set[key] = t.Config[key]
			c.addf(Mark{}, "%s: %s", key, Readable(key, t.Config[key]))
		}
	}
	minISR, _ := strconv.Atoi(t.Config[keyMinISR])
	if t.ReplicationFactor > 0 && minISR > int(t.ReplicationFactor) {
		p.notef(&c.Outline, "%s is above its replicas, so older brokers refuse every write with acks=all", keyMinISR)
	}
}

func numberOrDefault(n int) string {
	if n == 0 {
		return "the cluster's default"
	}
	return strconv.Itoa(n)
}

func (p *planner) comparePartitions(c *TopicChange, live *LiveTopic) {
	has, wanted := len(live.Partitions), int(c.Entry.Partitions)
	switch {
	case wanted == 0 || wanted == has:
	case wanted < has:
		p.refusef(&c.Outline, "it has %d partitions, and Kafka cannot lower that to %d", has, wanted)
	default:
		c.AddedPartitions = wanted - has
		c.addf(Mark{Remap, "keys go to other partitions, which breaks their order"}, "partitions: %d -> %d", has, wanted)
		p.checkGrowth(c, live)
	}
}

// checkGrowth refuses new partitions that would get too many replicas. The controller gives them as many as
// partition 0 has, and during a reassignment it counts the old and the new ones together. It also refuses an
// explicit assignment of any other size.
//
// If the caller may not see reassignments, the only sign of one is that partition 0 has more replicas than
// the entry or another partition.
func (p *planner) checkGrowth(c *TopicChange, live *LiveTopic) {
	const consequence = "so new partitions would get too many replicas; add them when that has ended"
	if len(live.Partitions) == 0 {
		return
	}
	first := live.Partitions[0]
	usual := int(c.Entry.ReplicationFactor)
	if usual == 0 {
		byReplicas := func(a, b Partition) int { return len(a.Replicas) - len(b.Replicas) }
		usual = len(slices.MinFunc(live.Partitions, byReplicas).Replicas)
	}
	switch {
	case len(first.Leaving) > 0:
		p.refusef(&c.Outline, "partition 0 is being reassigned, %s", consequence)
	case p.cluster.HidesMoves && first.MayBeMoving() && len(first.Replicas) > usual:
		p.refusef(&c.Outline, "partition 0 seems to be moving between brokers, %s", consequence)
	}
}

func (p *planner) compareReplicas(c *TopicChange, live *LiveTopic) {
	wanted := int(c.Entry.ReplicationFactor)
	if wanted == 0 {
		return
	}
	var counts []int // of the partitions that must change
	mayBeMoving := false
	for _, part := range live.Partitions {
		switch {
		case len(part.Replicas) == wanted:
		case p.cluster.HidesMoves && len(part.Replicas) > wanted && part.MayBeMoving():
			mayBeMoving = true
		default:
			counts = append(counts, len(part.Replicas))
		}
	}
	if mayBeMoving {
		p.notef(&c.Outline, "its replicas were not compared, because it seems to be moving between brokers")
	}
	if len(counts) == 0 {
		return
	}
	c.ChangesReplicas = true
	fewest, most := slices.Min(counts), slices.Max(counts)
	var mark Mark
	switch {
	case most > wanted:
		mark = Mark{DataLoss, "copies of the records are deleted"}
	case fewest < minISRAfter(c.Entry, live) && !p.cluster.Rules.WritesDuringCopy:
		mark = Mark{Access, "on Apache's brokers, writes with acks=all fail until the new replicas are in sync"}
	}
	if fewest == most {
		c.addf(mark, "replicas: %d -> %d", most, wanted)
	} else {
		c.addf(mark, "replicas: %d to %d -> %d", fewest, most, wanted)
	}
	p.checkReplicas(c, live, most > wanted)
}

// checkReplicas foresees the controller's answer, because no request tries a reassignment out.
func (p *planner) checkReplicas(c *TopicChange, live *LiveTopic, isLowered bool) {
	wanted := int(c.Entry.ReplicationFactor)
	p.requireOnCluster(&c.Outline, acl.Alter, "change the number of replicas")
	if _, err := NewPlacer(p.cluster.Brokers).Moves(live, wanted); err != nil {
		p.refusef(&c.Outline, "%v", err)
	}
	if !isLowered {
		return
	}
	if least := p.cluster.Rules.MinReplicas; wanted < least {
		p.refusef(&c.Outline, "the cluster's kalda.topic.rules ask for at least %d replicas", least)
	}
	if minISR := minISRAfter(c.Entry, live); minISR > wanted {
		c.addf(Mark{Access, "writes with acks=all can fail"}, "%s: %d is above the replicas", keyMinISR, minISR)
	}
}

func (p *planner) compareSettings(c *TopicChange, live *LiveTopic) {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(c.Entry.Config)), maps.Keys(live.Settings))
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		has := live.Settings[key]
		wanted, isWanted := c.Entry.Config[key]
		describe := func(before, after string) {
			c.addf(markSetting(c.Entry, live, key), "%s: %s -> %s", key, before, after)
		}
		switch {
		case IsKept(key), !isWanted && !has.IsOwn:
		case has.IsOwn && has.IsSecret:
			if isWanted {
				p.notef(&c.Outline, "%s stays as it is, because the broker does not show its value", key)
			}
		case !isWanted:
			c.Unset = append(c.Unset, key)
			describe(Readable(key, has.Value), inheritedText(key, has.Inherited))
		case !has.IsOwn:
			c.Set[key] = wanted
			describe(inheritedText(key, &has.Value), Readable(key, wanted))
		case !isSameValue(key, has.Value, wanted):
			c.Set[key] = wanted
			describe(Readable(key, has.Value), Readable(key, wanted))
		}
	}
}

func inheritedText(key string, value *string) string {
	if value == nil || *value == "" {
		return "the cluster's default"
	}
	return "the cluster's default of " + Readable(key, *value)
}
