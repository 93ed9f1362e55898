package kraft

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/format/kerr"
)

// Core is one replica of the quorum. It is not safe for concurrent use.
type Core struct {
	cfg          Config
	rng          *rand.Rand
	log          Log
	syncedEnd    Offset // The log is durable below this offset.
	voterHistory voterHistory
	hw           Offset // The high watermark, or NoOffset until one is known. It never decreases.
	firstHW      Offset // The first high watermark that a leader reported in this run, or NoOffset.

	caughtUpAt    time.Time // When the latest fetch that reached the leader's high watermark was sent.
	leaderHeardAt time.Time // When a leader last answered a fetch.

	committedBatchVerified bool // A leader has shown that it has Config.CommittedBeforeRestart.

	emptyVoter *emptyVoter // nil unless this node may have lost its log with its disk.

	role            Role
	epoch           Epoch
	leader          ID // NoID if the leader of this epoch is not known.
	leaderEndpoints []Endpoint
	votedFor        Key
	// lost is where the log ended before damage shortened it, or a later position. It is zero if the log
	// lacks nothing, and becomes zero once the records have been fetched again.
	lost          EpochEnd
	savedElection Election // The election state that Drain last asked the driver to store.
	shuttingDown  bool     // A Shutdown input has arrived.

	now time.Time

	// The comments below name the states in which a field is used.
	electionDeadline  time.Time    // Unattached, Prospective, Candidate, Resigned.
	fetchDeadline     time.Time    // Follower: when the leader counts as lost.
	fetchedFromLeader bool         // Follower: a fetch has succeeded, and the leader still counts as alive.
	leaderSuspected   bool         // Follower, Prospective: the leader resigned or seems to have died.
	leaderUnreachable bool         // Follower: the latest request to the leader's address failed.
	votes             map[ID]bool  // Prospective, Candidate: the answers so far, true if granted.
	leaderState       *leaderState // Leader. It is nil in every other state.
	resignationAcks   map[ID]bool  // Resigned: the voters that need no further EndQuorumEpoch.
	successors        []Key        // Resigned: the preferred successors, best first.

	peers           map[ID]*peer
	routes          map[ID]route
	lastRequestID   uint64 // The id of the latest request that was sent. Ids only increase.
	inFlightFetchID uint64 // The request id of the Fetch or FetchSnapshot in flight, or 0.
	fetchSize       fetchSize
	keepAliveID     uint64 // The request id of the latest Fetch of sendKeepAlive.
	download        *snapshotDownload

	pipeline       *pipeline // Follower: nil while it makes ordinary fetches, one at a time.
	nextPipelineAt time.Time // When the backoff after an aborted pipeline ends.
	roundTrips     roundTrips
	activity       logActivity

	nextContact               int        // The index into contacts() of the next one to ask for the leader.
	lastFailedFetchEndpoint   Endpoint   // Where the latest Fetch went, if it failed.
	otherClusterContacts      []Endpoint // The controllers that have another cluster id.
	lastOtherClusterContactAt time.Time  // When otherClusterContacts last grew.
	lastWarning               string
	staticVotersComparedEpoch Epoch // The last epoch that warnIfStaticVotersDiffer has checked.

	membership membership
	wasVoter   bool // In this run, the node was caught up and in a committed voter set.

	effects Effects
}

