package group

// This file tells the operator why members are removed and why groups rebalance.

// logInfo logs an event of a group, such as a rebalance, the removal of a member, or the group's deletion.
func (c *Core) logInfo(g *group, msg string, args ...any) {
	if c.cfg.Info != nil {
		c.cfg.Info(msg, append([]any{"group", g.id}, args...)...)
	}
}

// removalReason says in the log why a member was removed from its group.
type removalReason string

const (
	reasonLeft           removalReason = "it left the group"
	reasonLeaveRequest   removalReason = "a LeaveGroup request named it" // sent by the member or an admin client
	reasonGroupFull      removalReason = "the group has reached its maximum size"
	reasonSessionTimeout removalReason = "its session timed out"
	reasonRevokeTimeout  removalReason = "it did not revoke its assignment within the rebalance timeout"
	reasonRejoinTimeout  removalReason = "it did not rejoin within the rebalance timeout"
	reasonSyncTimeout    removalReason = "it sent no SyncGroup within the rebalance timeout"
)

func (c *Core) logRemoval(g *group, member string, reason removalReason) {
	c.logInfo(g, "member removed", "member", member, "reason", string(reason))
}

// rebalanceCause says in the log why a group rebalances.
type rebalanceCause struct {
	reason       string
	member       string // the member that caused it, or the first of several; may be empty
	clientReason string // that member's own explanation (KIP-800); may be empty
}

const (
	causeJoined       = "a member joined"
	causeRejoined     = "a member rejoined"
	causeSubscription = "a member changed its subscription or settings"
	causeTopics       = "a subscribed topic was created, deleted or expanded"
	causeRegex        = "the topics that match a subscribed pattern changed"
	causeInitialized  = "new partitions are ready to be assigned"
	causeReinitialize = "an unanswered initialization is repeated"
	causeReset        = "the group's offsets were reset"
	causeStreamsSetup = "the topology, its topics or the group's settings changed"
	causeDowngrade    = "the group returned to the classic protocol"
	causeNotStored    = "the assignment could not be stored"
	causeTooLarge     = "the group has more members than group.max.size"
)

// causedByRemoval is the cause of the rebalance that follows the removal of a member.
func causedByRemoval(member string, reason removalReason) rebalanceCause {
	return rebalanceCause{reason: "a member was removed: " + string(reason), member: member}
}

// causedByHeartbeat is the cause of a rebalance for a member that is new, or has changed.
func causedByHeartbeat(member string, isNew bool) rebalanceCause {
	if isNew {
		return rebalanceCause{reason: causeJoined, member: member}
	}
	return rebalanceCause{reason: causeSubscription, member: member}
}

// maxClientReasonBytes is the length to which Java's clients cut their reasons.
const maxClientReasonBytes = 255

// reportRebalance counts and logs the start of a rebalance. The epoch of a classic group is its generation.
func (c *Core) reportRebalance(g *group, groupType string, epoch int32, members int, cause rebalanceCause) {
	if c.cfg.OnRebalance != nil {
		c.cfg.OnRebalance(groupType)
	}
	message, epochName := "new group epoch", "epoch"
	if groupType == "classic" {
		message, epochName = "rebalance started", "generation"
	}
	args := []any{epochName, epoch, "members", members, "reason", cause.reason}
	if cause.member != "" {
		args = append(args, "member", cause.member)
	}
	if text := cause.clientReason; text != "" {
		args = append(args, "clientReason", text[:min(len(text), maxClientReasonBytes)])
	}
	c.logInfo(g, message, args...)
}
