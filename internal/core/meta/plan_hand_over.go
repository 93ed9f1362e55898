package meta

import (
	"encoding/binary"
	"slices"

	"github.com/kalda/kalda/internal/format/kerr"
)

// EncodeIDs returns the value of a tagged field that lists brokers.
func EncodeIDs(ids []NodeID) (value []byte) {
	for _, id := range ids {
		value = binary.BigEndian.AppendUint32(value, uint32(id))
	}
	return value
}

// DecodeIDs reverses EncodeIDs. A malformed value lists nobody.
func DecodeIDs(value []byte) (ids []NodeID) {
	if len(value)%4 != 0 {
		return nil
	}
	for id := range slices.Chunk(value, 4) {
		ids = append(ids, NodeID(binary.BigEndian.Uint32(id)))
	}
	return ids
}

// handOver plans the election of one of in.Successors, and leaves the ISR as it is. The code is None if the
// request must be treated as an ordinary change of the ISR instead.
func (p *Planner) handOver(broker NodeID, t *Topic, in *ISRChange) ([][]byte, kerr.Code) {
	c := p.newChange(t, in.Partition)
	code := p.checkISR(broker, c.old, in)
	isStale := code == kerr.FencedLeaderEpoch || code == kerr.InvalidUpdateVersion
	// In ZooKeeper mode an unreachable broker gets no metadata, so the answer must say whether it still leads.
	switch {
	case isStale && c.old.Leader == broker:
		return nil, kerr.OperationNotAttempted
	case isStale:
		return nil, kerr.NewLeaderElected
	case code != kerr.None:
		return nil, kerr.None
	}
	acceptable := c.acceptable
	c.acceptable = func(id NodeID) bool {
		return id != broker && slices.Contains(in.Successors, id) && acceptable(id)
	}
	c.election = electOnline
	r := c.build()
	if r == nil || r.Leader < 0 || r.Leader == broker {
		return nil, kerr.None
	}
	o := p.newOutput()
	o.add(r)
	return o.recs, kerr.NewLeaderElected
}

// chooseLeader returns the first replica that may lead, or NoNode. It takes an unreachable one only if there
// is no other, because that leader may be unable to hand over.
func (p *Planner) chooseLeader(replicas []NodeID, mayLead func(NodeID) bool) NodeID {
	lastResort := NoNode
	for _, id := range replicas {
		switch {
		case !mayLead(id):
		case !slices.Contains(p.Unreachable, id):
			return id
		case lastResort == NoNode:
			lastResort = id
		}
	}
	return lastResort
}
