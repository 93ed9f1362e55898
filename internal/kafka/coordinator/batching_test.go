package coordinator

import (
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/core/txn"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// The shard finds this method by a type assertion, which would fail silently if the method were renamed.
var _ offsetListener = (*shareCore)(nil)

const (
	zombieProducer = 13
	strictLimit    = 1000
)

// strictLog refuses batches above strictLimit and the batches of zombieProducer. It also refuses one append,
// counted by failAt from 1.
type strictLog struct {
	memLog
	failMu sync.Mutex // The shard's timers append too.
	failAt int
}

func (*strictLog) MaxBatchBytes() int { return strictLimit }

func (l *strictLog) AppendLocal(b []byte) (batch.Offset, kerr.Code) {
	l.failMu.Lock()
	defer l.failMu.Unlock()
	switch l.failAt--; {
	case len(b) > strictLimit:
		return -1, kerr.MessageTooLarge
	case batch.View(b).ProducerID() == zombieProducer:
		return -1, kerr.InvalidProducerEpoch
	case l.failAt == 0:
		return -1, kerr.NotEnoughReplicas
	}
	return l.memLog.AppendLocal(b)
}

func (l *strictLog) AppendTxn(b []byte, _ replica.Guard) (batch.Offset, kerr.Code) {
	return l.AppendLocal(b)
}

func (l *strictLog) AppendMarker(b []byte, _ int8) (batch.Offset, kerr.Code) { return l.AppendLocal(b) }

func commitManyRequest(id string, first, count int32) *group.Commit {
	in := &group.Commit{Group: id, Generation: -1, Retention: -1}
	for n := range count {
		in.Offsets = append(in.Offsets,
			group.CommitOffset{Topic: "t", Partition: first + n, Offset: 1})
	}
	return in
}

// submitTogether submits the requests and returns their error codes. It relies on the shard's linger time to
// put them into one batch.
func submitTogether(g *Groups, inputs ...group.Input) []kerr.Code {
	codes := slices.Repeat([]kerr.Code{kerr.RequestTimedOut}, len(inputs))
	for i, in := range inputs {
		g.Submit(0, in, func(out group.Output) {
			codes[i] = reflect.ValueOf(out).Elem().FieldByName("Code").Interface().(kerr.Code)
		})
	}
	time.Sleep(time.Second)
	synctest.Wait()
	return codes
}

func TestARefusalReachesOnlyItsOwnRequest(t *testing.T) {
	for name, refused := range map[string]struct {
		in   group.Input
		want kerr.Code
	}{
		"fenced offsets": {&group.TxnCommit{Commit: *commitRequest("z", 1), ProducerID: zombieProducer}, kerr.InvalidProducerEpoch},
		"fenced marker":  {&group.EndTxn{ProducerID: zombieProducer}, kerr.InvalidProducerEpoch},
		"too large":      {commitManyRequest("z", 0, 100), kerr.InvalidCommitOffsetSize},
	} {
		for at := range 6 {
			t.Run(fmt.Sprint(name, at), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					g := newGroups(t, Config{Linger: time.Millisecond})
					g.Lead(0, 0, &strictLog{})
					inputs := []group.Input{
						commitRequest("a", 1), &group.TxnCommit{Commit: *commitRequest("b", 2), ProducerID: 1}, fetchRequest("a"),
						&group.EndTxn{ProducerID: 1, Committed: true}, commitRequest("a", 3),
					}
					got := submitTogether(g, slices.Insert(inputs, at, refused.in)...)
					if want := slices.Insert(make([]kerr.Code, 5), at, refused.want); !slices.Equal(got, want) {
						t.Errorf("codes %v, want %v", got, want)
					}
					stored := slices.Concat(fetchOffsets(t, g, "a"), fetchOffsets(t, g, "b"), fetchOffsets(t, g, "z"))
					if !slices.Equal(stored, []int64{3, 2}) {
						t.Errorf("offsets %v", stored)
					}
				})
			})
		}
	}
}

func TestAFailedSharedBatchIsRetriableForAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, log := newGroups(t, Config{Linger: time.Millisecond}), &memLog{}
		g.Lead(0, 0, log)
		log.failAppends(kerr.MessageTooLarge)
		got := submitTogether(g, commitRequest("a", 1), &group.Heartbeat{Group: "a"}, commitRequest("b", 1), &group.EndTxn{ProducerID: 1})
		if !slices.Equal(got, slices.Repeat([]kerr.Code{kerr.CoordinatorNotAvailable}, 4)) {
			t.Errorf("codes %v", got)
		}
	})
}

func TestAStepIsAppendedWholeOrNotAtAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for count := range int32(40) {
			g, log := newGroups(t, Config{}), &strictLog{failAt: 2}
			g.Lead(0, 0, log)
			want := int(count)
			if ask[*group.PartitionCodes](t, g, 0, commitManyRequest("a", 0, count)).Code != kerr.None {
				want = 0
			}
			g.Lead(0, 1, log)
			if got := len(fetchOffsets(t, g, "a")); got != want || log.batchCount() > 1 {
				t.Errorf("a commit of %d offsets left %d in %d batches, want %d", count, got, log.batchCount(), want)
			}
		}
	})
}

// Whichever batch of a large deletion fails, the state in memory is the state in the log.
func TestALargeDeletionMatchesTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for failAt := range 5 {
			g, log := newGroups(t, Config{}), &strictLog{}
			g.Lead(0, 0, log)
			for i := range int32(20) {
				ask[*group.PartitionCodes](t, g, 0, commitManyRequest("a", 10*i, 10))
			}
			log.failAt = failAt
			code := ask[*group.Deleted](t, g, 0, &group.Delete{Group: "a"}).Code
			served := len(fetchOffsets(t, g, "a"))
			g.Lead(0, 1, log)
			if loaded := len(fetchOffsets(t, g, "a")); loaded != served || (code == kerr.None) != (served == 0) ||
				(code == kerr.None) != (failAt == 0) {
				t.Errorf("append %d failed: %v, %d offsets served, %d in the log", failAt, code, served, loaded)
			}
		}
	})
}

func TestManyTimeoutsSendEachMarkerOnce(t *testing.T) {
	const count = 60
	for failAt := range 5 {
		synctest.Test(t, func(t *testing.T) {
			x, o := newTransactions(t)
			log := &strictLog{}
			o.neverComplete = true
			x.Lead(0, 0, log)
			for i := range count {
				id := fmt.Sprint("x", i)
				p := askTxn[*txn.InitReply](t, x, &txn.Init{ID: id, Timeout: time.Second, ProducerID: -1, Epoch: -1})
				askTxn[*txn.AddPartitionsReply](t, x, &txn.AddPartitions{ID: id, ProducerID: p.ProducerID, Topics: oneTopic})
			}
			log.failMu.Lock()
			log.failAt = failAt
			log.failMu.Unlock()
			time.Sleep(time.Minute)
			x.Close()
			ids := map[string]bool{}
			for _, m := range o.sent {
				ids[m.ID] = true
			}
			if len(ids) != count || len(o.sent) != count {
				t.Errorf("append %d failed: %d markers for %d of %d transactions", failAt, len(o.sent), len(ids), count)
			}
		})
	}
}

func TestShareStateOfALargeTopicIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewShares(Config{Log: slog.New(slog.DiscardHandler)}, 10)
		defer s.Close()
		s.Lead(0, 0, &strictLog{})
		askShares := func(in share.Input) *share.Answer {
			answer := make(chan *share.Answer, 1)
			s.Submit(0, in, func(a *share.Answer) { answer <- a })
			return <-answer
		}
		for n := range int32(100) {
			askShares(&share.Initialize{Group: "g", Partition: n})
		}
		code := askShares(&share.DeleteTopics{IsDeleted: func(record.UUID) bool { return true }}).Code
		if last := askShares(&share.ReadSummary{Group: "g", Partition: 99}); code != kerr.None ||
			last.State.StartOffset != -1 {
			t.Errorf("%v, and the last partition has %+v", code, last)
		}
	})
}
