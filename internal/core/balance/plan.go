package balance

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/ident"
)

// DefaultMaxDiskPercent is the default of Goals.MaxDiskPercent.
const DefaultMaxDiskPercent = 85

// Goals says what a plan is to achieve.
type Goals struct {
	// MaxDiskPercent is how full a move may make a disk, unless it is harmless. Fuller brokers are relieved.
	MaxDiskPercent int
	// Remove, if not empty, names brokers to drain, and confines the plan to their replicas.
	Remove []NodeID
	// Factors, if not empty, holds new replication factors by topic, and confines the plan to reaching them.
	Factors map[string]int
}

// ChangesFactor reports whether the partition has yet to reach a factor in g.Factors.
func (g *Goals) ChangesFactor(p *Partition) bool {
	factor := g.Factors[p.ID.Topic]
	return factor > 0 && (len(p.Replicas) != factor || p.Reassigning())
}

// Reason is a set of goals that a move serves.
type Reason uint16

// The reasons, from the most urgent.
const (
	Rebuild Reason = 1 << iota
	Drain
	RackSpread
	FullDisk
	EvenTopic
	EvenReplicas
	EvenBytes
	EvenLeaders
	ChangeFactor
)

func (r Reason) String() string {
	var words []string
	for i, word := range []string{
		"rebuild a replica of a failed disk", "drain a broker", "spread over racks", "relieve a full disk",
		"even out the topic", "even out replicas", "even out bytes", "even out leaders",
		"change the replication factor",
	} {
		if r&(1<<i) != 0 {
			words = append(words, word)
		}
	}
	return strings.Join(words, ", ")
}

// Move gives a partition other replicas, or another preferred leader. It replaces several replicas at once if
// need be, because the controller refuses a target that keeps a cordoned broker.
type Move struct {
	ID       ident.TopicPartition
	From, To []NodeID
	Size     int64 // of one replica
	Reason   Reason
	Hazards  []string // the harm that the copy can do

	overLimit bool // it may pass Goals.MaxDiskPercent, because the plan has found that harmless
}

// Added returns the brokers that have to copy the partition.
func (m *Move) Added() []NodeID { return without(m.To, m.From) }

// Blocked is a partition that cannot be moved.
type Blocked struct {
	ID  ident.TopicPartition
	Why string
}

// Load is what a broker holds.
type Load struct {
	Replicas, Leaders int // Leaders counts preferred leaders
	Bytes             int64
}

// BrokerLoad is a broker's load once the moves in flight have ended, without and with the plan.
type BrokerLoad struct {
	Broker
	Before, After Load
	// Overfull means that the plan leaves it above Goals.MaxDiskPercent, or that one of its several disks is
	// above that. A plan does not know which disk a replica is on.
	Overfull bool
}

// Plan is a list of independent moves.
type Plan struct {
	Moves   []Move // the most urgent first
	Blocked []Blocked
	Brokers []BrokerLoad
	// Notes are sentences on what the plan assumes, and on what it leaves uneven and why.
	Notes []string
	// Resumed counts the moves in flight that an Executor started. They are neither in Moves nor in Blocked.
	Resumed int
}

// CopyTotals returns how many replicas the plan copies, and their bytes.
func (p *Plan) CopyTotals() (replicas int, bytes int64) {
	for i := range p.Moves {
		n := len(p.Moves[i].Added())
		replicas, bytes = replicas+n, bytes+int64(n)*p.Moves[i].Size
	}
	return replicas, bytes
}

// NewPlan plans on the state that the cluster will have after the reassignments in flight.
func NewPlan(c *Cluster, goals Goals) Plan { return planExcept(c, goals, CommandOwner, nil, nil) }

