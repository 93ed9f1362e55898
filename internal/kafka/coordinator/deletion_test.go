package coordinator

import (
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
