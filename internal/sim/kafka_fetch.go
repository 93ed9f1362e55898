package sim

import (
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// replicaFetch is a follower's request and, once the leader has served it, the response.
type replicaFetch struct {
	replica.FollowerFetch
	leaderEpoch int32
	lastEpoch   batch.Epoch

	diverging     *replica.EpochEnd
	entries       []*replicaEntry
	highWatermark batch.Offset
}

// fetch follows the leader for as long as its epoch lasts.
func (r *kafkaReplica) fetch(epoch int32) {
	if !r.inEpoch(epoch) || r.state.Leader == meta.NoNode {
		return
	}
	leader := r.k.hosts[r.state.Leader].broker.replicas[r.index]
	f := &replicaFetch{
		FollowerFetch: replica.FollowerFetch{Replica: r.id, BrokerEpoch: r.epoch, LogEnd: r.log.end()},
		leaderEpoch:   epoch, lastEpoch: r.log.lastEpoch(),
	}
	r.call(leader.kafkaProcess, func(reply replyFunc) { leader.serveFetch(f, reply) }, func(code kerr.Code) {
		if code != kerr.None || !r.inEpoch(epoch) {
			r.backOff(func() { r.fetch(epoch) })
			return
		}
		r.applyFetch(f)
		r.fetch(epoch)
	})
}

func (r *kafkaReplica) applyFetch(f *replicaFetch) {
	log := r.log
	if f.diverging != nil {
		end := replica.PlanTruncation(*f.diverging, log.epochEnd(f.diverging.Epoch), log.end())
		r.k.tracef("partition %d: broker %d truncates from %d to %d", r.index, r.id, log.end(), end)
		log.truncate(end)
		r.k.checkElectable(r.index)
		return
	}
	log.append(f.entries...)
	r.setHighWatermark(replica.FollowerHighWatermark(log.highWatermark, f.highWatermark, log.end()))
}

func (r *kafkaReplica) serveFetch(f *replicaFetch, reply replyFunc) {
	const maxWait, maxEntries = 400 * time.Millisecond, 16
	if r.leader == nil || !r.inEpoch(f.leaderEpoch) {
		reply(kerr.NotLeaderOrFollower)
		return
	}
	end := r.log.epochEnd(f.lastEpoch)
	if replica.Diverges(end, f.lastEpoch, f.LogEnd) && (r.k.Canary != SkipTruncation || f.LogEnd > r.log.end()) {
		f.diverging = &end
		reply(kerr.None)
		return
	}
	view := r.view()
	if code := r.leader.OnFetch(&view, f.FollowerFetch); code != kerr.None {
		reply(code)
		return
	}
	r.reconcile()
	leader, responded := r.leader, false
	respond := func() {
		if !responded && r.leader == leader {
			f.entries = r.log.entries[f.LogEnd:min(f.LogEnd+maxEntries, r.log.end())]
			f.highWatermark, responded = r.log.highWatermark, true
			reply(kerr.None)
		}
	}
	if f.LogEnd < r.log.end() {
		respond()
		return
	}
	r.fetches = append(r.fetches, respond)
	r.after(maxWait, respond)
}
