package coordinator

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/core/txn"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// fakeOutbox is an Outbox that allocates producer ids and records the markers that it is given. It reports
// them as written at once, unless neverComplete is set.
type fakeOutbox struct {
	mu            sync.Mutex
	neverComplete bool
	sent          []txn.Markers
	lastID        int64
}

func (o *fakeOutbox) WriteMarkers(_ context.Context, m *txn.Markers, _ int32, done func(*txn.MarkersDone)) {
	o.mu.Lock()
	o.sent = append(o.sent, *m)
	keep := o.neverComplete
	o.mu.Unlock()
	if !keep {
		done(&txn.MarkersDone{ID: m.ID, ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch})
	}
}

func (o *fakeOutbox) NewProducerID(done func(int64, kerr.Code)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.lastID++
	done(o.lastID, kerr.None)
}

func (o *fakeOutbox) markerCount() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.sent)
}

func newTransactions(t *testing.T) (*Transactions, *fakeOutbox) {
	t.Helper()
	x := NewTransactions(Config{Log: slog.New(slog.DiscardHandler), WriteTimeout: 50 * time.Millisecond}, txn.Defaults())
	o := &fakeOutbox{}
	x.SetOutbox(o)
	t.Cleanup(x.Close)
	return x, o
}

func askTxn[T txn.Output](t *testing.T, x *Transactions, in txn.Input) T {
	t.Helper()
	ch := make(chan txn.Output, 1)
	x.Submit(0, in, func(out txn.Output) { ch <- out })
	select {
	case out := <-ch:
		return out.(T)
	case <-time.After(10 * time.Second):
		t.Fatalf("no reply to %T", in)
	}
	panic("unreachable")
}

var oneTopic = []record.TxnTopic{{Topic: "t", Partitions: []int32{0}}}

// beginTxn opens a transaction with the transactional id x, and returns the request that commits it.
func beginTxn(t *testing.T, x *Transactions) *txn.End {
	t.Helper()
	i := askTxn[*txn.InitReply](t, x, &txn.Init{ID: "x", Timeout: time.Minute, ProducerID: -1, Epoch: -1})
	if i.Code != kerr.None {
		t.Fatal(i.Code)
	}
	a := askTxn[*txn.AddPartitionsReply](t, x, &txn.AddPartitions{ID: "x", ProducerID: i.ProducerID, Epoch: i.Epoch, ClientVersion: 2, Topics: oneTopic})
	if a.Code != kerr.None {
		t.Fatal(a.Code)
	}
	return &txn.End{ID: "x", ProducerID: i.ProducerID, Epoch: i.Epoch, ClientVersion: 2, Commit: true}
}

// The markers are sent before the reply to EndTxn, so the producer can begin its next transaction at once.
func TestTransactions_CompleteBeforeTheReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _ := newTransactions(t)
		log := &memLog{}
		x.Lead(0, 1, log)
		end := beginTxn(t, x)
		for range 20 {
			e := askTxn[*txn.EndReply](t, x, end)
			if e.Code != kerr.None {
				t.Fatal(e.Code)
			}
			end.ProducerID, end.Epoch = e.ProducerID, e.Epoch
			a := askTxn[*txn.AddPartitionsReply](t, x, &txn.AddPartitions{
				ID: "x", ProducerID: e.ProducerID, Epoch: e.Epoch, ClientVersion: 2, Topics: oneTopic,
			})
			if a.Code != kerr.None {
				t.Fatalf("the next transaction: %v", a.Code)
			}
		}
		for _, b := range log.batches {
			if v := batch.View(b); v.BaseSequence() != -1 || v.Transactional() {
				t.Errorf("base sequence %d, transactional %v", v.BaseSequence(), v.Transactional())
			}
		}
	})
}

// Markers wait for the commit of the decision however long that takes, even after the client's request has
// timed out.
func TestTransactions_MarkersWaitForTheCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, o := newTransactions(t)
		log := &memLog{}
		x.Lead(0, 1, log)
		end := beginTxn(t, x)
		log.mu.Lock()
		log.holdCommits = true
		log.mu.Unlock()
		if e := askTxn[*txn.EndReply](t, x, end); e.Code != kerr.CoordinatorNotAvailable || o.markerCount() != 0 {
			t.Fatalf("uncommitted: %v, %d markers", e.Code, o.markerCount())
		}
		log.releaseCommits(kerr.None)
		synctest.Wait()
		if d := askTxn[*txn.DescribeReply](t, x, &txn.Describe{ID: "x"}); d.Status != record.TxnCompleteCommit || o.markerCount() != 1 {
			t.Errorf("%v, %d markers", d.Status, o.markerCount())
		}
	})
}

// The next coordinator sends the markers of a transaction that the previous one has decided.
func TestTransactions_NextCoordinatorSendsTheMarkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, o := newTransactions(t)
		log := &memLog{}
		x.Lead(0, 1, log)
		o.neverComplete = true
		end := beginTxn(t, x)
		if e := askTxn[*txn.EndReply](t, x, end); e.Code != kerr.None {
			t.Fatal(e.Code)
		}
		x.Resign(0, 1)
		o.mu.Lock()
		o.neverComplete = false
		o.mu.Unlock()
		x.Lead(0, 2, log)
		synctest.Wait()
		if d := askTxn[*txn.DescribeReply](t, x, &txn.Describe{ID: "x"}); d.Status != record.TxnCompleteCommit {
			t.Errorf("the next coordinator left the transaction in the state %v", d.Status)
		}
	})
}

