package kraft

import "github.com/kalda/kalda/internal/format/kerr"

// onVote answers a request for a vote or a pre-vote.
func (c *Core) onVote(in IncomingRequest, r *VoteRequest) {
	// A request from a rival quorum (see standalone.go) is refused, with one exception: if this node is the only
	// static voter, and the candidate has an empty log and an older epoch, the request is answered normally. The
	// candidate then learns who the leader is, and does not start a second quorum.
	isEmptyOutdatedCandidate := c.isSoleStaticVoter() && r.End == 0 && r.Epoch < c.epoch
	if c.isFromRivalQuorum(r.Voter) && !isEmptyOutdatedCandidate {
		// Unlike a rival leader's BeginQuorumEpoch, this request does not stop the node, because the candidate may
		// be a voter that was removed long ago.
		c.reply(in, &VoteResponse{Error: kerr.InvalidVoterKey, Leader: NoID, Epoch: r.Epoch})
		return
	}
	code := c.checkVote(r)
	if code != kerr.None {
		c.reply(in, &VoteResponse{Status: c.responseStatus(in, code)})
		return
	}
	if r.Epoch > c.epoch {
		c.becomeUnattached(r.Epoch, NoID, "received a vote request for a later epoch")
	}
	if !c.isAddressee(r.Voter) {
		c.reply(in, &VoteResponse{Status: c.responseStatus(in, kerr.InvalidVoterKey)})
		return
	}
	c.observeCandidate(r)
	granted := c.canGrantVote(r) && !c.abstains(r)
	if granted && !r.PreVote {
		c.emptyVoter = nil // It helps to found the quorum, or its abstention is over.
		repeated := c.votedFor.ID != NoID
		c.votedFor = r.Candidate
		deadline := c.randomElectionDeadline().Add(c.electionBackoff())
		if !repeated || deadline.After(c.electionDeadline) { // A retry must not undo onDiskWaited.
			c.electionDeadline = deadline
		}
	}
	c.reply(in, &VoteResponse{Status: c.responseStatus(in, kerr.None), Granted: granted})
}

// isAddressee reports whether a request for the voter k is meant for this node. Older versions of the
// requests name no voter.
func (c *Core) isAddressee(k Key) bool {
	return (k.ID == NoID || k.ID == c.cfg.Self.ID) && (k.Dir == [16]byte{} || k.Dir == c.cfg.Self.Dir)
}

func (c *Core) checkVote(r *VoteRequest) kerr.Code {
	hasNegativeField := r.End < 0 || r.LastEpoch < 0
	// A candidate has raised its epoch beyond its log's. The sender of a pre-vote has not yet.
	epochIsTooLow := r.LastEpoch > r.Epoch || (r.LastEpoch == r.Epoch && !r.PreVote)
	switch {
	case hasNegativeField || epochIsTooLow:
		return kerr.InvalidRequest
	case r.Epoch < c.epoch:
		return kerr.FencedLeaderEpoch
	case r.Candidate.ID < 0:
		return kerr.InvalidRequest
	}
	return kerr.None
}

func (c *Core) canGrantVote(r *VoteRequest) bool {
	candidate := EpochEnd{r.LastEpoch, r.End}
	logUpToDate := !candidate.Before(c.log.epochEnd()) && !candidate.Before(c.lost)
	switch {
	case c.role == Leader:
		return false
	case r.PreVote:
		// A follower that is fetching from its leader rejects pre-votes (KIP-996).
		return logUpToDate && !(c.role == Follower && c.fetchedFromLeader)
	case c.role != Unattached && c.role != Prospective:
		return false
	case c.votedFor.ID != NoID:
		return voterMatches(&Voter{ReplicaKey: c.votedFor}, r.Candidate)
	}
	return c.leader == NoID && logUpToDate
}

func (c *Core) requestVotes(preVote bool) {
	for i := range c.voters() {
		v := &c.voters()[i]
		if _, answered := c.votes[v.ID]; answered {
			continue
		}
		c.sendToVoter(v, &VoteRequest{
			Candidate: c.cfg.Self, Voter: v.ReplicaKey, Epoch: c.epoch, LastEpoch: c.log.LastEpoch(),
			End: c.log.End, PreVote: preVote,
		})
	}
}

func (c *Core) onVoteResponse(p *peer, r *VoteResponse) {
	if !c.applyResponseStatus(p, r) || c.votes == nil {
		return
	}
	if !r.Granted && c.leaderSuspected && p.id != c.leader {
		c.backOff(p) // That voter may soon notice the leader's failure too, so it is asked again.
		return
	}
	c.votes[p.id] = r.Granted
}