// New returns a replica that starts from the state on disk. Its first Drain returns the election state even
// if that has not changed, so that the quorum-state file exists from then on.
func New(cfg Config, disk DiskState, now time.Time) (*Core, error) {
	c := &Core{
		cfg: cfg, rng: rand.New(rand.NewPCG(cfg.Seed, uint64(uint32(cfg.Self.ID)))), log: disk.Log,
		syncedEnd:    disk.Log.End,
		voterHistory: voterHistory{static: cfg.StaticVoters}, hw: NoOffset, firstHW: NoOffset, now: now,
		peers: map[ID]*peer{}, votedFor: Key{ID: NoID}, leader: NoID, savedElection: Election{Epoch: -1},
		routes: map[ID]route{}, lost: disk.Election.Lost,
	}
	c.voterHistory.add(disk.Control)
	if s, ok := c.log.latestSnapshot(); ok {
		c.hw = s.Offset
	}
	if v := c.voterIDs(); len(v) == 0 && len(cfg.BootstrapServers) == 0 {
		return nil, fmt.Errorf("cannot find the quorum: no voters are configured or recorded in the log, and there are no bootstrap servers")
	}
	if err := c.checkStaticVoters(disk.Election.Voters); err != nil {
		return nil, err
	}
	c.nextContact = c.rng.IntN(1 << 16)
	c.enterInitialState(disk.Election)
	if c.log.End == 0 && c.votedFor.ID == NoID {
		c.emptyVoter = &emptyVoter{}
	}
	if c.lacksRecords() {
		c.warn("damage has shortened this node's log; until a leader has restored it, the node cannot lead, and votes only for a node that has the lost records")
	}
	return c, nil
}

// enterInitialState chooses the state after a start from the stored election state.
func (c *Core) enterInitialState(e Election) {
	c.epoch, c.leader, c.votedFor = e.Epoch, e.Leader, e.Voted
	if last := c.log.LastEpoch(); last > c.epoch {
		c.epoch, c.leader, c.votedFor = last, NoID, Key{ID: NoID}
	}
	c.role = Unattached
	c.electionDeadline = c.randomElectionDeadline()
	endpoints := c.endpointsOf(c.leader)
	switch {
	case !c.isVoter():
		if len(endpoints) > 0 && c.leader != c.cfg.Self.ID {
			c.role, c.leaderEndpoints, c.fetchDeadline = Follower, endpoints, c.now.Add(c.cfg.FetchTimeout)
		}
	case c.isBootstrappingAlone():
		c.electionDeadline = c.now.Add(c.cfg.FetchTimeout)
	case len(c.voters()) == 1:
		// No other voter exists that could have a longer log or lead, so the election starts at once.
		c.electionDeadline = c.now
	case c.leader == c.cfg.Self.ID:
		// A leader must not resume its epoch (KAFKA-10527), because its log may have lost an unsynced tail.
		c.role, c.resignationAcks = Resigned, map[ID]bool{}
	case c.leader == NoID && c.votedFor.ID == c.cfg.Self.ID && !c.lacksRecords() &&
		voterMatches(&Voter{ReplicaKey: c.votedFor}, c.cfg.Self):
		c.role, c.votes = Candidate, map[ID]bool{c.cfg.Self.ID: true}
	case len(endpoints) > 0:
		c.role, c.leaderEndpoints, c.fetchDeadline = Follower, endpoints, c.now.Add(c.cfg.FetchTimeout)
	}
}

// Step processes one input. A nil input only advances the time.
func (c *Core) Step(now time.Time, in Input) {
	c.now = now
	if c.effects.Fatal != nil {
		return
	}
	bootstrapping, epoch := c.isBootstrappingAlone(), c.epoch
	switch in := in.(type) {
	case nil:
	case IncomingRequest:
		c.onRequest(in)
	case IncomingResponse:
		c.onResponse(in)
	case RequestFailed:
		c.onFailure(in)
	case LogSynced:
		c.syncedEnd = max(c.syncedEnd, min(in.End, c.log.End))
	case DiskWaited:
		c.onDiskWaited(in.Duration)
	case SnapshotInstalled:
		c.onSnapshotInstalled(in)
	case SnapshotTaken:
		c.log.addSnapshot(in.ID)
	case LogTrimmed:
		c.log.trim(in.Start)
		c.voterHistory.trim(in.Start)
	case CommittedBatchVerified:
		c.committedBatchVerified = true
	case Resign:
		if c.role == Leader && c.epoch == in.Epoch {
			c.becomeResigned("the node was asked to resign")
		}
	case Withdraw:
		c.onWithdraw(in)
	case Shutdown:
		c.shuttingDown = true
		if c.role == Leader {
			c.becomeResigned("the node is shutting down")
		}
	}
	if bootstrapping && (c.epoch > epoch || c.role == Follower) {
		c.stopBecauseOfRivalQuorum(c.epoch)
		return
	}
	c.poll()
}

