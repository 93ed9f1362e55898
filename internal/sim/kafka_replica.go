package sim

import (
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// kafkaReplica is one partition on one running broker.
type kafkaReplica struct {
	*kafkaBroker
	index int32
	log   *replicaLog
	state *meta.Partition // nil unless the broker is a replica

	// Set while it leads.
	leader      *replica.Leader
	coordinator *txnCoordinator
	commits     []commitWaiter
	fetches     []func() // followers that wait for an append
}

type commitWaiter struct {
	end  batch.Offset
	done replyFunc
}

func (r *kafkaReplica) inEpoch(epoch int32) bool {
	return r.state != nil && r.state.LeaderEpoch == epoch
}

func (r *kafkaReplica) setRole(state *meta.Partition) {
	sameEpoch := r.inEpoch(state.LeaderEpoch)
	r.state = state
	switch {
	case !slices.Contains(state.Replicas, r.id):
		r.state = nil
		r.resign()
		r.log.truncate(0)
		r.k.checkElectable(r.index)
	case state.Leader == r.id && sameEpoch && r.leader != nil:
		r.leader.Update(r.k.now, state)
		r.reconcile()
	case state.Leader == r.id:
		r.lead()
	case !sameEpoch:
		r.resign()
		r.fetch(state.LeaderEpoch)
	}
}

// lead starts a leader epoch. Waiters of an earlier one stay, because the log was not truncated in between.
func (r *kafkaReplica) lead() {
	r.k.checkLeader(r)
	r.k.maybeDisturb(r.id)
	r.leader = replica.NewLeader(r.k.now, r.state, r.log.end())
	if r.k.Canary == ForgetProducers {
		r.log.producers.Expire(r.k.now.UnixMilli(), 0)
	}
	if r.index == txnPartition {
		r.loadCoordinator()
	}
	r.reconcile()
}

func (r *kafkaReplica) resign() {
	waiters, code := r.commits, kerr.NotLeaderOrFollower
	r.leader, r.coordinator, r.commits, r.fetches = nil, nil, nil, nil
	if r.k.Canary == AckAfterResigning {
		code = kerr.None
	}
	for _, w := range waiters {
		w.done(code)
	}
}

func (r *kafkaReplica) view() replica.View {
	return replica.View{
		Now: r.k.now, LogEnd: r.log.end(), HighWatermark: r.log.highWatermark,
		MinISR: r.k.minISR, MaxLag: time.Second, Brokers: r.image,
	}
}

// reconcile lets the leader change the ISR and advance the high watermark.
func (r *kafkaReplica) reconcile() {
	view := r.view()
	if change := r.leader.PlanISR(&view); change != nil {
		r.proposeISR(change)
		r.k.maybeDisturb(change.ISR[len(change.ISR)-1])
	}
	r.setHighWatermark(r.leader.HighWatermark(&view))
	waiters := r.commits
	r.commits = nil
	for _, w := range waiters {
		r.awaitCommit(w.end, w.done)
	}
}

func (r *kafkaReplica) setHighWatermark(offset batch.Offset) {
	r.k.checkCommit(r, offset)
	r.log.highWatermark = offset
}

func (r *kafkaReplica) awaitCommit(end batch.Offset, done replyFunc) {
	if r.log.highWatermark >= end {
		done(kerr.None)
		return
	}
	r.commits = append(r.commits, commitWaiter{end, done})
}

func (r *kafkaReplica) proposeISR(change *replica.ISRChange) {
	c := r.k.controller
	var state *meta.Partition
	serve := func(reply replyFunc) {
		var delay time.Duration
		if r.k.faulty && r.k.chance(20) { // a late change is the one that epochs have to fence (KIP-903)
			delay = r.k.faultDuration()
		}
		c.after(delay, func() { state = c.alterPartition(r, change, reply) })
	}
	r.call(c.kafkaProcess, serve, func(code kerr.Code) {
		if r.leader == nil {
			return
		}
		result := replica.ISRResult{Code: code}
		if code == kerr.None {
			result.LeaderEpoch, result.PartitionEpoch, result.ISR = state.LeaderEpoch, state.PartitionEpoch, state.ISR
		}
		if r.leader.OnISRResult(r.k.now, change, result) && r.k.Canary != DropISRChanges {
			r.backOff(func() { r.proposeISR(change) })
		}
		r.reconcile()
	})
}

// writable returns why an append with acks=all is refused, if it is.
func (r *kafkaReplica) writable() kerr.Code {
	switch {
	case r.leader == nil:
		return kerr.NotLeaderOrFollower
	case replica.UnderMinISR(r.leader.State(), r.k.minISR):
		return kerr.NotEnoughReplicas
	}
	return kerr.None
}

// append writes an entry as the leader.
func (r *kafkaReplica) append(e *replicaEntry) {
	if e.epoch = batch.Epoch(r.state.LeaderEpoch); e.batch != nil {
		batch.Stamp(e.batch, r.log.end(), e.epoch)
	}
	r.leader.OnAppend(r.k.now, r.log.end())
	r.log.append(e)
	for _, respond := range r.fetches {
		respond()
	}
	r.fetches = nil
	r.reconcile()
}
