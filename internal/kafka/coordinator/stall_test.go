package coordinator

import (
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/core/txn"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

func listedGroups(t *testing.T, g *Groups) (names []string) {
	t.Helper()
	listed := ask[*group.Listed](t, g, 0, &group.List{})
	if listed.Code != kerr.None {
		t.Fatalf("list: %v", listed.Code)
	}
	for _, l := range listed.Groups {
		names = append(names, l.Group)
	}
	return names
}

// stalledLog makes g lead a log that has stopped committing. Offset 1 of group a is committed, whereas its
// offset 2 and all of group b are not.
func stalledLog(t *testing.T, g *Groups) *memLog {
	log := &memLog{}
	g.Lead(0, 0, log)
	ask[*group.PartitionCodes](t, g, 0, commitRequest("a", 1))
	log.holdCommits = true
	for _, id := range []string{"a", "b"} {
		g.Submit(0, commitRequest(id, 2), func(group.Output) {})
	}
	synctest.Wait()
	return log
}

func TestStalledShardReadsItsLastCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroups(t, Config{})
		log := stalledLog(t, g)
		if names, at := listedGroups(t, g), fetchOffsets(t, g, "a"); len(names) != 1 || !slices.Equal(at, []int64{1}) {
			t.Errorf("stalled: groups %v, offsets %v", names, at)
		}
		stable := fetchRequest("a")
		stable.RequireStable = true
		if got := ask[*group.Fetched](t, g, 0, stable); got.Code != kerr.NotCoordinator {
			t.Errorf("stable offsets: %+v", got)
		}
		log.releaseCommits(kerr.None)
		if names, at := listedGroups(t, g), fetchOffsets(t, g, "a"); len(names) != 2 || !slices.Equal(at, []int64{2}) {
			t.Errorf("recovered: groups %v, offsets %v", names, at)
		}
	})
}

func TestStalledNewLeaderListsGroupsButServesNoOffsets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroups(t, Config{})
		g.Lead(0, 1, stalledLog(t, g))
		if names := listedGroups(t, g); len(names) != 2 {
			t.Errorf("groups %v", names)
		}
		if got := ask[*group.Fetched](t, g, 0, fetchRequest("a")); got.Code != kerr.NotCoordinator {
			t.Errorf("offsets: %+v", got)
		}
	})
}

func TestReadsThatWaitForTheLastCommitAreAnsweredWhenTheStallEnds(t *testing.T) {
	for _, want := range []kerr.Code{kerr.None, kerr.NotCoordinator} {
		synctest.Test(t, func(t *testing.T) {
			g := newGroups(t, Config{})
			log := stalledLog(t, g)
			log.readGate = make(chan struct{})
			defer close(log.readGate)
			ask[*group.PartitionCodes](t, g, 0, commitRequest("a", 3)) // times out
			reply := make(chan group.Output, 1)
			g.Submit(0, fetchRequest("a"), func(out group.Output) { reply <- out })
			synctest.Wait()
			if want == kerr.None {
				log.releaseCommits(kerr.None)
			} else {
				g.Resign(0, 0)
			}
			if got := (<-reply).(*group.Fetched); got.Code != want || want == kerr.None && got.Offsets[0].Offset != 3 {
				t.Errorf("%+v, want %v", got, want)
			}
		})
	}
}

// Apache's admin client does not repeat a ListTransactions request that got COORDINATOR_NOT_AVAILABLE.
func TestAListingDoesNotFailWithARefusedWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _ := newTransactions(t)
		log := &memLog{}
		x.Lead(0, 1, log)
		end := beginTxn(t, x)
		log.failAppends(kerr.NotEnoughReplicas)
		listing := make(chan txn.Output, 1)
		x.Submit(0, &txn.Describe{ID: "x"}, func(txn.Output) { // The shard takes both in its next turn.
			x.Submit(0, end, func(txn.Output) {})
			x.Submit(0, &txn.List{LongerThan: -1}, func(out txn.Output) { listing <- out })
		})
		if got := (<-listing).(*txn.ListReply); len(got.IDs) != 1 || got.IDs[0].Status != record.TxnOngoing {
			t.Errorf("%+v, want the committed state Ongoing", got)
		}
	})
}

func TestAListingDoesNotTimeOutWhileCommitsAreSlow(t *testing.T) {
	for commits := 1; commits <= 3; commits++ {
		synctest.Test(t, func(t *testing.T) {
			x, _ := newTransactions(t)
			log := &memLog{}
			x.Lead(0, 1, log)
			beginTxn(t, x)
			log.holdCommits = true
			for _, id := range []string{"a", "b", "c"} {
				x.Submit(0, &txn.Init{ID: id, Timeout: time.Minute, ProducerID: -1, Epoch: -1}, func(txn.Output) {})
				synctest.Wait()
			}
			log.readGate = make(chan struct{}) // No read core is loaded between two commits.
			listing := make(chan txn.Output, 1)
			x.Submit(0, &txn.List{LongerThan: -1}, func(out txn.Output) { listing <- out })
			for _, committed := range log.waiting[:commits] {
				time.Sleep(x.Runtime.(*shardRuntime[txn.Input, txn.Output]).cfg.WriteTimeout * 4 / 5)
				committed(kerr.None)
			}
			synctest.Wait()
			close(log.readGate)
			if got := (<-listing).(*txn.ListReply); len(got.IDs) != 1+commits {
				t.Errorf("%+v after %d commits", got, commits)
			}
		})
	}
}

