package kraft

import (
	"fmt"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/format/kerr"
)

// allowedTransitions has, for each state, one bit for each state that may follow it. A transition from
// Unattached to Unattached, or from Follower to Follower, changes the epoch or what is known about the
// leader. Observers use only Unattached and Follower, except a removed voter whose removal is not committed
// yet (see mayCampaign). Only Prospective leads to Candidate, except at a start, when a node resumes the
// election in which it has durably voted for itself.
var allowedTransitions = [numRoles]uint8{
	Unattached:  1<<Unattached | 1<<Prospective | 1<<Follower,
	Prospective: 1<<Unattached | 1<<Candidate | 1<<Follower,
	Candidate:   1<<Unattached | 1<<Prospective | 1<<Leader | 1<<Follower,
	Leader:      1<<Resigned | 1<<Unattached | 1<<Follower,
	Follower:    1<<Unattached | 1<<Prospective | 1<<Follower,
	Resigned:    1<<Unattached | 1<<Follower,
}

// transitionTo changes the state, and discards everything that belonged to the old one. That includes
// requests in flight, so that a late answer to a pre-vote is never counted as a vote.
func (c *Core) transitionTo(to Role, reason string) {
	if allowedTransitions[c.role]&(1<<to) == 0 {
		panic(fmt.Sprintf("kraft: illegal transition from %v to %v", c.role, to))
	}
	if c.leaderState != nil {
		c.failParkedFetches()
		c.failLinearizableReads()
		c.finishLeadershipTransfer(refuse(kerr.NotLeaderOrFollower, "The leader changed before the requested leadership transfer was completed."))
		c.finishVoterChange(refuse(kerr.NotLeaderOrFollower, "The leader changed before the new voter set was committed."))
	}
	c.info("changing from %v to %v in epoch %d: %s", c.role, to, c.epoch, reason)
	c.role, c.leaderState, c.votes, c.resignationAcks, c.successors = to, nil, nil, nil, nil
	c.inFlightFetchID, c.membership, c.leaderSuspected = 0, membership{},
		c.leaderSuspected && to == Prospective
	c.peers, c.leaderUnreachable, c.fetchedFromLeader = map[ID]*peer{}, false, false
	c.pipeline = nil
	c.abortSnapshotDownload()
}

func (c *Core) randomElectionDeadline() time.Time {
	t := int64(c.cfg.ElectionTimeout)
	return c.now.Add(time.Duration(t + c.rng.Int64N(t)))
}

// enterEpoch moves to a later epoch, and forgets the vote and the leader of the old one.
func (c *Core) enterEpoch(e Epoch) {
	c.epoch, c.leader, c.leaderEndpoints, c.votedFor = e, NoID, nil, Key{ID: NoID}
}

// becomeUnattached enters the state Unattached in epoch e. leader is NoID, or the id of a leader whose
// address is not known. An election timer that is running is not restarted, so that a peer that keeps raising
// the epoch cannot stop this node from starting an election.
func (c *Core) becomeUnattached(e Epoch, leader ID, reason string) {
	timerRunning := c.role != Follower && c.role != Leader && !c.electionDeadline.IsZero()
	if e > c.epoch {
		c.enterEpoch(e)
	}
	if leader != NoID {
		c.leader, c.leaderEndpoints = leader, nil
	}
	c.transitionTo(Unattached, reason)
	if !timerRunning {
		c.electionDeadline = c.randomElectionDeadline()
	}
}

func (c *Core) becomeFollower(e Epoch, leader ID, endpoints []Endpoint, reason string) {
	fetched := c.fetchedFromLeader && e == c.epoch && c.leader == leader
	if e > c.epoch {
		c.enterEpoch(e)
	}
	c.leader, c.leaderEndpoints = leader, endpoints
	c.transitionTo(Follower, reason)
	c.fetchedFromLeader = fetched
	c.fetchDeadline = c.now.Add(c.cfg.FetchTimeout)
	c.electionDeadline = time.Time{}
}

// becomeProspective starts asking for pre-votes. It keeps the epoch, the vote and the leader, which are
// stored in the quorum-state file. If any of them were cleared, this node could vote a second time in the
// same epoch after a crash.
func (c *Core) becomeProspective(reason string) {
	c.transitionTo(Prospective, reason)
	c.votes = map[ID]bool{c.cfg.Self.ID: true}
	c.electionDeadline = c.randomElectionDeadline()
}

func (c *Core) becomeCandidate() {
	c.enterEpoch(c.epoch + 1)
	c.votedFor, c.emptyVoter = c.cfg.Self, nil
	c.transitionTo(Candidate, "finished the pre-vote")
	c.votes = map[ID]bool{c.cfg.Self.ID: true}
	c.electionDeadline = c.randomElectionDeadline().Add(c.electionBackoff())
}

func (c *Core) becomeResigned(reason string) {
	successors := c.rankedVoters()
	c.transitionTo(Resigned, reason)
	c.resignationAcks = map[ID]bool{}
	c.successors = successors
	c.electionDeadline = c.randomElectionDeadline()
}

