package group

import (
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/sortedmap"
	"github.com/kalda/kalda/internal/format/record"
)

// shareType is both the protocol type and the group type of share groups.
const shareType = "share"

// shareGroup is the state of a share group (KIP-932). Members and topic states are replaced and never changed
// in place, so that a rollback only has to restore a pointer.
type shareGroup struct {
	// epoch is the group epoch. It is bumped when members, subscriptions, subscribed topics or initialized
	// partitions change, and to fence earlier requests to the share coordinator.
	epoch           int32
	metadataHash    int64 // the hash of the subscribed topics when epoch was last bumped
	assignmentEpoch int32 // the group epoch that target was computed for
	assignedAt      int64 // when target was computed, in ms; 0 if unknown
	hasGroupRecord  bool  // the log has the record with the group epoch
	members         sortedmap.Map[*shareMember]
	target          map[string]partitionSet   // the target assignment, by member id
	sessions        map[string]*timer         // by member id
	topicStates     map[UUID]*shareTopicState // by topic id; nil if the log has no KindShareTopics record
	initRequestedAt map[UUID]time.Time        // when a topic's initialization was last requested
	// verifiedAt is when the group last asked to verify the state of its initialized partitions. It is zero
	// after a load.
	verifiedAt    time.Time
	hashedImage   *meta.Image        // the newest image that metadataHash was checked against
	subscriptions topicSubscriptions // members that subscribe to a topic
	version       int                // incremented when subscriptions, target or topicStates change

	// allAssignedVersion is the state in which hasUnassignedPartitions last found every initialized partition
	// assigned. allInitializedVersion is the state in which requestInitialization last found every subscribed
	// partition initialized. Each function skips its search while the image and version are unchanged.
	allAssignedVersion, allInitializedVersion stateVersion
}

// stateVersion is a metadata image together with a value of shareGroup.version.
type stateVersion struct {
	image   *meta.Image
	version int
}

// shareMember is a member of a share group.
type shareMember struct {
	id                   string
	rack                 *string
	clientID, clientHost string
	topics               []string // its subscription, sorted
	epoch, previousEpoch int32
	assigned             partitionSet
}

func newShareGroup() *shareGroup {
	// A new group starts in epoch 1. As in Apache Kafka, no record is written until the group first changes.
	return &shareGroup{
		epoch: 1, assignmentEpoch: 1, target: map[string]partitionSet{}, sessions: map[string]*timer{},
		initRequestedAt: map[UUID]time.Time{}, version: 1,
	}
}

func (s *shareGroup) member(id string) *shareMember {
	m, _ := s.members.Get(id)
	return m
}

func (s *shareGroup) state() string {
	if s.members.Len() == 0 {
		return "Empty"
	}
	return "Stable"
}

// subscribedTopics returns the topics that any member subscribes to, sorted.
func (s *shareGroup) subscribedTopics() []string { return s.subscriptions.sortedNames() }

// swapMember stores m under id, or removes that member if m is nil. It returns the previous member.
func (s *shareGroup) swapMember(id string, m *shareMember) (old *shareMember) {
	var before, after []string
	old, _ = s.members.Delete(id)
	if old != nil {
		before = old.topics
	}
	if m != nil {
		s.members.Set(id, m)
		after = m.topics
	}
	if old == nil || m == nil || !slices.Equal(before, after) {
		s.subscriptions.replace(before, after)
		s.version++
	}
	return old
}

// hasNoRecords reports whether the log has no record of the share group.
func (s *shareGroup) hasNoRecords() bool {
	return !s.hasGroupRecord && s.members.Len() == 0 && len(s.target) == 0 && s.topicStates == nil
}

// putShareMember adds or replaces a member in memory, and registers the undo. The caller writes the records.
func (c *Core) putShareMember(s *shareGroup, m *shareMember) {
	old := s.swapMember(m.id, m)
	c.onRollback(func() {
		s.swapMember(m.id, old)
		if old == nil {
			c.endShareMemberSession(s, m.id)
		}
	})
}

// removeShareMember removes a member and bumps the group epoch. No other member has to wait for a revocation:
// partitions are shared, and the records that the removed member acquired become available when their locks
// expire.
func (c *Core) removeShareMember(g *group, id string, reason removalReason) {
	c.logRemoval(g, id, reason)
	s := g.share
	for _, k := range []record.GroupKind{
		record.KindShareCurrent, record.KindShareTargetOf, record.KindShareMember,
	} {
		c.writeRecord(g, k, id, nil)
	}
	old := s.swapMember(id, nil)
	target, had := s.target[id]
	delete(s.target, id)
	c.endShareMemberSession(s, id)
	c.onRollback(func() {
		s.swapMember(id, old)
		if had {
			s.target[id] = target
		}
		c.renewShareMemberSession(g, id)
	})
	c.bumpShareEpoch(g, causedByRemoval(id, reason))
	if s.members.Len() == 0 {
		c.assignEmptyShareGroup(g)
	}
}

// assignEmptyShareGroup raises the assignment epoch to the group epoch, which no heartbeat would do.
func (c *Core) assignEmptyShareGroup(g *group) {
	s := g.share
	c.cancelAssignmentJob(g)
	c.setShareEpochs(s, s.epoch, s.epoch, s.metadataHash, 0)
	c.writeShareAssignmentEpoch(g)
}