// planExcept is NewPlan with some partitions blocked for the given reasons, and with the bytes that each
// broker is about to free.
func planExcept(
	c *Cluster, goals Goals, owner Owner, excluded map[ident.TopicPartition]string, freeing map[NodeID]int64,
) Plan {
	l := newLayout(c, goals)
	var plan Plan
	for _, b := range l.brokers {
		b.freeing = freeing[b.ID]
		plan.Brokers = append(plan.Brokers, BrokerLoad{Broker: b.Broker, Before: b.Load})
	}
	for _, p := range l.parts {
		if c.marksMove(owner, p.Partition) {
			plan.Resumed++
			continue
		}
		if len(goals.Remove) > 0 && !slices.ContainsFunc(p.Replicas, l.removes) {
			continue
		}
		if len(goals.Factors) > 0 && !goals.ChangesFactor(p.Partition) {
			continue
		}
		p.blocked = excluded[p.ID]
		if p.blocked == "" {
			p.blocked = l.obstacle(p)
		}
		p.movable = p.blocked == ""
	}
	if len(goals.Factors) > 0 {
		l.changeFactors()
		l.report(&plan)
		return plan
	}
	l.drain()
	l.rebuild()
	l.improve()
	l.evenOutLeaders()
	l.report(&plan)
	plan.Notes = l.notes()
	plan.Blocked = append(plan.Blocked, l.withheld()...)
	slices.SortFunc(plan.Blocked, func(a, b Blocked) int { return a.ID.Compare(b.ID) })
	return plan
}

// improve pursues the goals after the drain that may copy replicas.
func (l *layout) improve() {
	if len(l.goals.Remove) > 0 {
		l.evenOutCounts()
		return
	}
	l.repairRacks()
	l.relieveDisks()
	l.evenOutCounts()
	for again := true; again; { // An exchange changes which moves the racks allow.
		again = l.evenOutBytes() && l.evenOutCounts()
	}
}

// withheld returns the partitions that stay only because of their copyHazards. It finds them by
// planning further without that rule, so the layout is of no use afterwards.
func (l *layout) withheld() (blocked []Blocked) {
	var staying []*part
	for _, p := range l.parts {
		if p.movable && p.drainOnly && !p.copies() {
			p.drainOnly, staying = false, append(staying, p)
		}
	}
	if len(staying) > 0 {
		l.improve()
	}
	for _, p := range staying {
		if p.copies() {
			blocked = append(blocked, Blocked{p.ID, strings.Join(p.copyHazards(), ", and ")})
		}
	}
	return blocked
}

func (l *layout) removes(id NodeID) bool { return slices.Contains(l.goals.Remove, id) }

// obstacle says why the partition must stay as it is, or nothing.
func (l *layout) obstacle(p *part) string {
	if p.Reassigning() {
		return "a reassignment is in progress"
	}
	if leader := l.byID[p.Leader]; leader == nil || leader.Down {
		return "it has no running leader to copy from"
	}
	if len(l.goals.Factors) > 0 {
		return "" // changeFactor checks the replicas that stay.
	}
	// Older controllers end a reassignment only when all its replicas are in sync. Only a drain or a rebuild is
	// worth that.
	if !slices.ContainsFunc(p.at, (*broker).drains) && !l.rebuilds(p) {
		for _, b := range p.at {
			if b.Down {
				return fmt.Sprintf("its replica on broker %d is down", b.ID)
			}
			if slices.Contains(p.NoLog, b.ID) && !slices.Contains(p.ISR, b.ID) {
				return fmt.Sprintf("broker %d has no replica of the partition in an online log directory", b.ID)
			}
		}
	}
	return ""
}

func (l *layout) report(plan *Plan) {
	for i, b := range l.brokers {
		room, _ := b.Broker.room(l.goals.MaxDiskPercent)
		plan.Brokers[i].After = b.Load
		plan.Brokers[i].Overfull = b.overfull() || len(b.Disks) > 1 && room < 0
	}
	for _, p := range l.parts {
		if p.blocked != "" {
			plan.Blocked = append(plan.Blocked, Blocked{p.ID, p.blocked})
		}
		if slices.Equal(p.at, p.origin) {
			continue
		}
		m := Move{ID: p.ID, From: p.Replicas, Size: p.Size, Reason: p.reason, overLimit: p.overLimit}
		for _, b := range p.at {
			m.To = append(m.To, b.ID)
		}
		if p.copies() {
			m.Hazards = p.copyHazards()
		} else if m.Reason != ChangeFactor { // Later steps took the copies back.
			m.Reason = EvenLeaders
		}
		plan.Moves = append(plan.Moves, m)
	}
	slices.SortFunc(plan.Moves, func(a, b Move) int {
		if x, y := a.Reason&-a.Reason, b.Reason&-b.Reason; x != y { // the most urgent reason of each
			return int(x) - int(y)
		}
		return a.ID.Compare(b.ID)
	})
}