// Each commit comes just after the write timeout, and ends the stall before the read core is loaded.
func TestAReadKeepsItsPlaceThroughShortStalls(t *testing.T) {
	for _, read := range []group.Input{&group.List{}, fetchRequest("a")} {
		synctest.Test(t, func(t *testing.T) {
			g := newGroups(t, Config{})
			log := stalledLog(t, g)
			log.readGate = make(chan struct{})
			defer close(log.readGate)
			reply := make(chan group.Output, 1)
			g.Submit(0, read, func(out group.Output) { reply <- out })
			for range 10 {
				synctest.Wait()
				replicated := log.waiting[len(log.waiting)-1]
				g.Submit(0, commitRequest("a", 3), func(group.Output) {})
				time.Sleep(runtimeOf(g).cfg.WriteTimeout + time.Second)
				replicated(kerr.None)
			}
			select {
			case out := <-reply:
				switch got := out.(type) {
				case *group.Listed:
					if len(got.Groups) != 2 {
						t.Errorf("%+v, want both groups", got)
					}
				case *group.Fetched:
					if len(got.Offsets) != 1 || got.Offsets[0].Offset != 2 {
						t.Errorf("%+v, want offset 2", got)
					}
				}
			default:
				t.Errorf("no reply to %T after ten commits", read)
			}
		})
	}
}

// The first commit does not cover the offset that the read waits for. It comes either before the write
// timeout, or after it, where it ends a short stall.
func TestAnOffsetFetchDoesNotTimeOutWhileCommitsAreSlow(t *testing.T) {
	for _, pause := range []time.Duration{4 * time.Second, 6 * time.Second} {
		t.Run(pause.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGroups(t, Config{WriteTimeout: 5 * time.Second})
				log := stalledLog(t, g)
				log.readGate = make(chan struct{})
				defer close(log.readGate)
				g.Submit(0, commitRequest("a", 3), func(group.Output) {})
				synctest.Wait()
				reply := make(chan group.Output, 1)
				g.Submit(0, fetchRequest("a"), func(out group.Output) { reply <- out })
				for _, replicated := range log.waiting[len(log.waiting)-2:] {
					time.Sleep(pause)
					replicated(kerr.None)
				}
				if got := (<-reply).(*group.Fetched); got.Code != kerr.None || got.Offsets[0].Offset != 3 {
					t.Errorf("%+v, want offset 3", got)
				}
			})
		})
	}
}

type countingCore struct {
	Core[group.Input, group.Output]
	deletions *int
}

func (c countingCore) Step(now time.Time, ref uint64, in group.Input) {
	if _, ok := in.(*group.TopicsDeleted); ok {
		*c.deletions++
	}
	c.Core.Step(now, ref, in)
}

// Stepping a deletion scans all offsets of the shard, so it must not be repeated.
func TestAStalledShardStepsADeletionOnceInEachCore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const topics = 200
		g, steps := newGroups(t, Config{}), 0
		newCore := runtimeOf(g).newCore
		runtimeOf(g).newCore = func(s *shard[group.Input, group.Output]) Core[group.Input, group.Output] {
			return countingCore{newCore(s), &steps}
		}
		stalledLog(t, g)
		listedGroups(t, g)
		for i := range topics {
			g.DeleteTopicOffsets(&group.TopicsDeleted{Topics: []string{strconv.Itoa(i)}})
			synctest.Wait()
		}
		if steps > 2*topics {
			t.Errorf("%d steps for %d deletions", steps, topics)
		}
	})
}

func TestAStalledShardKeepsItsLatestDeletions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroups(t, Config{QueueSize: 3})
		stalledLog(t, g)
		for i := range 5 {
			g.DeleteTopicOffsets(&group.TopicsDeleted{Topics: []string{strconv.Itoa(i)}})
			synctest.Wait()
		}
		var kept []string
		for _, d := range runtimeOf(g).shards[0].topicDeletions {
			kept = append(kept, d.request.(*group.TopicsDeleted).Topics...)
		}
		if !slices.Equal(kept, []string{"2", "3", "4"}) {
			t.Errorf("kept the deletions of %v", kept)
		}
	})
}

func TestAnOffsetFetchDoesNotFailWithARefusedWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroups(t, Config{Linger: time.Second})
		log := &memLog{}
		g.Lead(0, 0, log)
		ask[*group.PartitionCodes](t, g, 0, commitRequest("a", 1))
		log.failAppends(kerr.NotEnoughReplicas)
		g.Submit(0, commitRequest("a", 2), func(group.Output) {})
		if at := fetchOffsets(t, g, "a"); !slices.Equal(at, []int64{1}) {
			t.Errorf("offsets %v, want the committed 1", at)
		}
	})
}

func TestAReadDoesNotWaitForTheWriteTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroups(t, Config{})
		stalledLog(t, g)
		at := fetchOffsets(t, g, "a")
		if timeouts := g.Metrics.WriteTimeouts.Load(); timeouts > 0 || !slices.Equal(at, []int64{1}) {
			t.Errorf("offsets %v after %d timeouts", at, timeouts)
		}
	})
}