func (c *Core) onRequest(in IncomingRequest) {
	switch r := in.Body.(type) {
	case *VoteRequest:
		c.onVote(in, r)
	case *BeginQuorumEpochRequest:
		c.onBeginQuorumEpoch(in, r)
	case *EndQuorumEpochRequest:
		c.onEndQuorumEpoch(in, r)
	case *FetchRequest:
		c.onFetch(in, r)
	case *FetchSnapshotRequest:
		c.onFetchSnapshot(in, r)
	case DescribeRequest:
		c.onDescribe(in)
	case *AddVoterRequest:
		c.onAddVoter(in, r)
	case *RemoveVoterRequest:
		c.onRemoveVoter(in, r)
	case *UpdateVoterRequest:
		c.onUpdateVoter(in, r)
	case ReadRequest:
		c.onRead(in)
	case TransferRequest:
		c.onLeadershipTransfer(in, r)
	case VersionsRequest:
		c.reply(in, &VersionsResponse{Max: MaxKRaftVersion})
	}
}

func (c *Core) onResponse(in IncomingResponse) {
	if i := c.pipeline.indexOf(in.RequestID); i >= 0 {
		c.onPipelinedResponse(i, in.Body)
		return
	}
	p := c.peerByRequestID(in.RequestID)
	if p == nil {
		return // The request belongs to an earlier state, or has timed out.
	}
	p.requestID = 0
	if c.inFlightFetchID == in.RequestID {
		c.inFlightFetchID = 0
		c.adaptFetchSize(p, in.Body)
	}
	switch r := in.Body.(type) {
	case *VoteResponse:
		c.onVoteResponse(p, r)
	case *BeginQuorumEpochResponse:
		c.onBeginQuorumEpochResponse(p, in.RequestID, r)
	case *EndQuorumEpochResponse:
		c.onEndQuorumEpochResponse(p, r)
	case *FetchResponse:
		if in.RequestID == c.keepAliveID {
			c.onKeepAliveResponse(p, r)
		} else {
			c.onFetchResponse(p, r)
		}
	case *FetchSnapshotResponse:
		c.onSnapshotResponse(p, r)
	case *VoterResponse:
		c.onVoterResponse(p, r)
	case *VersionsResponse:
		if c.role == Leader {
			c.onVersionsResponse(r)
		} else if r.TopLevelError == kerr.None {
			c.onOldVoterAlive(p)
		}
	}
}

func (c *Core) onFailure(in RequestFailed) {
	if i := c.pipeline.indexOf(in.RequestID); i >= 0 {
		c.onPipelinedFailure(i)
		return
	}
	p := c.peerByRequestID(in.RequestID)
	if p == nil {
		return
	}
	if in.Unsupported && c.role == Prospective {
		// The peer does not support pre-votes, as during a rolling upgrade. Only a real election can then find a
		// leader.
		c.becomeCandidate()
		return
	}
	c.abandonRequest(p)
	if in.ConnectionRefused {
		c.onConnectionRefused(p)
	}
	if in.Unsupported && p.id == membershipPeerID {
		c.onVoterResponse(p, &VoterResponse{Error: kerr.UnsupportedVersion})
	}
}

// poll acts on expired timers and on what the latest input changed, until the state is stable. A sole voter
// goes from Unattached to Leader in one call.
func (c *Core) poll() {
	c.expireRequests()
	c.warnIfVoterCannotVote()
	c.wasVoter = c.wasVoter || c.isVoter() && c.reachedFirstHW() && c.votersCommitted()
	for range numRoles {
		role, epoch := c.role, c.epoch
		switch c.role {
		case Unattached:
			c.pollUnattached()
		case Prospective:
			c.pollProspective()
		case Candidate:
			c.pollCandidate()
		case Leader:
			c.pollLeader()
		case Follower:
			c.pollFollower()
		case Resigned:
			c.pollResigned()
		case numRoles: // This is not a state.
		}
		if role == c.role && epoch == c.epoch || c.effects.Fatal != nil {
			break
		}
	}
}

