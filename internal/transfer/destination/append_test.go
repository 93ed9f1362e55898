//go:build long

package destination

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

func TestBatchesGetLocalEpochsAndFollowTheLeader(t *testing.T) {
	run(t, threeBrokers, func(t *testing.T, f *fixture) {
		f.create()
		f.copy(0, plain(0, "a"))
		first := f.Leader("t", 0)
		f.PowerOff(clustertest.LoseUnsynced, first)
		f.copy(0, plain(1, "b"))
		f.Start(first)
		f.AwaitConverged("t", 0)
		if r := f.Records("t", 0); r[0].LeaderEpoch != 0 || r[1].LeaderEpoch < 1 || r[1].LeaderEpoch >= sourceEpoch {
			t.Errorf("the epochs are %d and %d", r[0].LeaderEpoch, r[1].LeaderEpoch)
		}
	})
}

func TestAppendAtAnotherEndChangesNothing(t *testing.T) {
	run(t, oneBroker, func(_ *testing.T, f *fixture) {
		f.create()
		f.copy(0, plain(0, "a"))
		for _, end := range []int64{0, 5} { // a second copier, and a destination that has lost records
			r := f.try(Append{End: end, Batches: plain(end, "x"), LogStart: 1})
			f.is(r.Err, ErrEndMoved)
			f.prints(r.End, "1")
		}
		other := Append{Target: target, End: 1, Batches: plain(1, "x")}
		other.Source.TopicID[0]++
		f.is(f.w.Append(f.ctx, []Append{other})[0].Err, ErrOtherSource)
		f.reads("0=a")
		_, err := f.Admin().DeleteTopic(f.ctx, "t")
		f.is(err, nil)
		f.is(f.try(Append{End: 1}).Err, ErrNotMirror)
	})
}

func TestOnlyCommittedBatchesCountAsCopied(t *testing.T) {
	run(t, threeBrokers, func(t *testing.T, f *fixture) {
		f.create("min.insync.replicas=2")
		f.copy(0, plain(0, "a"))
		f.Isolate(f.Leader("t", 0))
		for _, a := range []Append{{Target: target, End: 1, Batches: plain(1, "lost")}, {Target: target, End: 1}, {Target: target, End: 2}} {
			ctx, cancel := context.WithTimeout(f.ctx, 300*time.Millisecond)
			r := New(f.Client()).Append(ctx, []Append{a})[0]
			cancel()
			f.is(r.Err, context.DeadlineExceeded)
		}
		// A random broker names the leader, and the isolated one still names itself. So retry, as the copier does.
		var found Result
		f.Eventually(func(context.Context) error {
			found = f.w.Probe(f.ctx, []Target{target})[0]
			return found.Err
		})
		f.prints(found, "{<nil> mirroring 0 1 1 0}")
	})
}

func TestTopicRulesDoNotChangeOrRefuseCopies(t *testing.T) {
	run(t, threeBrokers, func(t *testing.T, f *fixture) {
		f.create("max.message.bytes=100", "segment.bytes=1048576", "compression.type=gzip", "flush.messages=1",
			"message.timestamp.type=LogAppendTime")
		future := header(0)
		future.BaseTimestamp, future.Codec = 1<<50, batch.LZ4
		batches := [][]byte{build(future, "a"), plain(1, strings.Repeat("b", maxRequestBytes)), plain(2, "c")}
		f.copy(0, batches...)
		f.AwaitConverged("t", 0)
		for _, b := range batches {
			batch.View(b).SetLeaderEpoch(0)
		}
		if stored, _ := f.Node(2).Segments("t", 0); !bytes.Equal(stored, slices.Concat(batches...)) {
			t.Error("the stored batches differ")
		}
	})
}

func TestProducerIDsStayApartInAChain(t *testing.T) {
	run(t, oneBroker, func(_ *testing.T, f *fixture) {
		f.create()
		f.copy(0, build(producedBy(0, tags.ProducerIDShift, false), "a"), build(producedBy(1, 0, false), "b"))
		f.promote(f.mirrors())
		f.Produce("t", 0, "c") // by the local producer 0, with the same sequence
		f.reads("0=a 1=b 2=c")
		for i, r := range f.Records("t", 0) {
			f.prints(r.ProducerID, fmt.Sprint(int64(2-i)<<48))
		}
	})
}

func TestOldRecordsShareSegmentsAndKeepTheirTransaction(t *testing.T) {
	config := clustertest.Config{Combined: 1, Properties: []string{"producer.id.expiration.check.interval.ms=1000"}}
	run(t, config, func(_ *testing.T, f *fixture) {
		f.create("segment.ms=600000", "retention.ms=-1")
		var batches [][]byte
		for day := range int64(1000) {
			m := producedBy(2*day, day, day == 1)
			m.BaseTimestamp = day * 86_400_000
			batches = append(batches, build(m, "a"))
		}
		f.copy(0, batches[:500]...)
		f.copy(0, batches[500:]...)
		f.prints(len(f.segments(f.Node(1))), "2")
		time.Sleep(3 * time.Second)
		f.reads("0=a")
		f.prints(f.promote(f.mirrors()), "1")
	})
}

func TestTransactionWhoseMarkerWasDeletedHoldsNothingBack(t *testing.T) {
	run(t, oneBroker, func(_ *testing.T, f *fixture) {
		f.create()
		f.copy(0, inTxn(0, 1, "a"))
		f.prints(f.copy(10, plain(10, "b")).OpenTransactions, "0")
		f.reads("10=b")
		f.prints(f.promote(f.mirrors()), "0")
		f.Node(1).Kill()
		f.Start()
		f.reads("10=b")
	})
}
