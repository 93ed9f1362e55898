package balance

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Side is the end of a copy that a throttle limits.
type Side int

// The sides, named as in the configuration keys.
const (
	LeaderSide Side = iota
	FollowerSide
)

// RateKey is the broker's key for the side's rate.
func (s Side) RateKey() string { return s.keyPrefix() + "rate" }

// ReplicasKey is the topic's key for the side's list of "partition:broker" entries.
func (s Side) ReplicasKey() string { return s.keyPrefix() + "replicas" }

func (s Side) keyPrefix() string {
	return [...]string{"leader", "follower"}[s] + ".replication.throttled."
}

// Kafka records no owner of a reassignment or a throttle, and Apache's brokers accept no topic keys of ours.
// So that a later run can tell its own from the operator's, the values carry marks. A mark is written in the
// same request as what it marks.
//
//   - The list entry 3:4 is ours if the list also has 1000000003:4, which names no partition that exists.
//   - A move of partition 3 is ours if the followers' list has 2000000003:N, where N is the checksum of its
//     old and new replicas. A mark outlives its move if a run is interrupted, and must fit no other move.
//   - A rate is ours if its last four digits are 9347.
//
// A list that is "*" takes no marks. Its moves are ours only for the Executor that started them.
//
// These are the numbers of the commands. A Loop has others, so that neither takes over the other's work.
//
// Lists are edited by entry, and a key is deleted with its last entries.
type marks struct {
	entry, move, end int // what is added to a partition's index; end is above all such sums
	rate             int64
}

// Owner says whose marks an Executor writes and heeds.
type Owner int

// The owners.
const (
	CommandOwner Owner = iota
	LoopOwner
)

var marksOf = [...]marks{
	CommandOwner: {entry: 1_000_000_000, move: 2_000_000_000, end: math.MaxInt32, rate: 9_347},
	LoopOwner:    {entry: 800_000_000, move: 900_000_000, end: 1_000_000_000, rate: 9_346},
}

const (
	rateModulus = 10_000

	// MinRate is the lowest throttle, in bytes per second.
	MinRate = rateModulus
)

// markedRate returns the highest rate with the mark that is at most rate.
func (o Owner) markedRate(rate int64) int64 {
	mark := marksOf[o].rate
	return (max(rate, MinRate)-mark)/rateModulus*rateModulus + mark
}

// IsForeignRate reports whether a rate is set, and not by this owner.
func (o Owner) IsForeignRate(rate int64) bool {
	return rate != 0 && rate%rateModulus != marksOf[o].rate
}

// IsManualThrottleRate reports whether a rate is set, and not by a command.
func IsManualThrottleRate(rate int64) bool { return CommandOwner.IsForeignRate(rate) }

func listEntry(mark int, partition int32, broker NodeID) string {
	return strconv.Itoa(mark+int(partition)) + ":" + strconv.Itoa(int(broker))
}

// mark returns the entry that identifies the move. Brokers parse the checksum as an id, so it has 31 bits.
func (m *Move) mark(o Owner) string {
	sum := crc32.ChecksumIEEE(fmt.Append(nil, slices.Sorted(slices.Values(m.From)), m.To))
	return listEntry(marksOf[o].move, m.ID.Partition, NodeID(sum&math.MaxInt32))
}

// marksMove reports whether the cluster's configuration marks the partition's reassignment as ours.
func (c *Cluster) marksMove(o Owner, p *Partition) bool {
	if len(p.Adding) == 0 {
		return false
	}
	m := p.moveInFlight()
	return slices.Contains(c.Throttled[p.ID.Topic][FollowerSide], m.mark(o))
}

// ownEntries returns the marks in a list, and the entries that they mark.
func (o Owner) ownEntries(list []string) map[string]bool {
	own := map[string]bool{}
	for _, entry := range list {
		partition, broker, _ := strings.Cut(entry, ":")
		n, err := strconv.Atoi(partition)
		if err != nil || n < marksOf[o].entry || n >= marksOf[o].end {
			continue
		}
		own[entry] = true
		if n < marksOf[o].move {
			own[fmt.Sprintf("%d:%s", n-marksOf[o].entry, broker)] = true
		}
	}
	return own
}

// maxListBytes is how long moves may make a topic's list. Controllers refuse a value above 32,767 bytes. The
// rest is for the operator, and for the move that a topic may always have.
const maxListBytes = 30_000

// listBytes are the lengths of a topic's lists, by Side.
type listBytes [2]int

// plus returns an upper bound on the lengths with a move's entries and marks.
func (n listBytes) plus(m *Move, o Owner) listBytes {
	n[FollowerSide] += len(m.mark(o)) + 1
	for side, brokers := range [][]NodeID{LeaderSide: m.From, FollowerSide: m.Added()} {
		for _, id := range brokers {
			n[side] += len(listEntry(0, m.ID.Partition, id)) + len(listEntry(marksOf[o].entry, m.ID.Partition, id)) + 2
		}
	}
	return n
}

// RateChange sets a broker's rate or, with zero, removes it.
type RateChange struct {
	Broker NodeID
	Side   Side
	Rate   int64
}

