package sim

import (
	"reflect"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/quorum/quorumtest"
)

// reconfigure plays an impatient operator, who asks every node that believes it leads for changes.
func (k *KRaft) reconfigure() {
	if !k.Faults {
		return
	}
	for _, n := range k.nodes {
		for n.engine != nil && n.engine.Core().State().Role == kraft.Leader && k.chance(70) {
			k.changeVoters(n, k.nodes[k.rng.IntN(len(k.nodes))])
		}
	}
	k.after(k.between(time.Millisecond, 1500*time.Millisecond), k.reconfigure)
}

func (k *KRaft) changeVoters(leader, subject *kraftNode) {
	core := leader.engine.Core()
	ask := func(r kraft.Request) {
		leader.tags++
		leader.step(kraft.IncomingRequest{RequestID: leader.tags, Body: r})
	}
	switch {
	case core.State().Version == 0:
		_ = core.UpgradeVersion(leader.now(), false) // refused until every voter has reported
		leader.flush()
	case slices.ContainsFunc(core.Voters(), func(v kraft.Voter) bool { return v.ReplicaKey == k.lostDisk }):
		ask(&kraft.RemoveVoterRequest{Voter: k.lostDisk})
	case k.chance(10) && k.canLoseDisk(core.Voters()):
		k.replaceDisk(subject)
	case k.chance(40):
		k.removalEnd = k.now.Add(leader.cfg.FetchTimeout)
		ask(&kraft.RemoveVoterRequest{Voter: subject.cfg.Self})
	default:
		ask(&kraft.AddVoterRequest{
			Voter:   kraft.Voter{ReplicaKey: subject.cfg.Self, Endpoints: subject.cfg.Endpoints},
			Timeout: time.Second, AckWhenCommitted: k.chance(50),
		})
	}
}

// canLoseDisk reports whether all nodes agree on a committed voter set that survives the loss of a voter.
func (k *KRaft) canLoseDisk(voters []kraft.Voter) bool {
	for _, n := range k.nodes {
		if n.engine == nil {
			return false
		}
		committed, _ := n.engine.Core().VotersAndVersionAt(n.engine.Applied())
		if !reflect.DeepEqual(committed, voters) || !reflect.DeepEqual(n.engine.Core().Voters(), voters) {
			return false
		}
	}
	remaining := len(voters)
	if !k.now.After(k.removalEnd) { // A leader appends a removal only once the others have confirmed it.
		remaining--
	}
	return remaining >= 3 && k.lostDisk == kraft.Key{}
}

// replaceDisk restarts a node with an empty disk, formatted to join an existing quorum.
func (k *KRaft) replaceDisk(n *kraftNode) {
	n.crash()
	k.lostDisk = n.cfg.Self
	n.replaced, n.store, n.applied = n.store, quorumtest.NewMemStore(), 0
	n.cfg.Self.Dir[0]++
	n.cfg.StaticVoters = nil
	delete(k.check.epochs, n.id)
	n.boot()
}

// durableEnd is how much of the log the disk that backs a voter has synced.
func (n *kraftNode) durableEnd(voter kraft.Key) kraft.Offset {
	if n.replaced != nil && voter != n.cfg.Self {
		return n.replaced.DurableEnd()
	}
	return n.store.DurableEnd()
}
