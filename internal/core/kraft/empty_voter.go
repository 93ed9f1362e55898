package kraft

import "time"

// A static voter has no directory id (KIP-853), so one with a new disk takes the place of its former self. It
// may have acknowledged records that it no longer has, and could elect a lagging voter that lacks them.
//
// A voter that starts with an empty log therefore abstains when it finds that the quorum already has a
// history. The others then hold the election, and their majority includes a holder of each committed record.
// The abstention has a time limit, because the voter may merely be starting for the first time, and another
// voter may never return.

// abstentionInFetchTimeouts is the time limit. It allows for several rounds of an election.
const abstentionInFetchTimeouts = 5

// emptyVoter is the state of a voter that has started with an empty log, and has not caught up yet.
type emptyVoter struct {
	abstainsUntil time.Time // zero until a candidate has shown that the quorum has a history
}

// observeCandidate begins or ends the abstention, before a request for a vote or a pre-vote is decided.
func (c *Core) observeCandidate(r *VoteRequest) {
	othersAreMajority := len(c.voters()) >= 3
	switch {
	case c.emptyVoter == nil:
	case c.reachedFirstHW() || !c.isStaticVoter() || !othersAreMajority:
		c.emptyVoter = nil
	case r.End > 0 && c.emptyVoter.abstainsUntil.IsZero():
		wait := abstentionInFetchTimeouts * c.cfg.FetchTimeout
		c.emptyVoter.abstainsUntil = c.now.Add(wait)
		c.info("this voter has started with an empty log, so it leaves the election to the others for %v", wait)
	}
}

// abstains reports whether a vote is withheld. An empty candidate is refused even after the time limit.
func (c *Core) abstains(r *VoteRequest) bool {
	if c.emptyVoter == nil || c.emptyVoter.abstainsUntil.IsZero() {
		return false
	}
	return r.End == 0 || c.now.Before(c.emptyVoter.abstainsUntil)
}
