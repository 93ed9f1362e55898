package group

import (
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/record"
)

// An offset's retention counts from its last use: its commit, or the end of the subscription to its topic.
// KIP-211 does that only for a classic group that becomes empty. Counting from the commit alone would delete
// the offset of a quiet partition as soon as its consumer restarts.

// isEpochRecord reports whether a record begins an epoch of a consumer or streams group. Each departure of a
// member and each change of a subscription writes one, and compaction keeps the last.
func isEpochRecord(kind record.GroupKind, value []byte) bool {
	return value != nil && (kind == record.KindConsumerGroup || kind == record.KindStreamsGroup)
}

// noteSubscriptions assumes that the current subscriptions last until the next check for expired offsets.
func (c *Core) noteSubscriptions(g *group) {
	nextCheck := c.now.Add(c.cfg.RetentionCheckInterval).UnixMilli()
	for tp, o := range g.offsets {
		if g.isSubscribedTo(tp.Topic) {
			o.subscribedUntil = nextCheck
		}
	}
}

// restoreSubscriptionTimes runs after a load. The log does not tell when a subscription ended, but that was
// no later than the group's last rebalance.
func (c *Core) restoreSubscriptionTimes(g *group) {
	for _, o := range g.offsets {
		o.subscribedUntil = g.stateSince
	}
	c.noteSubscriptions(g)
}

// isOffsetExpired reports whether an offset's retention has passed. An offset never expires while the group
// subscribes to its topic, or while a transaction has a pending offset for the partition.
func (c *Core) isOffsetExpired(g *group, tp ident.TopicPartition, now int64) bool {
	o := g.offsets[tp]
	if g.pendingOffsets[tp] != nil || g.isSubscribedTo(tp.Topic) {
		return false
	}
	isSimple := g.isClassic() && g.protocolType == ""
	hasKnownSubscription := g.state == stateStable && g.protocolType == consumerType && g.subscriptionKnown
	var unusedSince int64
	switch {
	case isSimple, hasKnownSubscription, g.isNonClassicWithMembers():
		unusedSince = o.subscribedUntil
	case g.state == stateEmpty:
		unusedSince = g.stateSince
	default: // A classic group is rebalancing, or its subscription is unknown.
		return false
	}
	if o.expireTime != record.NoExpiry {
		return now >= o.expireTime
	}
	return now-max(o.commitTime, unusedSince) >= c.cfg.OffsetsRetention.Milliseconds()
}
