package health

import "time"

const (
	// A consumer is stuck if a record has waited for maxRecordWait, and its offset has stood still for
	// maxStandstill. The latter exceeds Kafka Connect's default interval between commits.
	maxRecordWait = 5 * time.Minute
	maxStandstill = 90 * time.Second

	// A group without members is abandoned this long after its last commit.
	abandonedAfter = 24 * time.Hour
	// Such a group has left a topic if it has gone on committing in others for this long.
	leftAfter = time.Hour

	// nearLossShare is how much of a topic's retention a consumer's lag may use.
	nearLossShare = 0.8
	// maxTrailingMarkers is how many transaction markers are expected after the last record. A consumer that
	// has read everything need not commit past them. Once they are deleted, nothing shows what they were.
	maxTrailingMarkers = 3
)

// Retention says when a topic deletes records. A limit that is not positive is absent or unknown.
type Retention struct {
	Ms, Bytes    int64
	OnlyCompacts bool
}

// Group is a group of any type, with its committed offsets.
type Group struct {
	Name    string
	IsShare bool
	// Standalone says that the group has never had members: its consumers choose their own partitions.
	Standalone bool
	HasMembers bool
	Positions  []Position
	Shortened  bool // Shorten has dropped some positions.
}

// Shorten keeps only the first position in each state.
func (g *Group) Shorten() {
	var kept []Position
	seen := map[Name]bool{}
	for _, p := range g.Positions {
		if state := g.State(&p); !seen[state] {
			seen[state] = true
			kept = append(kept, p)
		}
	}
	g.Shortened = g.Shortened || len(kept) < len(g.Positions)
	g.Positions = kept
}

// Position is a group's committed offset in one partition.
type Position struct {
	PartitionID
	Retention
	Assigned              bool // Some member has a partition of this topic.
	Committed, Start, End int64
	UnreadBytes           int64 // an estimate; 0 if unknown
	MayHaveMarkers        bool  // The cluster may have transactions.
	Mirrored              bool  // The topic is a read-only copy, to which a tool copies offsets too.
	// Age is that of the next record to consume. It is 0 if there is none, and negative if it is unknown.
	Age     time.Duration
	History *CommitHistory // nil for a share group, and if the coordinator does not tell
}

// CommitHistory is what a coordinator remembers about an offset.
type CommitHistory struct {
	SinceCommit, SinceChange time.Duration
	Repeated                 bool // It was committed more than once, so not just set by a tool.
}

// InUse returns the positions in the topics that the group still reads. Offsets outlive their consumers by
// days, so the others are no sign of trouble.
func (g *Group) InUse() (inUse []Position) {
	sinceAnyCommit, sinceCommitIn := abandonedAfter, map[string]time.Duration{}
	for _, p := range g.Positions {
		if p.History == nil {
			continue
		}
		sinceAnyCommit = min(sinceAnyCommit, p.History.SinceCommit)
		if since, known := sinceCommitIn[p.Topic]; !known || p.History.SinceCommit < since {
			sinceCommitIn[p.Topic] = p.History.SinceCommit
		}
	}
	for _, p := range g.Positions {
		since, known := sinceCommitIn[p.Topic]
		isRecent := known && since < min(abandonedAfter, sinceAnyCommit+leftAfter)
		if p.Assigned || !g.HasMembers && isRecent {
			inUse = append(inUse, p)
		}
	}
	return inUse
}

// State returns the worst that holds for a position in use: ConsumerLostRecords, ConsumerNearLoss,
// ConsumerStuck, or "".
func (g *Group) State(p *Position) Name {
	switch {
	case p.lost() > 0:
		return ConsumerLostRecords
	case p.nearsTimeLimit() || p.nearsSizeLimit():
		return ConsumerNearLoss
	case p.Age < maxRecordWait:
		return ""
	case p.History != nil && p.History.SinceChange < maxStandstill: // It is catching up.
		return ""
	case p.Mirrored && !g.HasMembers: // Only the source knows whether its consumers run.
		return ""
	case g.HasMembers, g.Standalone && p.History != nil && p.History.Repeated:
		return ConsumerStuck
	case p.History != nil && p.History.SinceCommit < maxStandstill: // Somebody repeats the same offset.
		return ConsumerStuck
	}
	return "" // Its consumers have been stopped.
}

// lost counts the offsets that were deleted before the group had committed them.
func (p *Position) lost() int64 {
	deleted := max(0, p.Start-p.Committed)
	if p.OnlyCompacts || p.MayHaveMarkers && deleted <= maxTrailingMarkers {
		return 0
	}
	return deleted
}

func (p *Position) nearsTimeLimit() bool { return p.nears(p.Ms, p.Age.Milliseconds()) }
func (p *Position) nearsSizeLimit() bool { return p.Age != 0 && p.nears(p.Bytes, p.UnreadBytes) }

func (r Retention) nears(limit, used int64) bool {
	return !r.OnlyCompacts && limit > 0 && float64(used) >= nearLossShare*float64(limit)
}
