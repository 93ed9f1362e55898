package zab

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
)

// finalizeWait is how long a server that has a quorum for its vote waits for a better one.
const finalizeWait = 200 * time.Millisecond

// election is the state of a server that is looking for a leader.
type election struct {
	*Node
	latest     map[ServerID]jute.Notification // from each voter
	lostLeader ServerID                       // its vote is not worth waiting for
	began      Time
	notBefore  Time // no decision before this, so that a role that fails at once is not retried in a loop
	interval   time.Duration
	resendAt   Time
	decideAt   Time // when finalizeWait ends; Never without a quorum

	failedToJoin bool // the last role ended before it served
	refused      bool // it ended because lostLeader's quorum port refused this server

	candidates map[ServerID]candidacy // for mayHaveLostMoreThan
}

// candidacy is the history with which a server was last known to lead, or to vote for itself.
type candidacy struct {
	vote    jute.Vote
	knownAt Time
}

// startElection gives up the present role.
func (n *Node) startElection(reason string) {
	previous := n.status
	refused := n.learner != nil && n.learner.refused
	candidates := map[ServerID]candidacy{}
	if n.learner != nil { // That leader's first answer in this election may be lost.
		candidates[previous.Leader] = candidacy{n.vote, n.now}
	}
	n.endRole(reason, func() {
		e := &election{Node: n, lostLeader: previous.Leader, began: n.now, refused: refused, candidates: candidates}
		if previous.Phase == Discovery || previous.Phase == Synchronization {
			e.notBefore, e.failedToJoin = n.now+n.cfg.MinResend, true
		}
		n.election = e
		e.beginRound()
	})
}

func (e *election) beginRound() {
	e.round++
	e.latest = map[ServerID]jute.Notification{}
	e.interval, e.resendAt = e.cfg.MinResend, e.now+e.cfg.MinResend
	e.changeVote(e.ownVote())
	e.tally()
}

// ownVote returns the vote that a server begins each round with.
func (n *Node) ownVote() jute.Vote {
	switch {
	case !n.active.IsVoter(n.cfg.ID):
		return jute.Vote{Leader: math.MinInt64, Zxid: math.MinInt64, Epoch: math.MinInt64}
	case n.blank || n.portClosed:
		return jute.Vote{Leader: n.cfg.ID, Zxid: -1} // The others ignore it.
	}
	return n.ownHistory()
}

func (n *Node) ownHistory() jute.Vote {
	return jute.Vote{Leader: n.cfg.ID, Zxid: n.lastZxid(), Epoch: n.currentEpoch}
}

func compareHistories(a, b jute.Vote) int {
	return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Zxid, b.Zxid))
}

// prefers orders votes by epoch, zxid and id. A server without weight loses to any other.
func (n *Node) prefers(a, b jute.Vote) bool {
	if !n.active.canLead(a.Leader) || a.Zxid < 0 {
		return false
	}
	return !n.active.canLead(b.Leader) || cmp.Or(compareHistories(a, b), cmp.Compare(a.Leader, b.Leader)) > 0
}

func (n *Node) notify(to ...ServerID) {
	m := jute.Notification{State: n.status.State, Vote: n.vote, Round: n.round, Config: n.active.Text()}
	for _, id := range to {
		n.net.Notify(id, m)
	}
}

func (e *election) changeVote(v jute.Vote) {
	e.vote, e.decideAt = v, Never
	e.notify(e.otherVoters()...)
}

// beginBroadcast starts service, and tells those who were looking so that they need not ask again.
func (n *Node) beginBroadcast() {
	n.vote.Epoch = n.currentEpoch // Apache's servers join only a quorum whose votes name one epoch.
	n.notify(slices.Sorted(maps.Keys(n.seekers))...)
	n.enterPhase(Broadcast)
}

// Notified handles an election message.
func (n *Node) Notified(now Time, from ServerID, m jute.Notification) {
	n.now = now
	if _, member := n.lastSeen().Member(from); member && m.State == jute.Looking {
		n.seekers[from] = m.Vote
	}
	theirs := n.senderMembership(from, m.Config)
	switch {
	case n.election != nil:
		n.election.onNotification(from, m, theirs)
	case n.status.State == jute.Looking || m.State != jute.Looking:
	case n.leader != nil && n.leader.step == stepConnected && m.Round >= n.round && n.prefers(m.Vote, n.vote):
		n.startElection("a better candidate appeared before a quorum connected")
	default:
		n.notify(from)
	}
}