func (c *Core) renewShareMemberSession(g *group, id string) {
	s := g.share
	if s.sessions[id] == nil {
		s.sessions[id] = newTimer(func() {
			if c.group(g.id) == g && g.share == s && s.member(id) != nil {
				c.removeShareMember(g, id, reasonSessionTimeout)
			}
		})
	}
	timeout := c.durationSetting(g.id, "share.session.timeout.ms", &c.cfg.ShareSessionTimeout)
	c.timers.set(s.sessions[id], c.now.Add(timeout))
}

func (c *Core) endShareMemberSession(s *shareGroup, id string) {
	c.timers.cancel(s.sessions[id])
	delete(s.sessions, id)
}

// setShareEpochs sets the group's epochs and its metadata hash in memory, and registers the function that
// undoes the change in a rollback. The caller writes the records.
func (c *Core) setShareEpochs(s *shareGroup, epoch, assignmentEpoch int32, hash, assignedAt int64) {
	oldEpoch, oldAssignment, oldHash, oldAt, oldRecorded := s.epoch, s.assignmentEpoch, s.metadataHash,
		s.assignedAt, s.hasGroupRecord
	s.epoch, s.assignmentEpoch, s.metadataHash, s.assignedAt = epoch, assignmentEpoch, hash, assignedAt
	s.hasGroupRecord = true
	c.onRollback(func() {
		s.epoch, s.assignmentEpoch, s.metadataHash, s.assignedAt = oldEpoch, oldAssignment, oldHash, oldAt
		s.hasGroupRecord, s.hashedImage = oldRecorded, nil
	})
}

// bumpShareEpoch increments the group epoch, and records it with the current metadata hash.
func (c *Core) bumpShareEpoch(g *group, cause rebalanceCause) {
	s := g.share
	hash := s.metadataHash
	if c.image != nil {
		hash = s.subscriptions.summarize(c.image).hash
	}
	c.setShareEpochs(s, s.epoch+1, s.assignmentEpoch, hash, s.assignedAt)
	c.reportRebalance(g, "share", s.epoch, s.members.Len(), cause)
	s.hashedImage = c.image
	v := record.ShareGroup{Epoch: s.epoch, MetadataHash: s.metadataHash}
	c.writeRecord(g, record.KindShareGroup, "", v.Encode())
}

// assignShareMembersIfDue computes the target assignment for the group epoch, unless the target is up to
// date, a job is computing one, or the assignment interval has not passed yet.
func (c *Core) assignShareMembersIfDue(g *group) {
	s := g.share
	if s.epoch <= s.assignmentEpoch || g.assignmentJob != nil || c.image == nil {
		return
	}
	const key = "share.assignment.interval.ms"
	size := s.subscriptions.assignmentSize(s.members.Len(), c.image)
	interval := c.assignmentInterval(g.id, key, &c.cfg.ShareAssignmentInterval, size)
	if !c.isAssignmentDue(s.assignedAt, interval) {
		return
	}
	request := targetRequest[partitionSet]{
		epoch: s.epoch, members: s.members.Len(), cost: size.cost(), assign: s.snapshot(c.image).assign,
	}
	if t := computeTarget(c, g, request); t != nil {
		c.storeShareTargets(g, t)
	}
}

func (c *Core) storeShareTargets(g *group, t *computedTarget[partitionSet]) {
	s := g.share
	for id, partitions := range changedTargets(t, &s.members, s.target) {
		c.setShareTarget(g, id, partitions)
	}
	c.setShareEpochs(s, s.epoch, t.epoch, s.metadataHash, t.computedAt)
	c.writeShareAssignmentEpoch(g)
}

func (c *Core) setShareTarget(g *group, id string, ps partitionSet) {
	s := g.share
	old, had := s.target[id]
	s.target[id] = ps
	s.version++
	c.onRollback(func() {
		delete(s.target, id)
		if had {
			s.target[id] = old
		}
		s.version++
	})
	// Share groups use the same record values for their target assignment as consumer groups.
	v := record.ConsumerTargetOf{Topics: ps.toRecord()}
	c.writeRecord(g, record.KindShareTargetOf, id, v.Encode())
}

func (c *Core) writeShareAssignmentEpoch(g *group) {
	v := record.ConsumerTarget{Epoch: g.share.assignmentEpoch, Timestamp: g.share.assignedAt}
	c.writeRecord(g, record.KindShareTarget, "", v.Encode())
}

// hasUnassignedPartitions reports whether a subscribed topic has an initialized partition that the target
// assignment lacks.
func (s *shareGroup) hasUnassignedPartitions(img *meta.Image) bool {
	current := stateVersion{img, s.version}
	if img == nil || s.allAssignedVersion == current {
		return false
	}
	assigned := map[Partition]struct{}{}
	for _, ps := range s.target {
		for _, p := range ps {
			assigned[p] = struct{}{}
		}
	}
	for _, name := range s.subscribedTopics() {
		id, initialized := initializedPartitions(s.topicStates, img, name)
		for _, n := range initialized {
			if _, ok := assigned[Partition{id, n}]; !ok {
				return true
			}
		}
	}
	s.allAssignedVersion = current
	return false
}

// initializedPartitions returns a topic's id and those of its partitions whose state the share coordinator
// has initialized. Only those partitions can be assigned.
func initializedPartitions(states map[UUID]*shareTopicState, img *meta.Image, name string) (UUID, []int32) {
	if t := topicByName(img, name); t != nil {
		if x := states[UUID(t.ID)]; x != nil {
			return UUID(t.ID), x.initialized
		}
	}
	return UUID{}, nil
}