// observeLeader applies the epoch, the leader and its endpoints that any message reports. leader may be NoID.
func (c *Core) observeLeader(leader ID, e Epoch, endpoints []Endpoint) {
	if e < c.epoch {
		return
	}
	if leader != NoID && len(endpoints) == 0 {
		endpoints = c.endpointsOf(leader)
	} else if c.role == Follower && c.leaderUnreachable && leader == c.leader && e == c.epoch {
		// The leader does not answer at its old address, which may come from a voter set that was written before
		// the leader moved.
		c.leaderEndpoints = endpoints
	}
	if leader == c.cfg.Self.ID {
		endpoints = nil
		if e > c.epoch {
			c.warn("the leader of epoch %d has this node's id: this node's disk was replaced, or two nodes share the id", e)
		}
	}
	switch {
	case e > c.epoch && len(endpoints) > 0:
		c.becomeFollower(e, leader, endpoints, fmt.Sprintf("node %d is the leader", leader))
	case e > c.epoch:
		c.becomeUnattached(e, leader, "learned of a later epoch")
	case leader == NoID:
	case c.leader != NoID && c.leader != leader:
		c.fatalDiverged("both node %d and node %d are leaders of this epoch: the %s disagree about the voters",
			c.leader, leader, c.wording("controllers", "members"))
	case leader == c.cfg.Self.ID:
	case len(endpoints) > 0 && c.learnsMoreOfLeader(endpoints) && c.role != Resigned:
		c.becomeFollower(e, leader, endpoints, fmt.Sprintf("node %d is the leader", leader))
	case c.leader == NoID:
		c.becomeUnattached(e, leader, "learned the leader's id, but not its address")
	}
}

// learnsMoreOfLeader reports whether the endpoints of this epoch's leader are news: the node knows no leader,
// is not attached to it, or knows fewer of its endpoints.
func (c *Core) learnsMoreOfLeader(endpoints []Endpoint) bool {
	return c.leader == NoID || c.role == Unattached || len(endpoints) > len(c.leaderEndpoints)
}

func (c *Core) pollUnattached() {
	if c.mayCampaign() && !c.now.Before(c.electionDeadline) {
		c.becomeProspective("found no leader to follow")
		return
	}
	c.fetchFromAnyContact()
}

func (c *Core) pollProspective() {
	granted, lost := c.tallyVotes()
	switch {
	case granted:
		c.becomeCandidate()
	case lost || !c.now.Before(c.electionDeadline):
		if lost {
			c.electionDeadline = time.Time{} // The pre-vote can no longer be won, so the timer starts again.
		}
		if c.leader != NoID && c.leader != c.cfg.Self.ID && len(c.leaderEndpoints) > 0 {
			c.becomeFollower(c.epoch, c.leader, c.leaderEndpoints, "did not win the pre-vote, so returning to the known leader")
		} else {
			c.becomeUnattached(c.epoch, NoID, "did not win the pre-vote")
		}
	default:
		c.requestVotes(true)
	}
}

func (c *Core) pollCandidate() {
	granted, _ := c.tallyVotes()
	switch {
	case granted:
		c.becomeLeader()
	case !c.now.Before(c.electionDeadline):
		c.becomeProspective("the election timed out")
	default:
		c.requestVotes(false)
	}
}

func (c *Core) pollFollower() {
	c.suspectSilentLeader()
	if c.now.Before(c.fetchDeadline) {
		c.fetchFromLeader()
		c.pollMembership()
		return
	}
	if c.pipeline != nil {
		c.abortPipeline()
	}
	if c.mayCampaign() {
		c.becomeProspective("the leader has resigned or stopped answering")
		return
	}
	// Stop rejecting pre-votes. This observer may have become a voter in a voter set that it has not fetched
	// yet, and an election may then need its pre-vote.
	c.fetchedFromLeader = false
	c.abortSnapshotDownload()
	c.fetchFromAnyContact()
}

func (c *Core) pollResigned() {
	if !c.shuttingDown && !c.now.Before(c.electionDeadline) {
		c.becomeUnattached(c.epoch+1, NoID, "no new leader was elected within the election timeout after this node resigned")
		return
	}
	c.sendEndQuorumEpoch()
}

// tallyVotes reports whether a majority has granted its vote, and whether so many have rejected that a
// majority is impossible.
func (c *Core) tallyVotes() (won, lost bool) {
	grants, rejects := 0, 0
	voters := c.voters()
	for _, v := range voters {
		if granted, ok := c.votes[v.ID]; ok && granted {
			grants++
		} else if ok {
			rejects++
		}
	}
	return grants > len(voters)/2, rejects >= len(voters)-len(voters)/2
}

// rankedVoters returns the other voters, those with the longest log first.
func (c *Core) rankedVoters() []Key {
	var keys []Key
	for _, v := range c.voters() {
		if v.ID != c.cfg.Self.ID {
			keys = append(keys, v.ReplicaKey)
		}
	}
	slices.SortStableFunc(keys, func(a, b Key) int {
		return int(c.leaderState.voter(b.ID).endOffset - c.leaderState.voter(a.ID).endOffset)
	})
	return keys
}
