package sim

import (
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"time"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/quorum"
)

// checker holds what has been seen, and what must therefore stay true.
type checker struct {
	k       *KRaft
	leaders map[kraft.Epoch]kraft.ID
	epochs  map[kraft.ID]kraft.Epoch // durable, by node
	hw      kraft.Offset             // the largest high watermark that any leader had
	voters  []kraft.Voter            // those who committed it
	states  map[kraft.Offset]uint64  // the machine's state at each end of a batch

	pipelinedFetches, pipelinedChunks int
}

func newChecker(k *KRaft) checker {
	return checker{
		k: k, leaders: map[kraft.Epoch]kraft.ID{}, epochs: map[kraft.ID]kraft.Epoch{},
		states: map[kraft.Offset]uint64{},
	}
}

func (c *checker) committedEnd() kraft.Offset { return c.hw }

// all is run after every event.
func (c *checker) all() {
	for _, n := range c.k.nodes {
		c.durable(n)
		if n.engine != nil {
			c.node(n)
		}
	}
	c.majority()
}

func (c *checker) leads(e kraft.Epoch, id kraft.ID) {
	if old, ok := c.leaders[e]; ok && old != id {
		c.k.fail("two leaders in epoch %d: %d and %d", e, old, id)
	}
	c.leaders[e] = id
}

// durable: an epoch never falls, one leader an epoch, over all disks.
func (c *checker) durable(n *kraftNode) {
	e := n.store.Election()
	if e == nil {
		return
	}
	if e.Epoch < c.epochs[n.id] {
		c.k.fail("the epoch on disk of node %d fell from %d to %d", n.id, c.epochs[n.id], e.Epoch)
	}
	c.epochs[n.id] = e.Epoch
	if e.Leader != kraft.NoID {
		c.leads(e.Epoch, e.Leader)
	}
}

func (c *checker) node(n *kraftNode) {
	s := n.engine.Core().State()
	if s.Role == kraft.Leader {
		c.leads(s.Epoch, n.id)
		if s.CommittedInEpoch {
			if s.HighWatermark < c.hw && s.Epoch == c.lastEpoch() {
				c.k.fail("the high watermark fell from %d to %d under leader %d", c.hw, s.HighWatermark, n.id)
			}
			if s.HighWatermark > c.hw {
				c.hw, c.voters = s.HighWatermark, n.engine.Core().Voters()
			}
		}
	}
	if s.HighWatermark > s.Log.End && s.Log.End >= s.Log.Start {
		c.k.fail("node %d: high watermark %d beyond the log's end %d", n.id, s.HighWatermark, s.Log.End)
	}
	if s.Log.Start > 0 && (len(s.Log.Snapshots) == 0 || s.Log.Snapshots[0].Offset != s.Log.Start) {
		c.k.fail("node %d: the log starts at %d, snapshots are %v", n.id, s.Log.Start, s.Log.Snapshots)
	}
}

func (c *checker) lastEpoch() (e kraft.Epoch) {
	for l := range c.leaders {
		e = max(e, l)
	}
	return e
}

// majority: what is committed survives if all power fails now. Every majority of the voters must include one
// that has it on disk.
func (c *checker) majority() {
	missing := 0
	for _, v := range c.voters {
		if c.k.nodes[v.ID-1].durableEnd(v.ReplicaKey) < c.hw {
			missing++
		}
	}
	// A voter set that was appended in the same round as the commit has one voter more or one fewer than the set
	// that counted.
	allowed := (len(c.voters) - 1) / 2
	if c.k.Reconfigure {
		allowed = len(c.voters) / 2
	}
	if missing > allowed {
		c.k.fail("%d of %d voters lack records below the high watermark %d on disk", missing, len(c.voters), c.hw)
	}
}

// fetch: a voter acknowledges only what is on its disk, however many requests it has in flight.
func (c *checker) fetch(n *kraftNode, s *kraft.Send) {
	r, ok := s.Body.(*kraft.FetchRequest)
	switch {
	case !s.Pipelined:
	case !ok:
		c.pipelinedChunks++
	case n.cfg.CanVote && r.Offset > n.durableEnd(r.From):
		c.k.fail("node %d acknowledges offset %d, and has %d on disk", n.id, r.Offset, n.durableEnd(r.From))
	default:
		c.pipelinedFetches++
	}
}

// machine is a state that every record changes in a way that depends on all before.
type machine struct {
	n       *kraftNode
	leading bool
	current bool
	next    int64
	sum     uint64
	count   int
}

func (m *machine) Apply(b quorum.Batch) {
	if b.Base < m.next {
		m.n.k.fail("node %d: batch %d-%d applied twice", m.n.id, b.Base, b.Last)
	}
	h := fnv.New64a()
	fmt.Fprint(h, m.sum)
	for _, r := range b.Records {
		h.Write(r)
	}
	m.next, m.sum, m.count = b.Last+1, h.Sum64(), m.count+1
	m.n.k.check.saw(m.n.id, kraft.Offset(m.next), m.sum)
	m.n.applied = max(m.n.applied, m.next)
}

// saw compares one node's state at an offset with everybody's.
func (c *checker) saw(id kraft.ID, at kraft.Offset, sum uint64) {
	if old, ok := c.states[at]; ok && old != sum {
		c.k.fail("committed data differs: node %d at offset %d", id, at)
	}
	c.states[at] = sum
}

func (m *machine) Restore(s *quorum.Snapshot) {
	if m.leading {
		m.n.k.fail("node %d: a snapshot was loaded into a leader", m.n.id)
	}
	recs := slices.Collect(s.Records)
	m.next, m.sum, m.count = s.Offset, 0, 0
	if len(recs) < 2 {
		m.n.k.fail("node %d: snapshot %d has %d records", m.n.id, s.Offset, len(recs))
		return
	}
	m.sum, _ = strconv.ParseUint(string(recs[0]), 10, 64)
	last, _ := strconv.ParseInt(string(recs[1]), 10, 64)
	m.n.k.check.saw(m.n.id, kraft.Offset(last), m.sum)
}

func (m *machine) Lead(w quorum.Writer) {
	if m.leading {
		m.n.k.fail("node %d: told twice that it leads", m.n.id)
	}
	m.leading = true
	if _, err := w.Append([][]byte{[]byte("leading")}); err != nil {
		m.n.k.fail("node %d: a new leader can't write: %v", m.n.id, err)
	}
}

func (m *machine) CaughtUp() {
	if m.current || m.next < m.n.applied {
		m.n.k.fail("node %d: told at %d that it has caught up; it had %d before", m.n.id, m.next, m.n.applied)
	}
	m.current = true
}

func (m *machine) Follow(quorum.NodeID, int32) { m.leading = false }

func (m *machine) Tick(time.Time, quorum.Writer) time.Time { return time.Time{} }

func (m *machine) Snapshot() func(func([]byte) bool) {
	recs := [][]byte{strconv.AppendUint(nil, m.sum, 10), strconv.AppendInt(nil, m.next, 10)}
	for i := range m.count % 50 {
		recs = append(recs, fmt.Appendf(nil, "filler %d", i))
	}
	return func(yield func([]byte) bool) {
		for _, r := range recs {
			if !yield(r) {
				return
			}
		}
	}
}
