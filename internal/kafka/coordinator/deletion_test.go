package coordinator

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/format/kerr"
)

func TestADeletionSurvivesTheRollbackOfAnEarlierCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, log := newGroups(t, Config{Linger: 5 * time.Millisecond}), &memLog{}
		g.Lead(0, 0, log)
		ask[*group.PartitionCodes](t, g, 0, commitRequest("a", 1))
		log.failAppends(kerr.NotEnoughReplicas)
		submitTogether(g, commitRequest("a", 2), &group.TopicsDeleted{Topics: []string{"t"}})
		log.failAppends(kerr.None)
		time.Sleep(time.Minute)
		if at := fetchOffsets(t, g, "a"); len(at) > 0 {
			t.Errorf("the deleted topic has offsets %v", at)
		}
	})
}

func TestADeletionIsNotRefusedByAFullQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, release := newGroups(t, Config{QueueSize: 1}), make(chan struct{})
		g.Lead(0, 0, &memLog{})
		g.Submit(0, commitRequest("a", 1), func(group.Output) { <-release }) // This blocks the shard's goroutine.
		synctest.Wait()
		g.Submit(0, commitRequest("b", 1), func(group.Output) {})
		g.DeleteTopicOffsets(&group.TopicsDeleted{Topics: []string{"t"}})
		close(release)
		time.Sleep(time.Minute)
		if at := fetchOffsets(t, g, "a"); len(at) > 0 {
			t.Errorf("the deleted topic has offsets %v", at)
		}
	})
}

// leadDamagedLog makes g the leader of a log in which the group "a" has an offset of the topic "t". The load
// fails until the test calls repair.
func leadDamagedLog(t *testing.T, g *Groups) (log *memLog, repair func()) {
	t.Helper()
	log = &memLog{}
	g.Lead(0, 0, log)
	ask[*group.PartitionCodes](t, g, 0, commitRequest("a", 1))
	flipBit := func() {
		log.mu.Lock()
		defer log.mu.Unlock()
		log.batches[0][len(log.batches[0])-10] ^= 1
	}
	flipBit()
	log.replicated.Store(true)
	if g.Lead(0, 1, log); g.Metrics.Failed.Load() != 1 {
		t.Fatal("the damaged log was loaded")
	}
	return log, flipBit
}

func TestADeletionWaitsForTheRetryOfAFailedLoad(t *testing.T) {
	for _, c := range []struct {
		name                  string
		newEpoch, otherLeader bool
		want                  []int64
	}{
		{name: "same leader epoch"},
		{name: "new leader epoch", newEpoch: true},
		{name: "another leader took a commit for a new topic", newEpoch: true, otherLeader: true, want: []int64{2}},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newGroups(t, Config{})
			log, repair := leadDamagedLog(t, g)
			g.DeleteTopicOffsets(&group.TopicsDeleted{Topics: []string{"t"}})
			time.Sleep(2*loadRetryPause + time.Second)
			repair()
			if c.otherLeader {
				other := newGroups(t, Config{})
				other.Lead(0, 2, log)
				ask[*group.PartitionCodes](t, other, 0, commitRequest("a", 2))
			}
			if c.newEpoch {
				g.Lead(0, 3, log)
			}
			time.Sleep(loadRetryPause)
			got := ask[*group.Fetched](t, g, 0, fetchRequest("a"))
			if at := fetchOffsets(t, g, "a"); got.Code != kerr.None || !slices.Equal(at, c.want) {
				t.Errorf("%s: %v with offsets %v, want %v", c.name, got.Code, at, c.want)
			}
		})
	}
}

func TestAFailedShardLimitsItsWaitingDeletions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroups(t, Config{QueueSize: 3})
		leadDamagedLog(t, g)
		for range 5 {
			g.DeleteTopicOffsets(&group.TopicsDeleted{Topics: []string{"t"}})
		}
		synctest.Wait()
		if n := len(runtimeOf(g).shards[0].deletionsWaitingForLoad()); n != 3 {
			t.Errorf("%d deletions wait, want 3", n)
		}
	})
}