// Each transactional batch of the group coordinator belongs to one producer, and each marker has a batch of
// its own.
func TestGroups_BatchesOfTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroups(t, Config{})
		log := &memLog{holdCommits: true}
		g.Lead(0, 0, log)
		var wg sync.WaitGroup
		submit := func(in group.Input) {
			wg.Add(1)
			g.Submit(0, in, func(group.Output) { wg.Done() })
		}
		submit(commitRequest("a", 1)) // The requests that arrive while this is written are stepped together.
		for producer := range int64(2) {
			for range 2 {
				c := &group.TxnCommit{Commit: *commitRequest("a", 10+producer), ProducerID: producer, ProducerEpoch: 3}
				submit(c)
			}
		}
		submit(&group.EndTxn{ProducerID: 0, ProducerEpoch: 4, Committed: true, CoordinatorEpoch: 9, Version: 2})
		submit(&group.EndTxn{ProducerID: 1, ProducerEpoch: 4, CoordinatorEpoch: 9, Version: 2})
		log.releaseCommits(kerr.None)
		wg.Wait()
		if at := fetchOffsets(t, g, "a"); !slices.Equal(at, []int64{10}) {
			t.Errorf("offsets %v", at)
		}
		markers := 0
		for _, b := range log.batches {
			v := batch.View(b)
			if v.Control() {
				markers++
			}
			if v.Control() && (v.Count() != 1 || !v.Transactional() || v.ProducerEpoch() != 4) ||
				v.Transactional() && !v.Control() && v.ProducerEpoch() != 3 {
				t.Errorf("batch of %d records, producer %d, epoch %d, control %v", v.Count(), v.ProducerID(),
					v.ProducerEpoch(), v.Control())
			}
		}
		if markers != 2 {
			t.Errorf("%d markers", markers)
		}
		g.Resign(0, 0)
		g.Lead(0, 1, log)
		if at := fetchOffsets(t, g, "a"); !slices.Equal(at, []int64{10}) {
			t.Errorf("offsets %v after loading", at)
		}
	})
}

// A refused append leaves a transaction's offsets as they were.
func TestGroups_TransactionsRollBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroups(t, Config{})
		log := &memLog{}
		g.Lead(0, 0, log)
		ask[*group.PartitionCodes](t, g, 0, commitRequest("a", 1))
		c := &group.TxnCommit{Commit: *commitRequest("a", 7), ProducerID: 1}
		end := &group.EndTxn{ProducerID: 1, Committed: true}
		log.failAppends(kerr.InvalidProducerEpoch)
		if got := ask[*group.PartitionCodes](t, g, 0, c); got.Code != kerr.InvalidProducerEpoch {
			t.Errorf("commit: %v", got.Code)
		}
		log.failAppends(kerr.None)
		ask[*group.Status](t, g, 0, end)
		if at := fetchOffsets(t, g, "a"); !slices.Equal(at, []int64{1}) {
			t.Errorf("offsets %v of a commit that was refused", at)
		}
		ask[*group.PartitionCodes](t, g, 0, c)
		log.failAppends(kerr.TransactionCoordinatorFenced)
		if got := ask[*group.Status](t, g, 0, end); got.Code != kerr.TransactionCoordinatorFenced {
			t.Errorf("end: %v", got.Code)
		}
		if at := fetchOffsets(t, g, "a"); !slices.Equal(at, []int64{1}) {
			t.Errorf("offsets %v of a marker that was refused", at)
		}
		log.failAppends(kerr.None)
		ask[*group.Status](t, g, 0, end)
		if at := fetchOffsets(t, g, "a"); !slices.Equal(at, []int64{7}) {
			t.Errorf("offsets %v", at)
		}
	})
}

func TestTransactions_StalledShardRefusesAddsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _ := newTransactions(t)
		log := &memLog{}
		x.Lead(0, 1, log)
		end := beginTxn(t, x)
		log.holdCommits = true
		add := &txn.AddPartitions{ID: end.ID, ProducerID: end.ProducerID, Epoch: end.Epoch}
		add.Topics = []record.TxnTopic{{Topic: "other", Partitions: []int32{0}}}
		askTxn[*txn.AddPartitionsReply](t, x, add) // This one times out.
		began := time.Now()
		if got := askTxn[*txn.AddPartitionsReply](t, x, add); got.Code != kerr.CoordinatorNotAvailable || time.Since(began) > 0 {
			t.Errorf("stalled: %v after %v", got.Code, time.Since(began))
		}
		log.releaseCommits(kerr.None)
		if got := askTxn[*txn.AddPartitionsReply](t, x, add); got.Code != kerr.None {
			t.Errorf("recovered: %v", got.Code)
		}
	})
}
