package sim

import (
	"fmt"
	"time"

	"github.com/kalda/kalda/internal/core/txn"
	"github.com/kalda/kalda/internal/format/kerr"
)

// transactionVersion is what the clients speak. Older versions cannot keep the invariants on this network: a
// delayed EndTxn may end the producer's next transaction (KIP-890).
const transactionVersion = 2

// txnCoordinator drives a txn.Core for one leader epoch of the coordinator's partition.
type txnCoordinator struct {
	*kafkaReplica
	core        *txn.Core
	leaderEpoch int32
	requests    []txnRequest // by txn.Ref, less one
}

type txnRequest struct {
	out   *txn.Output
	reply replyFunc
}

// callCoordinator sends one request to the transaction coordinator.
func (p *kafkaProcess) callCoordinator(in txn.Input, done func(txn.Output)) {
	var out txn.Output
	p.callLeader(txnPartition, func(r *kafkaReplica, reply replyFunc) {
		c := r.coordinator
		c.requests = append(c.requests, txnRequest{&out, reply})
		c.step(txn.Ref(len(c.requests)), in)
	}, func(code kerr.Code) {
		if code != kerr.None {
			out = in.Reject(code)
		}
		done(out)
	})
}

// loadCoordinator replays the whole log, including the end that may never commit.
func (r *kafkaReplica) loadCoordinator() {
	config := txn.Defaults()
	config.AbortEvery = 500 * time.Millisecond
	c := &txnCoordinator{kafkaReplica: r, core: txn.New(config), leaderEpoch: r.state.LeaderEpoch}
	for offset, e := range r.log.entries {
		for _, record := range e.records {
			if err := c.core.Replay(int64(offset), -1, record.Key, record.Value); err != nil {
				panic(fmt.Sprintf("sim: seed %d: the coordinator cannot read its log: %v", r.k.Seed, err))
			}
		}
	}
	c.core.Loaded(r.k.now)
	r.coordinator = c
}

func (c *txnCoordinator) active() bool { return c.coordinator == c }

func (c *txnCoordinator) tick() {
	c.core.Tick(c.k.now)
	c.applyEffects()
}

func (c *txnCoordinator) step(ref txn.Ref, in txn.Input) {
	if c.active() {
		c.core.Step(c.k.now, ref, in)
		c.applyEffects()
	}
}

// applyEffects appends the core's records, and holds its markers and replies until the log is committed.
func (c *txnCoordinator) applyEffects() {
	effects := c.core.Drain()
	for _, id := range effects.NeedIDs {
		c.allocateProducerID(id)
	}
	if len(effects.Append) > 0 {
		if code := c.writable(); code != kerr.None {
			c.core.Rollback(c.k.now, 0)
			c.answer(effects.Replies, code)
			return
		}
		c.append(&replicaEntry{records: effects.Append})
	}
	c.core.Forget()
	if c.k.Canary == SendMarkersEarly {
		c.sendMarkers(effects.Send)
		effects.Send = nil
	}
	c.awaitCommit(c.log.end(), func(code kerr.Code) {
		if c.answer(effects.Replies, code); code == kerr.None {
			c.sendMarkers(effects.Send)
		}
	})
}

func (c *txnCoordinator) answer(replies []txn.Reply, code kerr.Code) {
	for _, r := range replies {
		request := c.requests[r.Ref-1]
		*request.out = r.Out
		request.reply(code)
	}
}

func (c *txnCoordinator) allocateProducerID(id string) {
	controller, got := c.k.controller, txn.GotID{ID: id}
	c.call(controller.kafkaProcess, func(reply replyFunc) {
		records, first, failure := controller.planner().AllocateProducerIDs(c.id, c.epoch)
		got.ProducerID = first
		controller.appendAndReply(records, reply, failure.Code)
	}, func(code kerr.Code) {
		got.Code = code
		c.step(0, &got)
	})
}

func (c *txnCoordinator) sendMarkers(all []txn.Markers) {
	for _, m := range all {
		var partitions []int32
		for _, t := range m.Topics {
			partitions = append(partitions, t.Partitions...)
		}
		c.after(0, func() { c.writeMarkers(m, partitions) })
	}
}

// writeMarkers writes to one partition after the other, which leaves the most room for a fault in between. It
// gives up when a newer coordinator or producer epoch has fenced the marker.
func (c *txnCoordinator) writeMarkers(m txn.Markers, partitions []int32) {
	if len(partitions) == 0 {
		c.step(0, &txn.MarkersDone{ID: m.ID, ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch})
		return
	}
	serve := func(r *kafkaReplica, reply replyFunc) { r.serveMarker(m, c.leaderEpoch, reply) }
	c.callLeader(partitions[0], serve, func(code kerr.Code) {
		switch {
		case !c.active():
		case code == kerr.None:
			c.writeMarkers(m, partitions[1:])
		case retriableCode(code):
			c.backOff(func() { c.writeMarkers(m, partitions) })
		}
	})
}