// senderMembership returns the membership in a notification, or our own if that one is of no use.
func (n *Node) senderMembership(from ServerID, text string) *Membership {
	if text == "" || text == n.active.Text() {
		return n.active
	}
	theirs, err := n.cfg.ParseMembership(text)
	if err != nil {
		n.warnf("server %d sent an invalid configuration: %v", from, err)
		return n.active
	}
	sameRole := func(a, b Member) bool { return a.ID == b.ID && a.Observer == b.Observer }
	if theirs.Version == n.active.Version && !slices.EqualFunc(theirs.Members, n.active.Members, sameRole) {
		n.warnf("server %d has a different server list: %q", from, theirs.Lines)
	}
	if !n.cfg.Reconfig {
		return n.active
	}
	return theirs
}

func (e *election) onNotification(from ServerID, m jute.Notification, theirs *Membership) {
	if theirs.Version > e.active.Version {
		e.activate(theirs)
		e.beginRound()
		if e.election != e {
			return
		}
	}
	if m.State == jute.Looking {
		if behind := e.considerVote(from, m); behind || theirs.Version < e.active.Version {
			e.notify(from)
		}
	}
	if e.isVoter(from) {
		e.latest[from] = m
		delete(e.candidates, from)
		if m.Vote.Leader == from {
			e.candidates[from] = candidacy{m.Vote, e.now}
		}
		e.tally()
	}
}

// considerVote adopts a later round or a better vote. It reports whether the sender should hear ours.
func (e *election) considerVote(from ServerID, m jute.Notification) (senderIsBehind bool) {
	switch {
	case m.Round == 0: // Rounds begin at 1, so this is a tool that asks for the state.
		return true
	case e.blank || m.Vote.Zxid == -1 || !e.isVoter(from):
	case e.prefers(m.Vote, e.ownVote()) && e.mayLoseStandaloneData(m.Vote):
	case e.portClosed && (m.Vote.Leader == e.cfg.ID || compareHistories(m.Vote, e.ownHistory()) < 0):
	case m.Round > e.round, e.vote.Zxid == -1 && e.prefers(m.Vote, e.vote): // Nobody joins an ignored round.
		e.round = m.Round
		if own := e.ownVote(); e.prefers(m.Vote, own) {
			e.changeVote(m.Vote)
		} else {
			e.changeVote(own)
		}
	case m.Round == e.round && e.prefers(m.Vote, e.vote):
		e.changeVote(m.Vote)
	default:
		// A repeated message gets no answer, or two servers that cannot agree would answer each other forever.
		return (m.Round < e.round || m.Vote != e.vote) && m != e.latest[from]
	}
	return false
}

func (e *election) agrees(id ServerID) bool {
	m, ok := e.latest[id]
	return id == e.cfg.ID || ok && m.Round == e.round && m.Vote == e.vote
}

func (e *election) hasQuorum() bool {
	return !e.blank && e.active.canLead(e.vote.Leader) && e.isQuorum(e.agrees)
}

// tally ends the election if there is a leader to join or the vote has won.
func (e *election) tally() {
	if e.now < e.notBefore {
		return
	}
	if m, ok := e.sittingLeader(); ok {
		e.decideAt = Never
		if !e.mayLoseStandaloneData(m.Vote) {
			e.round = m.Round
			e.assumeRole(m.Vote)
		}
		return
	}
	if !e.hasQuorum() || e.mayHaveLostMoreThan(e.vote) {
		e.decideAt = Never
		return
	}
	e.decideAt = min(e.decideAt, e.now+finalizeWait)
	awaited := func(id ServerID) bool {
		_, heard := e.latest[id]
		return !e.agrees(id) && (heard || id != e.lostLeader)
	}
	if e.now >= e.decideAt || !slices.ContainsFunc(e.otherVoters(), awaited) {
		e.assumeRole(e.vote)
	}
}

// sittingLeader finds a server that says it leads and has a quorum behind it.
func (e *election) sittingLeader() (jute.Notification, bool) {
	for _, leader := range e.otherVoters() {
		supports := func(id ServerID) bool {
			if id == e.cfg.ID {
				return e.countsItselfFor(leader)
			}
			return e.latest[id].State != jute.Looking && e.latest[id].Vote.Leader == leader
		}
		if m := e.latest[leader]; m.State == jute.Leading && supports(leader) && e.active.IsQuorum(supports) {
			return m, true
		}
	}
	return jute.Notification{}, false
}

// countsItselfFor reports whether this server would complete the quorum of a leader that may be waiting for
// it. It does once the others have had time to answer. After a failed attempt to join, it prefers a quorum
// for another candidate, because the lost leader's quorum port may be unreachable.
func (e *election) countsItselfFor(leader ServerID) bool {
	held := e.mostHeldBy(leader)
	switch {
	case e.now < e.began+e.cfg.MinResend, e.mayHaveLostMoreThan(held):
		return false
	case !e.failedToJoin:
		return true
	case leader == e.lostLeader:
		return !e.hasQuorum() || !e.mayPassOverLostLeader(e.vote)
	}
	return e.mayPassOverLostLeader(held)
}