// Drain returns what the driver has to do next. Call it repeatedly until the Effects are empty or Fatal is
// set. Once Fatal is set, every later call returns it too.
func (c *Core) Drain() Effects {
	if c.role == Leader {
		c.advanceLeader()
	}
	if e := c.electionState(); !sameElection(e, c.savedElection) {
		e.Voters = c.voterIDs()
		c.savedElection = e
		c.effects.Election = new(e)
	}
	out := c.effects
	c.effects = Effects{Fatal: out.Fatal}
	return out
}

// electionState leaves out Election.Voters, which would cost an allocation in every Drain.
func (c *Core) electionState() Election {
	e := Election{Epoch: c.epoch, Leader: c.leader, Voted: c.votedFor, Version: c.voterHistory.kraftVersion()}
	e.Lost = c.lost
	if e.Leader == c.cfg.Self.ID {
		e.Voted = Key{ID: NoID} // A leader's own vote is implied, and Apache Kafka does not store it.
	}
	return e
}

func sameElection(a, b Election) bool {
	return a.Epoch == b.Epoch && a.Leader == b.Leader && a.Voted == b.Voted && a.Lost == b.Lost
}

// Deadline returns the time by which Step must be called again, or the zero time if no timer is running.
func (c *Core) Deadline() time.Time {
	var next time.Time
	consider := func(t time.Time) {
		if t.After(c.now) && (next.IsZero() || t.Before(next)) {
			next = t
		}
	}
	for _, p := range c.peers {
		consider(p.busyUntil)
	}
	switch c.role {
	case Follower:
		consider(c.fetchDeadline)
		if c.awaitsSync() {
			consider(c.keepAliveAt())
		}
		if p := c.pipeline; p != nil && p.isBlocked() {
			consider(p.stallAt)
		}
		if p := c.pipeline; p != nil && len(p.inFlight) > 0 {
			consider(p.inFlight[0].deadline)
		}
	case Leader:
		consider(c.leaderState.nextBeginQuorumEpochAt)
		consider(c.leaderState.checkQuorumDeadline)
		if c.leaderState.voterChange != nil {
			consider(c.leaderState.voterChange.deadline)
		}
		if c.leaderState.transfer != nil {
			consider(c.leaderState.transfer.deadline)
		}
		for i := range c.leaderState.parkedFetches {
			consider(c.leaderState.parkedFetches[i].deadline)
			consider(c.leaderState.parkedFetches[i].noticeAt)
		}
	default:
		consider(c.electionDeadline)
	}
	return next
}

// ShutdownComplete reports whether a graceful shutdown may finish. Only a leader has to wait, until it has
// resigned and the other voters know that.
func (c *Core) ShutdownComplete() bool {
	if c.role != Resigned {
		return c.role != Leader
	}
	return !slices.ContainsFunc(c.voters(), func(v Voter) bool {
		return v.ID != c.cfg.Self.ID && !c.resignationAcks[v.ID]
	})
}

// State is the part of a replica's state that its driver may read.
type State struct {
	Role               Role
	Observer           bool
	Epoch              Epoch
	Leader             ID
	LeaderEndpoints    []Endpoint
	Voted              Key
	HighWatermark      Offset
	Version            int16  // kraft.version
	EpochStart         Offset // Leader: the offset of its LeaderChange record.
	CommittedInEpoch   bool   // Leader: it has committed a record of its epoch.
	Transferring       bool   // Leader: a transfer is in progress, so appends are refused.
	InSync             bool   // A leader with CommittedInEpoch, or a caught-up follower of a live leader.
	FirstHighWatermark Offset // The first high watermark from a leader in this run, or NoOffset.
	Log                Log    // It shares memory with the Core and must not be changed.
}

