package kraft

import (
	"math"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/format/kerr"
)

// This file is a follower's side of KIP-853: it keeps its own entry in the voter set up to date and, with
// AutoJoin, asks to become a voter.

// membershipPeerID is used in place of a node id to send requests about the voter set: AddVoter, RemoveVoter,
// UpdateVoter and VersionsRequest. The driver keeps one connection for each destination id, and no node has
// this id. So those requests get a connection of their own, and neither wait for a Fetch nor delay a Fetch
// (KAFKA-19255).
const membershipPeerID ID = math.MinInt32

// membership is a follower's progress in updating its own entry in the voter set. It is reset at every change
// of state.
type membership struct {
	endpointsReported bool // The leader has this voter's current endpoints and versions.
	oldVoterProbed    bool // removeOldVoter has sent its VersionsRequest, and no answer has arrived.
	backoff           time.Duration
}

// selfAsVoter returns this node's entry for a voter set.
func (c *Core) selfAsVoter() Voter {
	return Voter{ReplicaKey: c.cfg.Self, Endpoints: c.cfg.Endpoints, MaxVersion: MaxKRaftVersion}
}

// sameEndpointsAndVersions reports whether two entries have the same versions and the same endpoints, in any
// order.
func sameEndpointsAndVersions(a, b *Voter) bool {
	return a.MinVersion == b.MinVersion && a.MaxVersion == b.MaxVersion &&
		len(a.Endpoints) == len(b.Endpoints) &&
		!slices.ContainsFunc(a.Endpoints, func(e Endpoint) bool { return !slices.Contains(b.Endpoints, e) })
}

// AddressPending reports whether the voter set has another address for this node than the address that the
// node advertises. A leader records the new address only once this node answers there. If this node were
// elected leader, however, it would record the new address without that check.
func (c *Core) AddressPending() bool {
	entry := findVoter(c.voters(), c.cfg.Self)
	at, advertised := endpointOf(c.cfg.Endpoints, c.cfg.Listener)
	return c.cfg.CanVote && c.voterHistory.kraftVersion() >= 1 && entry != nil && advertised &&
		!slices.Contains(entry.Endpoints, at)
}

// reachedFirstHW reports whether this node has reached the first high watermark that a leader reported in
// this run.
func (c *Core) reachedFirstHW() bool { return c.firstHW != NoOffset && c.hw >= c.firstHW }

// pollMembership sends the UpdateVoter, RemoveVoter or AddVoter request that this follower needs, if any.
func (c *Core) pollMembership() {
	// A node that was removed from the voters must send UpdateVoter again if it is added back, because it may be
	// added with another address.
	c.membership.endpointsReported = c.membership.endpointsReported && c.isVoter()
	if !c.cfg.CanVote || c.shuttingDown || !c.fetchedFromLeader || !c.reachedFirstHW() ||
		!c.canSendTo(membershipPeerID) {
		return
	}
	self, entry, dynamic := c.selfAsVoter(), voterByID(c.voters(), c.cfg.Self.ID),
		c.voterHistory.kraftVersion() >= 1
	switch {
	case c.isVoter():
		if !c.membership.endpointsReported && (!dynamic || !sameEndpointsAndVersions(entry, &self)) {
			c.send(membershipPeerID, c.leaderEndpoint(), &UpdateVoterRequest{Voter: self, Epoch: c.epoch})
		}
	case !c.cfg.AutoJoin || !dynamic || c.wasVoter:
	// The node does not join automatically. In particular, a voter that an operator has removed does not rejoin
	// until it is restarted (KAFKA-19850).
	case entry != nil:
		c.removeOldVoter(entry)
	default:
		c.send(membershipPeerID, c.leaderEndpoint(), &AddVoterRequest{Voter: self, Timeout: c.cfg.RequestTimeout})
	}
}

// removeOldVoter asks the leader to remove the voter that has this node's id and another directory id, which
// normally means that this node's disk was replaced. If that voter has another address than this node, it may
// be a second running node. It is then probed first, and is removed only if it does not answer.
func (c *Core) removeOldVoter(v *Voter) {
	at, ok := endpointOf(v.Endpoints, c.cfg.Listener)
	if ok && !slices.Contains(c.cfg.Endpoints, at) && !c.membership.oldVoterProbed {
		c.membership.oldVoterProbed = c.send(membershipPeerID, at, VersionsRequest{v.ID})
		return
	}
	c.send(membershipPeerID, c.leaderEndpoint(), &RemoveVoterRequest{Voter: v.ReplicaKey})
}

func (c *Core) onOldVoterAlive(p *peer) {
	c.warn("not joining the voters: the voter at %s:%d has this node's id and is running", p.endpoint.Host, p.endpoint.Port)
	c.membership.oldVoterProbed, p.busyUntil = false, c.now.Add(3*c.cfg.FetchTimeout)
}

// onVoterResponse handles the answer to an AddVoter, RemoveVoter or UpdateVoter request, and delays the next
// such request. It changes neither the voter set nor the leader, because this node learns of both from its
// next Fetch.
func (c *Core) onVoterResponse(p *peer, r *VoterResponse) {
	m := &c.membership
	if r.Error == kerr.None || r.Error == kerr.UnsupportedVersion {
		m.endpointsReported = c.isVoter()
	} else if r.Message != "" {
		c.info("the leader refused to change the voters: %s", r.Message)
	}
	m.backoff = min(max(2*m.backoff, c.cfg.FetchTimeout/16), 3*c.cfg.FetchTimeout)
	p.busyUntil = c.now.Add(m.backoff)
}

// mayCampaign reports whether this node may start an election. A removed voter still may, until it knows that
// its removal is committed: it may hold the only copy of the record that removes it, and then no other node
// can win (section 4.2.2 of Ongaro's dissertation). A removed voter's own vote does not count.
func (c *Core) mayCampaign() bool {
	if c.shuttingDown || !c.cfg.CanVote || c.lacksRecords() || c.excludedByLeadersVoterList() {
		return false
	}
	return c.isVoter() || !c.votersCommitted() && findVoter(c.voterHistory.previousVoters(), c.cfg.Self) != nil
}

// warnIfVoterCannotVote logs a warning if this node is a voter that was restarted without the controller
// role. Nothing else would reveal that: the node fetches as before, so the leader shows it as a healthy
// follower.
func (c *Core) warnIfVoterCannotVote() {
	if !c.cfg.CanVote && c.reachedFirstHW() && c.InVoterSet() {
		c.warn("this node is a voter of the metadata quorum, but cannot vote without the controller role; " +
			"restore process.roles, or remove the voter with metadata-quorum remove-controller")
	}
}
