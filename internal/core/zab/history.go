package zab

import (
	"cmp"
	"slices"
	"sort"

	"github.com/kalda/kalda/internal/format/jute"
)

// MaxHistoryBytes bounds a History whose transactions are large.
const MaxHistoryBytes = 32 << 20

// History is the most recent transactions that the state machine has applied, without gaps.
type History struct {
	Base    Zxid // the transaction before the first entry
	entries []Proposal
	bytes   int
}

// Last returns the zxid of the newest transaction.
func (h *History) Last() Zxid {
	if len(h.entries) == 0 {
		return h.Base
	}
	return h.entries[len(h.entries)-1].Zxid
}

// Add appends a transaction and keeps at most limit of them, and at most maxBytes. 0 is MaxHistoryBytes.
func (h *History) Add(zxid Zxid, data []byte, limit, maxBytes int) {
	if limit == 0 {
		*h = History{Base: zxid}
		return
	}
	h.entries = append(h.entries, Proposal{Zxid: zxid, Data: data})
	h.bytes += len(data)
	for len(h.entries) > limit || h.bytes > cmp.Or(maxBytes, MaxHistoryBytes) {
		oldest := popFront(&h.entries)
		h.Base = oldest.Zxid
		h.bytes -= len(oldest.Data)
	}
}

func popFront[T any](queue *[]T) T {
	first := (*queue)[0]
	clear((*queue)[:1])
	*queue = (*queue)[1:]
	return first
}

// CatchUp brings a learner to the leader's last committed transaction. It shares nothing mutable with the
// Node, so the driver can read the log and send it on another goroutine.
type CatchUp struct {
	Learner ServerID
	from    Zxid // the learner's last transaction; -1 calls for a snapshot
	history History
}

func (n *Node) planCatchUp(learner ServerID, from Zxid) CatchUp {
	if n.cfg.ForceSnapshot {
		from = -1
	}
	return CatchUp{learner, from, History{Base: n.history.Base, entries: slices.Clone(n.history.entries)}}
}

// LogReader returns the newest logged zxid that is not above after, and the transactions from there up to
// through. It reports false if they are missing or would cost more than a snapshot.
type LogReader func(after, through Zxid) (base Zxid, entries []Proposal, ok bool)

// Packets returns DIFF or TRUNC and the transactions that the learner lacks, or nil if it needs a snapshot.
func (c CatchUp) Packets(readLog LogReader) []jute.Packet {
	common, missing, ok := c.split(readLog)
	if !ok {
		return nil
	}
	// A zxid with counter 0 is in no log. Apache's servers use it for the state in which an epoch began.
	if common != c.from && c.from.Counter() != 0 {
		// The learner has proposals that never committed. It is sure to have our last transaction only if
		// they continue the same epoch. Like Apache's leader, we truncate only to the end of our history.
		if len(missing) > 0 || common.Epoch() != c.from.Epoch() || common.Counter() == 0 {
			return nil
		}
		return []jute.Packet{{Type: jute.PacketTrunc, Zxid: common}}
	}
	packets := make([]jute.Packet, 0, 1+2*len(missing))
	packets = append(packets, jute.Packet{Type: jute.PacketDiff, Zxid: c.history.Last()})
	for _, p := range missing {
		packets = append(packets, p.packet(), jute.Packet{Type: jute.PacketCommit, Zxid: p.Zxid})
	}
	return packets
}

// split finds our newest transaction that is not above the learner's last, and those after it.
func (c CatchUp) split(readLog LogReader) (common Zxid, missing []Proposal, ok bool) {
	common, missing = c.history.Base, c.history.entries
	if c.from < common {
		if c.from <= 0 {
			return 0, nil, false
		}
		base, older, ok := readLog(c.from, common)
		return base, slices.Concat(older, missing), ok
	}
	i := sort.Search(len(missing), func(i int) bool { return missing[i].Zxid > c.from })
	if i > 0 {
		common = missing[i-1].Zxid
	}
	return common, missing[i:], true
}

func (p *Proposal) packet() jute.Packet {
	return jute.Packet{Type: jute.PacketProposal, Zxid: p.Zxid, Data: p.Data}
}