// mostHeldBy returns the latest history that a leader can have. Until it serves, it repeats the vote with
// which it was looking. Once it serves, it names its own epoch, but still the zxid with which it was elected.
func (e *election) mostHeldBy(leader ServerID) jute.Vote {
	v := e.latest[leader].Vote
	mayServe := v != e.seekers[leader] && v.Epoch > v.Zxid.Epoch()
	if mayServe {
		v.Zxid = math.MaxInt64
	}
	return v
}

// mayHaveLostMoreThan reports whether this server was never synchronized, and another leads or votes for
// itself with a more recent history than candidate. This server's disk may have been replaced, so that one
// may have the only copy of a committed transaction.
//
// A running server repeats its vote, or answers this server's. One that has gone silent holds nobody back.
func (e *election) mayHaveLostMoreThan(candidate jute.Vote) bool {
	mayBeEmptied := e.currentEpoch == 0 && !e.endsInStandaloneData()
	return mayBeEmptied && slices.ContainsFunc(e.otherVoters(), func(id ServerID) bool {
		c, stands := e.candidates[id]
		isRunning := e.now-c.knownAt <= e.interval+e.cfg.InitTimeout
		return stands && isRunning && e.active.canLead(id) && compareHistories(c.vote, candidate) > 0
	})
}

// mayPassOverLostLeader reports whether this server may follow candidate instead of the leader that it has
// failed to join.
//
// A quorum without that leader holds every committed transaction, so what only the leader has was never
// committed. That is untrue if one of the quorum has lost its data. A more recent history is therefore given
// up only where Apache's servers do so, after refused connections, and only if nothing suggests such a loss:
// this server has been synchronized before, and it or the candidate knows the epoch of that history.
func (e *election) mayPassOverLostLeader(candidate jute.Vote) bool {
	lost, heard := e.latest[e.lostLeader]
	if !heard || compareHistories(candidate, lost.Vote) >= 0 {
		return true
	}
	knowsEpoch := max(e.acceptedEpoch, candidate.Epoch) >= lost.Vote.Epoch
	return e.refused && e.currentEpoch > 0 && knowsEpoch
}

// mayLoseStandaloneData guards a standalone server that is grown into an ensemble. If the new, empty
// servers elected a leader among themselves, following any of them would erase acknowledged writes.
//
// Only standalone servers write zxids of epoch 0, so such a zxid includes all lower ones. Any other zxid
// above ours does not tell whether its history began with our data. Only a server that has handed its data
// to the ensemble trusts it.
func (e *election) mayLoseStandaloneData(candidate jute.Vote) bool {
	last := e.lastZxid()
	includesOurs := candidate.Zxid == last ||
		candidate.Zxid > last && (candidate.Zxid.Epoch() == 0 || e.sharedStandaloneData())
	if !e.endsInStandaloneData() || includesOurs {
		return false
	}
	e.warnf("not following server %d: this server holds standalone data up to zxid %v, and the ensemble may have formed without it. "+
		"If the others lack that data, stop them, move their version-2 directories away and start them again. "+
		"To take their data instead, move this server's version-2 directories away and restart it", candidate.Leader, last)
	return true
}

// endsInStandaloneData reports whether a standalone server wrote the last transaction.
func (n *Node) endsInStandaloneData() bool {
	last := n.lastZxid()
	return last > 0 && (last.Epoch() == 0 || last == n.standaloneEnd)
}

// sharedStandaloneData reports whether a history that endsInStandaloneData has been synchronized with a
// leader, or as a leader with a quorum. acceptedEpoch does not tell: it rises before anything is copied.
func (n *Node) sharedStandaloneData() bool { return n.currentEpoch > n.lastZxid().Epoch() }

func (e *election) warnNoQuorum() {
	others, heard, advice := e.otherVoters(), slices.Sorted(maps.Keys(e.latest)), ""
	if slices.Equal(others, heard) {
		advice = "; this server's own messages may not reach them, or another server may have the same myid"
	}
	e.warnf("no quorum, so writes are refused: of the other voters %v, this server has heard from %v%s",
		others, heard, advice)
}

func (e *election) tick() {
	if e.now < min(e.resendAt, e.decideAt) {
		return
	}
	e.tally()
	if e.election != e || e.now < e.resendAt {
		return
	}
	if e.interval >= e.cfg.MaxResend {
		e.warnNoQuorum()
	}
	e.interval = min(2*e.interval, e.cfg.MaxResend)
	e.resendAt = e.now + e.interval
	e.notify(e.otherVoters()...)
}