// State returns the replica's current state.
func (c *Core) State() State {
	s := State{
		Role: c.role, Observer: !c.isVoter(), Epoch: c.epoch, Leader: c.leader, LeaderEndpoints: c.leaderEndpoints,
		Voted: c.votedFor, HighWatermark: c.hw, FirstHighWatermark: c.firstHW,
		Version: c.voterHistory.kraftVersion(),
		Log:     c.log,
	}
	if l := c.leaderState; l != nil {
		s.EpochStart, s.CommittedInEpoch, s.Transferring = l.epochStart, l.committedInEpoch, l.transfer != nil
	}
	s.InSync = s.CommittedInEpoch || c.fetchedFromLeader && c.reachedFirstHW()
	return s
}

// CaughtUpAt returns when this node sent the latest fetch that brought it up to its leader's high watermark.
func (c *Core) CaughtUpAt() time.Time { return c.caughtUpAt }

// LeaderHeardAt returns when a leader last answered a fetch of this node, or the zero time.
func (c *Core) LeaderHeardAt() time.Time { return c.leaderHeardAt }

// Voters returns the voter set that is in force. The caller must not change it.
func (c *Core) Voters() []Voter { return c.voters() }

// VotersAndVersionAt returns the voter set and the kraft.version for a snapshot that ends at end.
func (c *Core) VotersAndVersionAt(end Offset) ([]Voter, int16) { return c.voterHistory.asOf(end) }

func (c *Core) voters() []Voter {
	v, _ := c.voterHistory.latestVoters()
	return v
}

func (c *Core) voterIDs() []ID {
	var ids []ID
	for _, v := range c.voters() {
		ids = append(ids, v.ID)
	}
	return ids
}

func (c *Core) isVoter() bool { return c.cfg.CanVote && findVoter(c.voters(), c.cfg.Self) != nil }

// InVoterSet reports whether this node is in the voter set, so that a leader counts its fetches toward the
// high watermark. Unlike isVoter, it is also true for a voter that was restarted without the controller role.
// Such a node cannot vote, but must still sync what it fetches.
func (c *Core) InVoterSet() bool { return findVoter(c.voters(), c.cfg.Self) != nil }

func (c *Core) endpointsOf(id ID) []Endpoint {
	if v := voterByID(c.voters(), id); v != nil && id != NoID {
		return v.Endpoints
	}
	return nil
}

func (c *Core) fatal(format string, args ...any) {
	if c.effects.Fatal == nil {
		c.effects.Fatal = fmt.Errorf("node %d in epoch %d: "+format,
			append([]any{c.cfg.Self.ID, c.epoch}, args...)...)
	}
}

// info adds a message for the driver to log.
func (c *Core) info(format string, args ...any) {
	c.effects.InfoMessages = append(c.effects.InfoMessages, fmt.Sprintf(format, args...))
}

// warn adds a warning for the driver to log, unless it repeats the previous warning.
func (c *Core) warn(format string, args ...any) {
	if message := fmt.Sprintf(format, args...); message != c.lastWarning {
		c.lastWarning = message
		c.effects.Warnings = append(c.effects.Warnings, message)
	}
}

func (c *Core) reply(in IncomingRequest, body Response) {
	c.effects.Replies = append(c.effects.Replies, Reply{in.RequestID, body})
}

// responseStatus returns the Status for a response: the code, and this node's view of the epoch and the
// leader.
func (c *Core) responseStatus(in IncomingRequest, code kerr.Code) Status {
	s := Status{Error: code, Leader: c.leader, Epoch: c.epoch}
	listener := in.Listener
	if listener == "" {
		listener = c.cfg.Listener
	}
	endpoints := c.leaderEndpoints
	if c.leader == c.cfg.Self.ID {
		endpoints = c.cfg.Endpoints
	}
	if e, ok := endpointOf(endpoints, listener); ok {
		s.Endpoints = []Endpoint{e}
	} else if e, ok := endpointOf(c.endpointsOf(c.leader), listener); ok {
		s.Endpoints = []Endpoint{e}
	}
	return s
}
