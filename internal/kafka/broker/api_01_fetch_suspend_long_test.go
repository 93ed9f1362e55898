//go:build long

package broker

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// TestSuspensionDoesNotChangeAnswers compares a consumer and a follower with twins that name all partitions
// in every request, so that the broker reads them all.
func TestSuspensionDoesNotChangeAnswers(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			f := start(t, allowEverything)
			f.state.Env.FollowerReads = seed%2 == 1
			f.wideReplicatedTopic(largeSession)
			var pairs [2][2]*sessionClient
			for i, id := range []int32{-1, 2} {
				pairs[i] = [2]*sessionClient{f.sessionClient(id, largeSession), f.sessionClient(id, largeSession)}
			}
			const steps = 600
			for step := range steps {
				pair := pairs[rng.IntN(2)]
				if step == steps-20 {
					f.apply(&record.RemoveTopic{TopicID: topicID("t")})
				} else if step < steps-20 {
					changePartition(f, rng)
					changeRequests(f, rng, pair)
				}
				pair[1].nameAll()
				if got, want := pair[0].fetch(), pair[1].fetch(); !reflect.DeepEqual(got, want) {
					t.Fatalf("step %d, replica id %d:\n got %+v\nwant %+v", step, pair[0].req.ReplicaID, got, want)
				}
			}
		})
	}
}

// changePartition makes a random change to one of the first partitions of "t", or to the ACLs.
func changePartition(f *fixture, rng *rand.Rand) {
	n := rng.Int32N(6)
	p := f.Partition("t", n)
	inTxn := func(m *batch.Meta) { m.ProducerID, m.ProducerEpoch, m.Transactional = 7, 0, true }
	change := record.NewPartitionChange()
	change.TopicID, change.PartitionID = topicID("t"), n
	switch k := rng.IntN(100); {
	case k < 25:
		f.appendTo(n, records(1+rng.IntN(3)))
	case k < 31:
		p.Leadership().AppendTxn(records(1, inTxn), replica.Trusted)
	case k < 39:
		m := batch.MetaWithoutProducer(0, 0, time.Now().UnixMilli())
		inTxn(&m)
		m.Control = true
		marker, _ := batch.Build(nil, m, []batch.Record{record.TxnMarker(rng.IntN(2) == 0, 0)})
		p.Leadership().AppendMarker(marker, 1)
	case k < 45:
		p.DeleteRecords(batch.Offset(rng.Int64N(int64(p.HW()) + 1)))
	case k < 48:
		change.Leader = 2
		f.apply(change)
	case k < 58 && p.Role().Following:
		change.ISR = [][]record.NodeID{{2}, {1, 2}}[rng.IntN(2)]
		f.apply(change)
	case k < 66:
		change.Leader, change.ISR = 1, []record.NodeID{1, 2}
		f.apply(change)
	case k < 67:
		f.cfg.Authorizer.Update(aclsFor([]acl.ResourceType{acl.Topic, acl.Cluster}[rng.IntN(2)]))
	case k < 72:
		f.cfg.Authorizer.Update(aclsFor(acl.Topic, acl.Cluster))
	case k < 74 && p.Role().Leading && p.HW() == p.LEO():
		// A deferred role does not resume followers' sessions, so it is cleared before the next comparison.
		if p.DeferRole(p.Role().Partition, false); p.Fetches.List(partition.ReadUncommitted).Watches() > 0 {
			f.t.Error("a deferred role has not resumed the partition")
		}
		p.Roles.ClearDeferred()
	}
}

// changeRequests makes the same random change to the next requests of both clients.
func changeRequests(f *fixture, rng *rand.Rand, pair [2]*sessionClient) {
	k, n, coin := rng.IntN(100), rng.Int32N(6), rng.IntN(2)
	p := f.Partition("t", n)
	for _, c := range pair {
		isConsumer := c.req.ReplicaID < 0
		switch {
		case k < 10:
			c.req.MaxBytes = []int32{1, 1 << 20}[coin]
		case k < 14 && isConsumer:
			c.req.IsolationLevel = int8(coin)
		case k < 17 && isConsumer:
			c.req.Rack = []string{"", "b"}[coin]
		case k < 30 && isConsumer:
			c.seek(n, []batch.Offset{p.LogStart(), p.LEO()}[coin])
		case k < 40 && isConsumer:
			c.positions[n].CurrentLeaderEpoch = []int32{-1, p.LeaderEpoch()}[coin]
			c.changed = append(c.changed, n)
		}
	}
}