// ListChange adds entries to a topic's list, or takes them out.
type ListChange struct {
	Topic   string
	Side    Side
	Entries []string
	// Empties means that the entries to take out are all that the list has or needs, so its key can go.
	Empties bool
}

// ThrottleChanges are changes of the brokers' and the topics' configurations.
type ThrottleChanges struct {
	Rates []RateChange
	Lists []ListChange
}

// Empty reports whether there is no change.
func (t *ThrottleChanges) Empty() bool { return len(t.Rates)+len(t.Lists) == 0 }

type listID struct {
	topic string
	side  Side
}

// planThrottles derives the throttles from the moves in flight, and compares them with the cluster's. A rate
// of zero leaves only the marks of the moves. Brokers that are down cannot be asked, and are left out.
// allowances are added to the rates on the leader's side.
func (o Owner) planThrottles(
	c *Cluster, moves []*Move, rate int64, allowances map[NodeID]int64,
) (set, remove ThrottleChanges) {
	wanted, involved := o.wantedThrottles(c, moves, rate)
	for _, b := range c.Brokers {
		rates := [2]int64{LeaderSide: rate + allowances[b.ID], FollowerSide: rate}
		for side, current := range b.Rates {
			marked := o.markedRate(cmp.Or(b.FileRates[side], rates[side]))
			switch {
			case b.Down || o.IsForeignRate(current):
			case involved[b.ID] && current != marked:
				set.Rates = append(set.Rates, RateChange{b.ID, Side(side), marked})
			case !involved[b.ID] && current != 0:
				remove.Rates = append(remove.Rates, RateChange{b.ID, Side(side), 0})
			}
		}
	}
	for _, id := range slices.SortedFunc(maps.Keys(wanted), func(a, b listID) int {
		return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.side, b.side))
	}) {
		list := c.Throttled[id.topic][id.side]
		if slices.Contains(list, "*") {
			continue
		}
		missing, own := wanted[id], o.ownEntries(list)
		var obsolete []string
		for _, entry := range list {
			if own[entry] && !missing[entry] {
				obsolete = append(obsolete, entry)
			}
		}
		for _, entry := range list {
			delete(missing, entry)
		}
		if len(missing) > 0 {
			entries := slices.Sorted(maps.Keys(missing))
			set.Lists = append(set.Lists, ListChange{Topic: id.topic, Side: id.side, Entries: entries})
		}
		if len(obsolete) > 0 {
			empties := len(obsolete) == len(list) && len(missing) == 0
			remove.Lists = append(remove.Lists, ListChange{id.topic, id.side, obsolete, empties})
		}
	}
	return set, remove
}

// wantedThrottles returns our entries for every list that has or needs some, and the brokers that need rates.
func (o Owner) wantedThrottles(
	c *Cluster, moves []*Move, rate int64,
) (map[listID]map[string]bool, map[NodeID]bool) {
	wanted, involved := map[listID]map[string]bool{}, map[NodeID]bool{}
	entriesOf := func(id listID) map[string]bool {
		if wanted[id] == nil {
			wanted[id] = map[string]bool{}
		}
		return wanted[id]
	}
	for name := range c.Throttled {
		entriesOf(listID{name, LeaderSide})
		entriesOf(listID{name, FollowerSide})
	}
	for _, m := range moves {
		added := m.Added()
		if len(added) > 0 {
			entriesOf(listID{m.ID.Topic, FollowerSide})[m.mark(o)] = true
		}
		if rate == 0 || len(added) == 0 {
			continue
		}
		// Any of the old replicas may become the leader.
		for side, brokers := range [][]NodeID{LeaderSide: m.From, FollowerSide: added} {
			list, entries := c.Throttled[m.ID.Topic][side], entriesOf(listID{m.ID.Topic, Side(side)})
			for _, id := range brokers {
				involved[id] = true
				entry, mark := listEntry(0, m.ID.Partition, id), listEntry(marksOf[o].entry, m.ID.Partition, id)
				if !slices.Contains(list, entry) || slices.Contains(list, mark) { // Otherwise it is the operator's.
					entries[entry], entries[mark] = true, true
				}
			}
		}
	}
	return wanted, involved
}

// LeftoverThrottles returns the throttles that a Loop has set for moves that have ended. It stands in for a
// Loop that was turned off. c needs only the rates, the lists, and the partitions of the topics with lists.
//
// marked is false if no list has a Loop's marks. The rates then stay, because an operator's rate can end in
// the same digits, and a rate without a list throttles nothing.
func LeftoverThrottles(c *Cluster) (remove ThrottleChanges, marked bool) {
	for _, lists := range c.Throttled {
		marked = marked || len(LoopOwner.ownEntries(slices.Concat(lists[:]...))) > 0
	}
	if !marked {
		return remove, false
	}
	var moves []*Move
	for i := range c.Partitions {
		if p := &c.Partitions[i]; c.marksMove(LoopOwner, p) {
			moves = append(moves, new(p.moveInFlight()))
		}
	}
	_, remove = LoopOwner.planThrottles(c, moves, MinRate, nil) // Any rate but zero keeps those of the moves.
	return remove, true
}
