package zabsim

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/kalda/kalda/internal/core/zab"
)

// Invariant names a property that every run must have.
type Invariant string

// The first six are Zab's safety properties, as Junqueira, Reed and Serafini named them.
const (
	Integrity          Invariant = "integrity"            // only what a leader proposed is delivered
	TotalOrder         Invariant = "total order"          // all servers deliver in one order
	Agreement          Invariant = "agreement"            // of two servers, one has delivered all the other has
	LocalPrimaryOrder  Invariant = "local primary order"  // a leader's proposals are delivered without gaps
	GlobalPrimaryOrder Invariant = "global primary order" // earlier epochs are delivered first
	PrimaryIntegrity   Invariant = "primary integrity"    // a leader has all that earlier epochs delivered

	SingleLeader Invariant = "single leader" // an epoch is established once
	Durability   Invariant = "durability"    // what commits is on the disks of a quorum
	Liveness     Invariant = "liveness"      // when the faults end, a write reaches every server
)

// Violation is a broken invariant.
type Violation struct {
	Invariant Invariant
	Detail    string
}

// Error implements error.
func (v *Violation) Error() string { return string(v.Invariant) + ": " + v.Detail }

// checker compares all that servers show to clients. A transaction counts as delivered once it is in the
// state of a server in the broadcast phase.
type checker struct {
	only      Invariant
	proposed  []*txn
	committed []*txn // the longest sequence delivered anywhere
	leaders   map[int64]zab.ServerID
	violation *Violation
}

func (c *checker) fail(broken Invariant, format string, args ...any) {
	if c.violation == nil && (c.only == "" || c.only == broken) {
		c.violation = &Violation{broken, fmt.Sprintf(format, args...)}
	}
}

func (c *checker) identify(p zab.Proposal) *txn {
	t := c.proposed[p.Txn.Header.ClientID]
	if t.zxid != p.Zxid || !bytes.Equal(t.data, p.Data) {
		c.fail(Integrity, "%v is not what its leader proposed", p.Zxid)
	}
	return t
}

// checkDelivered checks a server's state from an index on.
func (c *checker) checkDelivered(id zab.ServerID, state []*txn, from int) {
	for i := from; i < len(state); i++ {
		t, previous := state[i], lastZxid(state[:i])
		if t.zxid.Epoch() < previous.Epoch() {
			c.fail(GlobalPrimaryOrder, "server %d delivered %v after %v", id, t.zxid, previous)
		}
		if t.zxid != previous+1 && (t.zxid.Counter() != 1 || t.zxid.Epoch() == previous.Epoch()) {
			c.fail(LocalPrimaryOrder, "server %d delivered %v after %v", id, t.zxid, previous)
		}
		switch {
		case i >= len(c.committed):
			c.committed = append(c.committed, t)
		case c.committed[i] == t:
		case slices.Contains(c.committed, t):
			c.fail(TotalOrder, "server %d delivered %v in the place of %v", id, t.zxid, c.committed[i].zxid)
		default:
			c.fail(Agreement, "server %d delivered %v, and another %v", id, t.zxid, c.committed[i].zxid)
		}
	}
}

func (c *checker) checkNewLeader(id zab.ServerID, epoch int64, state []*txn) {
	if other, taken := c.leaders[epoch]; taken {
		c.fail(SingleLeader, "servers %d and %d both established epoch %d", other, id, epoch)
	}
	c.leaders[epoch] = id
	for i, t := range c.committed {
		if t.zxid.Epoch() < epoch && (i >= len(state) || state[i] != t) {
			c.fail(PrimaryIntegrity, "server %d leads epoch %d without %v", id, epoch, t.zxid)
		}
	}
}

// checkDurable checks a transaction that a leader commits against a membership, if there is one.
func (w *world) checkDurable(t *txn, m *zab.Membership) {
	stored := func(id zab.ServerID) bool { return slices.Contains(w.servers[id].disk.log, t) }
	if m != nil && !m.IsQuorum(stored) {
		w.fail(Durability, "%v committed before a quorum had stored it", t.zxid)
	}
}
