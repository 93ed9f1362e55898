package coordinator

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/core/txn"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// preparedLog returns a log that ends with a PrepareCommit of the transactional id x.
func preparedLog(t *testing.T) *memLog {
	x, o := newTransactions(t)
	o.neverComplete = true
	log := &memLog{}
	x.Lead(0, 1, log)
	askTxn[*txn.EndReply](t, x, beginTxn(t, x))
	x.Close()
	return log
}

func TestNewLeaderSendsNoMarkersForAnUnreplicatedDecision(t *testing.T) {
	for outcome, want := range map[kerr.Code]int{kerr.None: 1, kerr.NotLeaderOrFollower: 0} {
		synctest.Test(t, func(t *testing.T) {
			log := preparedLog(t)
			log.holdCommits = true
			x, o := newTransactions(t)
			x.Lead(0, 2, log)
			d := askTxn[*txn.DescribeReply](t, x, &txn.Describe{ID: "x"})
			if d.Status != record.TxnPrepareCommit || o.markerCount() != 0 { // Apache Kafka also shows what it has loaded.
				t.Fatalf("before the commit: %+v, %d markers", d, o.markerCount())
			}
			log.releaseCommits(outcome)
			synctest.Wait()
			d = askTxn[*txn.DescribeReply](t, x, &txn.Describe{ID: "x"})
			if o.markerCount() != want || (d.Code == kerr.None) != (outcome == kerr.None) {
				t.Errorf("after %v: %v, %d markers", outcome, d.Code, o.markerCount())
			}
		})
	}
}

func TestMarkersAreResentOnlyIfTheirCompletionFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := preparedLog(t)
		x, o := newTransactions(t)
		o.neverComplete = true
		x.Lead(0, 2, log)
		y := askTxn[*txn.InitReply](t, x, &txn.Init{ID: "y", Timeout: time.Minute, ProducerID: -1, Epoch: -1})
		end := askTxn[*txn.EndReply](t, x, &txn.End{ID: "y", ProducerID: y.ProducerID, Epoch: y.Epoch, ClientVersion: 2})
		log.failAppends(kerr.NotEnoughReplicas)
		askTxn[*txn.EventReply](t, x, &txn.MarkersDone{ID: "y", ProducerID: y.ProducerID, ProducerEpoch: end.Epoch})
		time.Sleep(time.Minute)
		x.Close()
		var ids []string
		for _, m := range o.sent {
			ids = append(ids, m.ID)
		}
		if !slices.Equal(ids, []string{"x", "y", "y"}) {
			t.Errorf("markers were sent for %v; only y's completion failed", ids)
		}
	})
}

func TestLeadershipReturnsWithoutAResign(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b, log := newGroups(t, Config{}), newGroups(t, Config{}), &memLog{}
		a.Lead(0, 1, log)
		ask[*group.PartitionCodes](t, a, 0, commitRequest("g", 1))
		b.Lead(0, 2, log)
		ask[*group.PartitionCodes](t, b, 0, commitRequest("g", 2))
		a.Lead(0, 3, log)
		if got := fetchOffsets(t, a, "g"); !slices.Equal(got, []int64{2}) {
			t.Errorf("offsets %v, want the other leader's commit", got)
		}
	})
}

func TestDamageIsSkippedOnlyWithoutAnotherReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, log := newGroups(t, Config{}), &memLog{}
		g.Lead(0, 1, log)
		ask[*group.PartitionCodes](t, g, 0, commitRequest("g", 1))
		ask[*group.PartitionCodes](t, g, 0, commitRequest("g", 2))
		log.batches[1][70] ^= 1
		log.replicated.Store(true)
		g.Lead(0, 2, log)
		if got := ask[*group.Fetched](t, g, 0, fetchRequest("g")); got.Code != kerr.NotCoordinator {
			t.Fatalf("served %+v although another replica has the newer commit", got)
		}
		log.replicated.Store(false)
		time.Sleep(2 * loadRetryPause)
		if got := fetchOffsets(t, g, "g"); !slices.Equal(got, []int64{1}) {
			t.Errorf("offsets %v when no other replica exists, want the commit before the damage", got)
		}
	})
}

func TestNothingRunsAfterClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, o := newTransactions(t)
		log := &memLog{}
		x.Lead(0, 1, log)
		beginTxn(t, x)
		x.Close()
		x.Lead(0, 2, log)
		before := log.batchCount()
		time.Sleep(time.Hour) // A running shard would abort the open transaction by now.
		if log.batchCount() != before || o.markerCount() != 0 {
			t.Errorf("%d appends and %d markers after Close", log.batchCount()-before, o.markerCount())
		}
	})
}
