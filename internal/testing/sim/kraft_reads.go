package sim

import (
	"time"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/format/kerr"
)

// read starts a linearizable read. Its answer must cover all that any leader had committed when it began.
func (n *kraftNode) read() {
	committed := n.k.check.committedEnd()
	n.tags++
	n.pending[n.tags] = func(r kraft.Response) {
		if r := r.(*kraft.ReadResponse); r.Error == kerr.None {
			n.k.readOffset = r.HighWatermark
			if r.HighWatermark < committed {
				n.k.fail("stale read: node %d answered %d after %d was committed", n.id, r.HighWatermark, committed)
			}
		}
	}
	n.step(kraft.IncomingRequest{RequestID: n.tags, Body: kraft.ReadRequest{}})
}

// readAndTransfer reads from every node that believes it leads, and now and then asks one to hand over.
func (k *KRaft) readAndTransfer() {
	for _, n := range k.nodes {
		if n.engine == nil || n.engine.Core().State().Role != kraft.Leader {
			continue
		}
		n.read()
		switch {
		case !k.Faults:
		case k.chance(1):
			n.tags++
			to := k.nodes[k.rng.IntN(len(k.nodes))].id
			n.step(kraft.IncomingRequest{RequestID: n.tags, Body: kraft.TransferRequest{To: to}})
		case k.chance(1):
			n.holdUntil = k.now.Add(k.between(2*time.Second, 3*time.Second))
		}
	}
	k.after(k.between(10*time.Millisecond, 300*time.Millisecond), k.readAndTransfer)
}
